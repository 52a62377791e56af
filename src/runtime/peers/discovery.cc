#include "runtime/peers/discovery.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "env/notification.h"
#include "transport/frame.h"
#include "transport/frame_stream.h"
#include "transport/handshake.h"

namespace quorate {
namespace {

constexpr std::size_t kMaxReportBytes = std::size_t{1} << 20U;
// How long an attempt to connect can take before a new attempt replaces it. The new attempt can
// succeed, because the environment remembers late DNS answers and unresponsive addresses.
constexpr Duration kDialTimeout = std::chrono::seconds{2};

}  // namespace

// A discovery request to one address. It wakes the actor when it is over.
class Discovery::Request final : private net::FrameStream::Owner {
 public:
  Request(env::Actor& actor, env::Address address, std::string question,
          const env::StreamLayer& layer)
      : actor_(actor),
        address_(std::move(address)),
        question_(std::move(question)),
        layer_(layer) {}
  // Begins a new attempt to connect, unless the connection exists.
  void dial() {
    if (over() || reached_) {
      return;
    }
    line_.close();
    line_.begin(layer_.connect(actor_.connect(address_), address_));
    line_.set_max_body(kMaxReportBytes);
  }
  [[nodiscard]] bool over() const { return answer_.has_value(); }
  void give_up() {
    if (!over()) {
      fail("no answer");
    }
  }
  [[nodiscard]] DiscoveryAnswer take() { return {address_, std::move(*answer_)}; }

 private:
  void line_opened() override {
    reached_ = true;
    line_.send_frame(net::FrameType::kEnquiry, false, question_);
  }
  void line_received(net::Frame frame) override {
    if (frame.type == net::FrameType::kReport) {
      finish(decode_discovery_report(frame.body));
    } else if (frame.type == net::FrameType::kRefusal) {
      const auto refusal = net::decode_refusal(frame.body);
      fail(refusal ? refusal->text : refusal.error().message);
    } else {
      fail("the answer has the unexpected frame type " +
           std::to_string(static_cast<unsigned>(frame.type)));
    }
  }
  void line_drained() override {}
  void line_lost(const Error& why) override { fail(why.message); }
  void line_corrupt(const Error& why) override { fail(why.message); }
  void fail(const std::string& why) { finish(Error{ErrorCode::kIo, why}); }
  void finish(Result<DiscoveryReport> answer) {
    answer_ = std::move(answer);
    line_.close();
    actor_.wake();
  }

  env::Actor& actor_;
  const env::Address address_;
  const std::string question_;
  const env::StreamLayer& layer_;
  net::FrameStream line_{*this};
  bool reached_ = false;
  std::optional<Result<DiscoveryReport>> answer_;
};

Discovery::Discovery(env::Env& env, const std::vector<env::Address>& addresses, GroupId group,
                     Duration timeout, env::StreamLayer layer, OnAnswers done,
                     const std::string& data)
    : env_(env),
      deadline_(env.now() + timeout),
      layer_(std::move(layer)),
      done_(std::move(done)),
      actor_(env.start_actor("discovery", [this] { work(); })) {
  for (const env::Address& address : addresses) {
    requests_.push_back(
        std::make_unique<Request>(*actor_, address, encode_discovery_request(group, data), layer_));
  }
  actor_->wake();
}

Discovery::~Discovery() {
  actor_->end([this] { requests_.clear(); });
}

void Discovery::work() {
  if (!done_) {
    return;
  }
  const Instant now = env_.now();
  if (now < deadline_ && !std::ranges::all_of(requests_, &Request::over)) {
    if (now >= next_dial_) {
      next_dial_ = now + kDialTimeout;
      std::ranges::for_each(requests_, &Request::dial);
    }
    actor_->alarm(std::min(next_dial_, deadline_));
    return;
  }
  std::vector<DiscoveryAnswer> answers;
  for (const auto& request : requests_) {
    request->give_up();
    answers.push_back(request->take());
  }
  requests_.clear();
  std::exchange(done_, nullptr)(std::move(answers));
}

std::vector<DiscoveryAnswer> request_reports(env::Env& env,
                                             const std::vector<env::Address>& addresses,
                                             GroupId group, Duration timeout,
                                             const env::StreamLayer& layer) {
  env::Awaited<std::vector<DiscoveryAnswer>> answers{env};
  const Discovery discovery{env, addresses, group, timeout, layer, answers.callback()};
  return answers.take();
}

const DiscoveryAnswer* find_answer_that_knows(NodeId node, ClusterId cluster,
                                              const std::vector<DiscoveryAnswer>& answers) {
  const auto found = std::ranges::find_if(answers, [&](const DiscoveryAnswer& answer) {
    return answer.report && answer.report.value().cluster == cluster &&
           std::ranges::contains(answer.report.value().known_nodes, node);
  });
  return found != answers.end() ? &*found : nullptr;
}

}  // namespace quorate
