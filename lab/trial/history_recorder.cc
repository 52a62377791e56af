#include "lab/trial/history_recorder.h"

#include <algorithm>

#include "lab/sim/server/etcd_messages.h"
#include "server/proto/maintenance.pb.h"
#include "server/proto/watch.pb.h"

namespace quorate::livestore {
namespace {

using storesim::Changes;
using storesim::parse_answer;

constexpr Duration kBetweenLooks = std::chrono::milliseconds{200};

std::string name_of_member(std::size_t member) { return "n" + std::to_string(member + 1); }

}  // namespace

void HistoryRecorder::begin() { tick(); }

void HistoryRecorder::tick() {
  for (std::size_t member = 0; member < sources_.size(); ++member) {
    const Source& source = sources_[member];
    if (storesim::MemberConnection* connection = environment_.connection(member)) {
      if (source.exchange == nullptr || source.exchange->has_ended()) {
        watch(member, *connection);
      }
      request_hash(member, *connection);
    }
  }
  environment_.after(kBetweenLooks, [this] { tick(); });
}

void HistoryRecorder::watch(std::size_t member, storesim::MemberConnection& connection) {
  Source& source = sources_[member];
  source.next = source.first;
  etcdserverpb::WatchRequest request;
  auto& create = *request.mutable_create_request();
  create.set_key(std::string(1, '\0'));
  create.set_range_end(std::string(1, '\0'));
  create.set_start_revision(source.next);
  source.exchange =
      environment_.open(connection, "/etcdserverpb.Watch/Watch",
                        {[this, member](std::string_view message) { on_message(member, message); },
                         [](const rpc::Status&) {}});
  source.exchange->send_message(request);
}

void HistoryRecorder::on_message(std::size_t member, std::string_view message) {
  const auto answer = parse_answer<etcdserverpb::WatchResponse>(message);
  Source& source = sources_[member];
  if (answer.canceled()) {
    // The member has compacted these revisions, so the next watch begins after them. The recorder
    // has received the missing events from another member, before the compaction.
    source.first = answer.compact_revision() + 1;
    source.exchange->cancel();
    return;
  }
  std::map<std::int64_t, Changes> by_revision;
  for (const auto& event : answer.events()) {
    by_revision[event.kv().mod_revision()].push_back(storesim::change_of(event));
  }
  for (const auto& [revision, changes] : by_revision) {
    note(ledger_.note(revision, changes, environment_.now(), name_of_member(member)));
    source.next = revision + 1;
  }
}

void HistoryRecorder::request_hash(std::size_t member, storesim::MemberConnection& connection) {
  etcdserverpb::HashKVRequest request;
  request.set_revision(ledger_.last());
  environment_.ask(
      connection, "/etcdserverpb.Maintenance/HashKV", request,
      [this, member, revision = ledger_.last()](storesim::Fate fate, const rpc::Status&,
                                                const std::string& bytes) {
        if (fate != storesim::Fate::kDone) {
          return;  // the member does not have the revision yet, or has compacted it
        }
        const auto answer = parse_answer<etcdserverpb::HashKVResponse>(bytes);
        const std::int64_t compacted = answer.compact_revision();
        ledger_.note_compaction(compacted);
        note(ledger_.note_hash(revision, compacted, answer.hash(), name_of_member(member)));
        hashed_[{revision, compacted}].insert(member);
      });
}

bool HistoryRecorder::agree(const std::set<std::size_t>& members) const {
  const auto last = hashed_.rbegin();
  return last != hashed_.rend() && last->first.first == ledger_.last() &&
         std::ranges::includes(last->second, members) &&
         std::ranges::all_of(members, [this](std::size_t member) {
           return sources_[member].next > ledger_.last();
         });
}

void HistoryRecorder::note(const std::string& wrong) {
  if (wrong_.empty()) {
    wrong_ = wrong;
  }
}

}  // namespace quorate::livestore
