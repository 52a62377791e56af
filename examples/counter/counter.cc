#include <iostream>
#include <quorate/typed.h>

struct Add { std::int64_t amount; };
struct Counter {
  using Commands = quorate::Commands<Add>;
  std::int64_t total = 0;
  std::int64_t apply(Add add) { return total += add.amount; }
};
int main(int argc, char** argv) {
  auto counter = quorate::open<Counter>(quorate::options_from_arguments(argc, argv));
  if (!counter) return std::cerr << counter.error().message << '\n', 1;
  for (std::int64_t amount = 0; std::cin >> amount;)
    std::cout << counter->propose(Add{amount}).get() << std::endl;
}
