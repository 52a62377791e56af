// usage: shards_test FOLDER
// Tests the state machine of a shard with the conformance suite, which also simulates crashes.
#include <quorate/conformance.h>

#include <iostream>

#include "shard.h"

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: shards_test FOLDER\n";
    return 2;
  }
  const auto failures = quorate::conformance::check_state_machine({
      .make =
          [](const std::string& folder) {
            return std::make_unique<Shard>(open_database(folder), quorate::GroupId{7});
          },
      .commands = {"a one", "b two", "a three", "rejected", "c four", "a five", "b six"},
      .scratch = argv[1],
  });
  for (const auto& failure : failures) {
    std::cerr << describe(failure) << '\n';
  }
  return failures.empty() ? 0 : 1;
}
