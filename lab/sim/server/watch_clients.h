// WatchClients: clients that watch keys. Sometimes they lose their connection, cancel, stop
// reading, or lose events to a compaction. Then they resume at any member, after the last revision
// that they have received. Some streams carry a second watch for a while.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"
#include "lab/sim/server/key_clients.h"

namespace quorate::storesim {

class WatchClients {
 public:
  struct Counts {
    std::size_t events = 0;
    std::size_t begun = 0;
    std::size_t resumed = 0;
    std::size_t from_the_past = 0;
    std::size_t canceled = 0;  // watches that a compaction has canceled
    std::size_t progress = 0;
    std::size_t fragments = 0;
    std::size_t stalled = 0;
    std::size_t turned_away = 0;  // watches that were refused because of their token
  };

  WatchClients(ClientEnvironment& environment, std::size_t clients, const KeyClients& keys);
  void begin();
  // From now on, the clients only receive events, and resume if their watch has ended.
  void wind_down();
  // Returns whether all watches are open and have received all events up to this revision. Requests
  // a progress notification for the others.
  bool have_all_up_to(std::int64_t revision);
  // Ends all watches. The checker expects that the open ones have received all events.
  void finish();
  // Returns the greatest revision that any of these clients has received.
  [[nodiscard]] std::int64_t newest() const { return newest_heard_; }
  [[nodiscard]] const std::vector<Watch>& watches() const { return watches_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  static constexpr std::size_t kNoWatch = ~std::size_t{0};

  struct Client {
    Watch what;             // the range and the filters
    std::int64_t next = 0;  // the revision at which to resume; 0: the present one
    std::size_t current = kNoWatch;
    std::size_t second = kNoWatch;      // another watch of the same stream
    std::vector<WatchEvent> fragments;  // the events of an incomplete answer
    bool stalls = false;
    std::shared_ptr<Exchange> exchange;
  };

  void tick(std::size_t client);
  void disturb(Client& client);
  void resume(std::size_t client);
  void create(Client& client, const Watch& watch, std::int64_t id);
  void add_second_watch(Client& client);
  [[nodiscard]] bool has_second_watch(const Client& client) const;
  void on_message(Client& client, std::string_view message);
  void on_answer(Client& client, WatchAnswer answer);

  ClientEnvironment& environment_;
  const KeyClients& keys_;
  std::vector<Client> clients_;
  std::vector<Watch> watches_;
  Counts counts_;
  std::int64_t newest_heard_ = 0;
  bool winding_down_ = false;
};

}  // namespace quorate::storesim
