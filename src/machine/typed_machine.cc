// The time, the timers and the sessions of typed state machines. docs/reference/formats/typed.md
// describes their commands and snapshots.
#include <algorithm>
#include <cstring>
#include <map>
#include <stdexcept>

#include "base/result.h"
#include "base/varint.h"
#include "quorate/session.h"
#include "quorate/typed.h"
#include "runtime/replica/command_timer.h"

namespace quorate::detail {
namespace {

constexpr std::uint64_t kSnapshotFormat = 1;
// Limits timestamps and delays to about 30,000 years, so that their sums cannot overflow.
constexpr Duration kMaxTime{std::int64_t{1} << 60U};

static_assert(kTimeOnlyCommand.size() == kTimedHeadBytes &&
              kTimeOnlyCommand.front() == static_cast<char>(TimedKind::kTimeOnly));

// Removes the client's identity from the front of an entry's body, and returns it.
std::string_view take_sender(std::string_view& body) {
  const auto size = take_varint(body);
  if (!size || *size > body.size()) {
    throw Rejected{"the command is invalid: the name of its client is cut short"};
  }
  return std::exchange(body, body.substr(*size)).substr(0, *size);
}

}  // namespace

Result<SharedNode> open_shared(const Result<NodeOptions>& options, Node::Machines machines,
                               const HeaderLayout& layout) {
  // Reads `options` only if the program was compiled with matching headers. Otherwise, Node::open()
  // reports the mismatch.
  const bool is_known = layout.options_size == sizeof(NodeOptions);
  if (is_known && !options) {
    return options.error();
  }
  auto node = Node::open(is_known ? *options : NodeOptions{}, std::move(machines), layout);
  QUORATE_RETURN_IF_ERROR(node);
  return SharedNode{std::make_shared<Node>(std::move(*node)),
                    options->groups.empty() ? kFirstGroup : options->groups.front()};
}

struct TypedMachineBase::Tables {
  std::map<std::pair<Timestamp, std::uint64_t>, std::string> timers;  // the values are commands
  Sessions sessions;
  std::vector<std::string>* recorded_timers = nullptr;
};

TypedMachineBase::TypedMachineBase(std::uint32_t version)
    : version_(version), tables_(std::make_shared<Tables>()) {}
TypedMachineBase::~TypedMachineBase() = default;

// ---- Commands

Result<void> TypedMachineBase::apply(std::span<const Command> batch, std::string_view position,
                                     std::vector<Result<std::string>>& results) {
  while (!batch.empty()) {
    const Term term = batch.front().term;
    if (std::exchange(term_, term) != term) {
      ahead_of_leader_ = Duration{0};  // another leader has another clock
    }
    const auto end = std::ranges::upper_bound(batch, term, {}, &Command::term);
    QUORATE_RETURN_IF_ERROR(MemoryMachine::apply({batch.begin(), end}, position, results));
    batch = {end, batch.end()};
  }
  return {};
}

std::string TypedMachineBase::execute(std::string_view entry) {
  const auto kind = static_cast<TimedKind>(entry.empty() ? 0 : entry.front());
  const bool is_known =
      kind == TimedKind::kTimeOnly || kind == TimedKind::kCommand || kind == TimedKind::kFromClient;
  if (entry.size() < kTimedHeadBytes || !is_known) {
    throw Rejected{"this group accepts only typed commands"};
  }
  Duration leader_time{0};
  std::memcpy(&leader_time, entry.data() + 1, sizeof leader_time);
  advance_time(Timestamp{std::clamp(leader_time, Duration{0}, kMaxTime)});
  entry.remove_prefix(kTimedHeadBytes);
  if (kind == TimedKind::kFromClient) {
    const std::string_view sender = take_sender(entry);
    return tables_->sessions.execute_for(
        sender, entry, now_, [this](std::string_view command) { return run_or_reject(command); });
  }
  return kind == TimedKind::kCommand ? run_or_reject(entry) : std::string{};
}

[[gnu::always_inline]] inline std::string TypedMachineBase::run_or_reject(
    std::string_view command) {
  try {
    newest_version_ = std::max(newest_version_, ValueReader{command}.number());
    return run(command);
  } catch (const DecodingError& error) {
    fail_command(error, command);
  }
}

// Handles a command that cannot be decoded. If no version of the program can decode it, every
// member rejects it. If only another version can decode it, the state machine fails, so that the
// members do not diverge.
void TypedMachineBase::fail_command(const DecodingError& error, std::string_view command) const {
  if (!error.is_other_version) {
    throw Rejected{std::string{"the command is invalid: "} + error.what()};
  }
  throw std::runtime_error{name_needed_version(error, ValueReader{command}.number())};
}

std::string TypedMachineBase::name_needed_version(const DecodingError& error,
                                                  std::uint64_t version) const {
  if (version <= version_) {
    return std::string{error.what()} +
           "; run the application version that wrote this data, and declare new commands with "
           "kSince, and new fields with needed_version()";
  }
  return std::string{error.what()} + "; this binary has version " + std::to_string(version_) +
         ", and this data needs version " + std::to_string(version);
}

// ---- Time

// Sets the time of the next command, and executes the timers that have expired by then. If the
// leader's clock is behind, the time neither goes back nor stops. It continues from the last
// timestamp, at the speed of the leader's clock.
inline void TypedMachineBase::advance_time(Timestamp leader_time) {
  ahead_of_leader_ = std::max(ahead_of_leader_, now_ - leader_time);
  now_ = std::min(leader_time + ahead_of_leader_, Timestamp{kMaxTime});
  if (!tables_->timers.empty()) {
    run_expired_timers();
  }
}

void TypedMachineBase::run_expired_timers() {
  auto& timers = tables_->timers;
  while (!timers.empty() && timers.begin()->first.first <= now_) {
    const auto timer = timers.extract(timers.begin());
    if (tables_->recorded_timers != nullptr) {
      tables_->recorded_timers->push_back(timer.mapped());
    }
    running_timer_ = timer.key().second;
    try {
      run_or_reject(timer.mapped());
    } catch (const Rejected&) {  // NOLINT(bugprone-empty-catch): no client waits for the result
    } catch (const std::exception& error) {
      throw std::runtime_error{std::string{"the command of a timer has failed: "} + error.what()};
    }
    running_timer_ = 0;
  }
}

void TypedMachineBase::record_timers(std::vector<std::string>* commands) {
  tables_->recorded_timers = commands;
}

std::vector<PendingTimer> TypedMachineBase::pending_timers() const {
  std::vector<PendingTimer> pending;
  for (const auto& [id, command] : tables_->timers) {
    pending.push_back({id.first, id.second, command});
  }
  return pending;
}

// Older members do not start such a timer, so the states would differ. Failing at once also keeps
// the timer out of snapshots, so that the operator can still return to the old program.
void TypedMachineBase::check_timer_version(std::string_view name, std::uint32_t version) const {
  if (version > newest_version_) {
    throw std::logic_error{"an older command has started a timer with " + std::string{name} +
                           ", which needs version " + std::to_string(version) +
                           "; start this timer only in a command that needs this version, too"};
  }
}

TimerId TypedMachineBase::start_timer(Duration delay, std::string command) {
  // The minimum delay prevents an endless loop in advance_time() if a timer restarts itself.
  const TimerId timer{now_ + std::clamp(delay, Duration{1}, kMaxTime), ++started_timers_};
  tables_->timers.emplace(std::pair{timer.due, timer.number}, std::move(command));
  return timer;
}

bool TypedMachineBase::cancel_timer(const TimerId& timer) {
  return tables_->timers.erase({timer.due, timer.number}) > 0;
}

std::optional<Timestamp> TypedMachineBase::next_timer() const {
  const auto& timers = tables_->timers;
  return timers.empty() ? std::nullopt
                        : std::optional{timers.begin()->first.first - ahead_of_leader_};
}

// ---- Snapshots

std::string TypedMachineBase::save() const {
  std::string saved;
  save_in_pieces([&saved](std::string_view piece) { saved += piece; });
  return saved;
}

void TypedMachineBase::save_in_pieces(const WritePiece& write) const {
  std::string out;
  put_value(out,
            std::tie(kSnapshotFormat, newest_version_, now_, term_, ahead_of_leader_,
                     started_timers_, tables_->timers),
            &write);
  put_value(out, tables_->sessions.save(), &write);
  save_state(out, write);
  write(out);
}

Result<void> TypedMachineBase::load(std::string_view saved) {
  try {
    ValueReader in{saved};
    if (in.number() != kSnapshotFormat) {
      return invalid("the snapshot belongs to another state machine, or to a newer Quorate");
    }
    auto fields =
        std::tie(newest_version_, now_, term_, ahead_of_leader_, started_timers_, tables_->timers);
    in.take(fields);
    QUORATE_RETURN_IF_ERROR(tables_->sessions.load(in.bytes(in.number())));
    load_state(in);
    in.expect_end();
    return {};
  } catch (const DecodingError& error) {
    return invalid(error.is_other_version ? name_needed_version(error, newest_version_)
                                          : error.what());
  }
}

}  // namespace quorate::detail
