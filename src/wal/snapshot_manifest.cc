#include <algorithm>

#include "base/text.h"
#include "wal/format.h"
#include "wal/snapshot_files.h"
#include "wal/snapshot_store.h"
#include "wire/checksum.h"

namespace quorate::wal {
namespace {

constexpr std::string_view kManifestHeading = "quorate snapshot, version 1\n";
constexpr std::string_view kChecksum = "checksum ";  // begins the last line in every version

std::string checksum_line(std::string_view text) {
  return std::string{kChecksum} + hex_of_number(wire::checksum_of(text)) + "\n";
}

// Removes the text up to the first `end` from the front of `text`, and returns it without `end`.
std::string_view take(std::string_view& text, char end) {
  const std::size_t at = std::min(text.find(end), text.size());
  const std::string_view taken = text.substr(0, at);
  text.remove_prefix(std::min(at + 1, text.size()));
  return taken;
}

bool read_line(std::string_view line, Manifest& manifest) {
  const std::string_view word = take(line, ' ');
  if (word == "group") {
    const auto number = parse_integer<std::uint64_t>(line);
    manifest.group = GroupId{number.value_or(0)};
    return number.has_value();
  }
  if (word == "meta") {
    const auto bytes = bytes_of_hex(line);
    auto meta = bytes ? meta_of(*bytes) : std::nullopt;
    manifest.meta = meta.value_or(SnapshotMeta{});
    return meta.has_value();
  }
  if (word != "file") {
    return false;
  }
  const auto size = parse_integer<std::uint64_t>(take(line, ' '));
  const auto checksum = parse_integer<std::uint64_t>(take(line, ' '), 16);
  manifest.files.push_back({std::string{line}, size.value_or(0), checksum.value_or(0)});
  return size && checksum;
}

}  // namespace

std::string Manifest::encode() const {
  std::string text{kManifestHeading};
  text += "group " + std::to_string(group.value()) + "\n";
  std::string encoded;
  put_meta(encoded, meta);
  text += "meta " + hex_of_bytes(encoded) + "\n";
  for (const ManifestFile& file : files) {
    text += "file " + std::to_string(file.size) + " " + hex_of_number(file.checksum) + " " +
            file.name + "\n";
  }
  return text + checksum_line(text);
}

Result<Manifest> Manifest::decode(std::string_view text) {
  const std::size_t end = std::min(text.rfind(kChecksum), text.size());
  if (text.substr(end) != checksum_line(text.substr(0, end))) {
    return corrupt("the manifest is damaged");
  }
  if (!text.starts_with(kManifestHeading)) {
    return invalid("the manifest has an unknown format; use the version of Quorate that wrote it");
  }
  std::string_view rest = text.substr(kManifestHeading.size(), end - kManifestHeading.size());
  Manifest manifest;
  while (!rest.empty()) {
    if (!read_line(take(rest, '\n'), manifest)) {
      return corrupt("the manifest is damaged");
    }
  }
  // Rejects everything that encode() would not write.
  if (manifest.encode() != text) {
    return corrupt("the manifest is damaged");
  }
  for (const ManifestFile& file : manifest.files) {
    if (!is_safe_name(file.name) || (is_empty_folder(file.name) && file.size > 0)) {
      return invalid("the manifest contains the unsafe file name '" + file.name + "'");
    }
  }
  const auto twice =
      std::ranges::adjacent_find(manifest.files, std::ranges::greater_equal{}, &ManifestFile::name);
  if (twice != manifest.files.end()) {
    return invalid("the manifest contains '" + twice->name + "' twice or in the wrong order");
  }
  return manifest;
}

}  // namespace quorate::wal
