// Resource: all Kubernetes objects of one kind, and the check that no write or event of them is
// lost.
//
// Each write compares the revision of its object, and so creates exactly the next version. The
// value is a function of the object and the version. A few numbers for each object are therefore
// enough to check a run of any length.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "lab/bench/fleet/schedule.h"
#include "server/proto/mvcc.pb.h"

namespace quorate::bench {

class Resource {
 public:
  Resource(const std::string& name, std::uint32_t count, std::size_t value_bytes,
           std::size_t watches);

  // ---- Keys and values. Any thread may call these functions.

  [[nodiscard]] std::uint32_t count() const { return static_cast<std::uint32_t>(objects_.size()); }
  [[nodiscard]] std::size_t value_bytes() const { return common_text_.size(); }
  // Returns the key of an object. Keys have the order of their numbers.
  [[nodiscard]] std::string key(std::uint32_t object) const;
  [[nodiscard]] std::string range_end() const { return key(count()); }
  void make_value(std::uint32_t object, std::int64_t version, std::string& value) const;
  // Returns the numbers of all objects in a random order.
  [[nodiscard]] std::vector<std::uint32_t> shuffled(std::uint64_t seed) const;
  // Checks that the value belongs to its key and version, and returns the number of the object.
  Result<std::uint32_t> check_value(const mvccpb::KeyValue& found) const;

  // ---- Writes. An object has at most one write at a time.

  [[nodiscard]] std::int64_t revision(std::uint32_t object) const {
    return objects_[object].revision;
  }
  [[nodiscard]] std::int64_t version(std::uint32_t object) const {
    return objects_[object].version;
  }
  void on_acknowledged(std::uint32_t object, std::int64_t revision);
  // Notes a write that may or may not take effect.
  void on_unknown_outcome(std::uint32_t object) { objects_[object].may_be_newer = true; }
  // Checks the result of a linearizable read. `found` is empty if the key is missing.
  Result<void> check_stored(std::uint32_t object, const mvccpb::KeyValue& found);
  // Checks what a write has read after its comparison had failed.
  Result<void> check_conflict(std::uint32_t object, const mvccpb::KeyValue& found);

  // ---- Events. The watches begin when each object has its first version.

  Result<void> check_event(std::size_t watch, const mvccpb::Event& event);
  // Returns the revision of the last event of a watch, or 0.
  [[nodiscard]] std::int64_t watched_revision(std::size_t watch) const {
    return watches_[watch].revision;
  }
  // Returns whether all watches have reached the newest acknowledged write.
  [[nodiscard]] bool watches_are_current() const;
  // Checks that each watch has received the event of each acknowledged write.
  Result<void> check_watches_complete() const;

 private:
  struct Object {
    std::int64_t revision = 0;
    std::uint32_t version = 0;
    bool may_be_newer = false;
  };
  struct Watch {
    std::int64_t revision = 0;
    std::vector<std::uint32_t> versions;  // by object
  };

  std::string prefix_;
  std::string common_text_;
  std::vector<Object> objects_;
  std::vector<Watch> watches_;
  std::int64_t newest_update_ = 0;  // a revision
};

// The objects of a run, by their ResourceKind. A kind that no step uses has no objects.
using Resources = std::array<Resource, kResourceKinds>;

}  // namespace quorate::bench
