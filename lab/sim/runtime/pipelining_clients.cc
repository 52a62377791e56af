#include "lab/sim/runtime/pipelining_clients.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <stop_token>

#include "base/text.h"
#include "lab/sim/runtime/registers.h"

namespace quorate::simenv {
namespace {

// The number of a command stands between these texts, so that it is found in any encoding.
constexpr std::string_view kBeforeNumber = "<pipelined ";
constexpr char kAfterNumber = '>';

constexpr std::uint64_t kMaxBurst = 12;
constexpr Duration kMaxBetweenBursts = std::chrono::milliseconds{600};
constexpr Duration kMaxWithinBurst = std::chrono::milliseconds{3};

std::optional<std::size_t> number_in(std::string_view payload) {
  const std::size_t found = payload.find(kBeforeNumber);
  if (found == std::string_view::npos) {
    return std::nullopt;
  }
  payload.remove_prefix(found + kBeforeNumber.size());
  return parse_integer<std::size_t>(payload.substr(0, payload.find(kAfterNumber)));
}

}  // namespace

void PipeliningClients::start(Instant end) {
  end_ = end;
  world_->after(random_.between(Duration{1}, kMaxBetweenBursts), [this] {
    if (world_->now() < end_) {
      const std::uint64_t commands = random_.between(2, kMaxBurst);
      send_burst(random_.below(world_->machines().size()), commands);
      start(end_);
    }
  });
}

void PipeliningClients::send_at_all_nodes() {
  for (std::size_t machine = 0; machine < world_->machines().size(); ++machine) {
    send_burst(machine, kMaxBurst);
  }
}

// Sends some commands at the same moment, so that they form a batch, and the others a bit later.
void PipeliningClients::send_burst(std::size_t machine, std::uint64_t count) {
  if (world_->now() >= end_) {
    return;
  }
  const std::uint64_t at_once = random_.between(1, std::min<std::uint64_t>(count, 4));
  for (std::uint64_t i = 0; i < at_once; ++i) {
    send(machine);
  }
  if (at_once < count) {
    world_->after(random_.between(Duration{1}, kMaxWithinBurst),
                  [=, this] { send_burst(machine, count - at_once); });
  }
}

// Gives some commands a short deadline, and cancels some.
void PipeliningClients::send(std::size_t machine) {
  const std::size_t number = commands_.size();
  RequestConditions conditions;
  if (random_.one_in(10)) {
    conditions.deadline = random_.between(Duration{1}, Duration{50'000});
  }
  if (random_.one_in(10)) {
    std::stop_source source;
    conditions.cancel = source.get_token();
    world_->after(random_.between(Duration{1}, Duration{50'000}),
                  [source]() mutable { source.request_stop(); });
  }
  commands_.push_back({machine, world_->machines()[machine]->life()});
  const std::string value = std::string{kBeforeNumber} + std::to_string(number) + kAfterNumber;
  const auto done = [this, number](const Outcome& outcome) {
    if (std::exchange(commands_[number].outcome, outcome)) {
      report_.note(describe(number) + " has two outcomes");
    }
    if (outcome.done() && std::exchange(last_done_[commands_[number].machine], number) > number) {
      report_.note(describe(number) + " was reported after a later command");
    }
  };
  if (!propose_(machine, Registers::command(sim::Act::kPut, "pipelined", value), conditions,
                done)) {
    commands_.pop_back();
  }
}

void PipeliningClients::on_apply(std::span<const Command> batch) {
  for (const Command& command : batch) {
    if (const auto number = number_in(command.payload)) {
      const Index earlier = std::exchange(commands_.at(*number).applied_at, command.index);
      if (earlier != Index{} && earlier != command.index) {
        report_.note(describe(*number) + " was also applied at " + std::to_string(earlier.value()));
      }
    }
  }
}

bool PipeliningClients::are_all_answered() const {
  return std::ranges::all_of(commands_, [this](const SentCommand& command) {
    const Machine& machine = *world_->machines()[command.machine];
    return command.outcome || !machine.up() || machine.life() != command.life;
  });
}

void PipeliningClients::check() {
  std::map<std::pair<std::size_t, std::uint64_t>, std::size_t> last_applied;  // by client
  for (std::size_t number = 0; number < commands_.size(); ++number) {
    const SentCommand& command = commands_[number];
    const OutcomeStatus status =
        command.outcome ? command.outcome->status : OutcomeStatus::kUnknown;
    const Index expected =
        status == OutcomeStatus::kDone ? command.outcome->position.index : Index{};
    if (status != OutcomeStatus::kUnknown && command.applied_at != expected) {
      report_.note(describe(number) + " has a wrong outcome");
    }
    if (command.applied_at == Index{}) {
      continue;
    }
    ++report_.counts["pipelined command"];
    const auto last = last_applied.try_emplace({command.machine, command.life}, number).first;
    if (commands_[last->second].applied_at > command.applied_at) {
      report_.note(describe(number) + " has overtaken " + describe(last->second));
    }
    last->second = number;
  }
}

std::string PipeliningClients::describe(std::size_t number) const {
  const SentCommand& command = commands_[number];
  return "pipelined command " + std::to_string(number) + " of " +
         world_->machines()[command.machine]->name() + " (" +
         (command.outcome ? quorate::describe(*command.outcome) : "no outcome") + "; " +
         (command.applied_at == Index{}
              ? "not applied"
              : "applied at " + std::to_string(command.applied_at.value())) +
         ")";
}

}  // namespace quorate::simenv
