// WaitCounts: limits the waiting queries of each identity at a client port. The node repeats such a
// query after each batch of commands, so unlimited waits would slow down all writes.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "quorate/types.h"

namespace quorate {

class WaitCounts {
 public:
  static constexpr std::size_t kMaxInGroup = 1000;
  static constexpr std::size_t kMaxInAllGroups = 10'000;

  struct Waiter {
    std::string client;
    GroupId group;
  };

  // Counts a wait, or returns nullopt if this client has too many.
  std::optional<Waiter> begin(std::string_view client, GroupId group) {
    Waiter waiter{std::string{client}, group};
    Counts& counts = by_client_[waiter.client];
    if (counts.total >= kMaxInAllGroups || counts.by_group[group] >= kMaxInGroup) {
      return std::nullopt;
    }
    ++counts.total;
    ++counts.by_group[group];
    return waiter;
  }

  void end(const Waiter& waiter) {
    Counts& counts = by_client_.at(waiter.client);
    if (--counts.by_group.at(waiter.group) == 0) {
      counts.by_group.erase(waiter.group);
    }
    if (--counts.total == 0) {
      by_client_.erase(waiter.client);
    }
  }

 private:
  struct Counts {
    std::size_t total = 0;
    std::map<GroupId, std::size_t> by_group;
  };
  std::map<std::string, Counts> by_client_;
};

}  // namespace quorate
