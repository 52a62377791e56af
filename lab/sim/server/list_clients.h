// ListClients: clients that read many keys, as Kubernetes does. They list in pages, count and
// stream, and often read their answers slowly. Each answer enters the history of the KeyClients.
#pragma once

#include <cstddef>

#include "lab/sim/server/client_environment.h"
#include "lab/sim/server/history.h"
#include "lab/sim/server/key_clients.h"

namespace quorate::storesim {

class ListClients {
 public:
  struct Counts {
    std::size_t later_pages = 0;
    std::size_t counts = 0;
    std::size_t streams = 0;
    std::size_t overtaken = 0;  // complete answers whose revision a client has compacted meanwhile
  };

  ListClients(ClientEnvironment& environment, KeyClients& keys)
      : environment_(environment), keys_(keys) {}
  void begin();
  void wind_down() { winding_down_ = true; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  Step draw_list();
  void schedule_list(std::size_t client);
  void read(std::size_t client, std::size_t member, const Step& step);
  void on_result(std::size_t client, std::size_t member, Step step, const OperationResult& result);

  ClientEnvironment& environment_;
  KeyClients& keys_;
  Counts counts_;
  bool winding_down_ = false;
};

}  // namespace quorate::storesim
