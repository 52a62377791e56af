// A small user's program. It tests its state machine, and starts a cluster of one node with a
// command and a read. packages_test.py compares its output.
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>
#include <thread>

#include "quorate/conformance.h"
#include "quorate/memory_machine.h"
#include "quorate/node.h"

namespace {

class Last : public quorate::MemoryMachine {
 public:
  const std::string& text() const { return text_; }
  std::string execute(std::string_view command) override {
    text_ = command;
    return "kept";
  }
  std::string save() const override { return text_; }
  quorate::Result<void> load(std::string_view saved) override {
    text_ = saved;
    return {};
  }

 private:
  std::string text_;
};

}  // namespace

int main(int count, char** words) {
  if (count != 3) {
    return 2;
  }
  for (const auto& failure : quorate::conformance::check_state_machine(
           {[](const std::string&) { return std::make_unique<Last>(); },
            {"one", "two", "", "three"},
            std::string{words[1]} + ".conformance"})) {
    std::cout << describe(failure) << '\n';
  }
  quorate::NodeOptions options;
  options.directory = words[1];
  options.address = words[2];
  options.members = {{quorate::NodeId{1}, words[2]}};
  options.start = quorate::Start::kNewCluster;
  options.segment_bytes = 1U << 20U;
  auto node =
      quorate::Node::open(options, [](quorate::GroupId) { return std::make_unique<Last>(); });
  if (!node) {
    std::cerr << node.error().message << '\n';
    return 1;
  }
  const quorate::Group group = node.value().group();
  quorate::Outcome outcome = group.propose("hello").get();
  while (outcome.fate == quorate::Fate::kRefused) {  // no leader yet
    std::this_thread::yield();
    outcome = group.propose("hello").get();
  }
  const auto text = group.read([](const Last& last) { return last.text(); }).get();
  std::cout << outcome.result << ' ' << (text ? *text : "nothing") << " with "
            << quorate::describe(quorate::library_version()) << std::endl;
}
