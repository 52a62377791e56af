#include "server/services/services.h"

#include <functional>
#include <memory>

#include "server/proto/health.pb.h"

namespace quorate::server {
namespace {

namespace grpc_health = grpc::health::v1;

using Answered = std::function<void(const grpc_health::HealthCheckResponse&)>;

// Checks whether this member can serve requests. If the disk of the store is full, does not read
// the store, because it would not answer.
void check(ServiceContext& context, const Answered& answered) {
  const auto respond = [answered](bool serves) {
    grpc_health::HealthCheckResponse response;
    response.set_status(serves ? grpc_health::HealthCheckResponse::SERVING
                               : grpc_health::HealthCheckResponse::NOT_SERVING);
    answered(response);
  };
  if (context.backend.condition().disk_is_full() || context.backend.is_damaged_and_not_alone()) {
    respond(false);
    return;
  }
  context.backend.read_store(
      Freshness::kImmediate,
      [respond](const rpc::Status& status, kv::Store* /*store*/) { respond(status.ok()); });
}

// Answers Health.Check. An empty service name means the server as a whole.
void check_health(ServiceContext& context, rpc::Call& /*call*/,
                  const grpc_health::HealthCheckRequest& message,
                  const rpc::TypedReply<grpc_health::HealthCheckResponse>& answer) {
  if (!message.service().empty()) {
    answer(status_of(fault::kUnknownService));
    return;
  }
  check(context, answer);
}

// Answers Health.Watch. Sends the current status once, and no later changes. When the member stops,
// for example because its store has failed, the stream ends (call_checks.h).
class WatchHealth final
    : public rpc::StreamHandler<grpc_health::HealthCheckRequest, grpc_health::HealthCheckResponse> {
 public:
  WatchHealth(rpc::Call& call, ServiceContext& context) : StreamHandler(call), context_(context) {}

  void on_request(const grpc_health::HealthCheckRequest& request) override {
    if (!request.service().empty()) {
      grpc_health::HealthCheckResponse response;
      response.set_status(grpc_health::HealthCheckResponse::SERVICE_UNKNOWN);
      send(response);
      return;
    }
    check(context_, [reply = call().reply()](const grpc_health::HealthCheckResponse& response) {
      reply.send(rpc::encode(response));
    });
  }

 private:
  ServiceContext& context_;
};

}  // namespace

void add_health_service(rpc::Router& router, ServiceContext& context) {
  add_unary(router, context, "/grpc.health.v1.Health/Check", check_health);
  router.add({"/grpc.health.v1.Health/Watch",
              [&context](rpc::Call& call) -> std::unique_ptr<rpc::Handler> {
                return std::make_unique<WatchHealth>(call, context);
              }});
}

}  // namespace quorate::server
