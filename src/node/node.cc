#include "quorate/node.h"

#include <memory>
#include <system_error>
#include <utility>

#include "env/posix/env.h"
#include "env/posix/files.h"
#include "env/posix/system.h"
#include "node/metrics.h"
#include "node/node_implementation.h"
#include "runtime/common/user_callback.h"
#include "runtime/repair/force_new_cluster.h"

namespace quorate {
namespace {

// Returns `node`, or a closed node if the Node object was moved from.
const std::shared_ptr<NodeImplementation>& node_or_closed(
    const std::shared_ptr<NodeImplementation>& node) {
  if (node != nullptr) {
    return node;  // NOLINT(bugprone-return-const-ref-from-parameter): it is a field of the Node
  }
  // This node is never destroyed, because a thread may still use it when main() ends.
  static const auto& closed = *new std::shared_ptr<NodeImplementation>{
      NodeImplementation::make_closed(std::make_shared<env::PosixEnv>())};
  return closed;
}

// Returns the future of a request. `submit` receives the runtime, and the callback for the answer.
template <class Submit>
Future<Outcome> future_of_request(const std::shared_ptr<NodeImplementation>& node, Submit submit) {
  return Future<Outcome>::of([&](auto done) {
    node_or_closed(node)->request(EventPublisher::RequestKind::kOther, std::move(done), submit);
  });
}

// Closes the node in a new thread, because a thread of the node cannot wait for its own end.
void close_elsewhere(const std::shared_ptr<NodeImplementation>& node) {
  env::start_thread("quorate-close", [node] { node->close(); }).detach();
}

}  // namespace

Result<Node> Node::open(const NodeOptions& options, Machines machines,
                        const detail::HeaderLayout& layout) {
  if (layout.version.major != kHeaderVersion.major ||
      layout.version.minor != kHeaderVersion.minor) {
    return invalid("this application was compiled with the headers of Quorate " +
                   describe(layout.version) + ", but runs with the library of " +
                   describe(library_version()) +
                   "; compile it again, or load the matching library");
  }
  if (layout.options_size != sizeof(NodeOptions)) {
    return invalid("in this application NodeOptions takes " + std::to_string(layout.options_size) +
                   " bytes, and in the library " + std::to_string(sizeof(NodeOptions)) +
                   ": compile both with the same flags, such as -D_GLIBCXX_DEBUG");
  }
  try {
    auto opened =
        NodeImplementation::open(std::make_shared<env::PosixEnv>(), options, std::move(machines));
    QUORATE_RETURN_IF_ERROR(opened);
    return Node{std::move(*opened)};
  } catch (const std::system_error& refusal) {
    return Error{ErrorCode::kExhausted, std::string{refusal.what()} +
                                            ": this process or its user has reached a system "
                                            "limit; raise the limit (ulimit -n, ulimit -u)"};
  }
}

Node::Node(std::shared_ptr<NodeImplementation> implementation)
    : implementation_(std::move(implementation)) {}
Node::Node(Node&& other) noexcept = default;

Node& Node::operator=(Node&& other) noexcept {
  Node taken{std::move(other)};
  std::swap(implementation_, taken.implementation_);
  return *this;
}

Node::~Node() {
  if (implementation_ == nullptr) {
    return;
  }
  if (UserCallbackScope::is_active()) {
    close_elsewhere(implementation_);
    return;
  }
  implementation_->close();
}

Result<std::vector<GroupId>> Node::force_new_cluster(const std::string& directory) {
  env::PosixFiles files;
  const auto forced = quorate::force_new_cluster(files, directory);
  QUORATE_RETURN_IF_ERROR(forced);
  std::vector<GroupId> groups;
  for (const ForcedGroup& each : forced.value()) {
    groups.push_back(each.group);
  }
  return groups;
}

NodeId Node::id() const { return node_or_closed(implementation_)->id(); }

Group Node::group(GroupId id) const { return Group{node_or_closed(implementation_), id}; }

Group Node::group() const { return group(node_or_closed(implementation_)->first_group()); }

Future<Outcome> Node::create(GroupId group, const std::vector<Member>& members,
                             const std::string& initial_snapshot) {
  return Future<Outcome>::of([&](Done done) {
    node_or_closed(implementation_)->create(group, members, initial_snapshot, std::move(done));
  });
}

Future<Outcome> Node::join(GroupId group) {
  return future_of_request(implementation_, [group](Runtime& runtime, Done answer) {
    runtime.join(group, std::move(answer));
  });
}

Future<Outcome> Node::remove(GroupId group, Removal removal) {
  return future_of_request(implementation_, [&](Runtime& runtime, Done answer) {
    runtime.remove(
        group, removal == Removal::kAllMembers,
        [node = implementation_.get(), group, answer = std::move(answer)](Outcome outcome) {
          if (outcome.done()) {
            node->forget(group);
          }
          answer(std::move(outcome));
        });
  });
}

Future<Result<std::vector<GroupStatus>>> Node::status() const {
  return Future<Result<std::vector<GroupStatus>>>::of(
      [&](auto done) { node_or_closed(implementation_)->statuses(std::move(done)); });
}

Future<Result<std::string>> Node::metrics() const {
  return Future<Result<std::string>>::of([&](const auto& done) {
    const auto& node = node_or_closed(implementation_);
    node->statuses([done, node](const Result<std::vector<GroupStatus>>& all) {
      done(all.transform([&](const std::vector<GroupStatus>& groups) {
        return metrics_text(node->id(), node->publisher(), groups, node->certificate_expiries());
      }));
    });
  });
}

Future<Result<std::vector<MetricValue>>> Node::metric_values() const {
  using Values = Result<std::vector<MetricValue>>;
  return Future<Values>::of([&](const auto& done) {
    metrics().then(
        [done](const Result<std::string>& text) { done(text.transform(parse_metrics)); });
  });
}

Result<void> Node::stop() {
  if (UserCallbackScope::is_active()) {
    return invalid(
        "stop: called from a callback or a state machine of a node, which would wait for itself; "
        "call it from another thread");
  }
  node_or_closed(implementation_)->close();
  return {};
}

}  // namespace quorate
