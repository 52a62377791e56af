#include "env/posix/env.h"

#include <sys/random.h>

#include <cerrno>
#include <utility>

#include "base/assert.h"
#include "env/posix/listener.h"
#include "env/posix/stream.h"
#include "env/posix/system.h"

namespace quorate::env {

Instant PosixEnv::now() { return read_clock(); }

Timestamp PosixEnv::wall_clock() {
  return std::chrono::time_point_cast<Duration>(std::chrono::system_clock::now());
}

std::uint64_t PosixEnv::random() {
  std::uint64_t number = 0;
  ssize_t got = 0;
  do {
    got = ::getrandom(&number, sizeof number, 0);
  } while (got < 0 && errno == EINTR);
  QUORATE_ASSERT(got == sizeof number);
  return number;
}

std::unique_ptr<Actor> PosixEnv::start_actor(const std::string& name, Actor::Work work) {
  return start_posix_actor(loop_, name, EventLoop::ActorKind::kPrompt, std::move(work));
}

std::unique_ptr<Actor> PosixEnv::start_blocking_actor(const std::string& name, Actor::Work work) {
  return start_posix_actor(loop_, name, EventLoop::ActorKind::kBlocking, std::move(work));
}

std::unique_ptr<Actor> PosixEnv::start_long_actor(const std::string& name, Actor::Work work) {
  return start_posix_actor(loop_, name, EventLoop::ActorKind::kLong, std::move(work));
}

Result<void> PosixEnv::can_listen(const Address& at) { return env::can_listen(at); }

void PosixEnv::release_memory() { release_freed_memory(); }

namespace {

class PosixActor final : public Actor {
 public:
  PosixActor(std::shared_ptr<EventLoop> loop, const std::string& name, EventLoop::ActorKind kind,
             Work work)
      : loop_(std::move(loop)), actor_(loop_->start(name, kind, std::move(work))) {}
  ~PosixActor() override { loop_->end(actor_, {}); }

  void end(const Work& last) override { loop_->end(actor_, last); }
  void wake() override { loop_->wake(*actor_); }
  void alarm(Instant at) override { actor_->set_alarm(at); }

  std::unique_ptr<Stream> connect(const Address& to) override {
    QUORATE_ASSERT(actor_->may_have_streams());
    return PosixStream::connect(loop_->reactor(), to);
  }
  Result<std::unique_ptr<Listener>> listen(const Address& at, Accept accept) override {
    QUORATE_ASSERT(actor_->may_have_streams());
    return listen_at(loop_->reactor(), at, std::move(accept));
  }

 private:
  const std::shared_ptr<EventLoop> loop_;
  const std::shared_ptr<EventLoop::ActorState> actor_;
};

}  // namespace

std::unique_ptr<Actor> start_posix_actor(std::shared_ptr<EventLoop> loop, const std::string& name,
                                         EventLoop::ActorKind kind, Actor::Work work) {
  return std::make_unique<PosixActor>(std::move(loop), name, kind, std::move(work));
}

}  // namespace quorate::env
