#include "runtime/peers/logged_addresses.h"

#include <algorithm>

#include "base/text.h"
#include "quorate/raft/entry.h"

namespace quorate {
namespace {

bool is_at(const Location* member, const std::string& address) {
  const auto matches = [&](const env::Address& each) { return describe(each) == address; };
  return member != nullptr &&
         (matches(member->address) || std::ranges::any_of(member->others, matches));
}

}  // namespace

LogPosition LoggedAddresses::proof_for(const net::Hello& own) const {
  const bool lists_both =
      is_at(members.find(own.from), own.address) && is_at(members.find(own.to), own.to_address);
  return lists_both ? last : LogPosition{};
}

// A log that is more up to date has all committed entries of this one (Raft paper 5.4.1).
Result<void> LoggedAddresses::check(NodeId node, const std::string& address,
                                    const LogPosition& proof) const {
  const Location* const member = members.find(node);
  const bool is_accepted = accepted.contains(node) && describe(accepted.at(node)) == address;
  if (member == nullptr || is_at(member, address) || is_accepted ||
      !raft::at_least_as_up_to_date(last, proof)) {
    return {};
  }
  return invalid("member " + node_label(node) + " is registered at " + describe(member->address) +
                 ", and not at " + address +
                 ". If it has moved, update its address. A copy of its directory cannot take part");
}

}  // namespace quorate
