// Tests the queue in the simulator (docs/library/testing.md).
#include <quorate/testing.h>

#include <set>

#include "queue.h"

using namespace std::chrono_literals;

bool a_late_job_returns_although_the_leader_crashes() {
  quorate::testing::Cluster<Queue> cluster;
  cluster.propose(Enqueue{"print"});
  const TakenJob taken = cluster.propose(Take{1h})->value();
  cluster.crash(cluster.leader());
  cluster.advance(61min);
  const bool is_in_time = *cluster.propose(Acknowledge{taken.ticket});
  return !is_in_time && cluster.propose(Take{1h})->value().job == "print";
}

bool has_each_job_once(const Queue& queue) {
  std::set<std::string> jobs{queue.waiting.begin(), queue.waiting.end()};
  for (const auto& [ticket, job] : queue.taken) {
    jobs.insert(job);
  }
  return jobs.size() == queue.waiting.size() + queue.taken.size();
}

quorate::testing::Report no_fault_doubles_a_job() {
  quorate::testing::RandomTest<Queue> test;
  test.generate([](auto& random) { return Enqueue{std::to_string(random.between(0, INT64_MAX))}; });
  test.generate([](auto& random) { return Take{random.between(100ms, 2s)}; });
  test.generate([](auto& random, const Queue& queue) {
    return Acknowledge{queue.taken.empty() ? queue.tickets : random.pick(queue.taken).first};
  });
  test.generate([](auto&) { return IsEmpty{}; });
  test.invariant("each job exists once", has_each_job_once);
  return test.run();
}

int main() {
  return a_late_job_returns_although_the_leader_crashes() && no_fault_doubles_a_job() ? 0 : 1;
}
