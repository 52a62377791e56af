// ClientEnvironment: gives the clients of a store a clock, random numbers, and connections to the
// members. The members are either simulated (member.h) or real processes (lab/trial), so
// the same clients and checks test both.
#pragma once

#include <google/protobuf/message_lite.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/random.h"
#include "base/time.h"
#include "server/grpc/status.h"

namespace quorate::storesim {

enum class Fate : std::uint8_t { kDone, kRefused, kUnknown };

// Callbacks for the results of a call. If the connection is lost, `finished` usually receives
// fault::kTimedOut, which means that the outcome is unknown. It receives another error if the
// member has certainly not executed the call.
struct ExchangeCallbacks {
  std::function<void(std::string_view message)> message;
  std::function<void(const rpc::Status& status)> finished;
};

// A call of a client. The destructor cancels it.
class Exchange {
 public:
  Exchange() = default;
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;
  virtual ~Exchange() = default;

  virtual void send_message(const google::protobuf::MessageLite& message) = 0;
  // Tells the member that no more messages follow. The client still receives answers.
  virtual void half_close() = 0;
  // Cancels the call. No callback follows.
  virtual void cancel() = 0;
  // Returns whether the call has ended, or the process of the member is dead.
  [[nodiscard]] virtual bool has_ended() const = 0;
  // Stops reading (`true`), so that the member has to keep its answers, or continues (`false`).
  virtual void stall(bool stalls) = 0;
};

// The connection to one member.
class MemberConnection {
 public:
  MemberConnection() = default;
  MemberConnection(const MemberConnection&) = delete;
  MemberConnection& operator=(const MemberConnection&) = delete;
  virtual ~MemberConnection() = default;

  // Begins a call. `token` identifies the user, and is empty without authentication.
  virtual std::shared_ptr<Exchange> call(std::string_view path, const std::string& token,
                                         ExchangeCallbacks callbacks) = 0;
};

// All functions and callbacks run on the same thread.
class ClientEnvironment {
 public:
  // After `timeout`, a client gives up a request. The outcome of the request is then unknown.
  explicit ClientEnvironment(std::uint64_t seed, Duration timeout = std::chrono::seconds{3})
      : random_(seed), timeout_(timeout) {}
  ClientEnvironment(const ClientEnvironment&) = delete;
  ClientEnvironment& operator=(const ClientEnvironment&) = delete;
  virtual ~ClientEnvironment() = default;

  [[nodiscard]] virtual Instant now() const = 0;
  virtual void after(Duration time, std::function<void()> what) = 0;
  [[nodiscard]] virtual std::size_t members() const = 0;
  // Returns the connection, or null if the member is down or still starting.
  virtual MemberConnection* connection(std::size_t member) = 0;

  Random& random() { return random_; }
  [[nodiscard]] Duration up_to(Duration most) { return random_.between(Duration{1}, most); }
  MemberConnection* any_connection() { return connection(random_.below(members())); }

  // Returns the token for calls without their own. It is empty until authentication is enabled.
  [[nodiscard]] const std::string& token() const { return token_; }
  void sign_in(const std::string& token) { token_ = token; }

  std::shared_ptr<Exchange> open(MemberConnection& connection, std::string_view path,
                                 ExchangeCallbacks callbacks) {
    return connection.call(path, token_, std::move(callbacks));
  }
  // Sends one request, and calls `answered` once, with the encoded response if the fate is kDone.
  // The fate is kUnknown if no answer arrives in time, or if the answer reports a timeout.
  // The responses of a stream are concatenated.
  using Answered = std::function<void(Fate fate, const rpc::Status& status, std::string answer)>;
  void ask(MemberConnection& connection, const std::string& path,
           const google::protobuf::MessageLite& request, Answered answered) {
    ask_as(token_, connection, path, request, std::move(answered));
  }
  std::weak_ptr<Exchange> ask_as(const std::string& token, MemberConnection& connection,
                                 const std::string& path,
                                 const google::protobuf::MessageLite& request, Answered answered);
  // Lets the client of a call stop reading a few times, beginning now.
  void read_slowly(const std::weak_ptr<Exchange>& call);
  // Ends all unanswered requests with the fate kUnknown, as if their time were up.
  void give_up_requests();

 private:
  struct Pending;

  std::deque<std::weak_ptr<Pending>> pending_;  // the timer of each request owns it
  Random random_;
  Duration timeout_;
  std::string token_;
};

}  // namespace quorate::storesim
