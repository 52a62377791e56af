#include "lab/explorer/node.h"

#include <algorithm>
#include <concepts>
#include <string_view>

#include "base/assert.h"
#include "raft/persist_in_memory.h"

namespace quorate::sim {
namespace {

bool is_counter(std::string_view field) {
  return field == "round" || field == "attempt" || field == "run_id" || field == "batch";
}

void add_runs(Fingerprint& into, const std::vector<TermRun>& runs) {
  into.add(std::uint64_t{runs.size()});
  for (const TermRun& run : runs) {
    into.add(run.first);
    into.add(run.term);
  }
}

template <class T>
void add_value(Fingerprint& into, const T& value) {
  if constexpr (requires { into.add(value); }) {
    into.add(value);
  } else if constexpr (std::same_as<T, std::vector<TermRun>>) {
    add_runs(into, value);
  } else if constexpr (std::same_as<T, Duration>) {
    into.add(static_cast<std::uint64_t>(value.count()));
  } else if constexpr (std::is_enum_v<T>) {
    into.add(static_cast<std::uint64_t>(value));
  } else {
    add(into, value);
  }
}

void add_ids(Fingerprint& into, const std::vector<NodeId>& ids) {
  into.add(std::uint64_t{ids.size()});
  for (const NodeId id : ids) {
    into.add(id);
  }
}

}  // namespace

void add(Fingerprint& into, const LogPosition& position) {
  into.add(position.index);
  into.add(position.term);
}

void add(Fingerprint& into, const Entry& entry) {
  add(into, entry.position());
  into.add(static_cast<std::uint64_t>(entry.kind));
  into.add(entry.payload);
}

void add(Fingerprint& into, const std::vector<Entry>& entries) {
  into.add(std::uint64_t{entries.size()});
  for (const Entry& entry : entries) {
    add(into, entry);
  }
}

void add(Fingerprint& into, const Configuration& configuration) {
  add_ids(into, configuration.voters);
  add_ids(into, configuration.old_voters);
  add_ids(into, configuration.learners);
  into.add(configuration.context);
}

void add(Fingerprint& into, const SnapshotMeta& meta) {
  add(into, meta.last);
  add(into, meta.configuration);
  into.add(meta.configuration_index);
}

void add(Fingerprint& into, const Persist& persist) {
  const HardState state = persist.hard_state.value_or(HardState{});
  into.add(state.term);
  into.add(state.vote);
  for (const auto& meta : {persist.received_snapshot, persist.taken_snapshot}) {
    into.add(meta.has_value());
    if (meta) {
      add(into, *meta);
    }
  }
  add(into, persist.entries);
  into.add(persist.compact.value_or(Index{}));
}

std::uint64_t fingerprint_of(const Message& message, bool counters) {
  Fingerprint into;
  into.add(message.from);
  into.add(message.to);
  into.add(message.term);
  into.add(std::uint64_t{message.body.index()});
  std::visit(
      [&](const auto& body) {
        body.fields([&](std::string_view name, const auto& value) {
          if (counters || !is_counter(name)) {
            add_value(into, value);
          }
        });
      },
      message.body);
  return into.value();
}

void Machine::apply(const Entry& entry) {
  QUORATE_ASSERT(entry.index == applied.index.next(),
                 "the machine is at " + describe(applied) + ", the entry is " + describe(entry));
  Fingerprint next;
  next.add(digest);
  add(next, entry);
  digest = next.value();
  applied = entry.position();
  if (entry.kind == EntryKind::kCommand) {
    last_command = entry.payload.text();
  }
}

namespace {

const Machine& content_of(const SnapshotMeta& meta, const std::vector<Machine>& staged) {
  const auto found = std::ranges::find(staged, meta.last, &Machine::applied);
  QUORATE_ASSERT(found != staged.end(),
                 "no snapshot was staged that ends at " + describe(meta.last));
  return *found;
}

}  // namespace

void Disk::write(const Persist& persist, const std::vector<Machine>& staged) {
  QUORATE_ASSERT(!persist.taken_snapshot || persist.received_snapshot ||
                 holds(persist.taken_snapshot->last));
  apply_persist(persist, *this,
                [&](const SnapshotMeta& meta) { snapshot_machine = content_of(meta, staged); });
}

std::optional<Term> Disk::term_at(Index index) const {
  if (index == base.index) {
    return base.term;
  }
  if (index < base.index || index > last()) {
    return std::nullopt;
  }
  return entries[index - base.index.next()].term;
}

void Node::lose_memory() {
  raft.reset();
  wake_at = kNever;
  machine = {};
  writes.clear();
  durable = {};
  deferred.clear();
  applies.clear();
  reads.clear();
  staged.clear();
}

const Machine* Node::files_of(LogPosition last) const {
  if (disk.snapshot_machine.applied == last) {
    return &disk.snapshot_machine;
  }
  const auto found = std::ranges::find(staged, last, &Machine::applied);
  return found == staged.end() ? nullptr : &*found;
}

void Node::stage_files(const Machine& content) {
  std::erase_if(staged, [&](const Machine& old) { return old.applied == content.applied; });
  staged.push_back(content);
}

std::uint64_t Node::fingerprint() const {
  Fingerprint into;
  into.add(id);
  into.add(run_id);
  into.add(disk.hard_state.term);
  into.add(disk.hard_state.vote);
  add(into, disk.snapshot);
  add(into, disk.base);
  add(into, disk.entries);
  into.add(disk.machine.applied.index);
  add(into, disk.deleted_log_end);
  into.add(up());
  if (!up()) {
    return into.value();
  }
  raft->fingerprint(into, clock);
  add(into, machine.applied);
  into.add(machine.digest);
  for (const Persist& write : writes) {
    add(into, write);
  }
  for (const DeferredMessage& waiting : deferred) {
    into.add(waiting.after - durable);
    into.add(fingerprint_of(waiting.message, true));
  }
  for (const Batch& batch : applies) {
    into.add(batch.restore.has_value());
    into.add(std::uint64_t{batch.entries.size()});
  }
  for (const LoadEntries& read : reads) {
    into.add(read.reader);
    into.add(read.first);
    into.add(read.last);
  }
  return into.value();
}

}  // namespace quorate::sim
