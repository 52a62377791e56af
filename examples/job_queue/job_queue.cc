// A job queue. Programs on any machine enqueue jobs. A worker takes a job for a limited time, and
// acknowledges it when it is done. If this time passes, the job goes back to the queue.
//
//     job_queue serve DIRECTORY ADDRESS [--new] --clients CLIENT_ADDRESS MEMBER...
//     job_queue enqueue CLIENT_ADDRESS...    enqueues each line of standard input
//     job_queue work CLIENT_ADDRESS...       prints each job that it has done
#include <quorate/client.h>
#include <unistd.h>

#include <iostream>

#include "queue.h"

using namespace std::chrono_literals;

int fail(const std::string& why) {
  std::cerr << why << '\n';
  return 1;
}

int main(int argc, char** argv) {
  const std::string role = argc > 2 ? argv[1] : "";
  if (role == "serve") {
    const auto queue = quorate::open<Queue>(quorate::options_from_arguments(argc - 1, argv + 1));
    return queue ? ::pause() : fail(queue.error().message);
  }
  if (role != "enqueue" && role != "work") {
    return fail("usage: job_queue serve OPTION... | enqueue ADDRESS... | work ADDRESS...");
  }
  const quorate::Client<Queue> queue{{argv + 2, argv + argc}, {.timeout = 60s}};
  for (std::string job; role == "enqueue" && std::getline(std::cin, job);) {
    if (const auto enqueued = queue.propose(Enqueue{job}).get(); !enqueued) {
      return fail(describe(enqueued.outcome));
    }
  }
  while (role == "work") {
    const auto taken = queue.propose(Take{2s}).get();
    if (!taken) {
      return fail(describe(taken.outcome));
    }
    if (!*taken) {
      queue.wait_for_change(IsEmpty{}, true).wait();  // after a failure, Take reports the reason
    } else if (queue.propose(Acknowledge{(*taken)->ticket}).get().value == true) {
      std::cout << (*taken)->job << std::endl;
    }
  }
}
