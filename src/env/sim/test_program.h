// Simulated programs for tests: their actors run tasks, and their streams record events.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "env/env.h"
#include "env/mailbox.h"
#include "env/sim/machine.h"
#include "env/sim/world.h"

namespace quorate::simenv {

class Worker {
 public:
  using Task = std::function<void(env::Actor&)>;

  explicit Worker(env::Env& env, const std::string& name = "worker")
      : actor_(env.start_actor(name, [this] { work(); })) {}

  // Runs the task on the actor. Thread-safe.
  void post(Task task) { tasks_.put(std::move(task), *actor_); }
  // Called at the end of each turn.
  std::function<void(env::Actor&)> always = [](env::Actor&) {};

 private:
  void work() {
    std::vector<Task> tasks;
    tasks_.take(tasks);
    for (const Task& task : tasks) {
      task(*actor_);
    }
    always(*actor_);
  }

  env::Mailbox<Task> tasks_;
  std::unique_ptr<env::Actor> actor_;
};

struct Side final : env::StreamEvents {
  std::unique_ptr<env::Stream> stream;
  std::function<void()> on_opened = [] {};
  std::function<void(std::string_view)> on_received = [](std::string_view) {};
  std::function<void()> on_drained = [] {};
  std::string all;
  std::string log;  // the events: opened, received, drained and closed, by their first letters
  std::string end;

  void opened() override {
    log += 'o';
    on_opened();
  }
  void received(std::string_view bytes) override {
    log += 'r';
    all += bytes;
    on_received(bytes);
  }
  void drained() override {
    log += 'd';
    on_drained();
  }
  void closed(const Error& why) override {
    log += 'c';
    end = why.message;
  }
  void hold(std::unique_ptr<env::Stream> given) {
    stream = std::move(given);
    stream->listen(*this);
  }
  void send(std::string_view text) const {
    const Bytes bytes = Bytes::copy_of(text);
    stream->send({&bytes, 1});
  }
};

// A program with two actors, a stream of each, and a listener.
struct Pair final : Program {
  explicit Pair(env::Env& given) : env(given) {}

  env::Env& env;
  std::vector<std::unique_ptr<Side>> sides;
  std::unique_ptr<env::Listener> listener;
  Worker first{env, "first"};
  Worker second{env, "second"};
};

// A machine that runs a Pair. The operators `*` and `->` return the Pair.
struct Box {
  Box(World& world, const std::string& name) : machine(world.add(name)) {
    machine.run([](env::Env& env) { return std::make_unique<Pair>(env); });
    machine.start();
  }
  Pair& operator*() const { return *static_cast<Pair*>(machine.program()); }
  Pair* operator->() const { return static_cast<Pair*>(machine.program()); }

  Machine& machine;
};

}  // namespace quorate::simenv
