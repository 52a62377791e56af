// MemberState: how far a stopped member has come. The operator carries the states of all members to
// one host, where they prove that its data contains every acknowledged write.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/tools/migrate/etcd_log.h"

namespace quorate::migrate {

struct MemberState {
  std::string name;
  std::uint64_t id = 0;
  // The member with the highest term, index and `contained` is the source. For Quorate, the term
  // and the index are those of the last entry. For etcd, they are 0 and the consistent_index.
  std::uint64_t term = 0;
  std::uint64_t index = 0;
  // Only for etcd: the database contains all writes up to this index.
  std::uint64_t contained = 0;
  // Only for etcd: the member has acknowledged no write after this index.
  std::uint64_t acknowledged = 0;
  // Changes whenever the member takes part in its cluster again.
  std::uint64_t last_index = 0;

  friend bool operator==(const MemberState&, const MemberState&) = default;
};

// Returns one word, `NAME:INDEX:REST`. Its checksum also covers the id of the cluster.
std::string encode_state(const MemberState& state, std::uint64_t cluster);
Result<MemberState> decode_state(std::string_view word, std::uint64_t cluster);

// Returns the state of a member of etcd, without its name. etcd 3.4 stores its consistent_index
// only when a key changes, and not for a new lease or a transaction without effect.
MemberState state_of_etcd(const EtcdLog& log, std::uint64_t consistent_index, bool is_version_3_4);

// Returns the most advanced member. This is `own` unless another one is ahead of it.
MemberState most_advanced(const MemberState& own, std::span<const MemberState> states);

// Checks that each of the source's members has a state, and that the source contains every write
// that one of them may have acknowledged.
Result<void> check_source(const MemberState& source, std::span<const MemberState> states,
                          std::span<const migrationpb::Member> members);

}  // namespace quorate::migrate
