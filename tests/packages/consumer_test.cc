// A small user's test, which needs quorate::testing. packages_test.py compares its output.
#include <iostream>

#include "last.h"
#include "quorate/conformance.h"
#include "quorate/testing.h"

int main(int count, char** words) {
  if (count != 2) {
    return 2;
  }
  for (const auto& failure : quorate::conformance::check_state_machine(
           {[](const std::string&) { return std::make_unique<Last>(); },
            {"one", "two", "", "three"},
            words[1]})) {
    std::cout << describe(failure) << '\n';
  }
  quorate::testing::Cluster<Last> cluster;
  cluster.propose("hello");
  cluster.crash(cluster.leader());
  std::cout << "simulated " << cluster.read(&Last::text) << std::endl;
}
