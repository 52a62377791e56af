// usage: bench_typed bytes|typed DIRECTORY ADDRESS COUNT
//
// Sends COUNT commands to a counter with one member, as bytes or as typed commands. `./dev bench
// typed` counts the instructions of both.
#include "quorate/typed.h"

#include <cstdio>
#include <cstring>
#include <latch>
#include <string>

namespace {

struct Add {
  std::int64_t amount;
};
struct TypedCounter {
  using Commands = quorate::Commands<Add>;
  std::int64_t total = 0;
  std::int64_t apply(Add add) { return total += add.amount; }
};

std::string bytes_of(std::int64_t number) {
  return {reinterpret_cast<const char*>(&number), sizeof number};
}

class BytesCounter final : public quorate::MemoryMachine {
 public:
  std::string execute(std::string_view command) override {
    std::int64_t amount = 0;
    std::memcpy(&amount, command.data(), sizeof amount);
    return bytes_of(total_ += amount);
  }
  [[nodiscard]] std::string save() const override { return bytes_of(total_); }
  quorate::Result<void> load(std::string_view saved) override {
    std::memcpy(&total_, saved.data(), sizeof total_);
    return {};
  }

 private:
  std::int64_t total_ = 0;
};

// Keeps 100 commands in progress.
void send(long count, const auto& propose) {
  constexpr long kTogether = 100;
  for (; count > 0; count -= kTogether) {
    std::latch answered{kTogether};
    for (long i = 0; i < kTogether; ++i) {
      propose([&answered](const auto& /*outcome*/) { answered.count_down(); });
    }
    answered.wait();
  }
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 5) {
    std::fputs("usage: bench_typed bytes|typed DIRECTORY ADDRESS COUNT\n", stderr);
    return 2;
  }
  const quorate::NodeOptions options{.directory = argv[2],
                                     .address = argv[3],
                                     .members = {{quorate::NodeId{1}, argv[3]}},
                                     .start = quorate::Start::kNewCluster,
                                     .forward = true};
  const long count = std::stol(argv[4]);
  if (std::string{argv[1]} == "typed") {
    const auto counter = quorate::open<TypedCounter>(options).value();
    send(count, [&](auto done) { counter.propose(Add{5}, done); });
  } else {
    auto node = quorate::Node::open(
        options, [](quorate::GroupId) { return std::make_unique<BytesCounter>(); });
    send(count, [group = node->group()](auto done) { group.propose(bytes_of(5), done); });
  }
}
