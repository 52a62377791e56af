// For tests: a simulated network. Its nodes, actors and streams run in virtual time, one event
// after another. The network can delay, split, corrupt, drop and throttle what the streams send.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/random.h"
#include "env/env.h"

namespace quorate::net::testing {

class World;

// One end of a simulated connection.
class WorldStream final : public env::Stream {
 public:
  struct End;  // exists until all bytes in transit have been delivered

  WorldStream(World& world, std::shared_ptr<End> end) : world_(world), end_(std::move(end)) {}
  ~WorldStream() override;
  void listen(env::StreamEvents& events) override;
  void send(std::span<const Bytes> parts) override;
  [[nodiscard]] std::size_t unsent() const override;
  [[nodiscard]] std::string peer() const override;
  void want(bool more) override;

 private:
  World& world_;
  std::shared_ptr<End> end_;
};

struct WorldStream::End {
  std::string peer;
  env::StreamEvents* events = nullptr;
  std::weak_ptr<End> other;
  bool open = false;
  bool want = true;
  std::string unsent;
  std::string unread;
  bool sending = false;
};

class World {
 public:
  Duration latency = std::chrono::microseconds{100};
  // The maximum number of bytes that a stream delivers in one event.
  std::size_t piece = 64UL << 10U;
  std::uint64_t bytes_per_second = 1U << 30U;  // the speed of each stream
  // The size of the kernel's send buffer. Its bytes count as sent, but are still in transit.
  std::size_t kernel = 0;
  // If true, the network drops everything, and no node notices that a connection was closed.
  bool drops_data = false;
  std::size_t flip_at = ~std::size_t{0};  // the byte that is corrupted, counted over all streams
  std::size_t delivered = 0;
  std::size_t connects = 0;

  [[nodiscard]] Instant now() const { return now_; }
  void at(Instant time, std::function<void()> what) {
    scheduled_.emplace(std::pair{std::max(time, now_), ++sequence_}, std::move(what));
  }
  void after(Duration delay, std::function<void()> what) { at(now_ + delay, std::move(what)); }
  void run_for(Duration time) {
    const Instant end = now_ + time;
    while (!scheduled_.empty() && scheduled_.begin()->first.first <= end) {
      step();
    }
    now_ = end;
  }
  // Lets time pass without running any event, as if the machine were suspended.
  void suspend(Duration time) { now_ += time; }
  // Runs events until the condition holds. Returns false if it does not hold within a virtual
  // minute.
  bool run_until(const std::function<bool()>& so) {
    const Instant end = now_ + std::chrono::minutes{1};
    while (!so()) {
      if (scheduled_.empty() || scheduled_.begin()->first.first > end) {
        return false;
      }
      step();
    }
    return true;
  }

  std::map<std::uint16_t, env::Actor::Accept> listeners;
  std::string calling_host = "caller";  // the host from which new connections come

  std::unique_ptr<env::Stream> connect(const env::Address& to) {
    ++connects;
    auto near = std::make_shared<WorldStream::End>();
    near->peer = env::describe(to);
    after(latency, [this, near, to, host = calling_host] {
      const auto listener = listeners.find(to.port);
      if (near->events == nullptr || drops_data) {
        return;
      }
      if (listener == listeners.end()) {
        close(near, "cannot connect to " + near->peer + ": Connection refused");
        return;
      }
      auto far = std::make_shared<WorldStream::End>();
      far->peer = host + ":" + std::to_string(connects);
      far->other = near;
      near->other = far;
      near->open = far->open = true;
      const env::Actor::Accept accept = listener->second;
      accept(std::make_unique<WorldStream>(*this, far));
      if (near->events != nullptr) {
        near->events->opened();
      }
    });
    return std::make_unique<WorldStream>(*this, near);
  }

  void close(const std::shared_ptr<WorldStream::End>& end, const std::string& why) {
    if (end->events != nullptr) {
      end->open = false;
      std::exchange(end->events, nullptr)->closed(Error{ErrorCode::kIo, why});
    }
  }

  // Transmits the output in pieces, at the speed of the stream.
  void transmit(const std::shared_ptr<WorldStream::End>& from) {
    if (from->sending || from->unsent.empty() || !from->open) {
      return;
    }
    const std::size_t size = std::min(piece, from->unsent.size());
    from->sending = true;
    after(Duration{static_cast<std::int64_t>(size * 1'000'000 / bytes_per_second)}, [=, this] {
      from->sending = false;
      // Bytes that were sent before the stream was closed are still transmitted.
      std::string bytes = from->unsent.substr(0, size);
      from->unsent.erase(0, size);
      after(latency, [=, this] { deliver(from->other, bytes); });
      transmit(from);
      if (from->unsent.empty() && from->events != nullptr) {
        from->events->drained();
      }
    });
  }

  void deliver(const std::weak_ptr<WorldStream::End>& to, std::string bytes) {
    const std::size_t start = std::exchange(delivered, delivered + bytes.size());
    if (flip_at >= start && flip_at < delivered) {
      bytes[flip_at - start] = static_cast<char>(bytes[flip_at - start] ^ 0x20);
    }
    const auto end = to.lock();
    if (!end || drops_data) {
      return;
    }
    end->unread += bytes;
    hand_over(end);
  }

  static void hand_over(const std::shared_ptr<WorldStream::End>& end) {
    if (end->want && end->events != nullptr && !end->unread.empty()) {
      const std::string bytes = std::exchange(end->unread, {});
      end->events->received(bytes);
    }
  }

 private:
  void step() {
    const auto next = scheduled_.begin();
    now_ = std::max(now_, next->first.first);
    const auto what = std::move(next->second);
    scheduled_.erase(next);
    what();
  }

  Instant now_ = instant(1'000'000);
  std::uint64_t sequence_ = 0;
  std::map<std::pair<Instant, std::uint64_t>, std::function<void()>> scheduled_;
};

inline WorldStream::~WorldStream() {
  end_->events = nullptr;
  // The close arrives after the bytes that were sent before it.
  world_.after(world_.latency + Duration{1}, [&world = world_, end = end_] {
    world.after(world.latency, [&world, end] {
      end->open = false;
      if (const auto other = end->other.lock(); other && !world.drops_data) {
        world.close(other, other->peer + " closed the connection");
      }
    });
  });
}
inline void WorldStream::listen(env::StreamEvents& events) { end_->events = &events; }
inline void WorldStream::send(std::span<const Bytes> parts) {
  for (const Bytes& part : parts) {
    end_->unsent += part.text();
  }
  world_.transmit(end_);
}
inline std::size_t WorldStream::unsent() const {
  return end_->unsent.size() - std::min(end_->unsent.size(), world_.kernel);
}
inline std::string WorldStream::peer() const { return end_->peer; }
inline void WorldStream::want(bool more) {
  end_->want = more;
  world_.after(Duration{0}, [end = end_] { World::hand_over(end); });
}

class WorldActor final : public env::Actor {
 public:
  WorldActor(World& world, Work work) : world_(world), work_(std::move(work)) {}
  ~WorldActor() override { end({}); }
  void end(const Work& last) override {
    *alive_ = false;
    if (last) {
      last();
    }
  }

  void wake() override { call_at(world_.now()); }
  void alarm(Instant at) override {
    alarm_ = at;
    if (at != kNever) {
      world_.at(at, [this, at, alive = alive_] {
        if (*alive && alarm_ == at) {
          alarm_ = kNever;
          work_();
        }
      });
    }
  }
  std::unique_ptr<env::Stream> connect(const env::Address& to) override {
    return world_.connect(to);
  }
  Result<std::unique_ptr<env::Listener>> listen(const env::Address& at, Accept accept) override {
    struct Open final : env::Listener {
      Open(World& world, env::Address at) : world_(world), at_(std::move(at)) {}
      ~Open() override { world_.listeners.erase(at_.port); }
      [[nodiscard]] env::Address address() const override { return at_; }
      World& world_;
      env::Address at_;
    };
    world_.listeners[at.port] = std::move(accept);
    return std::unique_ptr<env::Listener>{std::make_unique<Open>(world_, at)};
  }

 private:
  void call_at(Instant time) {
    if (!std::exchange(woken_, true)) {
      world_.at(time, [this, alive = alive_] {
        if (*alive) {
          woken_ = false;
          work_();
        }
      });
    }
  }

  World& world_;
  Work work_;
  bool woken_ = false;
  Instant alarm_ = kNever;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

class WorldEnv final : public env::Env {
 public:
  explicit WorldEnv(World& world) : world_(world) {}
  env::Files& files() override { QUORATE_ASSERT(false, "this world has no files"); }
  [[nodiscard]] Instant now() override { return world_.now(); }
  [[nodiscard]] std::uint64_t random() override { return random_.next(); }
  std::unique_ptr<env::Actor> start_actor(const std::string& /*name*/,
                                          env::Actor::Work work) override {
    return std::make_unique<WorldActor>(world_, std::move(work));
  }

 private:
  World& world_;
  Random random_{7};
};

}  // namespace quorate::net::testing
