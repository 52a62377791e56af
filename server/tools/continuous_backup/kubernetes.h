// Everything that `quorate backup` knows about Kubernetes: the layout of its keys, and how it marks
// and encrypts its values.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::backup::kubernetes {

inline constexpr std::string_view kDefaultRoot = "/registry/";

// A namespace or a CustomResourceDefinition. Kubernetes deletes such a parent in three steps: it
// marks the parent, deletes the objects in it, and then deletes the parent's own key.
struct Parent {
  enum class Kind : std::uint8_t { kNamespace, kDefinition };
  Kind kind = Kind::kNamespace;
  std::string root;  // the API server's --etcd-prefix, with a slash at its end
  std::string name;

  [[nodiscard]] std::string key() const;
  // Returns the prefix of the objects of a definition, or else the root.
  [[nodiscard]] std::string prefix_of_objects() const;
  // Returns a text such as `namespace shop`.
  [[nodiscard]] std::string describe() const;
};

// Returns the parent that would have this key.
std::optional<Parent> parent_with_key(std::string_view key);
// Returns the keys of the namespace and of the definition to which an object belongs, if any.
std::vector<std::string> parent_keys_of(std::string_view root, std::string_view key);
// Returns whether the key is that of a claim, a Secret or a ServiceAccount. If such an object is
// missing, a controller may create an empty one in its place.
[[nodiscard]] bool holds_state(std::string_view root, std::string_view key);
// Returns whether a controller creates the object as soon as its namespace exists.
[[nodiscard]] bool comes_with_namespace(std::string_view root, std::string_view key);

// The garbage collector deletes an object if its owners are missing.
struct Ownership {
  std::string uid;
  std::vector<std::string> owner_uids;
};
// Returns nullopt if the value is encrypted, or no object.
std::optional<Ownership> ownership_of(std::string_view value);

[[nodiscard]] bool is_object(std::string_view value);
// Returns whether the value is encrypted, or is a namespace or a definition.
[[nodiscard]] bool may_be_parent(std::string_view value);
// Returns whether the object has a deletionTimestamp. Returns false if it is encrypted.
[[nodiscard]] bool is_marked_for_deletion(std::string_view value);
// Returns the provider and the key of an encrypted value, such as `aescbc:v1:key1`.
std::optional<std::string> encryption_key_of(std::string_view value);

}  // namespace quorate::backup::kubernetes
