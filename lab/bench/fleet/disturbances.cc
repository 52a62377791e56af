#include "lab/bench/fleet/disturbances.h"

#include <algorithm>
#include <filesystem>
#include <unordered_map>

#include <fmt/format.h>

#include "env/posix/system.h"
#include "server/proto/cluster.pb.h"
#include "server/proto/lease.pb.h"

namespace quorate::bench {
namespace {

namespace pb = etcdserverpb;
using namespace std::chrono_literals;

pb::RangeRequest range_of(const Resource& resource) {
  pb::RangeRequest request;
  request.set_key(resource.key(0));
  request.set_range_end(resource.range_end());
  return request;
}

// Checks that a list has every object once, in order, and with a correct value.
class ListCheck {
 public:
  explicit ListCheck(const Resource& resource) : resource_(resource) {}

  Result<void> add(const pb::RangeResponse& part) {
    for (const mvccpb::KeyValue& found : part.kvs()) {
      const auto object = resource_.check_value(found);
      QUORATE_RETURN_IF_ERROR(object);
      if (object.value() != next_) {
        return corrupt(fmt::format("a list has {} in the place of {}", found.key(), next_key()));
      }
      ++next_;
    }
    return {};
  }
  Result<void> finish() const {
    return next_ == resource_.count() ? Result<void>{}
                                      : corrupt("a list ends before " + next_key());
  }
  [[nodiscard]] std::string next_key() const { return resource_.key(next_); }

 private:
  const Resource& resource_;
  std::uint32_t next_ = 0;
};

// Repeats `attempt` until it succeeds. Returns its last error after the timeout.
Result<void> repeat(const Setting& setting, Duration interval, Duration timeout,
                    const std::function<Result<void>()>& attempt) {
  const Instant deadline = env::read_clock() + timeout;
  while (true) {
    if (auto done = attempt(); done || env::read_clock() > deadline) {
      return done;
    }
    QUORATE_RETURN_IF_ERROR(pause(setting, interval));
  }
}

Result<void> expect(bool condition, const char* message) {
  return condition ? Result<void>{} : Error{ErrorCode::kIo, message};
}

Result<void> parse_watch_response(std::string_view bytes, pb::WatchResponse& response) {
  QUORATE_RETURN_IF_ERROR(parse_response(bytes, response));
  if (response.canceled()) {
    return Error{ErrorCode::kIo, "a watch was cancelled: " + response.cancel_reason()};
  }
  return {};
}

}  // namespace

Result<void> Disturbances::prepare() {
  const auto leader = cluster_.leader();
  QUORATE_RETURN_IF_ERROR(leader);
  leader_ = leader.value();
  return {};
}

Result<void> Disturbances::clean_up() {
  crowd_.reset();
  if (killed_) {
    QUORATE_RETURN_IF_ERROR(start_killed_member());
  }
  load_.set_killed_member(std::nullopt);
  if (learner_id_) {
    pb::MemberRemoveRequest request;
    request.set_id(*std::exchange(learner_id_, std::nullopt));
    cluster_.kill(cluster_.size());
    QUORATE_RETURN_IF_ERROR(
        leader_client().call("/etcdserverpb.Cluster/MemberRemove", request.SerializeAsString()));
    std::error_code ignored;
    std::filesystem::remove_all(cluster_.directory(cluster_.size()), ignored);
  }
  return {};
}

Result<void> Disturbances::read_objects(const FleetStep& step, ReadCounts& reads) {
  struct Read {
    const Resource* resource;
    std::string key;
    Instant start;
  };
  std::unordered_map<std::size_t, Read> running;
  pb::RangeRequest request;
  const auto make_request = [&](std::size_t number) {
    const Resource& resource = resources_[step.large.choose(number, kPods)];
    const auto object = static_cast<std::uint32_t>(random_.below(resource.count()));
    // A repeated call keeps its key and its start.
    running.try_emplace(number, Read{&resource, resource.key(object), env::read_clock()});
    request.set_key(running.at(number).key);
    return request.SerializeAsString();
  };
  pb::RangeResponse response;
  const auto on_response = [&](std::size_t number, std::string_view bytes) -> Result<void> {
    const Read read = std::move(running.at(number));
    running.erase(number);
    reads.latencies.add(env::read_clock() - read.start);
    QUORATE_RETURN_IF_ERROR(parse_response(bytes, response));
    if (response.kvs_size() != 1 || response.kvs(0).key() != read.key) {
      return corrupt("a read has not found " + read.key);
    }
    QUORATE_RETURN_IF_ERROR(read.resource->check_value(response.kvs(0)));
    reads.value_bytes += response.kvs(0).value().size();
    return {};
  };
  return leader_client().call_many(kRangePath, SIZE_MAX, step.number, make_request, on_response,
                                   env::read_clock() + step.length);
}

// ---- Work that grows with the store

Result<void> Disturbances::compact(std::int64_t revision, bool physical) {
  pb::CompactionRequest request;
  request.set_revision(revision);
  request.set_physical(physical);
  history_start_ = std::max(history_start_, revision);
  return leader_client().call("/etcdserverpb.KV/Compact", request.SerializeAsString());
}

Result<void> Disturbances::count() { return check_count(leader_, true); }

Result<void> Disturbances::check_count(std::size_t member, bool linearizable) {
  pb::RangeRequest request = range_of(pods_);
  request.set_count_only(true);
  request.set_serializable(!linearizable);
  const auto response = ask<pb::RangeResponse>(cluster_.port(member), kRangePath, request);
  QUORATE_RETURN_IF_ERROR(response);
  if (response.value().count() != pods_.count()) {
    return corrupt(fmt::format("member {} counts {} pods instead of {}", member + 1,
                               response.value().count(), pods_.count()));
  }
  return {};
}

Result<void> Disturbances::list(std::uint32_t page_size) {
  BlockingClient client = leader_client();
  ListCheck check{pods_};
  pb::RangeRequest request = range_of(pods_);
  request.set_limit(page_size);
  pb::RangeResponse page;
  do {
    QUORATE_RETURN_IF_ERROR(
        client.call(kRangePath, request.SerializeAsString(),
                    [&](std::string_view bytes) { return parse_response(bytes, page); }));
    QUORATE_RETURN_IF_ERROR(check.add(page));
    request.set_key(check.next_key());
    if (request.revision() == 0) {
      request.set_revision(page.header().revision());
    }
  } while (page.more());
  return check.finish();
}

Result<void> Disturbances::stream() {
  ListCheck check{pods_};
  pb::RangeStreamResponse part;
  const auto on_part = [&](std::string_view bytes) -> Result<void> {
    QUORATE_RETURN_IF_ERROR(parse_response(bytes, part));
    return check.add(part.range_response());
  };
  QUORATE_RETURN_IF_ERROR(leader_client().call("/etcdserverpb.KV/RangeStream",
                                               range_of(pods_).SerializeAsString(), on_part));
  return check.finish();
}

Result<void> Disturbances::watch_history() {
  const Resource& resource = resources_[kLeaseObjects];
  const std::int64_t target = load_.progress().lease_revision;
  std::int64_t reached = history_start_;
  pb::WatchResponse response;
  Responses responses{[&](std::string_view bytes) -> Result<void> {
    QUORATE_RETURN_IF_ERROR(parse_watch_response(bytes, response));
    for (const mvccpb::Event& event : response.events()) {
      QUORATE_RETURN_IF_ERROR(resource.check_value(event.kv()));
      reached = event.kv().mod_revision();
    }
    return {};
  }};
  ClientLoop loop;
  const auto connection = loop.connect(cluster_.port(leader_));
  QUORATE_RETURN_IF_ERROR(connection);
  connection.value()->begin(kWatchPath, watch_request(resource, reached + 1), true, responses);
  return run_until(setting_, loop, responses, [&] { return reached >= target; });
}

Result<void> Disturbances::compare_hashes() {
  const auto revision = cluster_.revision();
  QUORATE_RETURN_IF_ERROR(revision);
  return cluster_.expect_agreement(revision.value());
}

Result<void> Disturbances::backup() {
  return leader_client().call("/etcdserverpb.Maintenance/Snapshot", "");
}

// ---- Members

Result<void> Disturbances::join() {
  const std::size_t learner = cluster_.size();
  pb::MemberAddRequest request;
  request.add_peerurls(cluster_.peer_url(learner));
  request.set_islearner(true);
  std::uint64_t id = 0;
  // A cluster refuses new members for some seconds after one of its members has started.
  const auto add = [&]() -> Result<void> {
    const auto added = ask<pb::MemberAddResponse>(cluster_.port(leader_),
                                                  "/etcdserverpb.Cluster/MemberAdd", request);
    QUORATE_RETURN_IF_ERROR(added);
    id = added.value().member().id();
    return {};
  };
  QUORATE_RETURN_IF_ERROR(repeat(setting_, 500ms, 30s, add));
  // The learner can ask any member for the list of members, so all of them must know it.
  for (std::size_t member = 0; member < cluster_.size(); ++member) {
    QUORATE_RETURN_IF_ERROR(cluster_.await_read(member, true));
  }
  QUORATE_RETURN_IF_ERROR(cluster_.start_again(learner));
  learner_id_ = id;
  std::int64_t target = load_.progress().watched_revision;
  const auto has_caught_up = [&]() -> Result<void> {
    if (!cluster_.runs(learner)) {
      return {};  // await_read() reports the reason
    }
    const auto status = cluster_.status(learner);
    const std::int64_t earlier = std::exchange(target, load_.progress().watched_revision);
    QUORATE_RETURN_IF_ERROR(status);
    return expect(status.value().header().revision() >= earlier, "the learner has not caught up");
  };
  QUORATE_RETURN_IF_ERROR(repeat(setting_, 500ms, 20min, has_caught_up));
  QUORATE_RETURN_IF_ERROR(cluster_.await_read(learner, false));
  return check_count(learner, false);
}

Result<void> Disturbances::start_killed_member() {
  const std::size_t member = *std::exchange(killed_, std::nullopt);
  QUORATE_RETURN_IF_ERROR(cluster_.start_again(member));
  QUORATE_RETURN_IF_ERROR(cluster_.await_read(member, true));
  if (cluster_.size() == 1) {
    load_.set_killed_member(std::nullopt);  // the clients have no other member
  }
  return {};
}

Result<void> Disturbances::restart() {
  killed_ = (leader_ + 1) % cluster_.size();
  load_.set_killed_member(killed_);
  cluster_.kill(*killed_);
  return start_killed_member();
}

Result<void> Disturbances::stop_leader() {
  killed_ = leader_;
  load_.set_killed_member(killed_);
  QUORATE_RETURN_IF_ERROR(cluster_.stop(leader_));
  return start_killed_member();
}

Result<void> Disturbances::kill_leader() {
  if (cluster_.size() == 1) {
    return restart();
  }
  const auto before = cluster_.status(leader_);
  QUORATE_RETURN_IF_ERROR(before);
  killed_ = leader_;
  load_.set_killed_member(killed_);
  cluster_.kill(leader_);
  return repeat(setting_, 50ms, 1min, [&]() -> Result<void> {
    const auto status = cluster_.status((leader_ + 1) % cluster_.size());
    QUORATE_RETURN_IF_ERROR(status);
    const std::uint64_t leader = status.value().leader();
    return expect(leader != 0 && leader != before.value().header().member_id(),
                  "the members have elected no leader");
  });
}

// ---- Connections, watches and leases in large numbers

Result<void> Disturbances::open_connections(std::uint32_t count) {
  crowd_ = std::make_unique<Crowd>();
  crowd_->responses = std::make_unique<Responses>([this](std::string_view /*bytes*/) {
    ++crowd_->answered;
    return Result<void>{};
  });
  pb::RangeRequest request;
  request.set_key(pods_.key(0));
  for (std::uint32_t opened = 1; opened <= count; ++opened) {
    const auto connection = crowd_->loop.connect(cluster_.port(leader_));
    QUORATE_RETURN_IF_ERROR(connection);
    connection.value()->begin(kRangePath, request.SerializeAsString(), false, *crowd_->responses);
    QUORATE_RETURN_IF_ERROR(connection.value()->write());
    if (opened % 100 == 0 || opened == count) {
      QUORATE_RETURN_IF_ERROR(run_until(setting_, crowd_->loop, *crowd_->responses,
                                        [&] { return crowd_->answered == opened; }));
    }
  }
  return {};
}

Result<void> Disturbances::open_watches(std::uint32_t count) {
  constexpr std::uint32_t kPerConnection = 1000;
  crowd_ = std::make_unique<Crowd>();
  crowd_->responses = std::make_unique<Responses>([this](std::string_view bytes) -> Result<void> {
    pb::WatchResponse response;
    QUORATE_RETURN_IF_ERROR(parse_watch_response(bytes, response));
    crowd_->answered += response.created() ? 1U : 0U;
    return {};
  });
  pb::WatchRequest request;
  for (std::uint32_t opened = 0; opened < count;) {
    const auto connection = crowd_->loop.connect(cluster_.port(leader_));
    QUORATE_RETURN_IF_ERROR(connection);
    for (const std::uint32_t end = std::min(count, opened + kPerConnection); opened < end;
         ++opened) {
      request.mutable_create_request()->set_key(pods_.key(opened % pods_.count()));
      connection.value()->begin(kWatchPath, request.SerializeAsString(), true, *crowd_->responses);
    }
    QUORATE_RETURN_IF_ERROR(run_until(setting_, crowd_->loop, *crowd_->responses,
                                      [&] { return crowd_->answered == opened; }));
  }
  return {};
}

Result<void> Disturbances::keep_open(Duration time) {
  const Instant end = env::read_clock() + time;
  return run_until(setting_, crowd_->loop, *crowd_->responses,
                   [&] { return env::read_clock() >= end; });
}

Result<void> Disturbances::grant_leases(std::uint32_t count) {
  constexpr std::uint32_t kBatch = 500;
  constexpr auto kMinTtl = 10s;
  constexpr Duration kTimePerLease = 125us;
  expiry_time_ = env::read_clock() + kMinTtl + count * kTimePerLease;
  const auto grant = [&](std::size_t number) {
    pb::LeaseGrantRequest request;
    request.set_id(next_lease_ + static_cast<std::int64_t>(number));
    request.set_ttl(
        std::max(kMinTtl, std::chrono::ceil<std::chrono::seconds>(expiry_time_ - env::read_clock()))
            .count());
    return request.SerializeAsString();
  };
  const auto put = [&](std::size_t number) {
    pb::PutRequest request;
    request.set_lease(next_lease_ + static_cast<std::int64_t>(number));
    request.set_key(fmt::format("/leased/{}", request.lease()));
    return request.SerializeAsString();
  };
  BlockingClient client = leader_client();
  for (std::uint32_t granted = 0; granted < count; granted += kBatch) {
    const std::uint32_t size = std::min(kBatch, count - granted);
    next_lease_ += kBatch;
    QUORATE_RETURN_IF_ERROR(client.call_many(kLeaseGrantPath, size, kBatch, grant));
    QUORATE_RETURN_IF_ERROR(client.call_many("/etcdserverpb.KV/Put", size, kBatch, put));
  }
  return expect(env::read_clock() < expiry_time_,
                "the first leases expired before the last ones were granted");
}

Result<void> Disturbances::await_expiry() {
  pb::RangeRequest request;
  request.set_key("/leased/");
  request.set_range_end("/leased0");
  request.set_count_only(true);
  return repeat(setting_, 1s, 30min, [&]() -> Result<void> {
    const auto response = ask<pb::RangeResponse>(cluster_.port(leader_), kRangePath, request);
    QUORATE_RETURN_IF_ERROR(response);
    return expect(response.value().count() == 0, "the keys of expired leases still exist");
  });
}

}  // namespace quorate::bench
