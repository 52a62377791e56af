#include "server/tools/migrate/etcd_cluster.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "server/config/server_config.h"
#include "server/etcd_snapshot/bolt_reader.h"
#include "server/etcd_snapshot/crc32c.h"
#include "server/proto/maintenance.pb.h"

namespace quorate::migrate {
namespace {

using Json = nlohmann::json;
// Each member as etcd describes it, by its id in hexadecimal digits.
using JsonMembers = std::map<std::string, Json>;

// `etcdutl snapshot restore` uses term 1. So a directory that was converted for etcd never looks
// like a fresh restore, which `quorate serve` would import.
constexpr std::uint64_t kFirstSnapshotTerm = 2;
constexpr std::uint64_t kMaxRaftSnapshotBytes = std::uint64_t{1} << 30U;

// Reads the buckets that describe the cluster.
Result<EtcdBuckets> read_buckets(env::Files& files, const std::string& path) {
  const auto database = server::BoltReader::open(files, path);
  QUORATE_RETURN_IF_ERROR(database);
  EtcdBuckets buckets;
  for (const char* name : {"alarm", "cluster", "members", "meta"}) {
    QUORATE_RETURN_IF_ERROR(database->scan(name, [&](std::string_view key, std::string_view value) {
      buckets[name].emplace(key, value);
      return Result<void>{};
    }));
  }
  return buckets;
}

std::string path_of_snapshot(const MemberPaths& paths, const migrationpb::EtcdSnapshotMark& mark) {
  return fmt::format("{}/{:016x}-{:016x}.snap", paths.etcd_snapshots(), mark.term(), mark.index());
}

// Returns the newest Raft snapshot that the log confirms, or an empty one at index 0.
Result<migrationpb::EtcdSnapshot> read_raft_snapshot(env::Files& files, const MemberPaths& paths,
                                                     const migrationpb::EtcdSnapshotMark& mark) {
  migrationpb::EtcdSnapshot snapshot;
  if (mark.index() == 0) {
    return snapshot;
  }
  const std::string path = path_of_snapshot(paths, mark);
  const auto bytes = env::read_all(files, path, kMaxRaftSnapshotBytes);
  QUORATE_RETURN_IF_ERROR(bytes);
  migrationpb::EtcdSnapshotFile file;
  if (!file.ParseFromString(*bytes) || file.crc() != server::crc32c(0, file.snapshot()) ||
      !snapshot.ParseFromString(file.snapshot())) {
    return corrupt(path +
                   " is corrupt; remove this member from the cluster and migrate the others");
  }
  return snapshot;
}

// The parts of etcd's v2 store that matter here. Its folder /0 describes the cluster, and /1
// contains the keys of clients. The functions throw if JSON is invalid.
struct V2Store {
  JsonMembers members;
  bool has_keys = false;

  void load(const std::string& text) {
    Json folders = Json::parse(text)["Root"]["Children"];
    has_keys = !folders["1"]["Children"].empty();
    for (const auto& [id, node] : folders["0"]["Children"]["members"]["Children"].items()) {
      for (const Json& attributes : node.at("Children")) {
        members[id].update(Json::parse(attributes.at("Value").get<std::string>()));
      }
    }
  }

  void apply_request(const migrationpb::EtcdV2Request& request) {
    if (request.path().starts_with("/1/") &&
        (request.method() == "PUT" || request.method() == "POST")) {
      has_keys = true;
    }
    for (auto& [id, member] : members) {
      if (request.path() == fmt::format("/0/members/{}/attributes", id)) {
        member.update(Json::parse(request.value()));
      }
    }
  }

  // The log also contains the changes that etcd has rejected. A rejected member is not in
  // `stored`, the list in the database.
  void apply_change(const migrationpb::EtcdMemberChange& change, const JsonMembers& stored) {
    const std::string id = hex_of_number(change.member());
    if (change.type() == migrationpb::EtcdMemberChange::REMOVE) {
      members.erase(id);
      return;
    }
    const Json given = Json::parse(change.json());
    const bool is_update = change.type() == migrationpb::EtcdMemberChange::UPDATE;
    const bool is_promotion = given.value("isPromote", false);
    if (!members.contains(id)) {
      if (!is_update && !is_promotion && stored.contains(id)) {
        members[id] = given;
      }
    } else if (is_promotion) {
      members[id]["isLearner"] = false;
    } else if (is_update && !uses_any(given.at("peerURLs"))) {
      members[id]["peerURLs"] = given.at("peerURLs");
    }
  }

  [[nodiscard]] bool uses_any(const Json& urls) const {
    return std::ranges::any_of(members, [&urls](const auto& each) {
      const Json& used = each.second.at("peerURLs");
      return std::find_first_of(used.begin(), used.end(), urls.begin(), urls.end()) != used.end();
    });
  }
};

Result<V2Store> rebuild_v2_store(env::Files& files, const MemberPaths& paths,
                                 const EtcdMember& member, const JsonMembers& stored) {
  const EtcdLog& log = member.log;
  const auto snapshot = read_raft_snapshot(files, paths, log.snapshot);
  QUORATE_RETURN_IF_ERROR(snapshot);
  V2Store store;
  if (!snapshot->v2_store().empty()) {
    store.load(snapshot->v2_store());
  }
  const std::uint64_t committed = std::max(log.hard_state.commit(), member.consistent_index);
  for (const EtcdLogEntry& entry : log.entries) {
    if (entry.index <= log.snapshot.index() || entry.index > committed) {
      continue;
    }
    migrationpb::EtcdV2Request request;
    if (entry.kind == EtcdLogEntry::Kind::kV2Request && request.ParseFromString(entry.data)) {
      store.apply_request(request);
    }
    migrationpb::EtcdMemberChange change;
    if (entry.kind == EtcdLogEntry::Kind::kMemberChange && change.ParseFromString(entry.data)) {
      store.apply_change(change, stored);
    }
  }
  return store;
}

// Sets `members` and `has_v2_keys`. Throws if JSON is invalid.
Result<void> find_members(env::Files& files, const MemberPaths& paths, EtcdBuckets& buckets,
                          EtcdMember& into) {
  JsonMembers members;
  for (const auto& [id, text] : buckets["members"]) {
    members[id] = Json::parse(text);
  }
  constexpr int kLastVersionWithV2 = 5;
  if (into.minor_version <= kLastVersionWithV2 || into.is_fresh_restore()) {
    auto store = rebuild_v2_store(files, paths, into, members);
    QUORATE_RETURN_IF_ERROR(store);
    into.has_v2_keys = store->has_keys;
    if (!store->members.empty()) {
      members = std::move(store->members);
    }
  }
  for (const auto& [id, json] : members) {
    migrationpb::Member& member = into.members.emplace_back();
    member.set_id(parse_integer<std::uint64_t>(id, 16).value_or(0));
    member.set_name(json.value("name", ""));
    member.set_is_learner(json.value("isLearner", false));
    for (const Json& url : json.at("peerURLs")) {
      member.add_peer_urls(url.get<std::string>());
    }
  }
  return {};
}

Json raft_attributes_of(const migrationpb::Member& member) {
  const std::vector<std::string> urls{member.peer_urls().begin(), member.peer_urls().end()};
  return {{"peerURLs", urls}, {"isLearner", member.is_learner()}};
}

std::string v2_store_of(std::span<const migrationpb::Member> members) {
  const auto folder = [](const std::string& path, const Json& children) {
    return Json{{"Path", path}, {"Children", children}};
  };
  const auto key = [](const std::string& path, const Json& value) {
    return Json{{"Path", path}, {"Value", value.dump()}};
  };
  Json all;
  for (const migrationpb::Member& member : members) {
    const std::string path = fmt::format("/0/members/{:x}", member.id());
    all[hex_of_number(member.id())] =
        folder(path, {{"raftAttributes", key(path + "/raftAttributes", raft_attributes_of(member))},
                      {"attributes", key(path + "/attributes", {{"name", member.name()}})}});
  }
  const Json cluster = folder("/0", {{"members", folder("/0/members", all)}});
  return Json{{"Root", folder("/", {{"0", cluster}, {"1", folder("/1", Json::object())}})}}.dump();
}

migrationpb::EtcdConfiguration configuration_of(std::span<const migrationpb::Member> members) {
  migrationpb::EtcdConfiguration configuration;
  for (const migrationpb::Member& member : members) {
    if (member.is_learner()) {
      configuration.add_learners(member.id());
    } else {
      configuration.add_voters(member.id());
    }
  }
  return configuration;
}

}  // namespace

// An election raises the term, so a log of term 1 has never had a leader. A new cluster has such a
// log as well, but no snapshot.
bool EtcdMember::is_fresh_restore() const {
  const std::uint64_t last = log.last_index();
  return last > 0 && log.hard_state.term() == 1 && log.snapshot.index() == last &&
         consistent_index == last && log.entries.size() == last &&
         std::ranges::all_of(log.entries, [](const EtcdLogEntry& entry) {
           return entry.kind == EtcdLogEntry::Kind::kMemberChange;
         });
}

Result<EtcdMember> read_etcd_member(env::Files& files, const MemberPaths& paths) {
  auto log = read_etcd_log(files, paths.etcd_log());
  QUORATE_RETURN_IF_ERROR(log);
  auto read = read_buckets(files, paths.etcd_database());
  QUORATE_RETURN_IF_ERROR(read);
  EtcdBuckets& buckets = *read;
  EtcdMember member;
  member.log = std::move(*log);
  member.consistent_index =
      static_cast<std::uint64_t>(server::from_big_endian(buckets["meta"]["consistent_index"]));
  if (const std::string version = buckets["cluster"]["clusterVersion"]; version.starts_with("3.")) {
    member.minor_version =
        parse_integer<int>(version.substr(2, version.rfind('.') - 2)).value_or(0);
  }
  member.has_corrupt_alarm = std::ranges::any_of(buckets["alarm"], [](const auto& each) {
    etcdserverpb::AlarmMember alarm;
    return alarm.ParseFromString(each.first) && alarm.alarm() == etcdserverpb::CORRUPT;
  });
  try {
    QUORATE_RETURN_IF_ERROR(find_members(files, paths, buckets, member));
  } catch (const Json::exception& error) {
    return corrupt(
        fmt::format("{}: etcd's list of members is corrupt ({}); restore a backup instead",
                    paths.data_dir, error.what()));
  }
  return member;
}

EtcdBuckets buckets_of_new_cluster(std::span<const migrationpb::Member> members) {
  EtcdBuckets buckets;
  Json configuration;
  for (const migrationpb::Member& member : members) {
    Json json = raft_attributes_of(member);
    json["id"] = member.id();
    json["name"] = member.name();
    buckets["members"][hex_of_number(member.id())] = json.dump();
    configuration[member.is_learner() ? "learners" : "voters"].push_back(member.id());
  }
  buckets["meta"] = {{"consistent_index", server::to_big_endian(kFirstSnapshotIndex)},
                     {"term", server::to_big_endian(kFirstSnapshotTerm)},
                     {"confState", configuration.dump()}};
  return buckets;
}

Result<void> write_etcd_log(env::Files& files, const MemberPaths& paths,
                            const migrationpb::EtcdIdentity& identity,
                            std::span<const migrationpb::Member> members) {
  migrationpb::EtcdSnapshotMark mark;
  mark.set_index(kFirstSnapshotIndex);
  mark.set_term(kFirstSnapshotTerm);
  *mark.mutable_configuration() = configuration_of(members);

  migrationpb::EtcdSnapshot snapshot;
  snapshot.set_v2_store(v2_store_of(members));
  snapshot.mutable_position()->set_index(mark.index());
  snapshot.mutable_position()->set_term(mark.term());
  *snapshot.mutable_position()->mutable_configuration() = mark.configuration();
  migrationpb::EtcdSnapshotFile file;
  file.set_snapshot(snapshot.SerializeAsString());
  file.set_crc(server::crc32c(0, file.snapshot()));
  QUORATE_RETURN_IF_ERROR(server::make_directories(files, paths.etcd_snapshots()));
  QUORATE_RETURN_IF_ERROR(
      env::replace(files, path_of_snapshot(paths, mark), file.SerializeAsString()));

  migrationpb::EtcdHardState hard_state;
  hard_state.set_term(mark.term());
  hard_state.set_commit(mark.index());
  EtcdLogBuilder log;
  log.add(EtcdRecordType::kIdentity, identity.SerializeAsString());
  log.add(EtcdRecordType::kSnapshot, mark.SerializeAsString());
  log.add(EtcdRecordType::kHardState, hard_state.SerializeAsString());
  QUORATE_RETURN_IF_ERROR(server::make_directories(files, paths.etcd_log()));
  return env::replace(files, env::join(paths.etcd_log(), "0000000000000000-0000000000000000.wal"),
                      log.bytes());
}

}  // namespace quorate::migrate
