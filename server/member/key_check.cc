#include "server/member/key_check.h"

#include <fmt/core.h>

namespace quorate::server {

Result<void> KeyCheck::evaluate(const KeyComparison& comparison) {
  constexpr int kMaxAttempts = 5;
  if (!comparison.different.empty()) {
    const NodeId other = comparison.different.front();
    const std::string difference = fmt::format(
        "InitialCorruptCheck: the keys in {} differ from those of the member {:x} (found data "
        "inconsistency with peers). Run `etcdctl endpoint hashkv --cluster`. Remove the member "
        "whose hash differs from the others, and add it again with an empty data directory",
        data_dir_, other.value());
    if (comparison.is_outvoted()) {
      return invalid(difference);
    }
    log_.warn("another member has different keys", {{"member", other}, {"error", difference}});
  } else if (comparison.same == 0 && !comparison.is_alone) {
    should_retry_ = ++failed_attempts_ < kMaxAttempts;
    if (should_retry_) {
      log_.info(
          "InitialCorruptCheck: this member could not compare its keys with any other member; it "
          "will try again when it knows a leader");
    } else {
      log_.warn(
          "InitialCorruptCheck: this member could not compare its keys with any other member; it "
          "will not try again");
    }
  }
  return {};
}

}  // namespace quorate::server
