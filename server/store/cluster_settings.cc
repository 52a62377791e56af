#include "server/store/cluster_settings.h"

#include <algorithm>

#include "server/store/command_schema.h"
#include "server/store/record_format.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

// The stored value of an alarm that a server has raised. Other alarms have an empty value.
constexpr std::string_view kAutomaticAlarm = "automatic";

std::string alarm_key(const Alarm& alarm) {
  std::string key(1, kAlarmSpace);
  wire::append(key, alarm);
  return key;
}

std::string fact_key(std::string_view name) { return std::string(1, kFactSpace).append(name); }

}  // namespace

Result<void> ClusterSettings::load(const EngineReader& engine) {
  alarms_.clear();
  automatic_.clear();
  ++fact_changes_;
  facts_.clear();
  version_ = {};
  quota_ = 0;
  index_quota_ = {};
  const auto stored = engine.get(kSettingsKey);
  QUORATE_RETURN_IF_ERROR(stored);
  if (stored.value()) {
    wire::Decoder in{*stored.value(), "settings"};
    in("major", version_.major);
    in("minor", version_.minor);
    in("commands", version_.commands);
    in("quota", quota_);
    in("index_growth", index_quota_.growth);
    in("index_share", index_quota_.share);
    in.expect_end();
    if (in.failed()) {
      return corrupt(in.error().message);
    }
  }
  bool whole = true;
  const auto alarms = engine.scan(std::string(1, kAlarmSpace), std::string(1, kAlarmSpace + 1),
                                  [&](std::string_view key, std::string_view value) {
                                    wire::Decoder in{key.substr(1), "alarm"};
                                    Alarm alarm;
                                    in("alarm", alarm);
                                    in.expect_end();
                                    whole = whole && !in.failed();
                                    alarms_.insert(alarm);
                                    if (value == kAutomaticAlarm) {
                                      automatic_.insert(alarm);
                                    }
                                    return true;
                                  });
  QUORATE_RETURN_IF_ERROR(alarms);
  if (!whole) {
    return corrupt("the store contains an invalid alarm");
  }
  return engine.scan(std::string(1, kFactSpace), std::string(1, kFactSpace + 1),
                     [&](std::string_view key, std::string_view value) {
                       facts_[std::string{key.substr(1)}] = value;
                       return true;
                     });
}

std::vector<Alarm> ClusterSettings::set_alarm(const AlarmRequest& request, bool by_server) {
  if (request.alarm.kind == AlarmKind::kNone) {
    return {};
  }
  if (request.activate) {
    if (alarms_.insert(request.alarm).second) {
      pending_.put(alarm_key(request.alarm), by_server ? kAutomaticAlarm : std::string_view{});
      if (by_server) {
        automatic_.insert(request.alarm);
      }
    }
    return {request.alarm};
  }
  if (alarms_.erase(request.alarm) == 0) {
    return {};
  }
  automatic_.erase(request.alarm);
  pending_.remove(alarm_key(request.alarm));
  return {request.alarm};
}

StoreRefusal ClusterSettings::set_cluster_version(const ClusterVersionRequest& request) {
  const MinorVersion version{request.major, request.minor, request.commands};
  if (version < version_ || version.commands < version_.commands) {
    return StoreRefusal::kClusterVersionOld;
  }
  version_ = version;
  store();
  return StoreRefusal::kNone;
}

void ClusterSettings::set_quota(const QuotaRequest& request) {
  quota_ = request.bytes;
  store();
}

void ClusterSettings::set_index_quota(const IndexQuotaRequest& request) {
  index_quota_ = request;
  store();
}

void ClusterSettings::set_fact(const FactRequest& request) {
  ++fact_changes_;
  if (request.value.empty()) {
    facts_.erase(std::string{request.name});
    pending_.remove(fact_key(request.name));
    return;
  }
  facts_[std::string{request.name}] = request.value;
  pending_.put(fact_key(request.name), request.value);
}

bool ClusterSettings::is_active(AlarmKind kind) const {
  return std::any_of(alarms_.begin(), alarms_.end(),
                     [&](const Alarm& alarm) { return alarm.kind == kind; });
}

std::string_view ClusterSettings::fact(std::string_view name) const {
  const auto at = facts_.find(name);
  return at != facts_.end() ? std::string_view{at->second} : std::string_view{};
}

void ClusterSettings::store() {
  std::string value;
  wire::append(value, version_.major, version_.minor, version_.commands, quota_,
               index_quota_.growth, index_quota_.share);
  pending_.put(std::string{kSettingsKey}, value);
}

}  // namespace quorate::kv
