#include "server/tools/backup/kubernetes.h"

#include <algorithm>
#include <array>

#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <google/protobuf/unknown_field_set.h>
#include <nlohmann/json.hpp>

#include "server/tools/backup/backup_commands.h"

namespace quorate::backup::kubernetes {
namespace {

using namespace std::string_view_literals;

constexpr std::string_view kNamespaces = "namespaces/";
constexpr std::string_view kDefinitions = "apiextensions.k8s.io/customresourcedefinitions/";
// Built-in objects are stored as protobuf messages after this prefix, and all others as JSON.
constexpr std::string_view kProtobufPrefix = "k8s\0"sv;
constexpr std::string_view kEncryptedPrefix = "k8s:enc:";

// Returns the nested messages or strings that have this number in a protobuf message.
std::vector<std::string> fields_of(std::string_view message, int number) {
  google::protobuf::UnknownFieldSet fields;
  if (!fields.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
    return {};
  }
  std::vector<std::string> found;
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() == number &&
        field.type() == google::protobuf::UnknownField::TYPE_LENGTH_DELIMITED) {
      found.emplace_back(field.length_delimited());
    }
  }
  return found;
}

std::string field_of(std::string_view message, int number) {
  std::vector<std::string> found = fields_of(message, number);
  return found.empty() ? "" : std::move(found[0]);
}

bool is_true(std::string_view message, int number) {
  google::protobuf::UnknownFieldSet fields;
  if (!fields.ParseFromArray(message.data(), static_cast<int>(message.size()))) {
    return false;
  }
  for (int i = 0; i < fields.field_count(); ++i) {
    const google::protobuf::UnknownField& field = fields.field(i);
    if (field.number() == number && field.type() == google::protobuf::UnknownField::TYPE_VARINT) {
      return field.varint() != 0;
    }
  }
  return false;
}

// Returns a top-level field of a built-in object.
std::string part_of(std::string_view value, int number) {
  constexpr int kObject = 2;  // in runtime.Unknown
  return field_of(field_of(value.substr(kProtobufPrefix.size()), kObject), number);
}

std::string metadata_of(std::string_view value) { return part_of(value, 1); }

// Returns a string in the spec of an object, which has a number in protobuf and a name in JSON.
//
// No function of this file copies a JSON value. Unlike the parser, a copy is recursive, so a deeply
// nested value would overflow the stack.
std::string text_in_spec(std::string_view value, int number, const std::string& name) {
  if (value.starts_with(kProtobufPrefix)) {
    return field_of(part_of(value, 2), number);
  }
  try {
    return nlohmann::json::parse(value)
        .at(nlohmann::json::json_pointer{"/spec/" + name})
        .get<std::string>();
  } catch (const nlohmann::json::exception&) {
    return {};
  }
}

}  // namespace

std::string Parent::key() const {
  return fmt::format("{}{}{}", root, kind == Kind::kNamespace ? kNamespaces : kDefinitions, name);
}

std::string Parent::describe() const {
  return (kind == Kind::kNamespace ? "namespace " : "CustomResourceDefinition ") + printable(name);
}

std::optional<Parent> parent_with_key(std::string_view key) {
  const std::string_view folder = key.substr(0, key.rfind('/') + 1);
  for (const auto& [kind, resource] : {std::pair{Parent::Kind::kNamespace, kNamespaces},
                                       std::pair{Parent::Kind::kDefinition, kDefinitions}}) {
    const std::string_view root = folder.substr(0, folder.size() - resource.size());
    if (folder.ends_with(resource) && root.ends_with('/') && folder != key) {
      return Parent{kind, std::string{root}, std::string{key.substr(folder.size())}};
    }
  }
  return std::nullopt;
}

std::optional<std::string> root_shown_by(std::string_view key, std::string_view value) {
  if (const auto parent = parent_with_key(key); parent && may_be_parent(value)) {
    return parent->root;
  }
  for (const std::string_view folder : {"/masterleases/"sv, "/leases/kube-system/"sv}) {
    if (const std::size_t at = key.find(folder); at != key.npos && is_object(value)) {
      return std::string{key.substr(0, at + 1)};
    }
  }
  return std::nullopt;
}

// Another application's key, such as /namespaces/a, must not hide the default root.
std::set<std::string> real_roots(std::set<std::string> candidates) {
  if (const std::string usual{kDefaultRoot}; candidates.contains(usual)) {
    std::erase_if(candidates, [&](const std::string& each) {
      return each != usual && usual.starts_with(each);
    });
  }
  std::set<std::string> roots;
  for (const std::string& candidate : candidates) {
    if (roots.empty() || !candidate.starts_with(*roots.rbegin())) {
      roots.insert(candidate);
    }
  }
  return roots;
}

std::string_view root_of(const std::set<std::string>& roots, std::string_view key) {
  const auto found =
      std::ranges::find_if(roots, [key](const std::string& root) { return key.starts_with(root); });
  return found == roots.end() ? std::string_view{} : *found;
}

// After the root, a key has one of these forms. Only a group has a dot.
//     RESOURCE/NAME           RESOURCE/NAMESPACE/NAME           services/specs/NAMESPACE/NAME
//     GROUP/RESOURCE/NAME     GROUP/RESOURCE/NAMESPACE/NAME
std::vector<std::string> parent_keys_of(std::string_view root, std::string_view key) {
  std::vector<std::string> parents;
  if (!key.starts_with(root)) {
    return parents;
  }
  const std::vector<std::string> parts = absl::StrSplit(std::string{key.substr(root.size())}, '/');
  const bool has_group = parts[0].contains(".");
  if (parts.size() == 4 || (parts.size() == 3 && !has_group)) {
    parents.push_back(fmt::format("{}{}{}", root, kNamespaces, parts[parts.size() - 2]));
  }
  if (has_group && (parts.size() == 3 || parts.size() == 4)) {
    parents.push_back(fmt::format("{}{}{}.{}", root, kDefinitions, parts[1], parts[0]));
  }
  return parents;
}

bool is_custom_resource(std::string_view root, std::string_view key) {
  const std::vector<std::string> parents = parent_keys_of(root, key);
  return !parents.empty() && parents.back().starts_with(fmt::format("{}{}", root, kDefinitions)) &&
         !parent_with_key(key);
}

std::string namespace_of(std::string_view root, std::string_view key) {
  std::vector<std::string> keys = parent_keys_of(root, key);
  keys.emplace_back(key);
  const std::string folder = fmt::format("{}{}", root, kNamespaces);
  return keys.front().starts_with(folder) ? keys.front().substr(folder.size()) : "";
}

Resource resource_of(std::string_view root, std::string_view key) {
  static constexpr std::array<std::pair<std::string_view, Resource>, 14> kFolders{{
      {"persistentvolumeclaims/", Resource::kClaim},
      {"secrets/", Resource::kSecret},
      {"serviceaccounts/", Resource::kServiceAccount},
      {"roles/", Resource::kPermission},
      {"rolebindings/", Resource::kPermission},
      {"clusterroles/", Resource::kPermission},
      {"clusterrolebindings/", Resource::kPermission},
      {"jobs/", Resource::kJob},
      {"cronjobs/", Resource::kJob},
      {"pods/", Resource::kPod},
      {"persistentvolumes/", Resource::kVolume},
      {"events/", Resource::kTransient},
      {"volumeattachments/", Resource::kTransient},
      {"ipaddresses/", Resource::kTransient},
  }};
  for (const auto& [folder, resource] : kFolders) {
    if (!root.empty() && key.starts_with(root) && key.substr(root.size()).starts_with(folder)) {
      return resource;
    }
  }
  return Resource::kOther;
}

bool ends_routinely(std::string_view root, std::string_view key) {
  const Resource resource = resource_of(root, key);
  return resource == Resource::kPod || resource == Resource::kTransient ||
         key.starts_with(fmt::format("{}jobs/", root));
}

bool comes_with_namespace(std::string_view root, std::string_view key) {
  return key.starts_with(fmt::format("{}serviceaccounts/", root)) && key.ends_with("/default");
}

std::optional<Ownership> ownership_of(std::string_view value) {
  if (value.starts_with(kProtobufPrefix)) {
    constexpr int kUid = 5;
    constexpr int kOwnerReferences = 13;
    constexpr int kUidOfOwner = 4;
    constexpr int kIsController = 6;
    const std::string metadata = metadata_of(value);
    Ownership ownership{field_of(metadata, kUid), {}};
    for (const std::string& owner : fields_of(metadata, kOwnerReferences)) {
      ownership.owner_uids.push_back(field_of(owner, kUidOfOwner));
      ownership.has_controller |= is_true(owner, kIsController);
    }
    return ownership;
  }
  if (!is_object(value)) {
    return std::nullopt;
  }
  try {
    const auto object = nlohmann::json::parse(value);
    const auto& metadata = object.at("metadata");
    Ownership ownership{metadata.value("uid", ""), {}};
    if (!metadata.contains("ownerReferences")) {
      return ownership;
    }
    for (const auto& owner : metadata.at("ownerReferences")) {
      ownership.owner_uids.push_back(owner.value("uid", ""));
      ownership.has_controller |= owner.value("controller", false);
    }
    return ownership;
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

Identity compare_objects(std::string_view old, std::string_view live, bool is_modified) {
  const auto old_ownership = ownership_of(old);
  const auto live_ownership = ownership_of(live);
  if (old_ownership && live_ownership) {
    return old_ownership->uid == live_ownership->uid ? Identity::kSameObject
                                                     : Identity::kOtherObject;
  }
  if (old == live) {
    return Identity::kSameObject;
  }
  return is_modified ? Identity::kUnknown : Identity::kOtherObject;
}

std::optional<std::string> volume_of(std::string_view root, std::string_view claim) {
  constexpr int kVolumeName = 3;
  const std::string name = text_in_spec(claim, kVolumeName, "volumeName");
  if (name.empty()) {
    return std::nullopt;
  }
  return fmt::format("{}persistentvolumes/{}", root, name);
}

std::optional<ClaimReference> claim_of(std::string_view root, std::string_view volume) {
  const auto text = [volume](int number, const char* name) {
    constexpr int kClaimRef = 4;
    return volume.starts_with(kProtobufPrefix)
               ? field_of(field_of(part_of(volume, 2), kClaimRef), number)
               : text_in_spec(volume, 0, fmt::format("claimRef/{}", name));
  };
  ClaimReference claim{
      fmt::format("{}persistentvolumeclaims/{}/{}", root, text(2, "namespace"), text(3, "name")),
      text(4, "uid")};
  return claim.uid.empty() ? std::nullopt : std::optional{std::move(claim)};
}

bool deletes_its_storage(std::string_view volume) {
  constexpr int kReclaimPolicy = 5;
  return text_in_spec(volume, kReclaimPolicy, "persistentVolumeReclaimPolicy") == "Delete";
}

std::string version_of(std::string_view value) {
  try {
    const auto group_and_version = nlohmann::json::parse(value).at("apiVersion").get<std::string>();
    return group_and_version.substr(group_and_version.rfind('/') + 1);
  } catch (const nlohmann::json::exception&) {
    return {};
  }
}

std::optional<std::vector<std::string>> versions_in(std::string_view definition) {
  try {
    const auto parsed = nlohmann::json::parse(definition);
    std::vector<std::string> versions;
    for (const auto& version : parsed.at("spec").at("versions")) {
      versions.push_back(version.at("name").get<std::string>());
    }
    return versions;
  } catch (const nlohmann::json::exception&) {
    return std::nullopt;
  }
}

bool is_object(std::string_view value) {
  return value.starts_with(kProtobufPrefix) || value.starts_with(kEncryptedPrefix) ||
         (value.starts_with('{') && value.contains(R"("apiVersion":")"));
}

bool may_be_parent(std::string_view value) {
  return value.starts_with(kEncryptedPrefix) ||
         value.starts_with("k8s\0\n\x0f\n\x02v1\x12\tNamespace"sv) ||
         value.starts_with(R"({"kind":"Namespace","apiVersion":"v1")") ||
         value.starts_with(R"({"kind":"CustomResourceDefinition")");
}

bool is_marked_for_deletion(std::string_view value) {
  if (value.starts_with(kProtobufPrefix)) {
    constexpr int kDeletionTimestamp = 9;
    return !fields_of(metadata_of(value), kDeletionTimestamp).empty();
  }
  // The search avoids most of the parsing. A match may be in an embedded object.
  return value.starts_with('{') && value.contains(R"("deletionTimestamp":")") &&
         nlohmann::json::parse(value, nullptr, /*allow_exceptions=*/false)
             .contains(nlohmann::json::json_pointer{"/metadata/deletionTimestamp"});
}

// An encrypted value begins with k8s:enc:PROVIDER:VERSION:KEY:
std::optional<std::string> encryption_key_of(std::string_view value) {
  if (!value.starts_with(kEncryptedPrefix)) {
    return std::nullopt;
  }
  value.remove_prefix(kEncryptedPrefix.size());
  int colons = 0;
  return std::string{value.begin(), std::ranges::find_if(value, [&](char each) {
                       return each == ':' && ++colons == 3;
                     })};
}

}  // namespace quorate::backup::kubernetes
