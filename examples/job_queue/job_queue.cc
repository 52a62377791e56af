// A job queue. Programs on any machine enqueue jobs. A worker takes a job for a limited time, and
// acknowledges it when it is done. If this time passes, the job goes back to the queue.
//
//     job_queue serve DIRECTORY ADDRESS [--new] --clients CLIENT_ADDRESS MEMBER...
//     job_queue enqueue CLIENT_ADDRESS...    enqueues each line of standard input
//     job_queue work CLIENT_ADDRESS...       prints each job that it has done
#include <quorate/client.h>
#include <unistd.h>

#include <deque>
#include <iostream>
#include <map>

using namespace std::chrono_literals;

struct Enqueue {
  std::string job;
};
struct Take {
  std::chrono::milliseconds time_limit;
};
struct Acknowledge {
  std::uint64_t ticket;
};
struct Expire {
  static constexpr bool kInternal = true;  // only the timer sends it, and clients cannot
  std::uint64_t ticket;
};
struct IsEmpty {};
struct TakenJob {
  std::uint64_t ticket;  // differs each time the job is taken
  std::string job;
};

struct Queue {
  using Commands = quorate::Commands<Enqueue, Take, Acknowledge, Expire, IsEmpty>;
  std::deque<std::string> waiting;
  std::map<std::uint64_t, std::string> taken;  // by ticket
  std::uint64_t tickets = 0;

  void apply(Enqueue enqueue) { waiting.push_back(std::move(enqueue.job)); }
  std::optional<TakenJob> apply(Take take, quorate::Timers<Queue>& timers) {
    if (waiting.empty()) {
      return std::nullopt;
    }
    taken[++tickets] = std::move(waiting.front());
    waiting.pop_front();
    timers.start(take.time_limit, Expire{tickets});
    return TakenJob{tickets, taken[tickets]};
  }
  // Returns false if the time limit has passed. The job has then gone back to the queue.
  bool apply(Acknowledge done) { return taken.erase(done.ticket) > 0; }
  void apply(Expire late) {
    if (auto job = taken.extract(late.ticket)) {
      waiting.push_front(std::move(job.mapped()));
    }
  }
  bool apply(IsEmpty /*query*/) const { return waiting.empty(); }
};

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
  const quorate::Client<Queue> queue{{argv + 2, argv + argc}, {.deadline = 60s}};
  for (std::string job; role == "enqueue" && std::getline(std::cin, job);) {
    if (const auto enqueued = queue.call(Enqueue{job}).get(); !enqueued) {
      return fail(describe(enqueued.outcome));
    }
  }
  while (role == "work") {
    const auto taken = queue.call(Take{2s}).get();
    if (!taken) {
      return fail(describe(taken.outcome));
    }
    if (!*taken) {
      queue.wait_for_change(IsEmpty{}, true).wait();  // after a failure, Take reports the reason
    } else if (queue.call(Acknowledge{(*taken)->ticket}).get().value == true) {
      std::cout << (*taken)->job << std::endl;
    }
  }
}
