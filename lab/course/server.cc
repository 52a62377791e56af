#include "lab/course/server.h"

#include <algorithm>

#include "base/assert.h"
#include "lab/course/virtual_time.h"
#include "raft/invariants.h"
#include "raft/persist_in_memory.h"

namespace quorate::lab {

Disk::Disk(Configuration bootstrap) { state_.snapshot.configuration = std::move(bootstrap); }

void Disk::write(const Persist& persist, const StagedSnapshots& staged) {
  apply_persist(persist, state_, [&](const SnapshotMeta& meta) {
    const auto content = staged.find(meta.last.index);
    QUORATE_ASSERT(content != staged.end(), "no content for the snapshot " + describe(meta));
    snapshot_content_ = content->second;
  });
}

Result<std::vector<Entry>> Disk::read(Index first, Index last_wanted,
                                      std::uint64_t max_bytes) const {
  if (first <= state_.base.index || first > last()) {
    return Error{ErrorCode::kNotFound,
                 "entry " + std::to_string(first.value()) + " is not on the disk"};
  }
  std::vector<Entry> result;
  std::uint64_t bytes = 0;
  for (Index i = first; i <= std::min(last_wanted, last()); i = i.next()) {
    const Entry& entry = state_.entries[i - state_.base.index - 1];
    bytes += entry.cost();
    if (!result.empty() && bytes > max_bytes) {
      break;
    }
    result.push_back(entry);
  }
  return result;
}

Result<InitialState> Disk::restore() const {
  return InitialState::from_entries(state_.hard_state, state_.snapshot, state_.base, state_.entries,
                                    state_.snapshot.last.index);
}

std::size_t Disk::state_size() const {
  std::string bytes;
  wire::encode(state_, bytes);
  return bytes.size();
}

namespace {

Raft create_core(Peer peer, const TestOptions& options, const Disk& disk, Instant now) {
  auto restored = disk.restore();
  if (!restored) {
    throw Failed{"peer " + std::to_string(peer) +
                 " cannot read its disk: " + restored.error().message};
  }
  auto raft = options.create_core(std::move(restored.value()), now);
  if (!raft) {
    throw Failed{"peer " + std::to_string(peer) + " does not start: " + raft.error().message};
  }
  return std::move(raft.value());
}

void require_none(const AppliedLogs::Problem& problem) {
  if (problem) {
    throw Failed{*problem};
  }
}

}  // namespace

Server::Server(Peer peer, const TestOptions& options, PersistentParts& persistent, Instant now)
    : peer_(peer), own_(persistent), raft_(create_core(peer, options, persistent.disk, now)) {
  own_.logs->restarted(peer);
  if (!own_.disk.snapshot_content().empty()) {
    require_none(own_.logs->install(peer, own_.disk.snapshot_content(), std::nullopt));
  }
}

PeerState Server::state() const {
  const BasicStatus at = raft_.basic_status();
  return {at.term, at.role == Role::kLeader};
}

const Bytes& Server::snapshot_content(const SnapshotMeta& meta) const {
  if (meta != own_.disk.snapshot()) {
    throw Failed{name() + " sends the snapshot " + describe(meta) + ", but its disk has " +
                 describe(own_.disk.snapshot())};
  }
  return own_.disk.snapshot_content();
}

// Calls the core, and checks its invariants. After a failure, writes the pending trace records
// before it rethrows, so that the trace ends with the event that failed.
void Server::call_core(Instant now, const BasicStatus& before, const auto& call) {
  try {
    call();
    if (const auto breach = check_invariants(before, raft_.basic_status())) {
      throw Failed{name() + " breaks an invariant: " + *breach};
    }
  } catch (const std::exception&) {
    trace_settled(now, before);
    throw;
  }
}

void Server::step(Instant now, const Event& event) {
  const BasicStatus before = raft_.basic_status();
  if (own_.trace) {
    traced_.emplace_back(before, event);
  }
  call_core(now, before, [&] {
    if (const auto result = raft_.step(now, event, output_); !result) {
      throw Failed{name() + " refused a valid event: " + result.error().message};
    }
  });
}

std::optional<Placed> Server::propose(Instant now, Command command) {
  const RequestId id{++proposals_};
  step(now, Propose{id, payload_of(command)});
  const auto answer = std::ranges::find(output_.answers, id, &Answer::id);
  if (answer == output_.answers.end()) {
    throw Failed{name() + " did not answer a proposal"};
  }
  const auto* appended = std::get_if<Appended>(&answer->outcome);
  if (appended == nullptr) {
    return std::nullopt;
  }
  return Placed{appended->position.index, appended->position.term};
}

void Server::receive(Instant now, const Message& message, const Bytes& files) {
  if (const auto* install = std::get_if<InstallSnapshot>(&message.body)) {
    staged_[install->snapshot.last.index] = files;
  }
  step(now, Received{message});
}

void Server::settle(Instant now) {
  do {
    const BasicStatus before = raft_.basic_status();
    call_core(now, before, [&] { raft_.collect(now, output_); });
    trace_settled(now, before);
    wake_at_ = output_.wake_at;
    completions_.clear();
    write();
    for (const LoadEntries& wanted : output_.entries_to_load) {
      read(wanted);
    }
    if (output_.restore_snapshot) {
      restore(*output_.restore_snapshot);
    }
    apply(output_.committed);
    output_.clear();
    for (const Event& done : completions_) {
      step(now, done);
    }
  } while (!completions_.empty());
  check_may_send(outbox_);
}

void Server::write() {
  check_may_send(output_.send_now);  // these messages must not depend on the writes below
  std::ranges::move(output_.send_now, std::back_inserter(outbox_));
  const Persist& persist = output_.persist;
  if (persist.number != WriteNumber{}) {
    own_.disk.write(persist, staged_);
    staged_.erase(staged_.begin(), staged_.upper_bound(own_.disk.snapshot().last.index));
    completions_.emplace_back(Persisted{persist.number});
  }
  // The writes are already durable, so these messages may be sent.
  for (DeferredMessage& deferred : output_.send_after_persist) {
    outbox_.push_back(std::move(deferred.message));
  }
}

void Server::restore(const SnapshotMeta& meta) {
  if (meta != own_.disk.snapshot()) {
    throw Failed{name() + " restores the snapshot " + describe(meta) + ", but its disk has " +
                 describe(own_.disk.snapshot())};
  }
  require_none(own_.logs->install(peer_, own_.disk.snapshot_content(), meta.last.index));
  completions_.emplace_back(Applied{meta.last.index});
}

void Server::apply(const std::vector<Entry>& entries) {
  constexpr std::uint64_t kInterval = 10;
  std::vector<Index> snapshots;
  for (const Entry& entry : entries) {
    std::optional<Command> command;
    if (entry.kind == EntryKind::kCommand) {
      command = parse_command(entry.payload.text());
      if (!command) {
        throw Failed{name() + " applied an invalid command: " + describe(entry)};
      }
    }
    if (!own_.snapshots) {
      require_none(own_.logs->apply(peer_, entry.index, command));
      continue;
    }
    require_none(own_.logs->apply_next(peer_, entry.index, command));
    if ((entry.index.value() + 1) % kInterval == 0) {
      staged_[entry.index] = own_.logs->snapshot(peer_, entry.index);
      snapshots.push_back(entry.index);
    }
  }
  if (!entries.empty()) {
    completions_.emplace_back(Applied{entries.back().index});
  }
  for (const Index index : snapshots) {
    completions_.emplace_back(SnapshotTaken{index});
  }
}

void Server::read(const LoadEntries& wanted) {
  completions_.emplace_back(EntriesLoaded{
      wanted.reader, wanted.first, own_.disk.read(wanted.first, wanted.last, wanted.max_bytes)});
}

void Server::check_may_send(const std::vector<Message>& messages) const {
  for (const Message& message : messages) {
    if (const auto breach = raft::check_may_send(raft_.basic_status(), message)) {
      throw Failed{name() + " breaks an invariant: " + *breach + ": " + describe(message)};
    }
  }
}

void Server::trace_settled(Instant now, const BasicStatus& before) {
  if (!own_.trace) {
    return;
  }
  static const Output kNothing;
  for (std::size_t i = 0; i < traced_.size(); ++i) {
    const bool last = i + 1 == traced_.size();
    const BasicStatus after = last ? raft_.basic_status() : traced_[i + 1].first;
    const Output& output = last ? output_ : kNothing;
    for (const std::string& line :
         trace(own_.trace_format, now, traced_[i].first, after, &traced_[i].second, output)) {
      own_.trace(own_.trace_format == TraceFormat::kText ? stamp(now) + " " + line : line);
    }
  }
  either_is_legal(traced_.empty() && before != raft_.basic_status());
  traced_.clear();
}

}  // namespace quorate::lab
