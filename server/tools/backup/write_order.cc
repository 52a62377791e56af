#include "server/tools/backup/write_order.h"

#include <algorithm>
#include <map>
#include <utility>

namespace quorate::backup {
namespace {

// Real objects have fewer levels of owners. Stored values can form a cycle, or an endless chain.
constexpr int kMaxDepth = 10;

enum class Phase : std::uint8_t { kParents, kState, kOwnersOfState, kRest };

struct Object {
  std::string_view key;
  Phase phase = Phase::kRest;
  bool holds_state = false;
  std::vector<Object*> owners = {};
  std::vector<Object*> owned_state = {};  // directly or indirectly
  bool is_placed = false;
};

// Adds the object to the group, after those of its owners that have no place yet.
void place(Object& object, std::vector<std::string_view>& group, int depth = 0) {
  if (depth <= kMaxDepth && !std::exchange(object.is_placed, true)) {
    for (Object* owner : object.owners) {
      place(*owner, group, depth + 1);
    }
    group.push_back(object.key);
  }
}

Object& top_owner_of(Object& object) {
  Object* top = &object;
  for (int depth = 0; depth < kMaxDepth && !top->owners.empty(); ++depth) {
    top = top->owners.front();
  }
  return *top;
}

// Returns an object for each key, in the same order.
std::vector<Object> link_objects(const std::vector<KeyToWrite>& keys,
                                 const std::set<std::string>& roots) {
  std::vector<Object> objects(keys.size());
  std::map<std::string_view, Object*> by_uid;
  std::map<std::string_view, Object*> parents;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    objects[i].key = keys[i].key;
    if (const auto& ownership = keys[i].ownership) {
      by_uid[ownership->uid] = &objects[i];
    }
    const auto parent = kubernetes::parent_with_key(keys[i].key);
    if (parent && roots.contains(parent->root)) {
      objects[i].phase = Phase::kParents;
      parents[keys[i].key] = &objects[i];
    }
  }
  for (std::size_t i = 0; i < keys.size(); ++i) {
    Object& object = objects[i];
    const auto add_owners = [&](const auto& candidates, const std::vector<std::string>& names) {
      for (const std::string& name : names) {
        if (const auto found = candidates.find(name); found != candidates.end()) {
          object.owners.push_back(found->second);
        }
      }
    };
    // An encrypted object keeps its place, because it may have an owner.
    const auto& ownership = keys[i].ownership;
    if (ownership) {
      add_owners(by_uid, ownership->owner_uids);
    }
    for (const std::string& root : roots) {
      object.holds_state |= ownership && holds_state(kubernetes::resource_of(root, object.key));
      if (kubernetes::comes_with_namespace(root, object.key)) {
        object.holds_state = true;
        add_owners(parents, kubernetes::parent_keys_of(root, object.key));
      }
    }
  }
  return objects;
}

}  // namespace

std::vector<std::vector<std::string_view>> write_order(std::vector<KeyToWrite> keys,
                                                       const std::set<std::string>& roots) {
  std::ranges::stable_sort(keys, {}, &KeyToWrite::create_revision);
  std::vector<Object> objects = link_objects(keys, roots);
  for (Object& object : objects) {
    if (object.holds_state) {
      Object& top = top_owner_of(object);
      top.phase = std::min(top.phase, &top == &object ? Phase::kState : Phase::kOwnersOfState);
      top.owned_state.push_back(&object);
    }
  }
  std::vector<std::vector<std::string_view>> groups;
  for (const Phase phase : {Phase::kParents, Phase::kState, Phase::kOwnersOfState, Phase::kRest}) {
    for (Object& object : objects) {
      if (object.phase == phase && !object.is_placed) {
        std::vector<std::string_view>& group = groups.emplace_back();
        place(object, group);
        for (Object* owned : object.owned_state) {
          place(*owned, group);
        }
      }
    }
  }
  return groups;
}

}  // namespace quorate::backup
