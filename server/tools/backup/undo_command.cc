// `quorate backup undo`: writes deleted keys back into a running cluster.
#include <algorithm>
#include <iostream>

#include <fmt/format.h>

#include "server/proto/lease.pb.h"
#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/lost_state.h"
#include "server/tools/backup/pending_deletions.h"
#include "server/tools/backup/plain_snapshot.h"
#include "server/tools/backup/sample.h"
#include "server/tools/backup/undo_plan.h"
#include "server/tools/ctl/progress_line.h"

namespace quorate::backup {
namespace {

namespace pb = etcdserverpb;

// Writes keys that do not exist, in the order of the calls. They share a transaction until it is
// full, or until flush().
class KeyWriter {
 public:
  KeyWriter(Connection& connection, const Replay& state) : connection_(connection), state_(state) {}

  Result<void> add(std::string_view key, std::string value, std::int64_t lease) {
    constexpr int kMaxKeys = 50;
    constexpr std::size_t kMaxBytes = std::size_t{256} << 10U;
    if (request_.success_size() == kMaxKeys ||
        request_.ByteSizeLong() + key.size() + value.size() > kMaxBytes) {
      QUORATE_RETURN_IF_ERROR(flush());
    }
    pb::TxnRequest& write = *request_.add_success()->mutable_request_txn();
    pb::Compare& is_absent = *write.add_compare();
    is_absent.mutable_key()->assign(key);
    is_absent.set_target(pb::Compare::CREATE);
    is_absent.set_create_revision(0);
    pb::PutRequest& put = *write.add_success()->mutable_request_put();
    put.mutable_key()->assign(key);
    put.set_value(std::move(value));
    put.set_lease(lease);
    if (lease != 0) {
      leases_.insert(lease);
    }
    return {};
  }

  Result<void> flush() {
    for (const std::int64_t lease : std::exchange(leases_, {})) {
      QUORATE_RETURN_IF_ERROR(grant(lease));
    }
    const pb::TxnRequest request = std::exchange(request_, {});
    if (request.success().empty()) {
      return {};
    }
    const auto key_at = [&](int i) {
      return printable(request.success(i).request_txn().compare(0).key());
    };
    const auto response = connection_.call<pb::TxnResponse>("/etcdserverpb.KV/Txn", request);
    // The transaction is larger than the original put, so it can exceed the cluster's limit. This
    // must not keep the other keys from coming back.
    if (!response && response.error().message.contains(" large")) {
      warn(fmt::format("{} was not restored: {}", key_at(0), response.error().message));
      too_large_ += request.success_size();
      return {};
    }
    QUORATE_RETURN_IF_ERROR(response);
    for (int i = 0; i < std::min(response->responses_size(), request.success_size()); ++i) {
      if (response->responses(i).response_txn().succeeded()) {
        ++written_;
      } else {
        warn(fmt::format("{} was created meanwhile, and stays unchanged", key_at(i)));
        overtaken_.insert(request.success(i).request_txn().compare(0).key());
      }
    }
    return {};
  }

  [[nodiscard]] std::int64_t written() const { return written_; }
  [[nodiscard]] std::int64_t too_large() const { return too_large_; }
  // Returns the keys that someone else has created after the plan was made.
  [[nodiscard]] const std::set<std::string>& overtaken() const { return overtaken_; }

 private:
  // Grants the lease with its old id, unless it still exists.
  Result<void> grant(std::int64_t lease) {
    pb::LeaseGrantRequest request;
    request.set_id(lease);
    request.set_ttl(state_.ttl_of(lease));
    const auto granted =
        connection_.call<pb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request);
    if (!granted && !granted.error().message.starts_with("etcdserver: lease already exists")) {
      return granted.error();
    }
    return {};
  }

  Connection& connection_;
  const Replay& state_;
  pb::TxnRequest request_;
  std::set<std::int64_t> leases_;
  std::set<std::string> overtaken_;
  std::int64_t written_ = 0;
  std::int64_t too_large_ = 0;
};

Result<void> write_keys(const UndoPlan& plan, KeyWriter& writer) {
  std::uint64_t total = 0;
  for (const auto& [key, planned] : plan.keys()) {
    total += key.size() + planned.put.value_size;
  }
  ctl::ProgressLine progress;
  std::uint64_t done = 0;
  for (const std::vector<std::string_view>& group : plan.groups()) {
    bool has_object = false;
    for (const std::string_view key : group) {
      const UndoPlan::Key& planned = plan.keys().find(key)->second;
      std::string value = plan.value_of(planned);
      has_object = has_object || kubernetes::is_object(value);
      QUORATE_RETURN_IF_ERROR(writer.add(key, std::move(value), planned.put.lease));
      done += key.size() + planned.put.value_size;
    }
    // A client of Kubernetes that resumes a watch can miss objects that share their revision.
    if (has_object) {
      QUORATE_RETURN_IF_ERROR(writer.flush());
    }
    progress("writing", done, total);
  }
  return writer.flush();
}

void let_controllers_act(ctl::Context& context, const UndoPlan& plan) {
  // The controller of namespaces waits five seconds before it deletes anything.
  constexpr auto kReactionTime = std::chrono::seconds{7};
  if (std::ranges::any_of(plan.keys(),
                          [&](const auto& each) { return plan.watched().contains(each.first); })) {
    context.output().write("Checking that Kubernetes keeps the claims and Secrets...\n");
    client::CallEventQueue{}.next(kReactionTime);
  }
}

void require_confirmation(ctl::Context& context) {
  context.output().write("Type `yes` to write these keys: ");
  std::string answer;
  std::getline(std::cin, answer);
  if (answer != "yes") {
    context.output().write(std::cin ? "" : "\n");
    throw ctl::CommandError{ctl::kExitError, "nothing was written; answer `yes`, or give --yes"};
  }
}

// Ends the command if Kubernetes is still deleting objects, unless the operator accepts this.
// Returns the warnings.
std::vector<std::string> check_pending(ctl::Context& context, const PendingDeletions& pending) {
  std::vector<std::string> warnings;
  if (!pending.marked.empty()) {
    warnings.push_back(fmt::format(
        "these objects were recently marked for deletion and are waiting for a finalizer:{}\n"
        "The undo can't cancel their deletion. Restoring or restarting their controller will "
        "complete it. {}",
        lines_of(pending.marked), kPendingDeletionAdvice));
    if (!context.arguments().on("ignore-pending-deletions")) {
      throw ctl::CommandError{ctl::kExitError,
                              warnings[0] +
                                  "\nNothing was written. If all of these deletions are intended, "
                                  "add --ignore-pending-deletions."};
    }
  }
  if (!pending.encrypted.empty()) {
    warnings.push_back(fmt::format(
        "can't check whether Kubernetes is still deleting the encrypted objects that changed "
        "recently ({}, such as {}); look for a deletionTimestamp with kubectl before continuing",
        pending.encrypted.size(), printable(pending.encrypted.front())));
  }
  return warnings;
}

UndoPlan select_keys(ctl::Context& context, const Replay& state) {
  return {state,
          {{context.words().begin() + 1, context.words().end()},
           context.arguments().text("namespace"),
           context.arguments().on("cluster-scoped")}};
}

// Completes the plan, shows it with the warnings about its source, and writes the keys. The
// history that may belong to the mistake begins after the revision `recent`.
void carry_out(ctl::Context& context, Connection& connection, const Replay& state,
               const Interval& interval, std::int64_t recent, UndoPlan& plan,
               const std::vector<std::string>& warnings) {
  if (context.arguments().given("to")) {
    plan.keep_only_deleted();
  }
  const auto check_cluster = [&] {
    return check_pending(context,
                         find_pending_deletions(connection, plan.selected_roots(), state, recent));
  };
  const std::vector<std::string> pending_warnings = check_cluster();
  plan.complete(context.env().files(), interval, connection, context.arguments().on("with-leases"));
  context.output().write(plan.describe());
  std::ranges::for_each(warnings, warn);
  std::ranges::for_each(plan.warnings(), warn);
  std::ranges::for_each(pending_warnings, warn);
  if (plan.keys().empty()) {
    report_lost_state(context, connection, plan, {});
    return;
  }
  if (!context.arguments().on("yes")) {
    require_confirmation(context);
    check_cluster();  // the mistake may have continued while the operator read the plan
  }
  KeyWriter writer{connection, state};
  if (const auto written = write_keys(plan, writer); !written) {
    throw ctl::CommandError{
        ctl::kExitError,
        fmt::format("{}; some keys may have been restored; rerun the command to restore the others",
                    written.error().message)};
  }
  if (writer.too_large() > 0) {
    throw ctl::CommandError{ctl::kExitError,
                            fmt::format("{} keys were restored, but {} are too large; raise "
                                        "--max-request-bytes of the members and rerun the command",
                                        writer.written(), writer.too_large())};
  }
  context.output().write(fmt::format("Keys restored: {}\n", writer.written()));
  let_controllers_act(context, plan);
  report_lost_state(context, connection, plan, writer.overtaken());
}

void undo_from_folder(ctl::Context& context) {
  const std::vector<History> histories = selected_histories(context, read_backup(context));
  if (!context.arguments().given("as-of")) {
    throw ctl::CommandError{ctl::kExitBadArguments,
                            "undo needs --as-of with a revision or time before the mistake; "
                            "`quorate backup deletions` finds it"};
  }
  const Moment as_of = moment_in(context, "as-of");
  const Moment to = moment_in(context, "to");
  const Interval& interval = *value_or_fail(find_places(histories, as_of, as_of)).back().interval;
  Connection connection = value_or_fail(Connection::open(context, context.endpoints()));
  const Probe cluster = value_or_fail(connection.probe());

  env::Files& files = context.env().files();
  Replay state = value_or_fail(
      Replay::open(files, interval.snapshot_for(as_of), scratch_path(), ctl::ProgressLine{}));
  succeed_or_fail(state.advance(interval, as_of));
  if (to.is_before(state.reached().revision, as_of.time.value_or(Time::min()))) {
    throw ctl::CommandError{ctl::kExitBadArguments, "--to must be after --as-of"};
  }
  warn_if_behind(as_of, state.reached());
  if (context.arguments().given("to")) {
    warn_of_early_end(context, interval, to);
  }
  UndoPlan plan = select_keys(context, state);
  Reached reached = state.reached();
  const Moment shortly_before{.time = reached.complete_until - kTimeBeforeMistake};
  const auto visit = [&](const kv::KeyChange& change, Time time) {
    if (!shortly_before.is_after(change.revision.main, time) ||
        change.revision.main > state.reached().revision) {
      plan.add_change(change, time);
    }
    return Result<void>{};
  };
  Reached earlier = interval.position_before(shortly_before);
  const std::int64_t recent = earlier.revision;
  succeed_or_fail(
      read_changes(files, interval, {.revision = reached.revision}, earlier, {visit}, {}));
  succeed_or_fail(read_changes(files, interval, to, reached, {visit}, ctl::ProgressLine{}));
  warn_if_behind(to, reached);
  std::vector<std::string> warnings;
  if (cluster.cluster_id != state.cluster_id()) {
    warnings.push_back(fmt::format(
        "the backup belongs to cluster {:x}, but the keys will be written to cluster {:x}",
        state.cluster_id(), cluster.cluster_id));
  }
  carry_out(context, connection, state, interval, recent, plan, warnings);
}

// A snapshot does not name its cluster. But the keys that had been unchanged for the longest time
// usually still are, if the cluster is the same.
bool may_be_of_another_cluster(Connection& connection, const Probe& cluster, const Replay& state) {
  constexpr std::size_t kComparedKeys = 100;
  std::map<kv::Revision, std::string> oldest;
  for (const auto& [key, put] : state.keys()) {
    oldest.emplace(put.revision, key);
    if (oldest.size() > kComparedKeys) {
      oldest.erase(std::prev(oldest.end()));
    }
  }
  std::vector<std::string> keys;
  for (auto& [revision, key] : oldest) {
    keys.push_back(std::move(key));
  }
  int equal = 0;
  int different = 0;
  visit_keys(connection, keys, [&](const std::string& key, const auto& pair) {
    if (pair) {
      ++(state.keys().at(key).digest == digest_of(change_of(*pair)) ? equal : different);
    }
  });
  return cluster.revision < state.reached().revision || equal <= different;
}

void undo_from_snapshot(ctl::Context& context) {
  const std::string& path = context.words()[0];
  const Moment as_of = moment_in(context, "as-of");
  const Moment to = moment_in(context, "to");
  Connection connection = value_or_fail(Connection::open(context, context.endpoints()));
  const Probe cluster = value_or_fail(connection.probe());
  const PlainSnapshot snapshot{context};
  snapshot.check_is_kept(as_of);
  const Replay state =
      value_or_fail(Replay::open_plain(context.env().files(), snapshot.reader(), as_of));
  const std::int64_t revision = state.reached().revision;
  if (as_of.is_after(revision, kUnknownTime)) {
    throw ctl::CommandError{ctl::kExitError,
                            fmt::format("--as-of: {} ends at revision {}", path, revision)};
  }
  if (to.is_before(revision + 1, kUnknownTime)) {
    throw ctl::CommandError{ctl::kExitBadArguments, "--to must be after --as-of"};
  }
  UndoPlan plan = select_keys(context, state);
  if (as_of.revision) {
    snapshot.read_changes(
        0, to, [&plan](const kv::KeyChange& change) { plan.add_change(change, kUnknownTime); });
  }
  std::vector<std::string> warnings;
  if (may_be_of_another_cluster(connection, cluster, state)) {
    warnings.push_back(
        fmt::format("{} may be a snapshot of another cluster, because its oldest keys differ from "
                    "this cluster's; check the file and --endpoints",
                    path));
  }
  Interval history;
  history.first_revision = snapshot.first_revision();
  carry_out(context, connection, state, history, history.first_revision, plan, warnings);
}

int run_undo(ctl::Context& context) {
  const bool has_namespace = !context.arguments().text("namespace").empty();
  const bool is_cluster_scoped = context.arguments().on("cluster-scoped");
  ctl::check_argument_count(context, has_namespace || is_cluster_scoped ? 1 : 2, SIZE_MAX,
                            "undo expects a backup directory or a snapshot, and then --namespace, "
                            "--cluster-scoped or a prefix ('' for all keys)");
  if (has_namespace && is_cluster_scoped) {
    throw ctl::CommandError{ctl::kExitBadArguments,
                            "--cluster-scoped excludes --namespace; use two commands"};
  }
  // An unset variable in a script must not select all namespaces.
  if (!has_namespace && context.arguments().given("namespace")) {
    throw ctl::CommandError{ctl::kExitBadArguments, "--namespace is empty"};
  }
  if (reads_plain_snapshot(context)) {
    undo_from_snapshot(context);
  } else {
    undo_from_folder(context);
  }
  return 0;
}

}  // namespace

ctl::CtlCommand undo_command() {
  using ctl::FlagKind;
  return {
      "undo",
      "<dir|snapshot> [prefix...]",
      "Restore deleted keys online (experimental for Kubernetes)",
      {{"namespace", 'n', FlagKind::kText, "", "Only this Kubernetes namespace and its objects"},
       {"cluster-scoped", 0, FlagKind::kBool, "false", "Only cluster-scoped Kubernetes objects"},
       {"as-of", 0, FlagKind::kText, "",
        "The revision or time from which to restore keys and values"},
       {"to", 0, FlagKind::kText, "", "Only keys deleted up to this revision or time"},
       kHistoryFlag,
       {"with-leases", 0, FlagKind::kBool, "false",
        "Include keys that had a lease, and grant it again"},
       {"ignore-pending-deletions", 0, FlagKind::kBool, "false",
        "Continue even if Kubernetes objects are still waiting for a finalizer"},
       {"yes", 0, FlagKind::kBool, "false", "Do not ask for a confirmation"}},
      run_undo,
      kMomentHelp};
}

}  // namespace quorate::backup
