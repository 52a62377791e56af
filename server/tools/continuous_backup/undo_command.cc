// `quorate backup undo`: writes deleted keys back into a running cluster.
#include <iostream>
#include <map>
#include <set>

#include <fmt/format.h>

#include "server/proto/lease.pb.h"
#include "server/tools/continuous_backup/backup_commands.h"
#include "server/tools/continuous_backup/connection.h"
#include "server/tools/continuous_backup/replay.h"
#include "server/tools/ctl/progress_line.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::backup {
namespace {

namespace pb = etcdserverpb;

struct Deletion {
  std::int64_t revision = 0;
  Time time;
  KeyState put;
};
// The last deletion of each key.
using Deletions = std::map<std::string, Deletion>;

// Returns the only interval of the span. A span that begins or ends in a gap could hide deletions.
Place place_of_span(const std::vector<History>& histories, const Moment& from, const Moment& to) {
  const std::vector<Place> places = value_or_fail(find_places(histories, from, to));
  const Interval& first = *places.front().interval;
  if (places.size() > 1) {
    throw ctl::CommandError{
        ctl::kExitError,
        fmt::format("the recording is interrupted after {} (revision {}); undo each interval of "
                    "`quorate backup list` with its own --from and --to",
                    describe(first.to), first.last_revision)};
  }
  if (from.is_before(first.first_revision + 1, first.from)) {
    warn(fmt::format("the recording begins at {}; deletions up to revision {} are unknown",
                     describe(first.from), first.first_revision));
  }
  return places.front();
}

// Removes the keys that exist in the cluster, and returns their number.
std::size_t remove_existing(Connection& connection, Deletions& deletions) {
  std::vector<pb::RangeRequest> requests;
  for (const auto& [key, deletion] : deletions) {
    requests.emplace_back().set_key(key);
    requests.back().set_count_only(true);
  }
  const auto responses =
      value_or_fail(connection.call_all<pb::RangeResponse>(kRangePath, requests));
  for (std::size_t i = 0; i < requests.size(); ++i) {
    if (responses[i].count() > 0) {
      deletions.erase(requests[i].key());
    }
  }
  return requests.size() - deletions.size();
}

std::string plan_of(const Deletions& deletions, std::size_t existing, std::size_t leased) {
  constexpr std::size_t kShownKeys = 30;
  std::string text;
  std::size_t count = 0;
  for (const auto& [key, deletion] : deletions) {
    if (++count > kShownKeys) {
      text += fmt::format("  and {} more\n", deletions.size() - kShownKeys);
      break;
    }
    text += fmt::format("  {}  {}, deleted at {} (revision {})\n", printable(key),
                        ctl::human_bytes(deletion.put.value_size), describe(deletion.time),
                        deletion.revision);
  }
  text += fmt::format("Keys to bring back: {}\n", deletions.size());
  if (existing > 0) {
    text += fmt::format("Keys that exist again, and stay unchanged: {}\n", existing);
  }
  if (leased > 0) {
    text += fmt::format("Keys that had a lease, and need --with-leases: {}\n", leased);
  }
  return text;
}

void require_confirmation(ctl::Context& context) {
  if (context.arguments().on("yes")) {
    return;
  }
  context.output().write("Type `yes` to write these keys: ");
  std::string answer;
  std::getline(std::cin, answer);
  if (answer != "yes") {
    context.output().write(std::cin ? "" : "\n");
    throw ctl::CommandError{ctl::kExitError, "nothing was written; answer `yes`, or give --yes"};
  }
}

// Writes each key in a transaction of its own, because Kubernetes expects each object to have its
// own revision.
class KeyWriter {
 public:
  KeyWriter(Connection& connection, const Replay& replay, std::uint64_t total_bytes)
      : connection_(connection), replay_(replay), total_bytes_(total_bytes) {}

  Result<void> add(const kv::KeyChange& put) {
    constexpr std::size_t kMaxRequests = 256;
    constexpr std::size_t kMaxBytes = std::size_t{4} << 20U;
    pb::TxnRequest& request = requests_.emplace_back();
    pb::Compare& is_absent = *request.add_compare();
    is_absent.mutable_key()->assign(put.key);
    is_absent.set_target(pb::Compare::CREATE);
    is_absent.set_create_revision(0);
    pb::PutRequest& write = *request.add_success()->mutable_request_put();
    write.mutable_key()->assign(put.key);
    write.mutable_value()->assign(put.value);
    write.set_lease(put.lease);
    if (put.lease != 0) {
      leases_.insert(put.lease);
    }
    pending_bytes_ += put.value_size;
    if (requests_.size() < kMaxRequests && pending_bytes_ < kMaxBytes &&
        request.ByteSizeLong() <= kLargeBytes) {
      return {};
    }
    return flush();
  }

  Result<void> flush() {
    for (const std::int64_t lease : std::exchange(leases_, {})) {
      QUORATE_RETURN_IF_ERROR(grant(lease));
    }
    if (!requests_.empty() && requests_.back().ByteSizeLong() > kLargeBytes) {
      QUORATE_RETURN_IF_ERROR(write_large(requests_.back()));
      requests_.pop_back();
    }
    const auto responses =
        connection_.call_all<pb::TxnResponse>(kTxnPath, std::exchange(requests_, {}));
    QUORATE_RETURN_IF_ERROR(responses);
    written_ +=
        static_cast<std::size_t>(std::ranges::count(*responses, true, &pb::TxnResponse::succeeded));
    done_bytes_ += std::exchange(pending_bytes_, 0);
    progress_("writing", done_bytes_, total_bytes_);
    return {};
  }

  [[nodiscard]] std::size_t written() const { return written_; }
  [[nodiscard]] std::size_t too_large() const { return too_large_; }

 private:
  static constexpr const char* kTxnPath = "/etcdserverpb.KV/Txn";
  static constexpr std::size_t kLargeBytes = std::size_t{256} << 10U;

  // The transaction is larger than the original put, so it can exceed the cluster's limit. This
  // must not keep the other keys from coming back.
  Result<void> write_large(const pb::TxnRequest& request) {
    const auto response = connection_.call<pb::TxnResponse>(kTxnPath, request);
    if (!response && response.error().message.find(" large") != std::string::npos) {
      warn(fmt::format("{} is not back: {}", printable(request.compare(0).key()),
                       response.error().message));
      ++too_large_;
      return {};
    }
    QUORATE_RETURN_IF_ERROR(response);
    written_ += response->succeeded() ? 1 : 0;
    return {};
  }

  // Grants the lease with its old id, unless it still exists.
  Result<void> grant(std::int64_t lease) {
    pb::LeaseGrantRequest request;
    request.set_id(lease);
    request.set_ttl(replay_.ttl_of(lease));
    const auto granted =
        connection_.call<pb::LeaseGrantResponse>("/etcdserverpb.Lease/LeaseGrant", request);
    if (!granted && !granted.error().message.starts_with("etcdserver: lease already exists")) {
      return granted.error();
    }
    return {};
  }

  Connection& connection_;
  const Replay& replay_;
  const std::uint64_t total_bytes_;
  std::vector<pb::TxnRequest> requests_;
  std::set<std::int64_t> leases_;
  std::size_t pending_bytes_ = 0;
  std::uint64_t done_bytes_ = 0;
  std::size_t written_ = 0;
  std::size_t too_large_ = 0;
  ctl::ProgressLine progress_;
};

// Returns the number of keys that were written.
std::size_t bring_back(Connection& connection, const Replay& replay, const Interval& interval,
                       const Deletions& deletions) {
  std::vector<kv::Revision> revisions;
  std::uint64_t bytes = 0;
  for (const auto& [key, deletion] : deletions) {
    revisions.push_back(deletion.put.revision);
    bytes += deletion.put.value_size;
  }
  KeyWriter writer{connection, replay, bytes};
  const auto written = replay
                           .visit_puts(interval, std::move(revisions),
                                       [&](const auto& put) { return writer.add(put); })
                           .and_then([&] { return writer.flush(); });
  if (!written) {
    throw ctl::CommandError{
        ctl::kExitError,
        fmt::format("{}; some keys may be back, and the same command brings back the others",
                    written.error().message)};
  }
  if (writer.too_large() > 0) {
    throw ctl::CommandError{
        ctl::kExitError, fmt::format("{} keys are back, but {} are too large; raise "
                                     "--max-request-bytes of the members, and repeat the command",
                                     writer.written(), writer.too_large())};
  }
  return writer.written();
}

int run_undo(ctl::Context& context) {
  ctl::check_argument_count(context, 2, 2,
                            "undo expects the folder and a prefix ('' for all keys)");
  if (!context.arguments().given("from")) {
    throw ctl::CommandError{ctl::kExitBadArguments,
                            "undo needs --from; `quorate backup deletions` finds the moment"};
  }
  const std::string& prefix = context.words()[1];
  const Moment from = moment_in(context, "from");
  const Moment to = moment_in(context, "to");
  const std::vector<History> histories = selected_histories(context, read_backup(context));
  const Interval& interval = *place_of_span(histories, from, to).interval;
  warn_of_early_end(context, interval, to);
  Connection connection = value_or_fail(Connection::open(context, context.endpoints()));
  const Probe cluster = value_or_fail(connection.probe());

  // A snapshot can contain a deletion that has arrived after it, so it must precede the first
  // change by its revision.
  const Moment start{.revision = interval.revision_before(from)};
  Replay replay = value_or_fail(Replay::open(context.env().files(), interval.snapshot_for(start),
                                             scratch_path(), ctl::ProgressLine{}));
  Deletions deletions;
  succeed_or_fail(replay.advance(
      interval, to, [&](const kv::KeyChange& deletion, Time time, const KeyState& put) {
        if (deletion.key.starts_with(prefix) && !from.is_after(deletion.revision.main, time)) {
          deletions[std::string{deletion.key}] = {deletion.revision.main, time, put};
        }
      }));
  if (cluster.cluster_id != replay.cluster_id()) {
    warn(fmt::format("the backup is of cluster {:x}, but the keys will be written to cluster {:x}",
                     replay.cluster_id(), cluster.cluster_id));
  }
  const std::size_t existing = remove_existing(connection, deletions);
  const std::size_t leased = std::erase_if(deletions, [&](const auto& each) {
    return each.second.put.lease != 0 && !context.arguments().on("with-leases");
  });
  context.output().write(plan_of(deletions, existing, leased));
  if (deletions.empty()) {
    return 0;
  }
  require_confirmation(context);
  const std::size_t written = bring_back(connection, replay, interval, deletions);
  context.output().write(fmt::format("Keys brought back: {}\n", written));
  if (written < deletions.size()) {
    context.output().write(
        fmt::format("Keys that were created meanwhile: {}\n", deletions.size() - written));
  }
  return 0;
}

}  // namespace

ctl::CtlCommand undo_command() {
  return {"undo",
          "<folder> <prefix>",
          "Bring deleted keys back into a running cluster",
          {kFromFlag,
           kToFlag,
           kHistoryFlag,
           {"with-leases", 0, ctl::FlagKind::kBool, "false",
            "Include keys that had a lease, and grant it again"},
           {"yes", 0, ctl::FlagKind::kBool, "false", "Do not ask for a confirmation"}},
          run_undo,
          kMomentHelp};
}

}  // namespace quorate::backup
