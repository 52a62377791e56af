// Calls that take a long time. These functions block, and return an error after an interrupt.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "lab/bench/bench.h"
#include "lab/bench/fleet/client_loop.h"

namespace quorate::bench {

inline constexpr std::string_view kRangePath = "/etcdserverpb.KV/Range";
inline constexpr std::string_view kTxnPath = "/etcdserverpb.KV/Txn";
inline constexpr std::string_view kWatchPath = "/etcdserverpb.Watch/Watch";
inline constexpr std::string_view kLeaseGrantPath = "/etcdserverpb.Lease/LeaseGrant";

// Returns whether the server has refused a call because of overload.
inline bool is_refusal(const client::CallEnd& end) {
  return end.status.message == "etcdserver: too many requests";
}

template <class Message>
Result<void> parse_response(std::string_view bytes, Message& message) {
  if (!message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return corrupt("a response is not a valid " + std::string{message.GetTypeName()});
  }
  return {};
}

using OnResponse = std::function<Result<void>(std::string_view bytes)>;

// Passes the responses of calls to a function, and remembers the first error.
class Responses final : public client::CallListener {
 public:
  explicit Responses(OnResponse on_response) : on_response_(std::move(on_response)) {}
  void on_message(std::string_view bytes) override;
  void on_end(const client::CallEnd& end) override;

  [[nodiscard]] const std::optional<client::CallEnd>& end() const { return end_; }
  [[nodiscard]] const Result<void>& result() const { return result_; }

 private:
  OnResponse on_response_;
  std::optional<client::CallEnd> end_;
  Result<void> result_;
};

// Runs the loop until `is_done` returns true, or until `responses` has an error.
Result<void> run_until(const Setting& setting, ClientLoop& loop, const Responses& responses,
                       const std::function<bool()>& is_done);

// A client of one member. It connects at its first call, and must not be used after an error.
class BlockingClient {
 public:
  BlockingClient(const Setting& setting, ClientPort port)
      : setting_(setting), port_(std::move(port)) {}

  // Makes a call, and passes each response to `on_response`, which may be empty.
  Result<void> call(std::string_view path, const std::string& request, OnResponse on_response = {});
  // Makes the calls 0 to `count` - 1, `window` at a time, but begins no new one after `deadline`.
  // Repeats a call if the server is overloaded or unavailable.
  Result<void> call_many(
      std::string_view path, std::size_t count, std::size_t window,
      const std::function<std::string(std::size_t)>& request,
      const std::function<Result<void>(std::size_t, std::string_view)>& on_response = {},
      Instant deadline = kNever);

 private:
  Result<void> connect();

  const Setting& setting_;
  ClientPort port_;
  ClientLoop loop_;
  GrpcConnection* connection_ = nullptr;
};

}  // namespace quorate::bench
