#include "server/member/publishing.h"

#include <string>

#include "server/auth/credentials.h"
#include "server/cluster/cluster_version.h"
#include "server/cluster/member_attributes.h"

namespace quorate::server {

namespace {

// Returns a callback that continues with `next`, or passes an error to `done`.
auto if_ok(const std::function<void()>& next, const OnPublished& done) {
  return [next, done](const rpc::Status& status, const auto&... /*result*/) {
    if (status.ok()) {
      next();
    } else {
      done(status);
    }
  };
}

// Sets a fixed quota, or the first quota of a cluster, before this member reports that it is ready.
// The SpaceMonitor of the leader then keeps the quota at the limit of a majority of the voters.
void publish_quota(Backend& backend, const ServeOptions& options, std::optional<DiskSpace> disk,
                   const OnPublished& done) {
  backend.read_store(Freshness::kLocal, [&, disk, done](const rpc::Status& read, kv::Store* store) {
    std::optional<std::uint64_t> quota = options.quota_bytes;
    if (read.ok() && !quota && disk && store->settings().quota() == 0) {
      quota = disk_limit(*disk, store->bytes());
    }
    if (!quota) {
      done(read);
      return;
    }
    backend.propose({server_caller(), kv::QuotaRequest{*quota}},
                    [done](const rpc::Status& status, const kv::StoreOutcome&) { done(status); });
  });
}

void publish_attributes(Backend& backend, const ServeOptions& options, const OnPublished& done) {
  const auto version = parse_version(options.emulated_etcd_version);
  const MemberAttributes attributes{options.name,
                                    options.advertise_client_urls,
                                    {version->major, version->minor, kv::kCommandVersion}};
  const std::string name = attributes_fact(backend.self());
  const std::string value = encode(attributes);
  backend.propose({server_caller(), kv::FactRequest{name, value}},
                  [done](const rpc::Status& status, const kv::StoreOutcome&) { done(status); });
}

}  // namespace

void publish_member(Backend& backend, const ServeOptions& options, std::optional<DiskSpace> disk,
                    const OnPublished& done) {
  const auto quota = [&, disk, done] { publish_quota(backend, options, disk, done); };
  const auto version = [&, done, quota] { publish_cluster_version(backend, if_ok(quota, done)); };
  const auto attributes = [&, done, version] {
    publish_attributes(backend, options, if_ok(version, done));
  };
  backend.read_store(Freshness::kLinearizable, if_ok(attributes, done));
}

void publish_cluster_version(Backend& backend, const OnPublished& done) {
  if (backend.leader() == backend.self()) {
    raise_cluster_version(backend, done);
  } else {
    done({});
  }
}

}  // namespace quorate::server
