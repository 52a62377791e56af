// Network: the links between the simulated machines, and the streams that use them. Each direction
// between two machines is a link with its own latency and bandwidth. A link can be cut.
//
// Streams behave like TCP connections on a bad network. Data on a cut link waits, and arrives some
// time after the link was repaired, as if TCP had sent it again. Neither side is notified. A
// connection attempt over a cut link fails after half a minute. A stream ends only when it is
// closed or reset, or when a process ends.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "env/actor.h"
#include "env/sim/event_queue.h"
#include "env/sim/latency.h"
#include "env/sim/simulated_actor.h"

namespace quorate::simenv {

class Machine;
class StreamEnd;
class Port;

// The link from one machine to another, in one direction.
struct Link {
  Latency latency{Duration{100}, Duration{800}, 2000};
  Duration delay{0};           // the longest additional latency, which a fault has caused
  double bytes_per_us = 1000;  // 0: unlimited
  std::uint32_t cuts = 0;      // the number of active faults that cut the link
  Instant free_at;             // the time at which all previous data has been sent
  Instant black_hole_at = Instant::min();  // when a black hole last broke the link's streams

  Duration draw_latency(Random& random) const {
    const Duration usual = latency.draw(random);
    return delay == Duration{0} ? usual : usual + random.between(delay / 2, delay);
  }
};

class Network {
 public:
  // The buffer size of a stream, in the operating systems of both machines together. If the buffers
  // are full, the sender has to wait.
  static constexpr std::size_t kWindow = std::size_t{256} << 10U;

  Network(EventQueue& event_queue, std::uint64_t seed);
  Network(const Network&) = delete;
  Network& operator=(const Network&) = delete;

  // ---- For tests and faults

  Link& link(const Machine& from, const Machine& to);
  // Cuts the link, and repairs it. After several calls of cut(), the link works again after the
  // same number of calls of restore_link().
  void cut(const Machine& from, const Machine& to);
  void restore_link(const Machine& from, const Machine& to);
  [[nodiscard]] bool open(const Machine& from, const Machine& to);
  // Cuts all links of the machine, in both directions.
  void isolate(const Machine& machine);
  // Repairs all links.
  void heal();
  // Resets all streams between the two machines. Both sides receive an error.
  void reset(const Machine& a, const Machine& b);
  // Loses all later data of the existing streams between the two machines, and notifies neither of
  // them. New streams work.
  void black_hole(const Machine& a, const Machine& b);
  // Returns the number of open streams between the two machines.
  [[nodiscard]] std::size_t streams(const Machine& a, const Machine& b);
  // Adds another name under which the machine can be reached.
  void add_name(const std::string& name, Machine& machine) { names_[name] = &machine; }

  // ---- Functions for actors and machines

  std::unique_ptr<env::Stream> connect(const std::shared_ptr<SimulatedActor>& actor,
                                       const env::Address& to);
  Result<std::unique_ptr<env::Listener>> listen(const std::shared_ptr<SimulatedActor>& actor,
                                                const env::Address& at, env::Actor::Accept accept);
  // Closes the remaining streams of an actor.
  void actor_ended(const SimulatedActor& actor);
  // Removes the streams of a machine that has lost power. The peers are not notified.
  void vanish(const Machine& machine);
  // Closes the streams of a process that has ended.
  void close_all(const Machine& machine);

  // ---- Functions for streams

  EventQueue& event_queue() { return event_queue_; }
  Random& random() { return random_; }
  [[nodiscard]] Machine* find(const std::string& host, Machine& from) const;
  // Returns a port of the machine on which no actor listens.
  std::uint16_t free_port(const Machine& machine);
  [[nodiscard]] std::shared_ptr<Port> port(const Machine& machine, std::uint16_t number) const;
  void add(const std::shared_ptr<StreamEnd>& end);
  // Reserves time on the link for this data, and returns the time at which it arrives.
  Instant arrival(const Machine& from, const Machine& to, std::size_t bytes);
  // Registers a stream with data for a cut link. mended() calls try_again() of this stream.
  void wait_for_link(std::shared_ptr<StreamEnd> end) { stalled_.push_back(std::move(end)); }
  // Calls try_again() of the streams that wait for a link.
  void mended();

 private:
  std::vector<std::shared_ptr<StreamEnd>> ends();

  EventQueue& event_queue_;
  Random random_;
  std::map<std::pair<std::size_t, std::size_t>, Link> links_;
  std::map<std::string, Machine*> names_;
  std::map<std::pair<std::size_t, std::uint16_t>, std::weak_ptr<Port>> ports_;
  std::uint16_t next_port_ = 40'000;
  std::vector<std::weak_ptr<StreamEnd>> ends_;  // in the order of their creation
  std::vector<std::shared_ptr<StreamEnd>> stalled_;
};

}  // namespace quorate::simenv
