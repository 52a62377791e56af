// Everything that `quorate backup` knows about Kubernetes: the layout of its keys, and how it marks
// and encrypts its values.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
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
  // Returns a printable text such as `namespace shop`.
  [[nodiscard]] std::string describe() const;
};

// Returns the parent that would have this key.
std::optional<Parent> parent_with_key(std::string_view key);
// Returns the root of an API server, if this put shows one. A running API server makes such a put
// every few seconds.
std::optional<std::string> root_shown_by(std::string_view key, std::string_view value);
// Returns the real roots among the candidates. A custom resource can have the key of a parent, but
// it then lies inside of a real root.
std::set<std::string> real_roots(std::set<std::string> candidates);
// Returns the root that contains the key, or an empty text.
std::string_view root_of(const std::set<std::string>& roots, std::string_view key);
// Returns the keys of the namespace and of the definition to which an object belongs, if any.
std::vector<std::string> parent_keys_of(std::string_view root, std::string_view key);
[[nodiscard]] bool is_custom_resource(std::string_view root, std::string_view key);
// Returns the namespace of an object, or the name of a namespace. Empty for other keys.
std::string namespace_of(std::string_view root, std::string_view key);

// The kinds of objects that an undo treats in a special way.
enum class Resource : std::uint8_t {
  kOther,
  kClaim,
  kSecret,
  kServiceAccount,
  kPermission,  // a role or a binding
  kJob,         // also a CronJob
  kPod,
  kVolume,
  kTransient,  // an Event, VolumeAttachment or IPAddress, which only reports a current state
};
// `key` may also be a prefix that contains the folder of the resource.
[[nodiscard]] Resource resource_of(std::string_view root, std::string_view key);
// Returns whether a controller may create an empty object in the place of a missing one.
[[nodiscard]] inline bool holds_state(Resource resource) {
  return resource == Resource::kClaim || resource == Resource::kSecret ||
         resource == Resource::kServiceAccount;
}
[[nodiscard]] inline bool grants_access(Resource resource) {
  return resource == Resource::kSecret || resource == Resource::kServiceAccount ||
         resource == Resource::kPermission;
}
// Returns whether objects of this kind are being deleted all the time in a healthy cluster.
[[nodiscard]] bool ends_routinely(std::string_view root, std::string_view key);
// Returns whether a controller creates the object as soon as its namespace exists.
[[nodiscard]] bool comes_with_namespace(std::string_view root, std::string_view key);

// The garbage collector deletes an object if its owners are missing.
struct Ownership {
  std::string uid;
  std::vector<std::string> owner_uids;
  bool has_controller = false;  // an owner replaces the object if it is missing
};
// Returns nullopt if the value is encrypted, or no object.
std::optional<Ownership> ownership_of(std::string_view value);

// Says whether the current and the old value of a key are the same object of Kubernetes.
enum class Identity : std::uint8_t { kSameObject, kOtherObject, kUnknown };
// Compares the UIDs or, for encrypted values, the bytes. `is_modified` says whether the live key
// was written again after its creation, which changes the bytes of the same object.
[[nodiscard]] Identity compare_objects(std::string_view old, std::string_view live,
                                       bool is_modified);

// Returns the key of the volume of a claim, unless it has none, or is encrypted.
std::optional<std::string> volume_of(std::string_view root, std::string_view claim);
struct ClaimReference {
  std::string key;
  std::string uid;
};
// Returns the claim to which a volume is bound, unless it has none, or is encrypted.
std::optional<ClaimReference> claim_of(std::string_view root, std::string_view volume);
// Returns whether a volume has the reclaim policy Delete. Returns false if it is encrypted.
[[nodiscard]] bool deletes_its_storage(std::string_view volume);

// Returns the version of a custom resource, such as `v1`. Empty if the value is encrypted.
std::string version_of(std::string_view value);
// Returns the versions that a definition has, or nullopt if it is encrypted. The API server cannot
// list a kind while one of its objects has another version.
std::optional<std::vector<std::string>> versions_in(std::string_view definition);

[[nodiscard]] bool is_object(std::string_view value);
// Returns whether the value is encrypted, or is a namespace or a definition.
[[nodiscard]] bool may_be_parent(std::string_view value);
// Returns whether the object has a deletionTimestamp. Returns false if it is encrypted.
[[nodiscard]] bool is_marked_for_deletion(std::string_view value);
// Returns the provider and the key of an encrypted value, such as `aescbc:v1:key1`.
std::optional<std::string> encryption_key_of(std::string_view value);

}  // namespace quorate::backup::kubernetes
