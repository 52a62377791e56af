// A small user's program. It starts a cluster of one node with a command and a read.
// packages_test.py compares its output.
#include <cstdint>
#include <iostream>
#include <memory>
#include <string>
#include <thread>

#include "last.h"
#include "quorate/node.h"

int main(int count, char** words) {
  if (count != 3) {
    return 2;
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
  while (outcome.status == quorate::OutcomeStatus::kRefused) {  // no leader yet
    std::this_thread::yield();
    outcome = group.propose("hello").get();
  }
  const auto text = group.read([](const Last& last) { return last.text(); }).get();
  std::cout << outcome.result << ' ' << (text ? *text : "nothing") << " with "
            << quorate::describe(quorate::library_version()) << std::endl;
}
