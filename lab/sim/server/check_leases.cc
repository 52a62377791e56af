#include "lab/sim/server/checks.h"

#include <algorithm>
#include <vector>

#include "lab/sim/server/reference_store.h"

namespace quorate::storesim {
namespace {

std::string describe_event(const LeaseEvent& event) {
  static constexpr const char* kNames[] = {"granted", "kept alive", "revoked", "not found"};
  return std::string{kNames[static_cast<std::size_t>(event.kind)]} + " @" +
         std::to_string(micros(event.call)) + ".." +
         (event.back == kNever ? "?" : std::to_string(micros(event.back))) +
         (event.ttl_seconds != 0 ? " for " + std::to_string(event.ttl_seconds) + " s" : "");
}

// The history of one lease.
class Lease {
 public:
  Lease(std::int64_t id, const LeaseRules& rules) : id_(id), rules_(rules) {}

  void add(const LeaseEvent& event) {
    switch (event.kind) {
      case LeaseEvent::Kind::kGrant:
      case LeaseEvent::Kind::kKeepAlive:
        if (event.back != kNever) {
          promises_.push_back(event);
        }
        break;
      case LeaseEvent::Kind::kRevoke:
        revoked_ = std::min(revoked_, event.call);
        if (event.back != kNever) {
          gone_ = std::min(gone_, event.back);
        }
        break;
      case LeaseEvent::Kind::kNotFound:
        absences_.push_back(event);
        break;
    }
  }
  void ended(std::int64_t revision, Instant seen) {
    gone_ = std::min(gone_, seen);
    ends_.emplace_back(revision, seen);
  }

  [[nodiscard]] std::string check() const {
    if (ends_.size() > 1) {
      return text("ended twice, at revisions " + std::to_string(ends_[0].first) + " and " +
                  std::to_string(ends_[1].first));
    }
    for (const auto& [revision, seen] : ends_) {
      for (const LeaseEvent& promise : promises_) {
        if (revoked_ > seen && promise.call <= seen && seen < promised(promise)) {
          return text("ended early, with revision " + std::to_string(revision) + " @" +
                      std::to_string(micros(seen)) + "; it was " + describe_event(promise));
        }
      }
    }
    for (const LeaseEvent& absence : absences_) {
      for (const LeaseEvent& promise : promises_) {
        if (revoked_ > absence.back && promise.back < absence.call &&
            absence.back < promised(promise)) {
          return text(describe_event(absence) + ", although it was " + describe_event(promise));
        }
      }
    }
    return came_back();
  }

 private:
  [[nodiscard]] std::string text(const std::string& what) const {
    return "lease " + std::to_string(id_) + " " + what;
  }
  [[nodiscard]] Instant promised(const LeaseEvent& promise) const {
    const std::int64_t whole = promise.ttl_seconds * 1'000'000;
    return promise.call + Duration{whole - promise.ttl_seconds * rules_.drift_ppm};
  }
  [[nodiscard]] std::string came_back() const {
    Instant gone = gone_;
    for (const LeaseEvent& absence : absences_) {
      gone = std::min(gone, absence.back);
    }
    for (const LeaseEvent& promise : promises_) {
      // A grant creates the lease, so an earlier answer "lease not found" does not contradict it.
      const bool first = promise.kind == LeaseEvent::Kind::kGrant;
      if (!first && promise.call > gone) {
        return text("had ended @" + std::to_string(micros(gone)) + ", and then " +
                    describe_event(promise));
      }
    }
    return {};
  }

  std::int64_t id_;
  const LeaseRules& rules_;
  std::vector<LeaseEvent> promises_;
  std::vector<LeaseEvent> absences_;
  std::vector<std::pair<std::int64_t, Instant>> ends_;
  Instant revoked_ = kNever;  // when a client first requested to revoke the lease
  Instant gone_ = kNever;     // from this time on, the lease certainly does not exist
};

// Checks that no key was attached to a lease after its end.
std::string check_attachments(std::span<const Operation> history,
                              const std::map<std::int64_t, std::int64_t>& ends) {
  std::map<std::int64_t, std::int64_t> end_of;
  for (const auto& [revision, lease] : ends) {
    end_of.emplace(lease, revision);
  }
  for (const Operation& operation : history) {
    if (operation.back == kNever) {
      continue;
    }
    for (const Step& step :
         operation.result.succeeded ? operation.request.then : operation.request.otherwise) {
      const auto end = end_of.find(step.lease);
      if (step.lease != 0 && end != end_of.end() && end->second < operation.result.revision) {
        return "lease " + std::to_string(step.lease) + " ended with revision " +
               std::to_string(end->second) + ", and then: " + describe(operation);
      }
    }
  }
  return {};
}

}  // namespace

std::string check_leases(std::span<const LeaseEvent> events, std::span<const Operation> history,
                         const Ledger& ledger, const std::map<std::int64_t, std::int64_t>& ends,
                         const LeaseRules& rules) {
  std::map<std::int64_t, Lease> leases;
  for (const LeaseEvent& event : events) {
    leases.try_emplace(event.id, event.id, rules).first->second.add(event);
  }
  for (const auto& [revision, lease] : ends) {
    leases.try_emplace(lease, lease, rules)
        .first->second.ended(revision, ledger.find(revision)->seen);
  }
  for (const auto& [id, lease] : leases) {
    if (std::string wrong = lease.check(); !wrong.empty()) {
      return wrong;
    }
  }
  return check_attachments(history, ends);
}

std::string key_on_a_lease(const Ledger& ledger) {
  ReferenceStore last;
  for (const auto& [revision, what] : ledger.revisions()) {
    last.apply(what.changes);
  }
  for (const auto& [key, pair] : last.pairs()) {
    if (pair.lease != 0) {
      return describe(pair);
    }
  }
  return {};
}

}  // namespace quorate::storesim
