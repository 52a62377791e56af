#include "node/bootstrap.h"

#include <cstdint>
#include <vector>

#include "runtime/peers/discovery.h"
#include "runtime/runtime.h"
#include "wire/checksum.h"

namespace quorate {
namespace {

constexpr std::uint64_t kNameBits = ~std::uint64_t{0} << 32U;

bool same_name(ClusterId a, ClusterId b) { return ((a.value() ^ b.value()) & kNameBits) == 0; }

std::string name_of_sender(const DiscoveryAnswer& answer) {
  return "n" + std::to_string(answer.report.value().sender.value()) + " at " +
         env::describe(answer.address);
}

Error other_name(const DiscoveryAnswer& answer) {
  return invalid("members: " + name_of_sender(answer) +
                 " belongs to a cluster with another name; correct its address, or `cluster`");
}

// Returns the id of a new cluster. Fails if another node has started the cluster with a different
// list of members.
Result<ClusterId> check_new_cluster(ClusterId planned,
                                    const std::vector<DiscoveryAnswer>& answers) {
  for (const DiscoveryAnswer& answer : answers) {
    if (!answer.report || answer.report.value().cluster == planned) {
      continue;
    }
    if (!same_name(answer.report.value().cluster, planned)) {
      return other_name(answer);
    }
    return invalid("members: " + name_of_sender(answer) +
                   " was bootstrapped with different members; use the same IDs and addresses on "
                   "all nodes of a new cluster, and Start::kJoin for a node that joins later");
  }
  return planned;
}

// Returns the id of the cluster that this node joins, as the other members report it.
Result<ClusterId> cluster_to_join(ClusterId planned, const std::vector<DiscoveryAnswer>& answers) {
  const DiscoveryAnswer* accepted = nullptr;
  std::string failures;
  for (const DiscoveryAnswer& answer : answers) {
    if (!answer.report) {
      failures += "; " + env::describe(answer.address) + ": " + answer.report.error().message;
    } else if (!same_name(answer.report.value().cluster, planned)) {
      return other_name(answer);
    } else if (accepted != nullptr &&
               accepted->report.value().cluster != answer.report.value().cluster) {
      return invalid("members: " + name_of_sender(*accepted) + " and " + name_of_sender(answer) +
                     " belong to different clusters; list only members of the cluster to join");
    } else {
      accepted = &answer;
    }
  }
  if (accepted == nullptr) {
    return Error{ErrorCode::kIo,
                 "members: none of them has reported which cluster this node joins; check that one "
                 "of them is running" +
                     failures};
  }
  return accepted->report.value().cluster;
}

}  // namespace

ClusterId cluster_of(const std::string& name, const Members& members) {
  const std::uint64_t first_members = wire::checksum_of(members.encode().text());
  return ClusterId{(wire::checksum_of(name) & kNameBits) | (first_members & ~kNameBits) | 1U};
}

Result<ClusterId> find_cluster(const NodeOptions& options, NodeId self, const Members& members,
                               env::Env& env, const env::StreamLayer& layer) {
  const ClusterId planned = cluster_of(options.cluster, members);
  const auto owner = Runtime::owner_of(env, options.directory);
  if (owner && !same_name(owner->cluster, planned)) {
    return invalid("cluster: " + options.directory +
                   " belongs to a cluster with another name than '" + options.cluster + "'");
  }
  if (owner || options.start == Start::kRestart || owner.error().code != ErrorCode::kNotFound) {
    QUORATE_RETURN_IF_ERROR(owner);
    return owner->cluster;
  }
  std::vector<env::Address> others;
  for (const Location& member : members.all()) {
    if (member.id != self) {
      others.push_back(member.address);
    }
  }
  const bool joins = options.start == Start::kJoin;
  if (others.empty()) {
    if (joins) {
      return invalid("members: no other member; list at least one member of the cluster to join");
    }
    return planned;
  }
  const auto answers = request_reports(env, others, GroupId{}, kDiscoveryTimeout, layer);
  auto cluster = joins ? cluster_to_join(planned, answers) : check_new_cluster(planned, answers);
  const DiscoveryAnswer* const witness =
      cluster ? find_answer_that_knows(self, cluster.value(), answers) : nullptr;
  if (witness != nullptr) {
    return invalid("directory: n" + std::to_string(self.value()) +
                   " has already run in this cluster, as " + name_of_sender(*witness) +
                   " reports, but not with " + options.directory +
                   ". Start it with the directory that it used last. If this directory is lost, "
                   "remove the member and add a new one, with an id that was never used and "
                   "Start::kJoin");
  }
  return cluster;
}

}  // namespace quorate
