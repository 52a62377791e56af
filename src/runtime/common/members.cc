#include "runtime/common/members.h"

#include <algorithm>
#include <utility>

#include "wire/schema.h"

namespace quorate {
namespace {

constexpr std::uint8_t kMembersFormat = 8;
constexpr std::uint64_t kPromote = 1;
constexpr std::uint64_t kWitness = 2;

}  // namespace

namespace env {
static void layout(auto& io, Is<Address> auto& v) {
  io("port", v.port);
  io("host", v.host);
}
}  // namespace env

Result<Members> Members::decode(const Bytes& context) {
  Members members;
  if (context.empty()) {
    return members;
  }
  wire::Decoder decoder{context, "members"};
  const std::uint8_t format = decoder.byte();
  if (format != kMembersFormat) {
    decoder.fail("version " + std::to_string(format) +
                 " is unknown; use the version of Quorate that wrote it");
  }
  const std::uint64_t count = decoder.number();
  for (std::uint64_t i = 0; i < count && !decoder.failed(); ++i) {
    Location member;
    decoder("id", member.id);
    const std::uint64_t flags = decoder.number();
    member.promote = (flags & kPromote) != 0;
    member.is_witness = (flags & kWitness) != 0;
    decoder("address", member.address);
    decoder("others", member.others);
    member.priority = static_cast<std::int32_t>(decoder.number());
    decoder("data", member.data);
    if (!decoder.failed() && (member.id == kNoNode || (!members.members_.empty() &&
                                                       members.members_.back().id >= member.id))) {
      decoder.fail("the ids are not sorted");
    }
    members.members_.push_back(std::move(member));
  }
  decoder("version", members.version_);
  decoder("origin", members.origin_);
  decoder.expect_end();
  if (decoder.failed()) {
    return decoder.error();
  }
  return members;
}

Members Members::of(const Configuration& configuration) {
  auto members = decode(configuration.context);
  if (!members) {
    return {};
  }
  return std::move(*members);
}

Bytes Members::encode() const {
  std::string out(1, static_cast<char>(kMembersFormat));
  wire::append(out, members_.size());
  for (const Location& member : members_) {
    const std::uint64_t flags =
        (member.promote ? kPromote : 0) | (member.is_witness ? kWitness : 0);
    wire::append(out, member.id, flags, member.address);
    wire::append(out, member.others);
    wire::append(out, std::uint64_t{static_cast<std::uint32_t>(member.priority)}, member.data);
  }
  wire::append(out, version_, origin_);
  return Bytes::copy_of(std::string_view{out});
}

std::vector<NodeId> Members::witnesses() const {
  std::vector<NodeId> ids;
  for (const Location& member : members_) {
    if (member.is_witness) {
      ids.push_back(member.id);
    }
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

SnapshotMeta first_snapshot_of(Configuration members) {
  const LogPosition last =
      Members::of(members).origin() != 0 ? kInitialSnapshotPosition : LogPosition{};
  return {last, std::move(members), last.index};
}

Result<Configuration> with_revised_members(const Configuration& now,
                                           const std::function<void(Members&)>& revise) {
  auto members = Members::decode(now.context);
  QUORATE_RETURN_IF_ERROR(members);
  revise(members.value());
  Configuration target = now.final_form();
  target.context = members->encode();
  return target;
}

}  // namespace quorate
