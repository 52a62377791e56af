#include "testing/instance.h"

#include <algorithm>
#include <optional>

#include "runtime/common/user_callback.h"
#include "testing/false_clock.h"
#include "wire/checksum.h"

namespace quorate::testing {
namespace {

std::optional<FalseClock> use_clock(Instance::Clock clock) {
  if (clock == Instance::Clock::kReal) {
    return std::nullopt;
  }
  return std::optional<FalseClock>{std::in_place};
}

}  // namespace

bool have_same_result(const Effect& a, const Effect& b) {
  if (!a.failure.empty() || !b.failure.empty()) {
    return a.failure.empty() == b.failure.empty();
  }
  if (a.result || b.result) {
    return a.result && b.result && *a.result == *b.result;
  }
  // The texts count, too, because the sessions of remote clients store them in the state.
  return a.result.error().message == b.result.error().message &&
         a.result.error().reason == b.result.error().reason;
}

Instance::Instance(const TestedMachine& version, Clock clock) : version_(&version), clock_(clock) {
  const auto scope = use_clock(clock_);
  machine_ = version.make();
}

Effect Instance::execute(const Input& input) {
  const auto scope = use_clock(clock_);
  Effect effect;
  auto* const typed = dynamic_cast<detail::TypedMachineBase*>(machine_.get());
  if (typed != nullptr) {
    typed->record_timers(&effect.timers);
  }
  if (const auto ran = call_user_code("apply()", [&] { return run(input, effect); }); !ran) {
    effect.failure = ran.error().message;
    effect.timer_has_failed =
        typed != nullptr && typed->failed_timer() != 0 && !effect.timers.empty();
  }
  if (typed != nullptr) {
    typed->record_timers(nullptr);
  }
  return effect;
}

Result<void> Instance::run(const Input& input, Effect& effect) {
  if (input.is_query) {
    try {
      effect.result = dynamic_cast<detail::TypedMachineBase&>(*machine_).query(input.payload);
    } catch (const Rejected& rejected) {
      effect.result = rejected.error();
    }
    return {};
  }
  const Command command{input.index, input.term, input.payload};
  std::vector<Result<std::string>> results;
  QUORATE_RETURN_IF_ERROR(machine_->apply({&command, 1}, {}, results));
  if (results.size() != 1) {
    return invalid("apply() must add one result for each command");
  }
  effect.result = std::move(results.front());
  return call_user_code("save() or hash()", [&] {
    effect.hash = hash();
    return Result<void>{};
  });
}

Result<void> Instance::restore_from(const Instance& original) {
  const auto scope = use_clock(clock_);
  return call_user_code("saving or loading the state", [&] {
    const std::string saved = original.machine_->save();
    machine_ = version_->make();
    return machine_->load(saved);
  });
}

Result<void> Instance::load_from(const Instance& original) {
  const auto scope = use_clock(clock_);
  return call_user_code("saving or loading the state",
                        [&] { return machine_->load(original.machine_->save()); });
}

void Instance::expire_timers_before(const Input& input) {
  if (version_->is_typed) {
    std::string time = input.payload.substr(0, detail::kTimedHeadBytes);
    time.front() = static_cast<char>(detail::TimedKind::kTimeOnly);
    execute({input.index, input.term, std::move(time)});
  }
}

std::vector<detail::PendingTimer> Instance::timers() const {
  const auto* const typed = dynamic_cast<const detail::TypedMachineBase*>(machine_.get());
  return typed != nullptr ? typed->pending_timers() : std::vector<detail::PendingTimer>{};
}

std::uint64_t Instance::hash() {
  const std::uint64_t own = machine_->hash();
  return own != 0 ? own : wire::checksum_of(machine_->save());
}

std::string_view command_in(const TestedMachine& version, const Input& input) {
  const bool has_time = version.is_typed && !input.is_query;
  return std::string_view{input.payload}.substr(has_time ? detail::kTimedHeadBytes : 0);
}

// ---- Texts for reports

std::string name_command(const TestedMachine& version, std::string_view command) {
  try {
    return excerpt(version.print_command(command));
  } catch (const detail::DecodingError&) {
    return excerpt(detail::print_bytes(command));
  }
}

std::string name_input(const TestedMachine& version, const Input& input, const Effect& effect) {
  const std::string entry = "entry " + std::to_string(input.index.value());
  if (effect.timer_has_failed) {
    return "the timer " + name_command(version, effect.timers.back()) + " (" + entry + ")";
  }
  std::string timers;
  for (const std::string& timer : effect.timers) {
    timers += (timers.empty() ? "the timer " : " and ") + name_command(version, timer);
  }
  const std::string_view command = command_in(version, input);
  if (version.is_typed && command.empty()) {
    return timers.empty() ? entry : excerpt(timers) + " (" + entry + ")";
  }
  return name_command(version, command) + (input.is_query ? " (a query after " : " (") + entry +
         (timers.empty() ? ")" : ", after " + excerpt(timers) + ")");
}

std::string name_result(const TestedMachine& version, std::string_view command,
                        std::string_view result) {
  try {
    return version.print_result(command, result);
  } catch (const detail::DecodingError&) {
    return result.empty() ? "nothing" : detail::print_bytes(result);
  }
}

std::string name_effect(const TestedMachine& version, const Input& input, const Effect& effect) {
  if (!effect.failure.empty()) {
    return "fails: " + effect.failure;
  }
  if (!effect.result) {
    const Error& error = effect.result.error();
    return "rejects it: " + error.message +
           (error.reason ? " (reason " + std::to_string(*error.reason) + ")" : "");
  }
  return "returns " + name_result(version, command_in(version, input), *effect.result);
}

std::string name_state(const Instance& instance) {
  return "has the state " + instance.version().print_state(instance.machine());
}

std::size_t first_difference(std::string_view a, std::string_view b) {
  return static_cast<std::size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

std::string excerpt(const std::string& text, std::size_t position) {
  constexpr std::size_t kLength = 300;
  const bool skips = text.size() > kLength && position > kLength / 2;
  const std::size_t begin = skips ? position - kLength / 2 : 0;
  return (skips ? "..." : "") + text.substr(begin, kLength) +
         (begin + kLength < text.size() ? "..." : "");
}

}  // namespace quorate::testing
