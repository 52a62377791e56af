#include "server/logging/log_backups.h"

#include <absl/strings/strip.h>
#include <absl/time/time.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <zlib.h>

#include <array>
#include <fstream>
#include <functional>
#include <map>
#include <string>
#include <system_error>

namespace quorate::server {
namespace {

namespace fs = std::filesystem;

constexpr const char* kBackupTime = "%Y-%m-%dT%H-%M-%E3S";

absl::TimeZone zone_of(const LogRotation& rotation) {
  return rotation.uses_local_time ? absl::LocalTimeZone() : absl::UTCTimeZone();
}

// Returns the paths of the backups without `.gz`, beginning with the newest.
std::map<absl::Time, std::string, std::greater<>> list_backups(const fs::path& log,
                                                               absl::TimeZone zone) {
  std::map<absl::Time, std::string, std::greater<>> backups;
  std::error_code error;
  for (fs::directory_iterator file{log.parent_path() / ".", error};
       !error && file != fs::directory_iterator{}; file.increment(error)) {
    const std::string name{absl::StripSuffix(file->path().filename().string(), ".gz")};
    absl::string_view middle = name;
    absl::Time time;
    if (absl::ConsumePrefix(&middle, log.stem().string() + '-') &&
        absl::ConsumeSuffix(&middle, log.extension().string()) &&
        absl::ParseTime(kBackupTime, middle, zone, &time, nullptr)) {
      backups.emplace(time, (log.parent_path() / name).string());
    }
  }
  return backups;
}

// Writes a compressed copy of a file. Returns whether the copy is complete and durable.
bool write_gzip(const std::string& from, const std::string& to) {
  const int file = ::open(to.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640);
  if (file < 0) {
    return false;
  }
  gzFile output = ::gzdopen(file, "wb");
  if (output == nullptr) {
    ::close(file);
    return false;
  }
  std::ifstream input{from, std::ios::binary};
  std::array<char, 65536> buffer{};
  bool is_written = true;
  while (is_written && input.read(buffer.data(), buffer.size()).gcount() > 0) {
    is_written = ::gzwrite(output, buffer.data(), static_cast<unsigned>(input.gcount())) > 0;
  }
  const bool is_durable =
      is_written && input.eof() && ::gzflush(output, Z_FINISH) == Z_OK && ::fsync(file) == 0;
  return ::gzclose(output) == Z_OK && is_durable;
}

}  // namespace

void LogBackups::add(const fs::path& file, Time now) const {
  const auto backups = list_backups(log_, zone_of(rotation_));
  absl::Time time = absl::FromChrono(std::chrono::floor<std::chrono::milliseconds>(now));
  while (backups.contains(time)) {
    time += absl::Milliseconds(1);
  }
  const std::string name = fmt::format("{}-{}{}", log_.stem().string(),
                                       absl::FormatTime(kBackupTime, time, zone_of(rotation_)),
                                       log_.extension().string());
  std::error_code ignored;
  fs::rename(file, log_.parent_path() / name, ignored);
}

void LogBackups::tidy(Time now) const {
  const absl::Duration max_age = absl::Hours(24) * rotation_.max_age.count();
  std::size_t count = 0;
  std::error_code ignored;
  for (const auto& [time, path] : list_backups(log_, zone_of(rotation_))) {
    ++count;
    const std::string compressed = path + ".gz";
    if ((rotation_.max_backups > 0 && count > rotation_.max_backups) ||
        (max_age > absl::ZeroDuration() && absl::FromChrono(now) - time > max_age)) {
      fs::remove(path, ignored);
      fs::remove(compressed, ignored);
    } else if (rotation_.compresses && fs::exists(path, ignored)) {
      const bool is_compressed = write_gzip(path, compressed);
      fs::remove(is_compressed ? path : compressed, ignored);
    }
  }
}

}  // namespace quorate::server
