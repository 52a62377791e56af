// MemberReplacements: replaces members one after another, as an operator does. It adds a member,
// starts it with an empty disk, promotes it if it is a learner, and removes an old member, which
// must then stop by itself.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "lab/sim/server/client_environment.h"
#include "quorate/types.h"
#include "server/grpc/status.h"

namespace quorate::storesim {

struct MemberMachine {
  NodeId member;
  std::string machine;
};

class MemberReplacements {
 public:
  struct Counts {
    std::size_t added = 0;
    std::size_t promoted = 0;
    std::size_t removed = 0;
    std::size_t refused = 0;  // a member was not connected or not ready, so the request is repeated
  };
  // Functions that start and stop machines.
  struct MachineControl {
    std::function<void(const MemberMachine& place)> start;  // starts with an empty disk
    std::function<void(const MemberMachine& place)> will_remove;
    // Switches the machine off forever if its member has stopped, or cannot learn of its removal.
    // Returns whether the machine is off.
    std::function<bool(const MemberMachine& place)> end;
    bool uses_tls = false;
  };

  // `places` lists the members and their machines. This class updates the list.
  MemberReplacements(ClientEnvironment& environment, std::vector<MemberMachine>& places,
                     MachineControl machine_control)
      : environment_(environment), places_(places), machine_control_(std::move(machine_control)) {}
  void begin();
  // Begins no further replacement.
  void wind_down() { winding_down_ = true; }
  [[nodiscard]] bool idle() const { return !busy_; }
  // Returns the machine whose member was removed and has not stopped yet, or an empty name.
  [[nodiscard]] const std::string& leaving() const { return leaving_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  using Answered = std::function<void(Fate, const rpc::Status&, const std::string& answer)>;

  void soon(std::function<void()> what);
  // Sends a request to a random member, and calls `answered` exactly once. If the member is down,
  // the fate is kRefused.
  void ask(const std::string& path, const google::protobuf::MessageLite& request,
           Answered answered);
  void add();
  void look_for(const std::string& machine);
  void added(NodeId member, const std::string& machine);
  void promote();
  void remove();
  void wait_for_end();

  ClientEnvironment& environment_;
  std::vector<MemberMachine>& places_;
  MachineControl machine_control_;
  Counts counts_;
  MemberMachine new_;
  MemberMachine old_;
  std::string leaving_;
  std::size_t machines_ = 0;  // the number of machines that have ever existed
  bool learns_ = false;
  bool busy_ = false;
  bool winding_down_ = false;
};

}  // namespace quorate::storesim
