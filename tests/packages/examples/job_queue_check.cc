// usage: job_queue_check FOLDER          runs the conformance suite on examples/job_queue
//        job_queue_check ADDRESS...      acts as a worker that is late
//
// The worker takes one job for a second, and prints it. After a line of input, it acknowledges the
// job, and prints whether the queue has accepted this.
#pragma GCC diagnostic ignored "-Wreturn-type"  // only main() may omit its last `return`
#define main example_main
#include "../../../examples/job_queue/job_queue.cc"
#undef main

#include "check.h"

template <class Command>
std::string at(std::chrono::seconds time, const Command& command) {
  return quorate::encode_command<Queue>(command, quorate::Timestamp{time});
}

int main(int argc, char** argv) {
  if (argc == 2) {
    // The timer of the second job starts before the suite's snapshot, and expires after it.
    return run_suite(
        {[](const std::string&) { return quorate::typed_machine<Queue>(); },
         {at(1s, Enqueue{"a"}), at(2s, Enqueue{"b"}), at(3s, Take{9s}), at(4s, Take{2s}),
          at(3s, Acknowledge{1}), at(8s, Acknowledge{2}), at(9s, Take{1s}), at(9s, Take{1s})},
         argv[1]});
  }
  const quorate::Client<Queue> queue{{argv + 1, argv + argc}, {.timeout = 60s}};
  const TakenJob taken = queue.propose(Take{1s}).get()->value();
  std::cout << taken.job << std::endl;
  std::cin.get();
  std::cout << (*queue.propose(Acknowledge{taken.ticket}).get() ? "in time" : "late") << std::endl;
}
