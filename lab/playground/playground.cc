#include "lab/playground/playground.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace quorate::playground {
namespace {

constexpr Duration kTimeBetweenCopies = std::chrono::milliseconds{100};
// The page keeps all records of a run, so the length of a run is limited.
constexpr Duration kMaxRun = std::chrono::minutes{10};

}  // namespace

std::string Playground::execute(std::string_view command) {
  const std::string_view verb = take_word(command);
  JsonObject reply;
  if (verb == "fingerprint") {
    replies_.add(cluster_.cores().fingerprint());
    reply.add("fingerprint", hex_of_number(replies_.value()));
  } else if (const Result<void> done = dispatch(verb, command); !done) {
    reply.add("error", done.error().message);
  } else {
    reply.add("now", now_).add("state", cluster_.state());
    reply.add("records", std::exchange(records_, {}));
  }
  std::string text = reply.text();
  replies_.add(std::string_view{text});
  return text;
}

Result<void> Playground::dispatch(std::string_view verb, std::string_view arguments) {
  if (verb == "start") {
    return start(arguments);
  }
  if (verb == "act") {
    return act(arguments);
  }
  if (verb == "step") {
    step();
    return {};
  }
  const std::optional<std::uint64_t> time = sim::parse_number(arguments);
  if (verb != "seek" || !time) {
    return invalid("'" + std::string{verb} + " " + std::string{arguments} +
                   "' is not a command; lab/playground/playground.h lists the commands");
  }
  seek(instant(static_cast<std::int64_t>(std::min<std::uint64_t>(*time, kMaxRun.count()))));
  return {};
}

Result<void> Playground::start(std::string_view arguments) {
  const std::uint64_t members = sim::parse_number(take_word(arguments)).value_or(0);
  const std::optional<std::uint64_t> seed = sim::parse_number(take_word(arguments));
  if (members < 1 || members > kMaxNodes || !seed) {
    return invalid("a run needs 1 to " + std::to_string(kMaxNodes) +
                   " nodes, and a seed that is a whole number");
  }
  *this = Playground{};
  cluster_ = TimedCluster{{members, *seed, arguments == "basic"}};
  copies_ = {cluster_};
  return {};
}

void Playground::seek(Instant time) {
  if (time < cluster_.now()) {
    std::erase_if(copies_, [time](const TimedCluster& copy) { return copy.now() > time; });
    cluster_ = copies_.back();
  }
  while (next_event() <= time) {
    execute_next();
  }
  now_ = cluster_.violation() ? cluster_.now() : time;
}

void Playground::step() {
  bool at_node = false;
  while (!at_node && next_event() <= Instant{} + kMaxRun) {
    at_node = execute_next();
  }
  now_ = std::max(now_, cluster_.now());
}

Result<void> Playground::act(std::string_view text) {
  Result<UserAction> action = parse_action(text);
  if (!action) {
    return action.error();
  }
  if (Result<void> possible = cluster_.check(action.value()); !possible) {
    return possible;
  }
  std::erase_if(actions_, [this](const TimedAction& later) { return later.at > now_; });
  recorded_until_ = now_;
  actions_.push_back({now_ + Duration{1}, std::move(action).value()});
  seek(actions_.back().at);
  return {};
}

// Returns the first action that the cluster has not executed yet, or null.
const Playground::TimedAction* Playground::next_action() const {
  const auto next = std::ranges::upper_bound(actions_, cluster_.now(), {}, &TimedAction::at);
  return next == actions_.end() ? nullptr : &*next;
}

Instant Playground::next_event() const {
  const TimedAction* action = next_action();
  return std::min(cluster_.next_event(), action != nullptr ? action->at : kNever);
}

// Executes the next action or event. Returns false if it has only moved or lost a message.
bool Playground::execute_next() {
  const Instant at = next_event();
  JsonArray repeated;
  JsonArray& records = at > recorded_until_ ? records_ : repeated;
  recorded_until_ = std::max(recorded_until_, at);
  if (cluster_.now() >= copies_.back().now() + kTimeBetweenCopies) {
    keep_copy();
  }
  const TimedAction* action = next_action();
  if (action == nullptr || action->at > at) {
    return cluster_.execute_next(records);
  }
  cluster_.execute(at, action->action, records);
  return true;
}

// Saves a copy of the cluster, and thins out the older copies: the gap between two copies may grow
// to an eighth of their age. So going back by a time T replays at most about T/8 of the run.
void Playground::keep_copy() {
  copies_.push_back(cluster_);
  for (std::size_t i = 1; i + 1 < copies_.size(); ++i) {
    if (copies_[i + 1].now() - copies_[i - 1].now() < (cluster_.now() - copies_[i].now()) / 8) {
      copies_.erase(copies_.begin() + static_cast<std::ptrdiff_t>(i));
    }
  }
}

}  // namespace quorate::playground
