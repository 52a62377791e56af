#include "server/tools/migrate/member_state.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "base/text.h"
#include "server/etcd_snapshot/crc32c.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::migrate {

std::string encode_state(const MemberState& state, std::uint64_t cluster) {
  std::string name = state.name;
  const auto needs_quotes = [](char c) {
    return !absl::ascii_isalnum(static_cast<unsigned char>(c)) && c != '-' && c != '.';
  };
  std::ranges::replace_if(name, needs_quotes, '_');
  const std::string head = fmt::format("{}:{}:", name, state.index);
  std::string rest;
  wire::append(rest, state.id, state.term, state.contained, state.acknowledged, state.last_index);
  wire::append(rest, server::crc32c(0, hex_of_number(cluster) + head + rest));
  return head + absl::WebSafeBase64Escape(rest);
}

Result<MemberState> decode_state(std::string_view word, std::uint64_t cluster) {
  const std::vector<std::string> parts = absl::StrSplit(std::string{word}, ':');
  MemberState state;
  std::string rest;
  if (parts.size() == 3 && absl::WebSafeBase64Unescape(parts[2], &rest)) {
    state.name = parts[0];
    state.index = parse_integer<std::uint64_t>(parts[1]).value_or(0);
    wire::Decoder in{std::string_view{rest}, "state"};
    for (std::uint64_t* field :
         {&state.id, &state.term, &state.contained, &state.acknowledged, &state.last_index}) {
      *field = in.number();
    }
  }
  if (encode_state(state, cluster) != word) {
    return invalid(
        fmt::format("'{}' is not the state of a member of this cluster; copy the whole "
                    "word that `quorate migrate prepare` prints",
                    word));
  }
  return state;
}

MemberState state_of_etcd(const EtcdLog& log, std::uint64_t consistent_index, bool is_version_3_4) {
  using enum EtcdLogEntry::Kind;
  MemberState state;
  state.id = log.identity.member();
  state.index = consistent_index;
  state.contained = consistent_index;
  state.acknowledged = log.snapshot.index();
  state.last_index = log.last_index();
  for (const EtcdLogEntry& entry : log.entries) {
    if (log.was_closed && entry.index > log.hard_state.commit()) {
      break;
    }
    if (entry.kind == kPut || entry.kind == kOtherWrite || entry.kind == kMemberChange) {
      state.acknowledged = std::max(state.acknowledged, entry.index);
    }
    // etcd applies the committed entries before it ends. A put would have raised the index, so it
    // shows that the database is older than the log.
    if (is_version_3_4 && log.was_closed && entry.index == state.contained + 1 &&
        entry.kind != kPut) {
      state.contained = entry.index;
    }
  }
  return state;
}

MemberState most_advanced(const MemberState& own, std::span<const MemberState> states) {
  MemberState best = own;
  for (const MemberState& other : states) {
    if (std::tie(other.term, other.index, other.contained) >
        std::tie(best.term, best.index, best.contained)) {
      best = other;
    }
  }
  return best;
}

Result<void> check_source(const MemberState& source, std::span<const MemberState> states,
                          std::span<const migrationpb::Member> members) {
  if (members.empty()) {
    return invalid(fmt::format(
        "'{}' has not joined its cluster yet; give the states of all members", source.name));
  }
  for (const migrationpb::Member& member : members) {
    if (!std::ranges::contains(states, member.id(), &MemberState::id)) {
      return invalid(fmt::format(
          "the state of '{}' ({}) is missing, and this member may have newer writes; run `quorate "
          "migrate prepare` on its host. If its data is lost, run `quorate migrate undo` on the "
          "other hosts, start them, and run `etcdctl member remove {:x}`",
          member.name(), fmt::join(member.peer_urls(), ","), member.id()));
    }
  }
  for (const MemberState& state : states) {
    if (state.acknowledged > source.contained) {
      return invalid(fmt::format(
          "the newest database (index {}) lags behind the log of '{}' (index {}), as it does after "
          "etcd was killed; run `quorate migrate undo` on each host, start etcd, change any key, "
          "stop etcd with SIGTERM, and begin again",
          source.contained, state.name, state.acknowledged));
    }
  }
  return {};
}

}  // namespace quorate::migrate
