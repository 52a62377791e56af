// A replicated counter. Start it as three processes. The sum survives the crash of any of them.
//
//     counter_bytes DIRECTORY ADDRESS [--new] MEMBER_ADDRESS...
//
// It reads commands from standard input: `add N` works only on the leader, `get` and `status` on
// every member.
#include <charconv>
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>

#include "quorate/memory_machine.h"
#include "quorate/node.h"

using namespace quorate;

namespace {

// Returns 0 if `text` is not a number.
std::int64_t number_in(std::string_view text) {
  std::int64_t number = 0;
  std::from_chars(text.data(), text.data() + text.size(), number);
  return number;
}

// The state machine. Every member executes the same commands in the same order.
class Counter : public MemoryMachine {
 public:
  std::int64_t total() const { return total_; }

  std::string execute(std::string_view command) override {
    total_ += number_in(command);
    return std::to_string(total_);
  }
  std::string save() const override { return std::to_string(total_); }
  Result<void> load(std::string_view saved) override {
    total_ = number_in(saved);
    return {};
  }

 private:
  std::int64_t total_ = 0;
};

void add(const Group& counter, const std::string& amount) {
  const Outcome outcome = counter.propose(amount).get();
  std::cout << (outcome.done() ? outcome.result : describe(outcome)) << std::endl;
}

void get(const Group& counter) {
  const auto total = counter.read([](const Counter& machine) { return machine.total(); }).get();
  std::cout << (total ? std::to_string(*total) : describe(total.outcome)) << std::endl;
}

void status(const Group& counter) {
  const auto status = counter.status().get();
  std::cout << (status ? describe(status.value()) : status.error().message) << std::endl;
}

}  // namespace

int main(int argc, char** argv) {
  auto options = options_from_arguments(argc, argv);
  if (!options) {
    std::cerr << options.error().message << '\n';
    return 2;
  }
  options.value().forward = false;  // a follower refuses commands, and names the leader
  auto node = Node::open(options.value(), [](GroupId) { return std::make_unique<Counter>(); });
  if (!node) {
    std::cerr << "counter_bytes: " << node.error().message << '\n';
    return 1;
  }
  const Group counter = node.value().group();
  std::cout << "n" << node.value().id().value() << " is ready" << std::endl;
  for (std::string line; std::getline(std::cin, line);) {
    if (line.starts_with("add ")) {
      add(counter, line.substr(4));
    } else if (line == "get") {
      get(counter);
    } else {
      status(counter);
    }
  }
}
