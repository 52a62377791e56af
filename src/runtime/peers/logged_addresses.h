// LoggedAddresses: the addresses of the members according to this node's log. They tell a member
// from a copy of its directory, which has the same id and incarnation (ADR 45).
//
// Both nodes of a connection check the same two addresses: the caller's own address, and the
// address that the caller has dialed. A node refuses the connection if its log lists another one.
// It makes an exception if the other node has a newer log that lists both, because it may have
// missed the update of an address. An operator can make another exception.
#pragma once

#include <map>
#include <string>

#include "base/result.h"
#include "quorate/types.h"
#include "runtime/common/members.h"
#include "transport/handshake.h"

namespace quorate {

struct LoggedAddresses {
  Members members;   // of the latest configuration; none if the log is not known
  LogPosition last;  // the end of the log
  // The addresses that an operator has permitted on this node. They never yield a proof.
  std::map<NodeId, env::Address> accepted = {};

  // Returns Hello::proof for a hello of this node.
  [[nodiscard]] LogPosition proof_for(const net::Hello& own) const;
  // Fails if `node` must not be at `address`. `proof` comes from the other node's hello.
  [[nodiscard]] Result<void> check(NodeId node, const std::string& address,
                                   const LogPosition& proof) const;
};

}  // namespace quorate
