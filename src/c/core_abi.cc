// The functions quorate_core_*() of the C ABI. They check arguments and catch exceptions.
// CoreDriver does the rest.
#include <exception>
#include <memory>
#include <string>
#include <utility>

#include "c/abi_helpers.h"
#include "c/core_config.h"
#include "c/core_driver.h"
#include "env/mutex.h"
#include "quorate/c.h"

namespace quorate::abi {
namespace {

// The object behind the handle of a core.
struct HeldCore {
  explicit HeldCore(CoreDriver core) : driver(std::move(core)) {}

  Mutex mutex;
  CoreDriver driver QUORATE_GUARDED_BY(mutex);
};

using CoreHandles = Handles<quorate_core, HeldCore>;

AbiOutcome no_such_core(quorate_core core) {
  return refused(QUORATE_BAD_HANDLE,
                 core.handle == 0
                     ? "core: the handle is 0; create a core with quorate_core_create"
                     : "core: the handle is invalid; the core was destroyed, or never created by "
                       "quorate_core_create");
}

// Calls a function of the driver. An exception stops the core permanently.
template <class Call>
AbiOutcome inside(CoreDriver& driver, Call call) {
  try {
    return call(driver);
  } catch (const std::exception& bug) {
    driver.poison(bug.what());
    return driver.poisoned_outcome();
  }
}

template <class Call>
quorate_status on_core(quorate_core core, quorate_error* error, Call call) {
  return guarded(error, [&] {
    const std::shared_ptr<HeldCore> held = CoreHandles::instance().find(core);
    if (!held) {
      return no_such_core(core);
    }
    const MutexLock lock{held->mutex};
    return inside(held->driver, std::move(call));
  });
}

// Checks the time `now`, and passes it to a function of the driver.
template <class Call>
quorate_status on_core_at(quorate_core core, std::uint64_t now, quorate_error* error, Call call) {
  return on_core(core, error, [&](CoreDriver& driver) -> AbiOutcome {
    const Result<Instant> at = time_of(now);
    if (!at) {
      return refused(at.error());
    }
    return call(driver, *at);
  });
}

AbiOutcome create(const quorate_core_config& config, quorate_core& core) {
  if (AbiOutcome known = check_config_version(config.version, config.size); !known.ok()) {
    return known;
  }
  auto setup = core_setup(config);
  if (!setup) {
    return refused(setup.error());
  }
  auto raft = setup->options.create_core(std::move(setup->restored), setup->now);
  if (!raft) {
    return refused(raft.error());
  }
  core = CoreHandles::instance().add(
      std::make_shared<HeldCore>(CoreDriver{std::move(*setup), std::move(*raft)}));
  return {};
}

AbiOutcome inspect(const void* bytes, std::size_t size, quorate_persisted& persisted) {
  auto copy = copy_input("state", bytes, size);
  if (!copy) {
    return refused(copy.error());
  }
  auto kept = decode_kept_state(*copy);
  if (!kept) {
    return refused(kept.error());
  }
  const wire::PersistentState& state = kept->state;
  persisted.term = state.hard_state.term.value();
  persisted.vote = state.hard_state.vote.value();
  persisted.snapshot = state.snapshot.last.index.value();
  persisted.first = state.entries.empty() ? 0 : state.entries.front().index.value();
  persisted.last = state.entries.empty() ? 0 : state.entries.back().index.value();
  return {};
}

}  // namespace

}  // namespace quorate::abi

using namespace quorate::abi;  // NOLINT(google-build-using-namespace): C has no namespaces
using quorate::Index;
using quorate::Instant;
using quorate::LogPosition;
using quorate::NodeId;

uint32_t quorate_abi_version(void) { return QUORATE_ABI_VERSION; }

const char* quorate_status_name(quorate_status status) {
  switch (status) {
    case QUORATE_OK:
      return "QUORATE_OK";
    case QUORATE_INVALID:
      return "QUORATE_INVALID";
    case QUORATE_BAD_HANDLE:
      return "QUORATE_BAD_HANDLE";
    case QUORATE_VERSION_MISMATCH:
      return "QUORATE_VERSION_MISMATCH";
    case QUORATE_CORRUPT:
      return "QUORATE_CORRUPT";
    case QUORATE_NOT_LEADER:
      return "QUORATE_NOT_LEADER";
    case QUORATE_BUSY:
      return "QUORATE_BUSY";
    case QUORATE_NO_MEMORY:
      return "QUORATE_NO_MEMORY";
    case QUORATE_INTERNAL_ERROR:
      return "QUORATE_INTERNAL_ERROR";
    case QUORATE_UNKNOWN:
      return "QUORATE_UNKNOWN";
    case QUORATE_NO_EFFECT:
      return "QUORATE_NO_EFFECT";
    case QUORATE_NOT_FOUND:
      return "QUORATE_NOT_FOUND";
    case QUORATE_EXHAUSTED:
      return "QUORATE_EXHAUSTED";
    case QUORATE_IO:
      return "QUORATE_IO";
    case QUORATE_IN_CALLBACK:
      return "QUORATE_IN_CALLBACK";
    case QUORATE_REJECTED:
      return "QUORATE_REJECTED";
    case QUORATE_NEEDS_UPGRADE:
      return "QUORATE_NEEDS_UPGRADE";
    case QUORATE_UNAVAILABLE:
      return "QUORATE_UNAVAILABLE";
  }
  return "an unknown status";
}

int quorate_may_retry(quorate_status status) {
  return status == QUORATE_NOT_LEADER || status == QUORATE_BUSY || status == QUORATE_NO_EFFECT ? 1
                                                                                               : 0;
}

quorate_status quorate_core_config_defaults(quorate_core_config* config, uint32_t version,
                                            size_t size) {
  return guarded(nullptr, [&]() -> AbiOutcome {
    if (config == nullptr) {
      return missing("config");
    }
    if (AbiOutcome known = check_config_version(version, size); !known.ok()) {
      return known;
    }
    *config = {};
    config->version = version;
    config->size = static_cast<uint32_t>(size);
    config->pre_vote = config->check_quorum = config->empty_entry = 1;
    return {};
  });
}

quorate_status quorate_core_create(const quorate_core_config* config, quorate_core* core,
                                   quorate_error* error) {
  set_output(core, quorate_core{});
  return guarded(error, [&] {
    return config == nullptr || core == nullptr ? missing(config == nullptr ? "config" : "core")
                                                : create(*config, *core);
  });
}

quorate_status quorate_core_destroy(quorate_core core, quorate_error* error) {
  return guarded(error, [&] {
    return core.handle == 0 || CoreHandles::instance().remove(core) != nullptr ? AbiOutcome{}
                                                                               : no_such_core(core);
  });
}

quorate_status quorate_core_tick(quorate_core core, uint64_t now, quorate_error* error) {
  return on_core_at(core, now, error,
                    [](CoreDriver& driver, Instant at) { return driver.tick(at); });
}

quorate_status quorate_core_step(quorate_core core, uint64_t now, uint64_t from, const void* bytes,
                                 size_t size, uint64_t* request, quorate_error* error) {
  set_output<uint64_t>(request, 0);
  return on_core_at(core, now, error, [&](CoreDriver& driver, Instant at) {
    const auto copy = copy_input("bytes", bytes, size);
    uint64_t number = 0;
    if (!copy) {
      set_output(request, number);
      return refused(copy.error());
    }
    AbiOutcome outcome = driver.step(at, NodeId{from}, *copy, number);
    set_output(request, number);
    return outcome;
  });
}

quorate_status quorate_core_propose(quorate_core core, uint64_t now, const void* bytes, size_t size,
                                    uint64_t* index, uint64_t* term, quorate_error* error) {
  set_output<uint64_t>(index, 0);
  set_output<uint64_t>(term, 0);
  return on_core_at(core, now, error, [&](CoreDriver& driver, Instant at) {
    const auto copy = copy_input("bytes", bytes, size);
    LogPosition place;
    AbiOutcome outcome;
    if (copy) {
      outcome = driver.propose(at, *copy, place);
    } else {
      outcome = refused(copy.error());
    }
    set_output(index, place.index.value());
    set_output(term, place.term.value());
    return outcome;
  });
}

quorate_status quorate_core_snapshot(quorate_core core, uint64_t index, const void* bytes,
                                     size_t size, quorate_error* error) {
  return on_core(core, error, [&](CoreDriver& driver) {
    const auto copy = copy_input("bytes", bytes, size);
    if (!copy) {
      return refused(copy.error());
    }
    return driver.snapshot(Index{index}, *copy);
  });
}

quorate_status quorate_core_unreachable(quorate_core core, uint64_t now, uint64_t peer,
                                        quorate_error* error) {
  return on_core_at(core, now, error, [&](CoreDriver& driver, Instant at) {
    return driver.unreachable(at, NodeId{peer});
  });
}

quorate_status quorate_core_take(quorate_core core, quorate_output** output, quorate_error* error) {
  set_output<quorate_output*>(output, nullptr);
  return on_core(core, error, [&](CoreDriver& driver) {
    if (output == nullptr) {
      return missing("output");
    }
    std::unique_ptr<OwnedOutput> taken;
    AbiOutcome outcome = driver.take(taken);
    *output = taken.release();
    return outcome;
  });
}

void quorate_output_free(quorate_output* output) { delete static_cast<OwnedOutput*>(output); }

quorate_status quorate_core_state(quorate_core core, quorate_state* state, quorate_error* error) {
  set_output(state, quorate_state{});
  return on_core(core, error, [&](const CoreDriver& driver) {
    if (driver.poisoned()) {
      return driver.poisoned_outcome();
    }
    if (state == nullptr) {
      return missing("state");
    }
    *state = driver.state();
    return AbiOutcome{};
  });
}

quorate_status quorate_core_deadline(quorate_core core, uint64_t* deadline, quorate_error* error) {
  set_output<uint64_t>(deadline, 0);
  return on_core(core, error, [&](const CoreDriver& driver) {
    if (driver.poisoned()) {
      return driver.poisoned_outcome();
    }
    if (deadline == nullptr) {
      return missing("deadline");
    }
    *deadline = driver.deadline();
    return AbiOutcome{};
  });
}

size_t quorate_core_report(quorate_core core, char* text, size_t size) {
  size_t length = 0;
  on_core(core, nullptr, [&](const CoreDriver& driver) {
    length = driver.report().size();
    if (text != nullptr && size > 0) {
      text[driver.report().copy(text, size - 1)] = '\0';
    }
    return AbiOutcome{};
  });
  return length;
}

quorate_status quorate_inspect_state(const void* state, size_t state_size,
                                     quorate_persisted* persisted, quorate_error* error) {
  set_output(persisted, quorate_persisted{});
  return guarded(error, [&] {
    return persisted == nullptr ? missing("persisted") : inspect(state, state_size, *persisted);
  });
}
