#include "lab/sim/server/operator_client.h"

#include <google/protobuf/unknown_field_set.h>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

#include "lab/sim/server/check_backup.h"
#include "lab/sim/server/etcd_messages.h"
#include "server/proto/console.pb.h"
#include "server/proto/lease.pb.h"
#include "server/proto/maintenance.pb.h"

namespace quorate::storesim {
namespace {

namespace pb = etcdserverpb;

// Joins the blobs of several encoded SnapshotResponses.
std::string file_in(const std::string& responses) {
  google::protobuf::UnknownFieldSet fields;
  QUORATE_ASSERT(fields.ParseFromString(responses));
  std::string file;
  for (int i = 0; i < fields.field_count(); ++i) {
    if (fields.field(i).number() == pb::SnapshotResponse::kBlobFieldNumber) {
      file += fields.field(i).length_delimited();
    }
  }
  return file;
}

// Counts the keys of a range by their first level, as the console does.
std::map<std::string, std::uint64_t> count_groups(const std::vector<Pair>& pairs,
                                                  const std::string& first,
                                                  const std::string& end) {
  std::map<std::string, std::uint64_t> groups;
  for (const Pair& pair : pairs) {
    if (is_within(pair.key, first, end)) {
      ++groups[pair.key.substr(0, std::min(pair.key.find('/'), pair.key.size()) + 1)];
    }
  }
  return groups;
}

}  // namespace

void OperatorClient::act() {
  static constexpr std::array kActions{
      &OperatorClient::take_backup, &OperatorClient::take_backup,      &OperatorClient::defragment,
      &OperatorClient::read_status, &OperatorClient::read_overview,    &OperatorClient::read_usage,
      &OperatorClient::list_keys,   &OperatorClient::read_key_history, &OperatorClient::list_leases,
      &OperatorClient::read_metrics};
  if (winding_down_) {
    return;
  }
  if (SimulatedServer* member = environment_.any_member()) {
    std::invoke(kActions.at(environment_.random().below(kActions.size())), this, *member);
  }
  environment_.after(environment_.up_to(2 * pause_), [this] { act(); });
}

template <class Response>
void OperatorClient::ask(MemberConnection& connection, const std::string& path,
                         const google::protobuf::MessageLite& request,
                         const std::function<bool(const Response&)>& is_right) {
  std::size_t& count = counts_["answers to " + path.substr(path.rfind('/') + 1)];
  environment_.ask(connection, path, request,
                   [=, this, &count](Fate fate, const rpc::Status&, const std::string& answer) {
                     if (fate != Fate::kDone) {
                       return;
                     }
                     ++count;
                     if (const auto response = parse_answer<Response>(answer);
                         !is_right(response)) {
                       shared_.note("wrong answer to " + path + ": " + response.ShortDebugString());
                     }
                   });
}

// ---- Maintenance

void OperatorClient::take_backup(SimulatedServer& member) {
  const auto check = [this, &count = counts_["backups restored"], oldest = member.revision()](
                         Fate fate, const rpc::Status&, const std::string& answer) {
    if (fate != Fate::kDone) {
      return;
    }
    ++count;
    const auto backup = check_backup(file_in(answer), ledger_);
    if (!backup) {
      shared_.note("a backup is wrong: " + backup.error().message);
    } else if (backup->revision < oldest) {
      shared_.note("a backup lacks revision " + std::to_string(oldest) + " of its member");
    } else {
      compare_hashes(*backup);
    }
  };
  const auto call =
      environment_.ask_as(environment_.token(), member.connection(),
                          "/etcdserverpb.Maintenance/Snapshot", pb::SnapshotRequest{}, check);
  if (environment_.random().one_in(2)) {
    environment_.read_slowly(call);
  }
}

void OperatorClient::compare_hashes(const server::ContentSummary& backup) {
  if (MemberConnection* connection = environment_.any_connection()) {
    pb::HashKVRequest request;
    request.set_revision(backup.revision);
    ask<pb::HashKVResponse>(*connection, "/etcdserverpb.Maintenance/HashKV", request,
                            [backup](const auto& response) {
                              return response.compact_revision() != backup.compacted ||
                                     response.hash() == backup.hash_kv;
                            });
  }
}

// The response is empty. The other clients notice if a defragmentation removes too much.
void OperatorClient::defragment(SimulatedServer& member) {
  environment_.ask(member.connection(), "/etcdserverpb.Maintenance/Defragment",
                   pb::DefragmentRequest{},
                   [this](Fate fate, const rpc::Status&, const std::string&) {
                     counts_["defragmentations"] += fate == Fate::kDone ? 1 : 0;
                   });
}

void OperatorClient::read_status(SimulatedServer& member) {
  ask<pb::StatusResponse>(member.connection(), "/etcdserverpb.Maintenance/Status",
                          pb::StatusRequest{}, [this](const auto& status) {
                            const auto elected = shared_.leaders.find(Term{status.raftterm()});
                            return status.leader() == 0 || elected == shared_.leaders.end() ||
                                   status.leader() == elected->second.value();
                          });
}

void OperatorClient::list_leases(SimulatedServer& member) {
  ask<pb::LeaseLeasesResponse>(
      member.connection(), "/etcdserverpb.Lease/LeaseLeases", pb::LeaseLeasesRequest{},
      [this](const auto& list) {
        return std::ranges::all_of(
            ledger_.pairs_at(list.header().revision()), [&](const Pair& pair) {
              return pair.lease == 0 ||
                     std::ranges::count(list.leases(), pair.lease, &pb::LeaseStatus::id) == 1;
            });
      });
}

// Checks that the number of keys belongs to the revision on the same page.
void OperatorClient::read_metrics(SimulatedServer& member) {
  const auto check = [this, &count = counts_["pages of metrics"]](std::string_view page) {
    const auto value_of = [page](std::string_view name) -> std::int64_t {
      const std::size_t at = page.find(name);
      return at == page.npos ? -1 : std::stoll(std::string{page.substr(at + name.size(), 20)});
    };
    const std::int64_t revision = value_of("\netcd_debugging_mvcc_current_revision ");
    if (revision < 0) {
      return;  // the store does not answer
    }
    ++count;
    if (value_of("\netcd_debugging_mvcc_keys_total ") != std::ssize(ledger_.pairs_at(revision))) {
      shared_.note("/metrics has a wrong number of keys at revision " + std::to_string(revision));
    }
  };
  const auto call = member.connection().get_page({"/metrics", ""}, {check, [](const auto&) {}});
  environment_.after(std::chrono::seconds{1}, [call] { call->cancel(); });
}

// ---- The console

// Requests no samples, because they contain the memory of the real process.
void OperatorClient::read_overview(SimulatedServer& member) {
  ask<quoratepb::OverviewResponse>(member.connection(), "/quoratepb.Console/Overview",
                                   quoratepb::OverviewRequest{}, [this](const auto& overview) {
                                     return overview.keys() ==
                                            ledger_.pairs_at(overview.revision()).size();
                                   });
}

void OperatorClient::read_usage(SimulatedServer& member) {
  ask<quoratepb::UsageResponse>(
      member.connection(), "/quoratepb.Console/Usage", quoratepb::UsageRequest{},
      [this](const auto& usage) {
        const std::vector<Pair> pairs = ledger_.pairs_at(usage.revision());
        auto groups = count_groups(pairs, "", std::string(1, '\0'));
        return usage.total().keys() == pairs.size() &&
               std::ranges::all_of(usage.entries(), [&](const quoratepb::PrefixUsage& entry) {
                 return entry.keys() == groups[entry.name()];
               });
      });
}

// The response names no revision, so it may show any state that the member has had since the call.
void OperatorClient::list_keys(SimulatedServer& member) {
  quoratepb::ListKeysRequest request;
  request.set_key(environment_.random().one_in(2) ? "a" : "k8");
  request.set_range_end("m");
  request.set_group_after(0);
  ask<quoratepb::ListKeysResponse>(
      member.connection(), "/quoratepb.Console/ListKeys", request,
      [this, request, oldest = member.revision()](const auto& list) {
        std::map<std::string, std::uint64_t> listed;
        for (const quoratepb::ListedKey& entry : list.entries()) {
          listed[entry.key()] += entry.keys();
        }
        const std::string& end = list.next().empty() ? request.range_end() : list.next();
        for (std::int64_t revision = oldest; revision <= ledger_.last(); ++revision) {
          if (listed == count_groups(ledger_.pairs_at(revision), request.key(), end)) {
            return true;
          }
        }
        return false;
      });
}

void OperatorClient::read_key_history(SimulatedServer& member) {
  quoratepb::KeyHistoryRequest request;
  request.set_key("k1");
  request.set_before(member.revision() + 1);
  ask<quoratepb::KeyHistoryResponse>(
      member.connection(), "/quoratepb.Console/KeyHistory", request,
      [this, request](const auto& history) {
        std::int64_t until = request.before() - 1;
        const auto next_readable = [&] {
          const Change* change = ledger_.last_change(request.key(), until);
          const bool is_gone = change == nullptr || until < history.compacted() ||
                               (change->deletes && change->pair.modified <= history.compacted());
          return is_gone ? nullptr : &change->pair;
        };
        for (const quoratepb::KeyChange& listed : history.changes()) {
          const Pair* pair = next_readable();
          if (pair == nullptr || pair->modified != listed.revision() ||
              pair->version != listed.version()) {
            return false;
          }
          until = pair->modified - 1;
        }
        return history.more() == (next_readable() != nullptr);
      });
}

}  // namespace quorate::storesim
