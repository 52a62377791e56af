#include "server/member/store_log.h"

#include <algorithm>
#include <utility>

#include "server/cluster/member_attributes.h"

namespace quorate::server {

void StoreLog::update(const kv::Store& store) {
  const kv::ClusterSettings& settings = store.settings();
  if (fact_changes_ != settings.fact_changes()) {
    fact_changes_ = settings.fact_changes();
    for (const NodeId member : started_members(settings)) {
      const std::string name = attributes_of(settings, member).name;
      if (std::exchange(names_[member], name) != name) {
        log_.set_member_name(member, name);
        log_.info("a member has announced its name", {{"member", member}});
      }
    }
  }
  const std::int64_t compacted = store.keys().compacted();
  if (compacted_ && compacted > *compacted_) {
    log_.info("compacted the store", {{"revision", compacted}});
  }
  compacted_ = compacted;
  update_alarms(settings.alarms());
}

void StoreLog::update_alarms(std::vector<kv::Alarm> alarms) {
  const auto kind_of = [](const kv::Alarm& alarm) {
    return LogField{"alarm", alarm.kind == kv::AlarmKind::kNoSpace ? "NOSPACE" : "CORRUPT"};
  };
  for (const kv::Alarm& alarm : alarms) {
    if (!std::ranges::binary_search(alarms_, alarm)) {
      log_.warn("an alarm is active", {kind_of(alarm), {"member", NodeId{alarm.member}}});
    }
  }
  for (const kv::Alarm& alarm : alarms_) {
    if (!std::ranges::binary_search(alarms, alarm)) {
      log_.info("an alarm was disarmed", {kind_of(alarm), {"member", NodeId{alarm.member}}});
    }
  }
  alarms_ = std::move(alarms);
}

}  // namespace quorate::server
