#include "server/config/member_folder.h"

#include <fmt/format.h>

#include "server/config/server_config.h"
#include "wal/data_directory.h"

namespace quorate::server {
namespace {

std::string origin_path(const std::string& store) { return env::join(store, "origin"); }

// The ids are not enough: a cluster that is founded or restored again has the same ones.
Result<std::string> origin_of(const std::string& node, env::Files& files) {
  const auto identity = wal::DataDirectory::read_identity(files, node);
  QUORATE_RETURN_IF_ERROR(identity);
  return fmt::format("member {:x} of cluster {:x}, incarnation {:x}\n", identity->node.value(),
                     identity->cluster.value(), identity->incarnation.value());
}

// Returns an empty text if the file is missing or damaged. A damaged store must reach its repair.
std::string recorded_origin(const std::string& store, env::Files& files) {
  constexpr std::uint64_t kMaxOriginBytes = 4096;
  const std::string text = env::read_all(files, origin_path(store), kMaxOriginBytes).value_or("");
  return text.starts_with("member ") && text.ends_with('\n') ? text : "";
}

}  // namespace

Result<std::vector<env::Files::Pin>> pin_folders(const std::string& data_dir,
                                                 const std::string& wal_dir, env::Files& files) {
  std::vector<env::Files::Pin> pins;
  for (const std::string& folder :
       {member_folder(data_dir), store_folder(data_dir), node_folder(data_dir, wal_dir)}) {
    const auto pin = files.pin(folder);
    QUORATE_RETURN_IF_ERROR(pin);
    pins.push_back(*pin);
  }
  return pins;
}

Result<void> check_pinned_folders(const std::string& data_dir, const std::string& wal_dir,
                                  env::Files& files) {
  QUORATE_RETURN_IF_ERROR(files.check_pins(member_folder(data_dir)));
  return files.check_pins(node_folder(data_dir, wal_dir));
}

Result<void> record_origin(const std::string& store, const std::string& node, env::Files& files) {
  if (!recorded_origin(store, files).empty()) {
    return {};
  }
  const auto origin = origin_of(node, files);
  QUORATE_RETURN_IF_ERROR(origin);
  QUORATE_RETURN_IF_ERROR(make_directories(files, store));
  return env::replace(files, origin_path(store), *origin);
}

Result<void> check_origin(const std::string& store, const std::string& node, env::Files& files) {
  const std::string recorded = recorded_origin(store, files);
  if (recorded.empty()) {
    return {};
  }
  const auto origin = origin_of(node, files);
  QUORATE_RETURN_IF_ERROR(origin);
  if (recorded != *origin) {
    return invalid(fmt::format(
        "the store {} and the log {} have different origins. A restore must replace both the "
        "`member` directory and the contents of --wal-dir. The store may have the only copy of its "
        "data. To continue with this log instead, move the store to a safe place",
        store, node));
  }
  return {};
}

}  // namespace quorate::server
