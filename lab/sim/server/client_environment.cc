#include "lab/sim/server/client_environment.h"

#include <utility>

#include "server/api/client_errors.h"

namespace quorate::storesim {

// A request whose caller waits. Its answer and its timeout both end it; the later one is ignored.
struct ClientEnvironment::Pending {
  Answered answered;
  std::shared_ptr<Exchange> exchange;
  std::string answer;

  void end(Fate fate, const rpc::Status& status) {
    exchange.reset();
    if (const Answered reported = std::exchange(answered, nullptr)) {
      reported(fate, status, std::move(answer));
    }
  }
};

std::weak_ptr<Exchange> ClientEnvironment::ask_as(const std::string& token,
                                                  MemberConnection& connection,
                                                  const std::string& path,
                                                  const google::protobuf::MessageLite& request,
                                                  Answered answered) {
  const auto pending = std::make_shared<Pending>();
  pending->answered = std::move(answered);
  const std::weak_ptr<Pending> weak = pending;
  pending->exchange = connection.call(
      path, token,
      {[weak](std::string_view message) {
         if (const auto open = weak.lock()) {
           open->answer += message;
         }
       },
       [weak](const rpc::Status& status) {
         if (const auto open = weak.lock()) {
           const bool unknown = status == server::status_of(server::fault::kTimedOut) ||
                                status == rpc::stalled_client() ||
                                status == rpc::response_expired();
           open->end(status.ok() ? Fate::kDone : unknown ? Fate::kUnknown : Fate::kRefused, status);
         }
       }});
  while (!pending_.empty() && pending_.front().expired()) {
    pending_.pop_front();
  }
  pending_.push_back(weak);
  after(timeout_, [pending] { pending->end(Fate::kUnknown, {}); });
  pending->exchange->send_message(request);
  pending->exchange->half_close();
  return pending->exchange;
}

void ClientEnvironment::read_slowly(const std::weak_ptr<Exchange>& call) {
  const auto stall = [call](bool stalls) {
    if (const auto open = call.lock()) {
      open->stall(stalls);
    }
  };
  stall(true);
  const Duration pause = up_to(std::chrono::milliseconds{random_.one_in(4) ? 1500 : 200});
  after(pause, [stall] { stall(false); });
  if (random_.one_in(2)) {
    after(pause + up_to(std::chrono::milliseconds{10}), [this, call] { read_slowly(call); });
  }
}

void ClientEnvironment::give_up_requests() {
  for (const std::weak_ptr<Pending>& request : std::exchange(pending_, {})) {
    if (const auto open = request.lock()) {
      open->end(Fate::kUnknown, {});
    }
  }
}

}  // namespace quorate::storesim
