#include "server/monitoring/peer_pages.h"

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/text.h"
#include "server/cluster/member_attributes.h"
#include "server/monitoring/health_pages.h"

namespace quorate::server {
namespace {

constexpr std::string_view kGetVersion = "GET /version ";
constexpr std::string_view kGetMembers = "GET /members ";

// Returns a JSON array of the items, which `to_json` converts.
std::string json_array(const auto& items, auto to_json) {
  std::string text;
  for (const auto& item : items) {
    text += text.empty() ? "" : ",";
    text += to_json(item);
  }
  return fmt::format("[{}]", text);
}

std::string json_of_member(const pb::Member& member) {
  std::string text = fmt::format(R"({{"id":{},"peerURLs":{})", member.id(),
                                 json_array(member.peerurls(), json_quoted));
  if (member.islearner()) {
    text += R"(,"isLearner":true)";
  }
  if (!member.name().empty()) {
    text += fmt::format(R"(,"name":{},"clientURLs":{})", json_quoted(member.name()),
                        json_array(member.clienturls(), json_quoted));
  }
  return text + "}";
}

// Passes the JSON text of /members to `done`, or an empty text if the members are unknown.
void describe_members(ServiceContext& context, const std::function<void(std::string)>& done) {
  context.backend.raft_status([&context, done](const Result<Status>& raft) {
    if (!raft || context.backend.condition().store_is_full) {
      done({});
      return;
    }
    context.backend.read_store(Freshness::kImmediate, [&context, done, raft = *raft](
                                                          const rpc::Status& status,
                                                          kv::Store* store) {
      if (!status.ok()) {
        done({});
        return;
      }
      done(json_array(members_of(raft, store->settings(), context.peers_use_tls), json_of_member));
    });
  });
}

Bytes http_response(ClusterId cluster, const std::string& json) {
  const std::string text = fmt::format(
      "HTTP/1.1 {}\r\n"
      "Connection: close\r\n"
      "Content-Type: application/json\r\n"
      "X-Etcd-Cluster-ID: {:x}\r\n"
      "Content-Length: {}\r\n\r\n{}",
      json.empty() ? "503 Service Unavailable" : "200 OK", cluster.value(), json.size(), json);
  return Bytes::copy_of(std::string_view{text});
}

class PeerPageStream final : public env::Stream, private env::StreamEvents {
 public:
  PeerPageStream(std::unique_ptr<env::Stream> lower, env::Executor& loop, ServiceContext& context)
      : lower_(std::move(lower)), loop_(loop), context_(context) {}

  void listen(env::StreamEvents& events) override {
    events_ = &events;
    lower_->listen(*this);
  }
  void send(std::span<const Bytes> parts) override { lower_->send(parts); }
  [[nodiscard]] std::size_t unsent() const override { return lower_->unsent(); }
  [[nodiscard]] std::string peer() const override { return lower_->peer(); }
  [[nodiscard]] std::string user() const override { return lower_->user(); }
  void want(bool more) override { lower_->want(more); }

 private:
  enum class Protocol : std::uint8_t { kUnknown, kHttp, kOther };

  void opened() override { events_->opened(); }
  void drained() override { events_->drained(); }
  bool half_closed() override { return events_->half_closed(); }
  void closed(const Error& why) override { events_->closed(why); }
  void received(std::string_view bytes) override {
    if (protocol_ == Protocol::kOther) {
      events_->received(bytes);
      return;
    }
    if (protocol_ == Protocol::kHttp) {
      return;  // the headers of the request do not matter
    }
    start_ += bytes;
    if (start_.starts_with(kGetVersion) || start_.starts_with(kGetMembers)) {
      protocol_ = Protocol::kHttp;
      send_page();
    } else if (!kGetVersion.starts_with(start_) && !kGetMembers.starts_with(start_)) {
      protocol_ = Protocol::kOther;
      events_->received(std::exchange(start_, {}));
    }
  }

  void send_page() {
    const auto respond = [&loop = loop_, cluster = context_.backend.cluster(),
                          lower = std::weak_ptr{lower_}](const std::string& json) {
      loop.post([lower, response = std::array{http_response(cluster, json)}] {
        if (const auto stream = lower.lock()) {
          stream->send(response);
        }
      });
    };
    if (start_.starts_with(kGetVersion)) {
      describe_versions(context_, respond);
    } else {
      describe_members(context_, respond);
    }
  }

  const std::shared_ptr<env::Stream> lower_;
  env::Executor& loop_;
  ServiceContext& context_;
  env::StreamEvents* events_ = nullptr;
  Protocol protocol_ = Protocol::kUnknown;
  std::string start_;  // the first bytes of the connection
};

}  // namespace

env::StreamLayer with_peer_pages(env::StreamLayer lower, env::Executor& loop,
                                 ServiceContext& context) {
  env::StreamLayer layer = lower;
  layer.to_accepted = [lower = std::move(lower), &loop,
                       &context](std::unique_ptr<env::Stream> stream) {
    return std::make_unique<PeerPageStream>(lower.accept(std::move(stream)), loop, context);
  };
  return layer;
}

}  // namespace quorate::server
