#include "lab/sim/server/recovery_run.h"

#include <algorithm>
#include <cstdint>
#include <string_view>

#include "lab/sim/server/etcd_messages.h"
#include "lab/sim/server/store_faults.h"
#include "server/api/client_errors.h"
#include "server/cluster/member_id.h"
#include "server/config/markers.h"
#include "wal/segment_files.h"

namespace quorate::storesim {
namespace {

using simenv::Machine;

// A key is this prefix and a number of kKeyDigits digits, so that a search in files finds it.
constexpr std::string_view kKeyPrefix = "written/";
constexpr std::size_t kKeyDigits = 8;
constexpr const char* kKeyOfClone = "written/clone";
constexpr std::size_t kValueBytes = 200;
// With these sizes, the log soon drops a write, so that only stores and snapshots have it.
constexpr std::uint64_t kSnapshotAfterBytes = 4000;
constexpr std::uint32_t kSegmentBytes = 16U << 10U;
// The time in which the members must serve after their founding, and after the last fault.
constexpr Duration kRecoveryTime = std::chrono::minutes{2};
constexpr Duration kProbeInterval = std::chrono::milliseconds{500};
// With the smallest budget for reads, a list of all keys has hundreds of steps on a slow disk.
constexpr Duration kLongestList = std::chrono::seconds{5};

std::string key_with_number(std::size_t number) {
  const std::string digits = std::to_string(number);
  return std::string{kKeyPrefix} + std::string(kKeyDigits - digits.size(), '0') + digits;
}

// Adds the keys in the segments of logs, and in the intact images of stores and snapshots.
void collect_keys(const simenv::SimulatedDisk& original, std::set<std::string>& keys) {
  simenv::SimulatedDisk disk{0};
  disk.copy_from(original);
  const kv::ImageFiles files = image_files(disk.files());
  for (const std::string& path : disk.paths()) {
    const bool is_segment = path.contains("/log/") && !path.contains(wal::kSparePrefix);
    if (!is_segment && !(path.ends_with(kImageFile) && kv::MemoryEngine{files, path}.open())) {
      continue;
    }
    const std::string bytes = files.read(path).value();
    for (auto at = bytes.find(kKeyPrefix); at != bytes.npos; at = bytes.find(kKeyPrefix, at + 1)) {
      keys.insert(bytes.substr(at, kKeyPrefix.size() + kKeyDigits));
    }
  }
}

}  // namespace

RecoveryRun::RecoveryRun(const StoreSetup& setup) : setup_(setup) {
  shared_.trace = setup.trace;
  shared_.trace_format = setup.trace_format;
  shared_.disks_can_fail = true;
  shared_.on_identity = [this](const std::string& name, NodeId id) {
    const Machine& machine = world_.machine(name);
    members_[machine.index()].id = id;
    const NodeId founder = server::initial_member_id({peer_url(name, setup_.uses_tls)},
                                                     server::ServeOptions{}.initial_cluster_token);
    if (shared_faults_.lacks_volume(machine) && id != founder) {
      with_successor_.insert(&machine);
    }
  };
  Members all;
  for (std::uint64_t id = 1; id <= setup.members; ++id) {
    all.set({NodeId{id}, {"n" + std::to_string(id), kPeerPort}, false});
  }
  for (const Location& each : all.all()) {
    add_machine({each.id, each.address.host, false, all, kSnapshotAfterBytes, kSegmentBytes});
  }
  world_.heal();
  if (!world_.run_until([this] { return shared_.have_published.size() == members_.size(); },
                        kRecoveryTime)) {
    report_.note("the members found no cluster");
  }
  send_request();
}

void RecoveryRun::add_machine(const MemberSetup& member) {
  Machine& machine = world_.add(member.machine);
  if (shared_.traces_json()) {
    TraceRecord record{world_.now(), "member", member.machine};
    shared_.trace(record.with("node", member.id.value()).text());
  }
  machines_.push_back(&machine);
  members_.push_back(member);
  members_.back().uses_tls = setup_.uses_tls;
  members_.back().self_heals = setup_.self_heals;
  machine.run([this, index = machine.index()](env::Env& env) {
    return SimulatedServer::start(env, world_, members_[index], shared_);
  });
  environment_.add(machine);
}

// The faults and the checks leave this machine alone.
Machine& RecoveryRun::add_outsider(const MemberSetup& member, Shared& shared) {
  Machine& machine = world_.add(member.machine);
  machine.run([this, member, &shared](env::Env& env) {
    return SimulatedServer::start(env, world_, member, shared);
  });
  return machine;
}

Machine* RecoveryRun::leader() const {
  if (shared_.leaders.empty()) {
    return nullptr;
  }
  const auto found =
      std::ranges::find(members_, shared_.leaders.rbegin()->second, &MemberSetup::id);
  return found == members_.end() ? nullptr : &world_.machine(found->machine);
}

// ---- The client

void RecoveryRun::send_request() {
  if (!is_client_running_) {
    return;
  }
  world_.after(environment_.up_to(2 * setup_.pause), [this] { send_request(); });
  write_to_clone();
  Machine& machine = *machines_[random_.below(members_.size())];
  SimulatedServer* const member = SimulatedEnvironment::member(machine);
  if (member == nullptr) {
    return;
  }
  if (acknowledged_.empty() || !random_.one_in(3)) {
    write_key(machine, member->connection());
    return;
  }
  etcdserverpb::RangeRequest request;
  request.set_key(acknowledged_.front());
  environment_.ask(member->connection(), "/etcdserverpb.KV/Range", request, [](auto&&...) {});
}

void RecoveryRun::write_to_clone() {
  if (SimulatedServer* const clone = clone_ ? SimulatedEnvironment::member(*clone_) : nullptr) {
    etcdserverpb::PutRequest request;
    request.set_key(kKeyOfClone);
    environment_.ask(clone->connection(), "/etcdserverpb.KV/Put", request, [](auto&&...) {});
  }
}

void RecoveryRun::write_key(Machine& machine, MemberConnection& connection) {
  const std::string key = key_with_number(report_.begun++);
  etcdserverpb::TxnRequest request;
  etcdserverpb::PutRequest& put = *request.add_success()->mutable_request_put();
  put.set_key(key);
  put.set_value(std::string(kValueBytes, 'v'));
  *request.add_failure() = request.success(0);
  if (compares_values_ && !acknowledged_.empty()) {
    etcdserverpb::Compare& compare = *request.add_compare();
    compare.set_key(acknowledged_.front());
    compare.set_target(etcdserverpb::Compare::VALUE);
    compare.set_value(put.value());
  }
  const bool lacks_volume = shared_faults_.lacks_volume(machine);
  environment_.ask(connection, "/etcdserverpb.KV/Txn", request,
                   [this, key, lacks_volume](Fate fate, const rpc::Status&, const std::string&) {
                     if (fate != Fate::kDone) {
                       return;
                     }
                     acknowledged_.push_back(key);
                     if (lacks_volume && shared_.has_second_founding) {
                       in_empty_cluster_.insert(key);
                     }
                   });
}

// ---- Faults

void RecoveryRun::refuse_force(Machine& machine) {
  members_[machine.index()].forces_new_cluster = true;
  machine.kill();
  machine.start();
  world_.run_until([&machine] { return machine.down(); }, kRecoveryTime);
  if (!shared_.last_errors[machine.name()].starts_with("--force-new-cluster")) {
    report_.note(machine.name() + " does not refuse --force-new-cluster beside a majority");
  }
}

void RecoveryRun::clone(Machine& machine, bool forces_new_cluster) {
  QUORATE_ASSERT(clone_ == nullptr);
  MemberSetup copy = members_[machine.index()];
  copy.machine = "clone";
  copy.members = {};
  copy.members.set({copy.id, {copy.machine, kPeerPort}});
  copy.forces_new_cluster = forces_new_cluster;
  clone_ = &add_outsider(copy, shared_by_clone_);
  clone_->disk().copy_from(machine.disk());
  clone_->start();
}

void RecoveryRun::leave_stale_flags() {
  Members others;
  for (const std::uint64_t id : {101U, 102U}) {
    others.set({NodeId{id}, {"n" + std::to_string(id), kPeerPort}});
  }
  for (const Location& each : others.all()) {
    add_outsider({.id = each.id,
                  .machine = each.address.host,
                  .members = others,
                  .uses_tls = setup_.uses_tls},
                 shared_by_other_cluster_)
        .start();
  }
  for (MemberSetup& member : members_) {
    member.stale_members = others;
  }
}

// A clone of the only member is a cluster of its own, and such a member has only its flags to
// compare.
void RecoveryRun::make_operators_mistakes() {
  if (random_.one_in(4)) {
    refuse_force(*machines_[random_.below(members_.size())]);
    report_.counts["refused --force-new-cluster"] = 1;
  }
  if (members_.size() > 1 && random_.one_in(4)) {
    Machine& original = *machines_[random_.below(members_.size())];
    clone(original, /*forces_new_cluster=*/random_.one_in(2));
    report_.counts["clones"] = 1;
  }
  if (members_.size() > 1 && random_.one_in(4)) {
    leave_stale_flags();
    report_.counts["stale flags"] = 1;
  }
}

simenv::RunReport RecoveryRun::run_with_random_faults() {
  make_operators_mistakes();
  simenv::Faults faults{world_,
                        {.seed = setup_.seed,
                         .max_gap = std::chrono::seconds{5},
                         .longest = std::chrono::seconds{5},
                         .clock_jumps = false,
                         .only = setup_.only_faults,
                         .trace = setup_.trace,
                         .traces_json = shared_.traces_json()},
                        {[this] { return machines_; }, [this] { return leader(); }}};
  shared_faults_.add_faults_to(faults);
  StoreFaults stores{world_, shared_, setup_.seed % members_.size(), {}};
  stores.add_faults_to(faults, /*may_differ=*/true);
  faults.start();
  world_.run_for(setup_.length);
  faults.stop();
  report_.faults = faults.events();
  report_.counts.insert(faults.counts().begin(), faults.counts().end());
  return check();
}

// ---- Checks

simenv::RunReport RecoveryRun::check() {
  is_client_running_ = false;
  world_.run_until([this] { return shared_faults_.idle(); }, kRecoveryTime);
  shared_.failing_store = nullptr;
  world_.heal();
  check_service();
  check_copies();
  report_.done = acknowledged_.size();
  report_.simulated = world_.now() - Instant{};
  report_.hash = world_.hash();
  report_.counts.insert({{"stores rejected", shared_.stores_rejected},
                         {"snapshots installed", shared_.snapshots_installed},
                         {"empty clusters founded", in_empty_cluster_.empty() ? 0 : 1}});
  shared_.trace = {};  // keeps the shutdown of the machines out of the trace
  return report_;
}

// Checks the first promise. As under systemd, a process starts again only after it has ended.
void RecoveryRun::check_service() {
  const Instant deadline = world_.now() + kRecoveryTime;
  std::string problem;
  do {
    std::vector<std::shared_ptr<Answers>> answers;
    for (Machine* machine : machines_) {
      discard_replaced_member(*machine);
      move_disputed_store(*machine);
      probe(*machine, answers.emplace_back(std::make_shared<Answers>()));
    }
    world_.run_for(kProbeInterval);
    const auto still_reads = [](const auto& each) { return each->has_written && !each->has_read; };
    world_.run_until([&] { return std::ranges::none_of(answers, still_reads); }, kLongestList);
    problem.clear();
    for (std::size_t i = 0; i < answers.size() && problem.empty(); ++i) {
      problem = problem_of(*machines_[i], *answers[i]);
    }
  } while (!problem.empty() && world_.now() < deadline && shared_.wrong.empty());
  for (const simenv::Violation& violation : world_.violations()) {
    report_.note(violation.machine + " " + violation.actor + ": " + violation.what);
  }
  report_.note(shared_.wrong);
  report_.note(problem);
}

// Acts as an operator if the volume holds a replaced member. The machine gets the files of the
// successor, or none if these may belong to an empty cluster.
void RecoveryRun::discard_replaced_member(Machine& machine) {
  // The old member learns of its removal only if it reaches a member that it knows.
  const bool is_replaced = shared_.have_left.contains(machine.name()) ||
                           (with_successor_.contains(&machine) && !shared_.has_second_founding);
  if (!setup_.self_heals || !is_replaced || shared_.may_be_removed.erase(machine.name()) == 0) {
    return;
  }
  ++report_.counts["volumes of replaced members"];
  if (shared_.has_second_founding) {
    exchange_volume(machine, std::make_shared<simenv::SimulatedDisk>(0), shared_);
  } else {
    shared_faults_.switch_files(machine);
  }
}

// Acts as an operator if the member has stopped, so that nothing replaces its disputed store.
void RecoveryRun::move_disputed_store(Machine& machine) {
  std::string& error = shared_.last_errors[machine.name()];
  const auto is_marker = [](const std::string& path) {
    return path.ends_with(server::marker::kStoreDisputed);
  };
  const bool is_also_damaged = error.contains("all its files are kept") &&
                               std::ranges::any_of(machine.disk().paths(), is_marker);
  if (!shared_.has_differing_store || (!error.contains("a disputed store") && !is_also_damaged)) {
    return;
  }
  error.clear();
  machine.kill();
  env::Files& files = machine.disk().files();
  const std::string moved = "/data/moved-" + std::to_string(++report_.counts["disputed stores"]);
  if (!files.rename("/data/member/store", moved) || !files.sync_directory("/data/member") ||
      !files.sync_directory("/data")) {
    report_.note(machine.name() + " has no disputed store to move");
  }
  machine.start();
}

// Writes a key, and reads all keys of the client.
void RecoveryRun::probe(Machine& machine, const std::shared_ptr<Answers>& answers) {
  SimulatedServer* const member = SimulatedEnvironment::member(machine);
  if (member == nullptr) {
    return;
  }
  etcdserverpb::PutRequest put;
  put.set_key("probe");
  environment_.ask(member->connection(), "/etcdserverpb.KV/Put", put,
                   [answers](Fate fate, const rpc::Status& status, const std::string&) {
                     answers->has_written = fate == Fate::kDone;
                     answers->refusal = status.ok() ? answers->refusal : status.message;
                     answers->is_corrupt = status == server::status_of(kv::StoreRefusal::kCorrupt);
                   });
  etcdserverpb::RangeRequest range;
  range.set_key(std::string{kKeyPrefix});
  range.set_range_end(std::string{kKeyPrefix} + "~");
  environment_.ask(member->connection(), "/etcdserverpb.KV/Range", range,
                   [answers](Fate fate, const rpc::Status& status, const std::string& answer) {
                     answers->has_read = fate == Fate::kDone;
                     answers->refusal = status.ok() ? answers->refusal : status.message;
                     if (answers->has_read) {
                       const auto response = parse_answer<etcdserverpb::RangeResponse>(answer);
                       for (const mvccpb::KeyValue& each : response.kvs()) {
                         answers->keys.insert(each.key());
                       }
                     }
                   });
}

// Returns an empty string if the member has recovered, or has stopped deliberately.
std::string RecoveryRun::problem_of(const Machine& machine, const Answers& answers) const {
  const std::string& name = machine.name();
  if (answers.is_corrupt) {
    // One differing store leaves a majority, unless a copy has no vote.
    const bool is_undecidable = shared_.has_differing_store && shared_.snapshots_installed > 0;
    return is_undecidable ? "" : name + " reports the alarm CORRUPT without a reason";
  }
  SimulatedServer* const member = SimulatedEnvironment::member(machine);
  if (member == nullptr || !answers.has_written || !answers.has_read) {
    const auto error = shared_.last_errors.find(name);
    return name + " does not serve " + (answers.has_written ? "reads" : "writes") +
           " after the faults have passed (" + answers.refusal + ")" +
           (error != shared_.last_errors.end() ? "; its last error was: " + error->second : "");
  }
  if (const server::StoreCondition store = member->backend().store_condition();
      !store.may_be_source() || store.is_rebuilding) {
    return name + " reports a faulty store after the faults have passed";
  }
  if (answers.keys.contains(kKeyOfClone)) {
    return name + " has a key that was written to a clone";
  }
  for (const std::string& key : acknowledged_) {
    if (!answers.keys.contains(key) && !in_empty_cluster_.contains(key)) {
      return name + " serves without the acknowledged key " + key;
    }
  }
  return "";
}

// Checks the second promise. A copy that is gone does not come back, so one check at the end is
// enough. A differing store has all keys, so SimulatedServer checks that no right one is rejected.
void RecoveryRun::check_copies() {
  std::set<std::string> keys;
  for (Machine* machine : machines_) {
    collect_keys(machine->disk(), keys);
  }
  for (const auto& [machine, volume] : shared_faults_.hidden()) {
    collect_keys(*volume, keys);
  }
  const auto lost =
      std::ranges::find_if(acknowledged_, [&keys](const auto& key) { return !keys.contains(key); });
  if (lost != acknowledged_.end()) {
    // This is worse than any other finding.
    report_.wrong = "no disk has a copy of the acknowledged key " + *lost;
  }
}

}  // namespace quorate::storesim
