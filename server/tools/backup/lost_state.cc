#include "server/tools/backup/lost_state.h"

#include <algorithm>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "server/tools/backup/backup_commands.h"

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
    Losses& losses = watched.is_expected ? expected_ : others_;
    if (!live || kubernetes::is_marked_for_deletion(live->value())) {
      losses.missing += "\n  " + printable(key);
      if (!watched.is_expected && watched.deleted_at != 0) {
        losses.missing += fmt::format(", deleted at revision {}", watched.deleted_at);
      }
    } else if (is_replaced(key, *live)) {
      replaced_.push_back(key);
    } else if (const auto volume = plan_.volume_of(key, live->value());
               volume && is_gone(*volume)) {
      losses.without_volume += fmt::format("\n  {} ({})", printable(key), printable(*volume));
    }
  }

  void report() const {
    if (!others_.missing.empty()) {
      warn(
          "these claims and Secrets are missing too, and were not in the plan; "
          "to bring one back, give its key, and an --as-of before its deletion:" +
          others_.missing);
    }
    if (!others_.without_volume.empty()) {
      warn("the volumes of these other claims are gone:" + others_.without_volume);
    }
    std::vector<std::string> errors;
    if (!replaced_.empty()) {
      errors.push_back(
          "someone has created these objects anew, so they lack their old content; the guide's "
          "section \"A claim or Secret was created anew\" shows how to get it:" +
          lines_of(replaced_));
    }
    if (!expected_.missing.empty()) {
      errors.push_back(
          "these objects are not back, because Kubernetes is deleting them, or has deleted them "
          "again; wait until they are gone, and repeat the command with their owners, and with a "
          "state from before they were marked for deletion:" +
          expected_.missing);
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
  [[nodiscard]] bool is_replaced(const std::string& key, const mvccpb::KeyValue& live) const {
    const auto planned = plan_.keys().find(key);
    const bool may_be_modified = live.version() > 1 && !overtaken_.contains(key);
    return planned != plan_.keys().end() &&
           kubernetes::compare_objects(plan_.value_of(planned->second), live.value(),
                                       may_be_modified) == kubernetes::Identity::kOtherObject;
  }

  [[nodiscard]] bool is_gone(const std::string& volume) const {
    const auto live = read_keys(connection_, {volume}).front();
    return !live || kubernetes::is_marked_for_deletion(live->value());
  }

  Connection& connection_;
  const UndoPlan& plan_;
  const std::set<std::string>& overtaken_;
  std::vector<std::string> replaced_;
  Losses expected_;
  Losses others_;
};

}  // namespace

void report_lost_state(Connection& connection, const UndoPlan& plan,
                       const std::set<std::string>& overtaken) {
  constexpr std::size_t kKeysPerRead = 100;
  Comparison comparison{connection, plan, overtaken};
  for (auto next = plan.watched().begin(); next != plan.watched().end();) {
    std::vector<std::string> keys;
    for (; next != plan.watched().end() && keys.size() < kKeysPerRead; ++next) {
      keys.push_back(next->first);
    }
    const auto pairs = read_keys(connection, keys);
    for (std::size_t i = 0; i < keys.size(); ++i) {
      comparison.add(keys[i], pairs[i]);
    }
  }
  comparison.report();
}

}  // namespace quorate::backup
