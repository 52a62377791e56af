#include "runtime/peers/peer_requests.h"

#include <algorithm>
#include <vector>

namespace quorate {

std::uint64_t SentRequests::add(NodeId to, GroupId group, Instant deadline, bool repeatable,
                                Done done) {
  deadline_ = requests_.empty() ? deadline : std::min(deadline_, deadline);
  requests_.emplace(++last_, SentRequest{to, group, deadline, repeatable, std::move(done)});
  return last_;
}

void SentRequests::end(NodeId from, std::uint64_t number, Outcome outcome) {
  const auto found = requests_.find(number);
  if (found != requests_.end() && found->second.to == from) {
    const Done done = std::move(found->second.done);
    requests_.erase(found);
    done(std::move(outcome));
  }
}

template <class Matches>
void SentRequests::end_all(const Outcome& outcome, Matches matches) {
  std::vector<Done> ended;
  for (auto at = requests_.begin(); at != requests_.end();) {
    if (matches(at->second)) {
      ended.push_back(std::move(at->second.done));
      at = requests_.erase(at);
    } else {
      ++at;
    }
  }
  for (const Done& done : ended) {
    done(outcome);
  }
}

void SentRequests::on_connection_lost(NodeId to) {
  for (auto& [number, sent] : requests_) {
    sent.has_lost_contact |= sent.to == to;
  }
  end_all(refused(Refusal::kNotReady, "the connection was lost"),
          [to](const SentRequest& sent) { return sent.repeatable && sent.to == to; });
  end_requests_to_failed_leaders();
}

void SentRequests::on_leader_silent(GroupId group, NodeId leader) {
  for (auto& [number, sent] : requests_) {
    sent.has_lost_contact |= sent.group == group && sent.to == leader;
  }
}

void SentRequests::on_leader_change(GroupId group, NodeId leader) {
  for (auto& [number, sent] : requests_) {
    if (sent.group == group && leader != kNoNode) {
      sent.is_leader_replaced = sent.to != leader;
    }
  }
  end_all(refused(Refusal::kNotReady, "the group has another leader"),
          [group](const SentRequest& sent) { return sent.repeatable && sent.group == group; });
  end_requests_to_failed_leaders();
}

void SentRequests::end_requests_to_failed_leaders() {
  end_all(unknown("the request was sent to a leader that has failed before it responded"),
          [](const SentRequest& sent) { return sent.has_lost_contact && sent.is_leader_replaced; });
}

void SentRequests::abandon(const std::string& why) {
  end_all(unknown("the request was sent to another member, but " + why),
          [](const SentRequest& /*sent*/) { return true; });
}

void SentRequests::expire(Instant now) {
  deadline_ = kNever;
  end_all(unknown("the request was sent to another member, and no response arrived in time"),
          [this, now](const SentRequest& sent) {
            const bool late = sent.deadline <= now;
            if (!late) {
              deadline_ = std::min(deadline_, sent.deadline);
            }
            return late;
          });
}

}  // namespace quorate
