// The state machine of the job queue, which the program and its test share.
#pragma once

#include <quorate/typed.h>

#include <deque>
#include <map>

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
