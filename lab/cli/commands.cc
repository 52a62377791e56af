#include "lab/cli/commands.h"

namespace quorate::cli {

const Program& lab_program() {
  static const Program kProgram{
      .name = "quorate-lab",
      .about = "Simulates, tests and measures Quorate.",
      .examples =
          R"(  quorate-lab demo                            show how a cluster survives the crash of its leader
  quorate-lab play                            crash nodes and cut links yourself, in a browser
  quorate-lab sim --seed 7                    simulate a cluster with failures
  quorate-lab sim --seeds 1..500 --jobs 2     simulate 500 of them; print how to repeat one that fails
  quorate-lab bench node                      measure the runtime on this machine
)",
      .commands =
          {
              add_demo_command,
              add_play_command,
              add_sim_command,
              add_lab_command,
              add_store_trial_command,
              add_check_command,
              add_timeline_command,
              add_bench_command,
              add_bench_member_command,
          },
  };
  return kProgram;
}

}  // namespace quorate::cli
