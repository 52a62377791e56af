#include "runtime/common/members.h"

#include <algorithm>
#include <utility>

#include "wire/schema.h"

namespace quorate {
namespace {

constexpr std::uint8_t kShortMembersFormat = 5;
constexpr std::uint8_t kLongMembersFormat = 6;
constexpr std::uint8_t kMembersFormatWithOrigin = 7;
constexpr std::uint64_t kPromote = 1;
constexpr std::uint64_t kWitness = 2;

}  // namespace

namespace env {
static void layout(auto& io, Is<Address> auto& v) {
  io("port", v.port);
  io("host", v.host);
}
}  // namespace env

// Omits the timer, which only the long format contains.
static void layout(auto& io, Is<CommandId> auto& v) { io("entry", v.entry); }

Result<Members> Members::decode(const Bytes& context) {
  Members members;
  if (context.empty()) {
    return members;
  }
  wire::Decoder decoder{context, "members"};
  const std::uint8_t format = decoder.byte();
  if (format < kShortMembersFormat || format > kMembersFormatWithOrigin) {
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
  decoder("skipped", members.skipped_);
  decoder("read_only", members.is_read_only_);
  if (format >= kLongMembersFormat) {
    decoder("version", members.version_);
    for (CommandId& command : members.skipped_) {
      decoder("timer", command.timer);
    }
    if (format == kMembersFormatWithOrigin) {
      decoder("origin", members.origin_);
    }
    if (format != members.format()) {
      decoder.fail("the long format contains no version and no timer, or no origin");
    }
  }
  decoder.expect_end();
  if (decoder.failed()) {
    return decoder.error();
  }
  return members;
}

// Returns the oldest format that can store these members.
std::uint8_t Members::format() const {
  if (origin_ != 0) {
    return kMembersFormatWithOrigin;
  }
  const bool has_timer =
      std::ranges::any_of(skipped_, [](const CommandId& command) { return command.timer != 0; });
  return version_ != 0 || has_timer ? kLongMembersFormat : kShortMembersFormat;
}

Members Members::of(const Configuration& configuration) {
  auto members = decode(configuration.context);
  if (!members) {
    return {};
  }
  return std::move(*members);
}

Bytes Members::encode() const {
  std::string out(1, static_cast<char>(format()));
  wire::append(out, members_.size());
  for (const Location& member : members_) {
    const std::uint64_t flags =
        (member.promote ? kPromote : 0) | (member.is_witness ? kWitness : 0);
    wire::append(out, member.id, flags, member.address);
    wire::append(out, member.others);
    wire::append(out, std::uint64_t{static_cast<std::uint32_t>(member.priority)}, member.data);
  }
  wire::append(out, skipped_);
  wire::append(out, is_read_only_);
  if (format() >= kLongMembersFormat) {
    wire::append(out, version_);
    for (const CommandId& command : skipped_) {
      wire::append(out, command.timer);
    }
  }
  if (origin_ != 0) {
    wire::append(out, origin_);
  }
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
