// The functions of the C ABI for nodes and state machines. They check arguments and catch
// exceptions. Node does the rest.
#include <exception>
#include <map>
#include <memory>
#include <new>
#include <string>
#include <thread>
#include <utility>

#include "c/abi_helpers.h"
#include "c/abi_structs.h"
#include "c/foreign_machine.h"
#include "quorate/c.h"
#include "quorate/node.h"
#include "quorate/raft/bytes.h"
#include "runtime/common/user_callback.h"

namespace quorate::abi {
namespace {

using NodeHandles = Handles<quorate_node, Node>;

AbiOutcome no_such_node(quorate_node node) {
  return refused(QUORATE_BAD_HANDLE,
                 node.handle == 0 ? "node: the handle is 0; open a node with quorate_node_open"
                                  : "node: the handle is invalid; the node was closed, or never "
                                    "opened by quorate_node_open");
}

template <class Call>
quorate_status on_node(quorate_node handle, quorate_error* error, Call call) {
  return guarded(error, [&] {
    const std::shared_ptr<Node> node = NodeHandles::instance().find(handle);
    return node ? call(*node) : no_such_node(handle);
  });
}

// Calls a function that waits for the node. Refuses a call from a callback, because the node would
// wait for itself.
template <class Call>
quorate_status waiting_on_node(quorate_node handle, const char* name, quorate_error* error,
                               Call call) {
  if (UserCallbackScope::is_active()) {
    return guarded(error, [&] {
      return refused(QUORATE_IN_CALLBACK,
                     std::string{name} +
                         ": called from within a callback of a node, which would wait for itself; "
                         "call it from another thread");
    });
  }
  return on_node(handle, error, std::move(call));
}

// An outcome that the caller owns, and the data to which it points.
struct OwnedOutcome : quorate_outcome {
  Outcome settled;
};

// Sends a request, and waits for its outcome. Allocates the caller's struct first, because a lack
// of memory must not hide the outcome.
template <class Request>
AbiOutcome return_outcome(quorate_outcome** where, Request request) {
  auto owned = std::make_unique<OwnedOutcome>();
  owned->settled = request();
  AbiOutcome how = outcome_of_request(owned->settled);
  if (how.ok() && where != nullptr) {
    static_cast<quorate_outcome&>(*owned) = outcome_in_c(owned->settled);
    *where = owned.release();
  }
  return how;
}

AbiOutcome open_node(const quorate_node_config& config, quorate_node& handle) {
  if (AbiOutcome known = check_node_config(config); !known.ok()) {
    return known;
  }
  if (UserCallbackScope::is_active()) {
    return refused(QUORATE_IN_CALLBACK,
                   "quorate_node_open: called from within a callback of a node; call it from "
                   "another thread");
  }
  auto options = node_options(config);
  if (!options) {
    return refused(options.error());
  }
  if (config.on_event != nullptr) {
    options->on_event = [callback = config.on_event,
                         context = config.event_context](const NodeEvent& event) {
      const quorate_event foreign = event_of(event);
      callback(context, &foreign);
    };
  }
  auto opened = Node::open(*options, [functions = *config.machine](GroupId group) {
    return std::make_unique<ForeignMachine>(functions, group);
  });
  if (!opened) {
    return outcome_of_error(opened.error());
  }
  handle = NodeHandles::instance().add(std::make_shared<Node>(std::move(*opened)));
  return {};
}

// Returns the outcome of a read together with the answer of its query.
Outcome with_answer(Outcome outcome, Result<std::string> answer) {
  if (answer) {
    outcome.result = std::move(*answer);
  } else {
    outcome.status = OutcomeStatus::kRefused;
    outcome.refusal = Refusal::kInvalid;
    outcome.detail = answer.error().message;
  }
  return outcome;
}

Result<ReadKind> read_kind(std::uint32_t kind) {
  switch (kind) {
    case QUORATE_READ_LINEARIZABLE:
      return ReadKind::kLinearizable;
    case QUORATE_READ_LEASE:
      return ReadKind::kLease;
    case QUORATE_READ_LOCAL:
      return ReadKind::kLocal;
    default:
      return invalid("kind: " + std::to_string(kind) + "; must be a quorate_read_kind");
  }
}

Result<std::string_view> command_of(const void* bytes, std::size_t size) {
  QUORATE_RETURN_IF_ERROR(check_bytes("bytes", bytes, size));
  return std::string_view{static_cast<const char*>(bytes), size};
}

AbiOutcome put_result(quorate_sink sink, Result<std::string> result) {
  Sink* const open = Sink::of(sink);
  if (open == nullptr) {
    return refused(QUORATE_BAD_HANDLE, "sink");
  }
  return open->put(std::move(result)) ? AbiOutcome{} : refused(QUORATE_INVALID, "sink");
}

}  // namespace
}  // namespace quorate::abi

using namespace quorate::abi;  // NOLINT(google-build-using-namespace): C has no namespaces
using quorate::GroupId;
using quorate::Node;
using quorate::NodeId;
using quorate::Outcome;

quorate_status quorate_put(quorate_sink sink, const void* bytes, size_t size) {
  return guarded(nullptr, [&] {
    const auto result = command_of(bytes, size);
    if (!result) {
      return refused(result.error());
    }
    return put_result(sink, std::string{*result});
  });
}

quorate_status quorate_reject(quorate_sink sink, const char* reason) {
  return guarded(nullptr, [&] {
    return reason == nullptr ? missing("reason") : put_result(sink, quorate::invalid(reason));
  });
}

quorate_status quorate_set_error(quorate_sink sink, const char* text) {
  return guarded(nullptr, [&]() -> AbiOutcome {
    Sink* const open = Sink::of(sink);
    if (open == nullptr || text == nullptr) {
      return refused(open == nullptr ? QUORATE_BAD_HANDLE : QUORATE_INVALID, "");
    }
    open->set_error(text);
    return {};
  });
}

quorate_status quorate_node_config_defaults(quorate_node_config* config, uint32_t version,
                                            size_t size) {
  return guarded(nullptr, [&]() -> AbiOutcome {
    if (config == nullptr) {
      return missing("config");
    }
    if (AbiOutcome known = check_node_config_version(version, size); !known.ok()) {
      return known;
    }
    *config = {};
    config->version = version;
    config->size = static_cast<uint32_t>(size);
    return {};
  });
}

quorate_status quorate_node_open(const quorate_node_config* config, quorate_node* node,
                                 quorate_error* error) {
  set_output(node, quorate_node{});
  return guarded(error, [&] {
    return config == nullptr || node == nullptr ? missing(config == nullptr ? "config" : "node")
                                                : open_node(*config, *node);
  });
}

quorate_status quorate_node_close(quorate_node node, quorate_error* error) {
  if (node.handle == 0) {
    fill(error, "");
    return QUORATE_OK;
  }
  return waiting_on_node(node, "quorate_node_close", error, [&](Node& open) -> AbiOutcome {
    // If several threads close the node at the same time, only one of them can remove the handle.
    // The others fail.
    const std::shared_ptr<Node> closed = NodeHandles::instance().remove(node);
    if (closed == nullptr) {
      return no_such_node(node);
    }
    const auto stopped = open.stop();
    // Waits until all other calls with this handle have returned. This takes little time, because a
    // stopped node refuses requests. Two references to the node belong to this call.
    constexpr long kOwnReferences = 2;
    while (closed.use_count() > kOwnReferences) {
      std::this_thread::yield();
    }
    if (!stopped) {
      return outcome_of_error(stopped.error());
    }
    return AbiOutcome{};
  });
}

quorate_status quorate_node_propose(quorate_node node, uint64_t group, const void* bytes,
                                    size_t size, quorate_outcome** outcome, quorate_error* error) {
  return quorate_node_propose_versioned(node, group, 0, bytes, size, outcome, error);
}

quorate_status quorate_node_propose_versioned(quorate_node node, uint64_t group,
                                              uint32_t min_version, const void* bytes, size_t size,
                                              quorate_outcome** outcome, quorate_error* error) {
  set_output<quorate_outcome*>(outcome, nullptr);
  return waiting_on_node(node, "quorate_node_propose", error, [&](Node& open) {
    const auto command = command_of(bytes, size);
    const auto propose = [&] {
      return open.group(GroupId{group}).propose(*command, {.min_version = min_version}).get();
    };
    if (!command) {
      return refused(command.error());
    }
    return return_outcome(outcome, propose);
  });
}

quorate_status quorate_node_propose_async(quorate_node node, uint64_t group, const void* bytes,
                                          size_t size, quorate_done done, void* context,
                                          quorate_error* error) {
  return on_node(node, error, [&](Node& open) -> AbiOutcome {
    if (done == nullptr) {
      return missing("done");
    }
    const auto command = command_of(bytes, size);
    if (!command) {
      return refused(command.error());
    }
    open.group(GroupId{group}).propose(*command, [done, context](const Outcome& settled) {
      const AbiOutcome how = outcome_of_request(settled);
      const quorate_outcome outcome = outcome_in_c(settled);
      quorate_error failure;
      fill(&failure, how.message, how.leader, how.index);
      done(context, how.status, how.ok() ? &outcome : nullptr, &failure);
    });
    return {};
  });
}

quorate_status quorate_node_read(quorate_node node, uint64_t group, uint32_t kind,
                                 quorate_query query, void* context, quorate_outcome** outcome,
                                 quorate_error* error) {
  set_output<quorate_outcome*>(outcome, nullptr);
  return waiting_on_node(node, "quorate_node_read", error, [&](Node& open) {
    const auto how = read_kind(kind);
    if (!how || query == nullptr) {
      if (!how) {
        return refused(how.error());
      }
      return missing("query");
    }
    return return_outcome(outcome, [&] {
      const auto run = [query, context](const ForeignMachine& machine) {
        return machine.run_query(query, context);
      };
      auto response = open.group(GroupId{group}).read(run, *how).get();
      return response ? with_answer(response.outcome, std::move(*response.value))
                      : response.outcome;
    });
  });
}

quorate_status quorate_node_wait_for_change(quorate_node node, uint64_t group, quorate_query query,
                                            void* context, const void* known, size_t known_size,
                                            uint32_t timeout_ms, quorate_outcome** outcome,
                                            quorate_error* error) {
  set_output<quorate_outcome*>(outcome, nullptr);
  return waiting_on_node(node, "quorate_node_wait_for_change", error, [&](Node& open) {
    if (query == nullptr || (known == nullptr && known_size > 0)) {
      return missing(query == nullptr ? "query" : "known");
    }
    const std::string_view old{static_cast<const char*>(known), known_size};
    quorate::RequestOptions options;
    if (timeout_ms != 0) {
      options.timeout = std::chrono::milliseconds{timeout_ms};
    }
    return return_outcome(outcome, [&] {
      auto promise = std::make_shared<std::promise<Outcome>>();
      auto future = promise->get_future();
      auto check = [promise = std::move(promise), query, context, old](
                       const Outcome& read, const quorate::StateMachine* machine) {
        const auto* foreign = dynamic_cast<const ForeignMachine*>(machine);
        Outcome answer =
            foreign != nullptr ? with_answer(read, foreign->run_query(query, context)) : read;
        if (answer.done() && answer.result == old) {
          return false;
        }
        promise->set_value(std::move(answer));
        return true;
      };
      open.group(GroupId{group}).read_until(std::move(check), options);
      return future.get();
    });
  });
}

quorate_status quorate_node_add(quorate_node node, uint64_t group, const quorate_member* member,
                                quorate_error* error) {
  return waiting_on_node(node, "quorate_node_add", error, [&](Node& open) {
    auto added = member_of("member", member);
    if (!added) {
      return refused(added.error());
    }
    return outcome_of_request(open.group(GroupId{group}).add(std::move(*added)).get());
  });
}

quorate_status quorate_node_remove(quorate_node node, uint64_t group, uint64_t member,
                                   quorate_error* error) {
  return waiting_on_node(node, "quorate_node_remove", error, [&](Node& open) {
    return outcome_of_request(open.group(GroupId{group}).remove(NodeId{member}).get());
  });
}

quorate_status quorate_node_transfer(quorate_node node, uint64_t group, uint64_t target,
                                     quorate_error* error) {
  return waiting_on_node(node, "quorate_node_transfer", error, [&](Node& open) {
    return outcome_of_request(open.group(GroupId{group}).transfer(NodeId{target}).get());
  });
}

quorate_status quorate_node_snapshot(quorate_node node, uint64_t group, uint64_t* index,
                                     quorate_error* error) {
  set_output<uint64_t>(index, 0);
  return waiting_on_node(node, "quorate_node_snapshot", error, [&](Node& open) {
    const Outcome taken = open.group(GroupId{group}).snapshot().get();
    set_output(index, taken.position.index.value());
    return outcome_of_request(taken);
  });
}

quorate_status quorate_node_backup(quorate_node node, uint64_t group, const char* folder,
                                   quorate_error* error) {
  return waiting_on_node(node, "quorate_node_backup", error, [&](Node& open) {
    if (folder == nullptr) {
      return missing("folder");
    }
    return outcome_of_request(open.group(GroupId{group}).backup(folder).get());
  });
}

quorate_status quorate_node_status(quorate_node node, uint64_t group, quorate_group_status** status,
                                   quorate_error* error) {
  set_output<quorate_group_status*>(status, nullptr);
  return waiting_on_node(node, "quorate_node_status", error, [&](Node& open) {
    if (status == nullptr) {
      return missing("status");
    }
    const auto group_status = open.group(GroupId{group}).status().get();
    if (!group_status) {
      return outcome_of_error(group_status.error());
    }
    *status = owned_status(*group_status).release();
    return AbiOutcome{};
  });
}

void quorate_outcome_free(quorate_outcome* outcome) { delete static_cast<OwnedOutcome*>(outcome); }

void quorate_group_status_free(quorate_group_status* status) {
  delete static_cast<OwnedStatus*>(status);
}
