#include "lab/live/ledger.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/text.h"

namespace quorate::lab {

void Ledger::restarted(Peer peer) {
  const std::lock_guard hold{mutex_};
  logs_.restarted(peer);
  journal("r");
}

void Ledger::apply(Peer peer, Index index, const std::optional<Command>& command) {
  const std::lock_guard hold{mutex_};
  check(snapshots_ ? logs_.apply_next(peer, index, command) : logs_.apply(peer, index, command));
  std::string line = "a " + std::to_string(index.value());
  if (command) {
    line += " " + std::string{payload_of(*command).text()};
  }
  journal(std::move(line));
}

Bytes Ledger::snapshot(Peer peer) const {
  const std::lock_guard hold{mutex_};
  return logs_.snapshot(peer, logs_.last_applied(peer));
}

void Ledger::install(Peer peer, const Bytes& snapshot, Index label) {
  const std::lock_guard hold{mutex_};
  check(logs_.install(peer, snapshot, label));
  journal("s " + std::to_string(label.value()) + " " + hex_of_bytes(snapshot.text()));
}

void Ledger::trouble(const std::string& what) {
  const std::lock_guard hold{mutex_};
  check(what);
  std::string line = "p " + what;
  std::ranges::replace(line, '\n', ' ');
  journal(std::move(line));
}

std::vector<std::string> Ledger::take_journal() {
  const std::lock_guard hold{mutex_};
  return std::exchange(journal_, {});
}

void Ledger::enter(Peer peer, const std::string& line) {
  std::istringstream in{line};
  char what = 0;
  std::uint64_t index = 0;
  std::string rest;
  in >> what;
  if (what == 'r') {
    restarted(peer);
    return;
  }
  if (what == 'p') {
    trouble(line.substr(2));
    return;
  }
  in >> index >> rest;
  if (what == 's') {
    install(peer, Bytes::copy_of(bytes_of_hex(rest).value_or("")), Index{index});
    return;
  }
  apply(peer, Index{index}, rest.empty() ? std::nullopt : parse_command(rest));
}

AppliedLogs::Problem Ledger::problem() const {
  const std::lock_guard hold{mutex_};
  return problem_;
}

Agreement Ledger::at(Index index) const {
  const std::lock_guard hold{mutex_};
  return logs_.at(index);
}

Index Ledger::highest() const {
  const std::lock_guard hold{mutex_};
  return logs_.highest();
}

Index Ledger::last_applied(Peer peer) const {
  const std::lock_guard hold{mutex_};
  return logs_.last_applied(peer);
}

std::uint64_t Ledger::empty_entries(Index upto) const {
  const std::lock_guard hold{mutex_};
  return logs_.empty_entries(upto);
}

std::size_t Ledger::log_bytes(Index from, Index upto) const {
  constexpr std::size_t kFields = 16;  // term, index, kind, size and checksum, at most
  const std::lock_guard hold{mutex_};
  std::size_t bytes = 0;
  for (Index index = from.next(); index <= upto; index = index.next()) {
    const Agreement agreement = logs_.at(index);
    bytes += kFields + (agreement.command ? payload_of(*agreement.command).size() : 0);
  }
  return bytes;
}

void Ledger::check(AppliedLogs::Problem problem) {
  if (problem && !problem_) {
    problem_ = std::move(problem);
  }
}

void Ledger::journal(std::string line) {
  if (keeps_journal_) {
    journal_.push_back(std::move(line));
  }
}

}  // namespace quorate::lab
