// Tests the counter in the simulator. A larger program would share these structs in a header.
#include <cstdint>
#include <iostream>

#include <quorate/testing.h>

struct Add {
  std::int64_t amount;
};

struct Counter {
  using Commands = quorate::Commands<Add>;

  std::int64_t apply(Add add) {
    total += add.amount;
    return total;
  }

  std::int64_t total = 0;
};

int main() {
  quorate::testing::Cluster<Counter> cluster;
  cluster.propose(Add{5});
  cluster.crash(cluster.leader());
  std::cout << cluster.propose(Add{10}) << '\n';

  quorate::testing::RandomTest<Counter> test;
  test.generate([](auto& random) { return Add{random.between(0, 9)}; });
  test.invariant("the total is not negative", [](const Counter& c) { return c.total >= 0; });
  return test.run() ? 0 : 1;
}
