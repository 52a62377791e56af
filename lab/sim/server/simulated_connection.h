// SimulatedConnection: connects clients with a simulated member, without a network. Messages arrive
// immediately, and answers after a moment. The process of the member can die or hang, but the
// connection has no other faults.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "env/sim/world.h"
#include "lab/sim/server/client_environment.h"
#include "server/grpc/call.h"
#include "server/grpc/router.h"
#include "server/member/member_host.h"

namespace quorate::storesim {

// Requires: no simulated thread is running when a function is called.
class SimulatedExchange final : public Exchange, public rpc::Call, private rpc::ReplyReceiver {
 public:
  SimulatedExchange(simenv::World& world, const rpc::Router& router, const std::string& token,
                    ExchangeCallbacks callbacks);
  ~SimulatedExchange() override;

  void begin(const rpc::Method& method);
  // Returns whether the member has ended the call, even if a stalled client does not know it yet.
  [[nodiscard]] bool is_answered() const;

  // ---- Functions for the client

  void send_message(const google::protobuf::MessageLite& message) override;
  void half_close() override;
  void cancel() override;
  [[nodiscard]] bool has_ended() const override { return has_ended_; }
  // While a client stalls, its answers count as unsent. Sometimes, its other calls also use all
  // room of its connection.
  void stall(bool stalls) override;

  // ---- Functions for the member (rpc::Call)

  [[nodiscard]] const rpc::Metadata& metadata() const override { return metadata_; }
  [[nodiscard]] std::string peer() const override { return "simulated client"; }
  [[nodiscard]] rpc::Reply reply() override { return {line_, post_}; }
  void send(const Bytes& message) override { reply().send(message); }
  void finish(const rpc::Status& status) override { reply().finish(status); }
  void on_end(std::function<void(rpc::Code)> callback) override {
    on_end_.push_back(std::move(callback));
  }

 private:
  struct Later;
  void on_reply(rpc::ReplyPart part) override;
  void set_stall_timer() override;
  void check_progress();
  void on_message(const rpc::ReplyPart& part);
  void count_unsent();
  void end(rpc::Code code);

  simenv::World& world_;
  ExchangeCallbacks callbacks_;
  rpc::Metadata metadata_;
  std::shared_ptr<rpc::ReplyChannel> line_ = std::make_shared<rpc::ReplyChannel>();
  std::shared_ptr<rpc::ReplyMailbox> post_;
  std::unique_ptr<rpc::Handler> handler_;
  std::deque<rpc::ReplyPart> held_;
  std::vector<std::function<void(rpc::Code)>> on_end_;
  std::string_view method_;
  std::shared_ptr<bool> stall_timer_;  // its end cancels the timer
  bool has_ended_ = false;
  bool stalls_ = false;
  bool has_room_ = true;
};

class SimulatedConnection final : public MemberConnection, public server::ClientPort {
 public:
  // Calls `on_overload` with the path of each call that the member refuses as overloaded. Counts
  // the calls that are still running at the deadline of drain() in `unanswered`.
  SimulatedConnection(simenv::World& world, const rpc::Router& router,
                      std::function<void(std::string_view path)> on_overload,
                      std::size_t& unanswered)
      : world_(world),
        router_(router),
        on_overload_(std::move(on_overload)),
        unanswered_(unanswered) {}
  // The process of the member has ended. Its clients receive nothing more.
  ~SimulatedConnection() override;

  std::shared_ptr<Exchange> call(std::string_view path, const std::string& token,
                                 ExchangeCallbacks callbacks) override;
  // Requests a web page. It arrives as one message, which begins with the HTTP status.
  std::shared_ptr<Exchange> get_page(const rpc::PageRequest& request, ExchangeCallbacks callbacks);
  void drain(std::function<void()> drained) override;

 private:
  void wait_for_calls(Instant deadline);

  simenv::World& world_;
  const rpc::Router& router_;
  std::function<void(std::string_view path)> on_overload_;
  std::size_t& unanswered_;
  std::shared_ptr<std::function<void()>> drained_;  // its end cancels the timer of drain()
  std::deque<std::weak_ptr<SimulatedExchange>> open_;
};

}  // namespace quorate::storesim
