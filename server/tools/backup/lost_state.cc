#include "server/tools/backup/lost_state.h"

#include <algorithm>
#include <functional>
#include <ranges>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/tools/backup/backup_commands.h"
#include "server/tools/backup/pending_deletions.h"

namespace quorate::backup {
namespace {

// The lines of the messages. Each line begins with a line break.
struct Losses {
  std::string missing;
  std::string without_volume;
};

class Comparison {
 public:
  Comparison(Connection& connection, const UndoPlan& plan, const std::set<std::string>& overtaken)
      : connection_(connection), plan_(plan), overtaken_(overtaken), replaced_(plan.replaced()) {}

  void add(const std::string& key, const std::optional<mvccpb::KeyValue>& live) {
    const UndoPlan::Watched& watched = plan_.watched().at(key);
    if (!live || kubernetes::is_marked_for_deletion(live->value())) {
      // Otherwise, the deletion began before the moment, or was reported as pending.
      if (!live || watched.is_expected || watched.deleted_at != 0) {
        add_missing(key, watched);
      }
    } else if (is_replaced(key, *live)) {
      replaced_.push_back(key);
    } else if (const auto volume = plan_.volume_of(key, live->value());
               volume && is_gone(*volume)) {
      (watched.is_expected ? expected_ : others_).without_volume +=
          fmt::format("\n  {} ({})", printable(key), printable(*volume));
    }
  }

  void report(ctl::Context& context) const {
    if (!elsewhere_.empty()) {
      context.output().write(
          "Other namespaces are still missing these claims and Secrets. Unless they were deleted "
          "on purpose, run the undo for those namespaces, too:" +
          elsewhere_ + "\n");
    }
    if (!others_.missing.empty()) {
      warn(
          "these claims and Secrets are missing too, and were not in the plan; to restore one, "
          "give its key, and an --as-of before its deletion:" +
          others_.missing);
    }
    if (!others_.without_volume.empty()) {
      warn("the volumes of these other claims are gone:" + others_.without_volume);
    }
    std::vector<std::string> errors;
    if (!replaced_.empty()) {
      errors.push_back(
          "these objects were recreated, so they don't have their old content; the guide's section "
          "\"A claim or Secret was recreated\" shows how to get it:" +
          lines_of(replaced_));
    }
    if (!expected_.missing.empty()) {
      errors.push_back(
          "these objects aren't restored, because Kubernetes is deleting them or has deleted them "
          "again; the undo must include their owners, with an --as-of before their deletion:" +
          fmt::format("{}\n{}", expected_.missing, kPendingDeletionAdvice));
    }
    if (!unrecorded_.empty()) {
      errors.push_back(
          "these claims and Secrets were deleted after the end of the snapshot or backup, so the "
          "mistake may still be in progress; unless they were deleted on purpose, stop it, save "
          "a second snapshot under a new name and run `quorate backup deletions` on it:" +
          unrecorded_);
    }
    if (!expected_.without_volume.empty()) {
      errors.push_back(
          "these claims are back, but their volumes are gone; the guide's section \"A claim is "
          "Lost\" shows what to do:" +
          expected_.without_volume);
    }
    if (!errors.empty()) {
      throw ctl::CommandError{ctl::kExitError, fmt::to_string(fmt::join(errors, "\n"))};
    }
  }

 private:
  void add_missing(const std::string& key, const UndoPlan::Watched& watched) {
    const std::string line = "\n  " + printable(key);
    if (watched.is_expected) {
      expected_.missing += line;
    } else if (watched.deleted_at == 0) {
      (plan_.has_recent_history() ? unrecorded_ : others_.missing) += line;
    } else {
      (plan_.is_nearby(key) ? others_.missing : elsewhere_) +=
          fmt::format("{}, deleted at revision {}", line, watched.deleted_at);
    }
  }

  [[nodiscard]] bool is_replaced(const std::string& key, const mvccpb::KeyValue& live) const {
    const auto planned = plan_.keys().find(key);
    const bool may_be_modified = live.version() > 1 && !overtaken_.contains(key);
    return planned != plan_.keys().end() &&
           kubernetes::compare_objects(plan_.value_of(planned->second), live.value(),
                                       may_be_modified) == kubernetes::Identity::kOtherObject;
  }

  [[nodiscard]] bool is_gone(const std::string& volume) const {
    const auto live = read_key(connection_, volume);
    return !live || kubernetes::is_marked_for_deletion(live->value());
  }

  Connection& connection_;
  const UndoPlan& plan_;
  const std::set<std::string>& overtaken_;
  std::vector<std::string> replaced_;
  Losses expected_;
  Losses others_;
  std::string elsewhere_;   // in namespaces for which `deletions` prints their own command
  std::string unrecorded_;  // missing, although the history doesn't show a deletion
};

}  // namespace

void report_lost_state(ctl::Context& context, Connection& connection, const UndoPlan& plan,
                       const std::set<std::string>& overtaken) {
  Comparison comparison{connection, plan, overtaken};
  const auto keys = std::views::keys(plan.watched());
  visit_keys(connection, {keys.begin(), keys.end()},
             std::bind_front(&Comparison::add, &comparison));
  comparison.report(context);
}

}  // namespace quorate::backup
