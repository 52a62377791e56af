#include "lab/bench/fleet/resource.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <numeric>

#include <fmt/format.h>

#include "base/random.h"
#include "base/text.h"

namespace quorate::bench {
namespace {

// A value is a text of repeated words that all objects share, with unique pieces at regular
// distances. With these numbers, values compress about as well as real pods and Lease objects.
// In large values, the words do not repeat, because such objects usually hold compressed data.
constexpr std::size_t count_words(std::size_t value_bytes) {
  return value_bytes < (std::size_t{64} << 10U) ? 100 : SIZE_MAX;
}
constexpr std::size_t kWordBytes = 12;
constexpr std::size_t kPieceBytes = 16;
constexpr std::size_t piece_distance(std::size_t value_bytes) {
  return value_bytes < 1000 ? 72 : 128;
}

// Writes `size` random ASCII characters. Requires: size <= kPieceBytes.
void write_random_text(Random& random, char* into, std::size_t size) {
  constexpr std::uint64_t kAscii = 0x7f7f7f7f7f7f7f7f;
  const std::array<std::uint64_t, 2> text{random.next() & kAscii, random.next() & kAscii};
  QUORATE_ASSERT(size <= sizeof text);
  std::memcpy(into, text.data(), size);
}

}  // namespace

Resource::Resource(const std::string& name, std::uint32_t count, std::size_t value_bytes,
                   std::size_t watches)
    : prefix_("/registry/" + name + "/default/object-"),
      common_text_(value_bytes, ' '),
      objects_(count),
      watches_(watches, Watch{0, std::vector<std::uint32_t>(count, 1)}) {
  Random random{value_bytes};
  for (std::size_t at = 0; at + kWordBytes <= value_bytes; at += kWordBytes) {
    Random word{random.below(count_words(value_bytes))};
    write_random_text(word, &common_text_[at], kWordBytes);
  }
}

std::string Resource::key(std::uint32_t object) const {
  return fmt::format("{}{:09}", prefix_, object);
}

void Resource::make_value(std::uint32_t object, std::int64_t version, std::string& value) const {
  value = common_text_;
  Random random{static_cast<std::uint64_t>(version) << 32U | object};
  for (std::size_t at = 0; at + kPieceBytes <= value.size(); at += piece_distance(value.size())) {
    write_random_text(random, &value[at], kPieceBytes);
  }
}

std::vector<std::uint32_t> Resource::shuffled(std::uint64_t seed) const {
  std::vector<std::uint32_t> order(count());
  std::iota(order.begin(), order.end(), 0);
  Random random{seed};
  for (std::size_t i = 1; i < order.size(); ++i) {
    std::swap(order[i], order[random.below(i + 1)]);
  }
  return order;
}

Result<std::uint32_t> Resource::check_value(const mvccpb::KeyValue& found) const {
  const std::string_view name = found.key();
  const std::uint32_t object =
      name.starts_with(prefix_)
          ? parse_integer<std::uint32_t>(name.substr(prefix_.size())).value_or(count())
          : count();
  if (object >= count()) {
    return corrupt(fmt::format("the server returned the key {}, which was never written", name));
  }
  static thread_local std::string expected;
  make_value(object, found.version(), expected);
  if (found.value() != expected) {
    return corrupt(fmt::format("version {} of {} has a wrong value", found.version(), name));
  }
  return object;
}

void Resource::on_acknowledged(std::uint32_t object, std::int64_t revision) {
  objects_[object] = {.revision = revision, .version = objects_[object].version + 1};
  if (version(object) > 1) {
    newest_update_ = std::max(newest_update_, revision);
  }
}

Result<void> Resource::check_stored(std::uint32_t object, const mvccpb::KeyValue& found) {
  if (objects_[object].may_be_newer && found.version() == version(object) + 1) {
    on_acknowledged(object, found.mod_revision());
  }
  if (found.version() == version(object) && found.mod_revision() == revision(object)) {
    return {};
  }
  return corrupt(fmt::format(
      "{}: {} has version {} of revision {}, but version {} of revision {} was acknowledged",
      found.version() > version(object) ? "a refused or unknown write took effect"
                                        : "a write is lost",
      key(object), found.version(), found.mod_revision(), version(object), revision(object)));
}

Result<void> Resource::check_conflict(std::uint32_t object, const mvccpb::KeyValue& found) {
  if (found.mod_revision() == revision(object)) {
    return corrupt(fmt::format("a true comparison of the revision of {} has failed", key(object)));
  }
  return check_stored(object, found);
}

Result<void> Resource::check_event(std::size_t watch, const mvccpb::Event& event) {
  const mvccpb::KeyValue& found = event.kv();
  const auto object = check_value(found);
  QUORATE_RETURN_IF_ERROR(object);
  Watch& received = watches_[watch];
  std::uint32_t& last_version = received.versions[object.value()];
  if (found.mod_revision() <= received.revision) {
    return corrupt(fmt::format("events are out of order: client {} received revision {} after {}",
                               watch + 1, found.mod_revision(), received.revision));
  }
  if (found.version() != last_version + 1) {
    return corrupt(
        fmt::format("an event is lost: client {} received version {} of {} after version {}",
                    watch + 1, found.version(), found.key(), last_version));
  }
  if (event.prev_kv().version() != last_version || event.prev_kv().key() != found.key() ||
      !check_value(event.prev_kv())) {
    return corrupt(fmt::format("the event of {} at revision {} has a wrong previous value",
                               found.key(), found.mod_revision()));
  }
  ++last_version;
  received.revision = found.mod_revision();
  return {};
}

bool Resource::watches_are_current() const {
  return std::ranges::all_of(
      watches_, [this](const Watch& watch) { return watch.revision >= newest_update_; });
}

Result<void> Resource::check_watches_complete() const {
  for (std::size_t watch = 0; watch < watches_.size(); ++watch) {
    for (std::uint32_t object = 0; object < count(); ++object) {
      const std::int64_t watched = watches_[watch].versions[object];
      if (watched != version(object)) {
        return corrupt(fmt::format(
            "{} is lost: {} has version {}, but the last event of client {} had version {}",
            watched < version(object) ? "an event" : "a write", key(object), version(object),
            watch + 1, watched));
      }
    }
  }
  return {};
}

}  // namespace quorate::bench
