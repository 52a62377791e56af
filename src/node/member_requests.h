// The requests of the tool `quorate members`, which lists and changes the members of any program
// through its client port (ClientPortOptions::manage_members).
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "quorate/options.h"
#include "runtime/common/request_outcome.h"

namespace quorate {

class Group;

enum class MembersAction : std::uint8_t {
  kList,
  kAdd,
  kAddLearner,
  kPromote,
  kRemove,
  kTransfer,
  kAwaitVoter,  // is refused, and so repeated by the client, until the member is a voter
};

struct MembersRequest {
  MembersAction action = MembersAction::kList;
  Member member = {};  // only kAdd and kAddLearner use more than the id
};

// The group to which the tool sends its request.
struct RemoteGroup {
  std::vector<std::string> addresses;  // client ports; a change needs the leader's port
  GroupId group = kFirstGroup;
  TlsFiles tls = {};
  std::chrono::milliseconds timeout{10'000};
};

// Sends the request to the group, and waits for the outcome. The result of kList is a text.
Outcome send_members_request(const RemoteGroup& to, const MembersRequest& request);

// Carries out the encoded request that a client port has received.
void serve_members_request(const Group& group, std::string_view encoded, const Done& done);

}  // namespace quorate
