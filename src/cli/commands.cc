#include "cli/commands.h"

namespace quorate::cli {

const Program& quorate_program() {
  static const Program kProgram{
      .name = "quorate",
      .about = "Quorate: consensus for C++.",
      .examples =
          R"(  quorate serve                run a server for etcd's clients on port 2379
  quorate ctl put key value    store a key, as with etcdctl
)",
      .commands =
          {
              add_log_command,
              add_serve_command,
              add_ctl_command,
              add_snapshot_command,
              add_members_command,
              add_cert_command,
              add_version_command,
          },
  };
  return kProgram;
}

}  // namespace quorate::cli
