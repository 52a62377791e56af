#include <cstdint>
#include <iostream>

#include <quorate/typed.h>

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

int main(int argc, char** argv) {
  auto counter = quorate::open<Counter>(quorate::options_from_arguments(argc, argv));
  if (!counter) {
    std::cerr << counter.error().message << '\n';
    return 1;
  }
  std::int64_t amount = 0;
  while (std::cin >> amount) {
    std::cout << counter->propose(Add{amount}).get() << std::endl;
  }
}
