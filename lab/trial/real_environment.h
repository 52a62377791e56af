// RealEnvironment: connects the clients of the simulator with real servers. It has one connection
// to each server, and reconnects when it is lost. All clients run on one actor, and run() passes
// work from other threads to this actor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "env/timer_wheel.h"
#include "lab/sim/server/client_environment.h"
#include "server/tools/grpc_client/endpoint_connection.h"

namespace quorate::livestore {

class RealConnection;

class RealEnvironment final : public storesim::ClientEnvironment,
                              private client::EndpointConnectionOwner {
 public:
  // `members` are the client addresses of the servers, which may start later.
  RealEnvironment(env::Env& env, std::uint64_t seed, const std::vector<env::Address>& members);
  ~RealEnvironment() override;

  // Runs a function on the actor of the clients. Thread-safe.
  void run(std::function<void()> what);
  // Ends all calls, and stops the actor. Requires: the clients of these calls still exist, and the
  // caller is not the actor itself.
  void end();

  [[nodiscard]] Instant now() const override { return env_.now(); }
  void after(Duration time, std::function<void()> what) override;
  [[nodiscard]] std::size_t members() const override { return connections_.size(); }
  storesim::MemberConnection* connection(std::size_t member) override;

 private:
  void connection_changed() override { actor_->wake(); }
  [[nodiscard]] Instant now() override { return env_.now(); }
  void work();

  env::Env& env_;
  client::ClientOptions options_;
  env::TimerWheel wheel_;
  std::multimap<Instant, std::function<void()>> later_;
  std::vector<std::unique_ptr<RealConnection>> connections_;
  env::Mailbox<std::function<void()>> tasks_;
  std::unique_ptr<env::Actor> actor_;
};

}  // namespace quorate::livestore
