#include "c/foreign_machine.h"

#include <atomic>
#include <utility>

#include "base/result.h"
#include "runtime/common/user_callback.h"

namespace quorate::abi {
namespace {

Sink*& innermost_sink() {
  thread_local Sink* sink = nullptr;
  return sink;
}

// Returns a new handle. It is unique in the process, so that Sink::of() recognizes the
// handles of other threads.
quorate_sink next_handle() {
  static std::atomic<std::uint64_t> last{0};
  return {++last};
}

const std::uint8_t* octets(std::string_view bytes) {
  return bytes.empty() ? nullptr : reinterpret_cast<const std::uint8_t*>(bytes.data());
}

// Calls a C function, which adds up to `max_size` results to `answers`. Catches exceptions, because
// the function may be written in C++.
template <class Call>
Result<void> call_foreign(const char* name, std::size_t max_size, Sink::Answers& answers,
                          Call call) {
  return call_user_code(name, [&]() -> Result<void> {
    Sink sink{max_size, answers};
    const int code = call(sink.handle());
    if (code != 0) {
      return invalid(std::string{name} + " returned " + std::to_string(code) + ": " +
                     (sink.error_text().empty() ? "no reason was given by quorate_set_error()"
                                                : sink.error_text()));
    }
    return {};
  });
}

// Calls a C function that returns at most one result. If there is none, returns an empty string.
template <class Call>
Result<std::string> call_for_result(const char* name, Call call) {
  Sink::Answers answers;
  const auto called = call_foreign(name, 1, answers, std::move(call));
  QUORATE_RETURN_IF_ERROR(called);
  return answers.empty() ? std::string{} : std::move(answers.front());
}

// Calls a C function that returns no result.
template <class Call>
Result<void> call_without_result(const char* name, Call call) {
  Sink::Answers none;
  return call_foreign(name, 0, none, std::move(call));
}

}  // namespace

Sink::Sink(std::size_t max_size, Answers& answers)
    : handle_(next_handle()),
      answers_(answers),
      end_(answers.size() + max_size),
      outer_(innermost_sink()) {
  innermost_sink() = this;
}

Sink::~Sink() { innermost_sink() = outer_; }

Sink* Sink::of(quorate_sink handle) {
  Sink* const sink = innermost_sink();
  return sink != nullptr && sink->handle_.handle == handle.handle ? sink : nullptr;
}

bool Sink::put(Result<std::string> answer) {
  if (answers_.size() == end_) {
    return false;
  }
  answers_.push_back(std::move(answer));
  return true;
}

struct ForeignMachine::Instance {
  explicit Instance(const quorate_machine& machine) : functions(machine) {}
  Instance(const Instance&) = delete;
  Instance& operator=(const Instance&) = delete;
  ~Instance() {
    if (open && functions.close != nullptr) {
      // An exception is ignored, because no caller could handle it.
      static_cast<void>(call_user_code("close()", [this] {
        functions.close(machine);
        return Result<void>{};
      }));
    }
  }

  quorate_machine functions;
  void* machine = nullptr;
  bool open = false;
};

// A snapshot for which the C function snapshot() has returned. The destructor calls
// finish_snapshot() if nothing else has called it.
struct ForeignMachine::StartedSnapshot {
  StartedSnapshot(std::shared_ptr<Instance> owner, void* what)
      : instance(std::move(owner)), begun(what) {}
  StartedSnapshot(const StartedSnapshot&) = delete;
  StartedSnapshot& operator=(const StartedSnapshot&) = delete;
  ~StartedSnapshot() {
    if (!finished) {
      static_cast<void>(finish(nullptr));
    }
  }

  Result<void> finish(const char* folder) {
    finished = true;
    const quorate_machine& functions = instance->functions;
    if (functions.finish_snapshot == nullptr) {
      return {};
    }
    return call_without_result("finish_snapshot()", [&](quorate_sink sink) {
      return functions.finish_snapshot(instance->machine, begun, folder, sink);
    });
  }

  std::shared_ptr<Instance> instance;
  void* begun;
  bool finished = false;
};

ForeignMachine::ForeignMachine(const quorate_machine& functions, GroupId group)
    : instance_(std::make_shared<Instance>(functions)), group_(group) {}

Result<std::string> ForeignMachine::open() {
  const quorate_machine& functions = instance_->functions;
  auto position = call_for_result("open()", [&](quorate_sink sink) {
    return functions.open(functions.context, group_.value(), &instance_->machine, sink);
  });
  instance_->open = position.has_value();
  return position;
}

Result<void> ForeignMachine::apply(std::span<const Command> batch, std::string_view position,
                                   std::vector<Result<std::string>>& results) {
  commands_.clear();
  for (const Command& command : batch) {
    commands_.push_back({command.index.value(), command.term.value(), octets(command.payload),
                         command.payload.size()});
  }
  return call_foreign("apply()", batch.size(), results, [&](quorate_sink sink) {
    return instance_->functions.apply(instance_->machine, commands_.data(), commands_.size(),
                                      octets(position), position.size(), sink);
  });
}

Result<StateMachine::FinishSnapshot> ForeignMachine::snapshot(const std::string& folder) {
  void* begun = nullptr;
  auto taken = call_without_result("snapshot()", [&](quorate_sink sink) {
    return instance_->functions.snapshot(instance_->machine, folder.c_str(), &begun, sink);
  });
  QUORATE_RETURN_IF_ERROR(taken);
  return FinishSnapshot{[folder, rest = std::make_shared<StartedSnapshot>(instance_, begun)] {
    return rest->finish(folder.c_str());
  }};
}

Result<void> ForeignMachine::restore(const std::string& folder, std::string_view position) {
  return call_without_result("restore()", [&](quorate_sink sink) {
    return instance_->functions.restore(instance_->machine, folder.c_str(), octets(position),
                                        position.size(), sink);
  });
}

Result<std::string> ForeignMachine::persisted() {
  if (instance_->functions.persisted == nullptr) {
    return std::string{};
  }
  return call_for_result("persisted()", [&](quorate_sink sink) {
    return instance_->functions.persisted(instance_->machine, sink);
  });
}

Result<void> ForeignMachine::flush() {
  if (instance_->functions.flush == nullptr) {
    return {};
  }
  return call_without_result("flush()", [&](quorate_sink sink) {
    return instance_->functions.flush(instance_->machine, sink);
  });
}

std::uint32_t ForeignMachine::version() const noexcept {
  return instance_->functions.machine_version;
}

std::uint64_t ForeignMachine::hash() {
  const UserCallbackScope inside;
  const quorate_machine& functions = instance_->functions;
  return functions.hash == nullptr ? 0 : functions.hash(instance_->machine);
}

Result<std::string> ForeignMachine::run_query(quorate_query query, void* context) const {
  return call_for_result(
      "query()", [&](quorate_sink sink) { return query(instance_->machine, context, sink); });
}

}  // namespace quorate::abi
