// HistoryRecorder: records the history of the store, and compares the members. It watches all keys
// at each member from the first revision on, and often requests the hash of the store. If a
// connection is lost, it watches from the first revision again.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"

namespace quorate::livestore {

class HistoryRecorder {
 public:
  explicit HistoryRecorder(storesim::ClientEnvironment& environment)
      : environment_(environment), sources_(environment.members()) {}
  void begin();

  [[nodiscard]] const storesim::Ledger& ledger() const { return ledger_; }
  // Returns a description of the first difference between the members, or an empty string.
  [[nodiscard]] const std::string& wrong() const { return wrong_; }
  // Returns whether these members have all known revisions, and the same hash at the last one.
  [[nodiscard]] bool agree(const std::set<std::size_t>& members) const;

 private:
  struct Source {
    std::shared_ptr<storesim::Exchange> exchange;
    std::int64_t first = 1;  // the first revision that is not compacted
    std::int64_t next = 1;   // the next revision that the watch will return
  };

  void tick();
  void watch(std::size_t member, storesim::MemberConnection& connection);
  void on_message(std::size_t member, std::string_view message);
  void request_hash(std::size_t member, storesim::MemberConnection& connection);
  void note(const std::string& wrong);

  storesim::ClientEnvironment& environment_;
  storesim::Ledger ledger_;
  std::string wrong_;
  std::vector<Source> sources_;
  // The members that have returned a hash, by revision and compacted revision.
  std::map<std::pair<std::int64_t, std::int64_t>, std::set<std::size_t>> hashed_;
};

}  // namespace quorate::livestore
