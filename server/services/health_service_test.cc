#include "server/services/services.h"

#include "server/calls/service_fixture_test.h"
#include "server/proto/health.pb.h"

namespace quorate::server {
namespace {

using grpc::health::v1::HealthCheckRequest;
using grpc::health::v1::HealthCheckResponse;

class HealthServiceTest : public ServiceTest {
 protected:
  HealthServiceTest() { add_health_service(router, context); }
  static HealthCheckRequest request_of(const std::string& service) {
    HealthCheckRequest request;
    request.set_service(service);
    return request;
  }
  // Returns the first status that a watch receives. The watch stays open.
  int first_of_watch(const std::string& service) {
    TestCall call{""};
    const auto handler = router.find("/grpc.health.v1.Health/Watch")->begin(call);
    handler->on_message(rpc::encode(request_of(service)).text());
    EXPECT_FALSE(call.is_finished());
    EXPECT_EQ(call.sent().size(), 1U);
    return call.answered<HealthCheckResponse>().response.status();
  }
};

TEST_F(HealthServiceTest, TheServerAsAWholeIsServing) {
  const auto answered = call<HealthCheckResponse>("/grpc.health.v1.Health/Check", request_of(""));
  EXPECT_EQ(answered.response.status(), HealthCheckResponse::SERVING);
  EXPECT_EQ(call<HealthCheckResponse>("/grpc.health.v1.Health/Check", request_of("x")).status.code,
            rpc::Code::kNotFound);
}

TEST_F(HealthServiceTest, AServerWithAFullDiskIsNotServing) {
  backend.condition().store_is_full = true;
  EXPECT_EQ(
      call<HealthCheckResponse>("/grpc.health.v1.Health/Check", request_of("")).response.status(),
      HealthCheckResponse::NOT_SERVING);
  EXPECT_EQ(first_of_watch(""), HealthCheckResponse::NOT_SERVING);
}

TEST_F(HealthServiceTest, AServerWithAFullLogIsNotServing) {
  backend.condition().log_is_full = true;
  EXPECT_EQ(first_of_watch(""), HealthCheckResponse::NOT_SERVING);
}

TEST_F(HealthServiceTest, AWatchReceivesTheStatusAndStaysOpen) {
  EXPECT_EQ(first_of_watch(""), HealthCheckResponse::SERVING);
  EXPECT_EQ(first_of_watch("x"), HealthCheckResponse::SERVICE_UNKNOWN);
}

}  // namespace
}  // namespace quorate::server
