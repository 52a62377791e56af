#include "runtime/members.h"

#include <algorithm>
#include <utility>

#include "wire/schema.h"

namespace quorate {
namespace {

constexpr std::uint8_t kOneAddress = 1;
constexpr std::uint8_t kSeveralAddresses = 2;
constexpr std::uint8_t kSkippedCommands = 3;
constexpr std::uint8_t kMemberData = 4;
constexpr std::uint8_t kReadOnlyMode = 5;
constexpr std::uint64_t kPromote = 1;
constexpr std::uint64_t kWitness = 2;

}  // namespace

namespace env {
static void layout(auto& io, Is<Address> auto& v) { io("port", v.port), io("host", v.host); }
}  // namespace env

Result<Members> Members::decode(const Bytes& context) {
  Members members;
  if (context.empty()) {
    return members;
  }
  wire::Decoder decoder{context, "members"};
  const std::uint8_t version = decoder.byte();
  if (version < kOneAddress || version > kReadOnlyMode) {
    decoder.fail("an unknown version; a newer Quorate has written this list of members");
  }
  const std::uint64_t count = decoder.number();
  for (std::uint64_t i = 0; i < count && !decoder.failed(); ++i) {
    Location member;
    decoder("id", member.id);
    const std::uint64_t flags = decoder.number();
    member.promote = (flags & kPromote) != 0;
    member.is_witness = (flags & kWitness) != 0;
    decoder("address", member.address);
    if (version != kOneAddress) {
      decoder("others", member.others);
    }
    if (version >= kMemberData) {
      member.priority = static_cast<std::int32_t>(decoder.number());
      decoder("data", member.data);
    }
    if (!decoder.failed() && (member.id == kNoNode || (!members.members_.empty() &&
                                                       members.members_.back().id >= member.id))) {
      decoder.fail("the ids are not sorted");
    }
    members.members_.push_back(std::move(member));
  }
  if (version >= kSkippedCommands) {
    decoder("skipped", members.skipped_);
  }
  if (version >= kReadOnlyMode) {
    decoder("read_only", members.is_read_only_);
  }
  decoder.expect_end();
  if (decoder.failed()) {
    return decoder.error();
  }
  return members;
}

Bytes Members::encode() const {
  std::uint8_t version = std::max(skipped_.empty() ? kOneAddress : kSkippedCommands,
                                  is_read_only_ ? kReadOnlyMode : kOneAddress);
  for (const Location& member : members_) {
    version = std::max({version, member.others.empty() ? kOneAddress : kSeveralAddresses,
                        member.priority == 0 && member.data.empty() ? kOneAddress : kMemberData});
  }
  std::string out(1, static_cast<char>(version));
  wire::append(out, members_.size());
  for (const Location& member : members_) {
    const std::uint64_t flags =
        (member.promote ? kPromote : 0) | (member.is_witness ? kWitness : 0);
    wire::append(out, member.id, flags, member.address);
    if (version >= kSeveralAddresses) {
      wire::append(out, member.others);
    }
    if (version >= kMemberData) {
      wire::append(out, std::uint64_t{static_cast<std::uint32_t>(member.priority)}, member.data);
    }
  }
  if (version >= kSkippedCommands) {
    wire::append(out, skipped_);
  }
  if (version >= kReadOnlyMode) {
    wire::append(out, is_read_only_);
  }
  return Bytes::copy_of(std::string_view{out});
}

std::vector<NodeId> Members::witnesses() const {
  std::vector<NodeId> ids;
  for (const Location& member : members_) {
    member.is_witness ? ids.push_back(member.id) : void();
  }
  return ids;
}

void Members::set(Location member) {
  const auto at = std::ranges::lower_bound(members_, member.id, {}, &Location::id);
  if (at != members_.end() && at->id == member.id) {
    *at = std::move(member);
  } else {
    members_.insert(at, std::move(member));
  }
}

void Members::remove(NodeId id) {
  std::erase_if(members_, [id](const Location& member) { return member.id == id; });
}

const Location* Members::find(NodeId id) const {
  const auto at = std::ranges::lower_bound(members_, id, {}, &Location::id);
  return at != members_.end() && at->id == id ? &*at : nullptr;
}

Result<Configuration> with_revised_members(const Configuration& now,
                                           const std::function<void(Members&)>& revise) {
  auto members = Members::decode(now.context);
  if (!members) {
    return members.error();
  }
  revise(members.value());
  Configuration target = now.final_form();
  target.context = members->encode();
  return target;
}

}  // namespace quorate
