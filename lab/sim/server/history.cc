#include "lab/sim/server/history.h"

#include <utility>

namespace quorate::storesim {
namespace {

// Shortens the dots with which the clients make a value large.
std::string describe_value(const std::string& value) {
  const std::size_t dots = value.find("....");
  return dots == std::string::npos
             ? value
             : value.substr(0, dots) + "+" + std::to_string(value.size() - dots);
}

std::string describe_list_options(const Step& step) {
  static constexpr const char* kOrders[] = {"", " by version", " by creation", " by change",
                                            " by value"};
  std::string text = kOrders[static_cast<std::size_t>(step.sort_by)];
  text += step.descending ? " descending" : "";
  text += step.min_modified != 0 ? " changed since " + std::to_string(step.min_modified) : "";
  text += step.limit != 0 ? " limit " + std::to_string(step.limit) : "";
  text += step.keys_only ? " only keys" : "";
  text += step.count_only ? " only count" : "";
  return step.streamed ? text + " streamed" : text;
}

std::string describe_step(const Step& step) {
  static constexpr const char* kNames[] = {"get", "put", "delete"};
  std::string text = std::string{kNames[static_cast<std::size_t>(step.kind)]} + " " + step.key;
  if (text.ends_with('\0')) {  // the first key of a later page
    text.replace(text.size() - 1, 1, "\\0");
  }
  text += step.end.empty() ? "" : ".." + (step.end[0] == '\0' ? std::string{} : step.end);
  text += step.kind == Step::Kind::kPut ? "=" + describe_value(step.value) : "";
  text += step.lease != 0 ? " lease " + std::to_string(step.lease) : "";
  text += step.revision != 0 ? " at " + std::to_string(step.revision) : "";
  text += describe_list_options(step);
  return step.serializable ? text + " serializable" : text;
}

std::string describe_steps(const std::vector<Step>& steps) {
  std::string text;
  for (const Step& step : steps) {
    text += (text.empty() ? "" : ", ") + describe_step(step);
  }
  return text;
}

std::string describe_condition(const Condition& condition) {
  static constexpr const char* kOf[] = {"version", "created", "modified", "value"};
  static constexpr const char* kIs[] = {"=", ">", "<", "!="};
  return std::string{kOf[static_cast<std::size_t>(condition.of)]} + " of " + condition.key +
         (condition.end.empty() ? "" : ".." + condition.end) + " " +
         kIs[static_cast<std::size_t>(condition.is)] + " " +
         (condition.of == Condition::Of::kValue ? condition.value
                                                : std::to_string(condition.number));
}

}  // namespace

std::string describe(const Pair& pair) {
  return pair.key + "=" + describe_value(pair.value) + "(" + std::to_string(pair.created) + " " +
         std::to_string(pair.modified) + " v" + std::to_string(pair.version) +
         (pair.lease != 0 ? " lease " + std::to_string(pair.lease) : "") + ")";
}

std::string describe(const Changes& changes) {
  std::string text;
  for (const Change& change : changes) {
    text += text.empty() ? "" : ", ";
    text += change.deletes ? "delete " + change.pair.key : "put " + describe(change.pair);
  }
  return text.empty() ? "nothing" : text;
}

bool is_within(const std::string& name, const std::string& key, const std::string& end) {
  if (end.empty()) {
    return name == key;
  }
  return name >= key && (end == std::string(1, '\0') || name < end);
}

std::string describe(const OperationRequest& request) {
  std::string text;
  for (const Condition& condition : request.conditions) {
    text += "if " + describe_condition(condition) + " ";
  }
  text += describe_steps(request.then);
  return request.otherwise.empty() ? text : text + " else " + describe_steps(request.otherwise);
}

std::string describe(const OperationResult& result) {
  std::string text = "revision " + std::to_string(result.revision);
  text += result.succeeded ? "" : " else";
  for (const StepResult& found : result.found) {
    text += " [" + std::to_string(found.count);
    for (const Pair& pair : found.pairs) {
      text += " " + describe(pair);
    }
    text += found.more ? " and more]" : "]";
  }
  return text;
}

std::string describe(const Operation& operation) {
  const bool known = operation.back != kNever;
  return "@" + std::to_string(micros(operation.call)) + ".." +
         (known ? std::to_string(micros(operation.back)) : "?") + " client " +
         std::to_string(operation.client) + " " + describe(operation.request) + " -> " +
         (known ? describe(operation.result) : "no answer");
}

std::string Ledger::note(std::int64_t revision, const Changes& changes, Instant now,
                         const std::string& by) {
  const auto [at, is_new] = revisions_.try_emplace(revision, Revision{changes, now, by});
  if (is_new) {
    for (const Change& change : changes) {
      by_key_[change.pair.key].emplace(revision, change);
    }
  }
  if (is_new || at->second.changes == changes) {
    return {};
  }
  return "revision " + std::to_string(revision) +
         " is not the same on all members: " + at->second.by + ": " + describe(at->second.changes) +
         "; " + by + ": " + describe(changes);
}

std::string Ledger::note_hash(std::int64_t revision, std::int64_t compacted, std::uint64_t hash,
                              const std::string& by) {
  const auto [at, is_new] = hashes_.try_emplace({revision, compacted}, Hash{hash, by});
  compared_ += !is_new && at->second.by != by ? 1 : 0;
  if (is_new || at->second.hash == hash) {
    return {};
  }
  return "hashes at revision " + std::to_string(revision) + " (compacted up to " +
         std::to_string(compacted) + ") differ between " + at->second.by + " and " + by;
}

const Ledger::Revision* Ledger::find(std::int64_t revision) const {
  const auto at = revisions_.find(revision);
  return at != revisions_.end() ? &at->second : nullptr;
}

std::int64_t Ledger::last() const { return revisions_.empty() ? 1 : revisions_.rbegin()->first; }

const Change* Ledger::last_change(const std::string& key, std::int64_t revision) const {
  const auto changes = by_key_.find(key);
  if (changes == by_key_.end()) {
    return nullptr;
  }
  const auto after = changes->second.upper_bound(revision);
  return after == changes->second.begin() ? nullptr : &std::prev(after)->second;
}

std::vector<Pair> Ledger::pairs_at(std::int64_t revision) const {
  std::vector<Pair> pairs;
  for (const auto& [key, changes] : by_key_) {
    if (const Change* change = last_change(key, revision); change != nullptr && !change->deletes) {
      pairs.push_back(change->pair);
    }
  }
  return pairs;
}

std::string Ledger::gap() const {
  std::int64_t next = 2;
  for (const auto& [revision, what] : revisions_) {
    if (revision != next++) {
      return "no member has reported revision " + std::to_string(next - 1) + ", though " + what.by +
             " has reported revision " + std::to_string(revision);
    }
  }
  return {};
}

}  // namespace quorate::storesim
