// Seat reservations with the five most common mistakes in state machines. The simulator finds each
// of them, prints the first command at which it shows, and saves a timeline in the current folder.
#include <quorate/testing.h>

#include <algorithm>
#include <ctime>
#include <iostream>
#include <map>
#include <random>
#include <set>

using namespace std::chrono_literals;
using quorate::testing::RandomTest;

struct Hold {
  int seat;
  std::string user;
};
struct Buy {
  int seat;
};
struct Expire {
  static constexpr bool kInternal = true;
  int seat;
};

// 1. apply() reads the real clock, or draws a random number.
struct ReadsClock {
  using Commands = quorate::Commands<Hold, Buy>;
  std::map<int, std::string> holders;
  std::map<int, std::time_t> sold_at;

  void apply(const Hold& hold) { holders.emplace(hold.seat, hold.user); }
  void apply(Buy buy) { sold_at[buy.seat] = std::time(nullptr); }
};
struct DrawsNumber {
  using Commands = quorate::Commands<Hold, Buy>;
  std::map<int, std::string> holders;
  std::map<int, unsigned> ticket_codes;

  void apply(const Hold& hold) { holders.emplace(hold.seat, hold.user); }
  void apply(Buy buy) { ticket_codes[buy.seat] = std::random_device{}(); }
};

// 2. An order depends on addresses: the set sorts the pointers, and not the names.
struct SortsPointers {
  using Commands = quorate::Commands<Hold, Buy>;
  std::map<int, std::string> holders;

  void apply(const Hold& hold) { holders.emplace(hold.seat, hold.user); }
  // Returns the other guests.
  std::string apply(Buy buy) {
    std::set<const std::string*> sorted;
    for (const auto& [seat, user] : holders) {
      if (seat != buy.seat) {
        sorted.insert(&user);
      }
    }
    std::string guests;
    for (const std::string* user : sorted) {
      guests += *user + ";";
    }
    return guests;
  }
};

// 3. A snapshot omits state: fields() does not list `sold`.
struct OmitsState {
  using Commands = quorate::Commands<Hold, Buy>;
  std::map<int, std::string> holders;
  std::set<int> sold;
  auto fields() { return std::tie(holders); }

  void apply(const Hold& hold) { holders.emplace(hold.seat, hold.user); }
  bool apply(Buy buy) { return sold.insert(buy.seat).second; }
};

// 4. A timer throws: Buy ends the hold, but does not cancel its timer.
struct ForgetsTimer {
  using Commands = quorate::Commands<Hold, Buy, Expire>;
  std::map<int, std::string> holders;
  std::set<std::string> too_slow;

  void apply(const Hold& hold, quorate::Timers<ForgetsTimer>& timers) {
    if (holders.emplace(hold.seat, hold.user).second) {
      timers.start(15min, Expire{hold.seat});
    }
  }
  void apply(Buy buy) { holders.erase(buy.seat); }
  void apply(Expire late) {
    too_slow.insert(holders.at(late.seat));
    holders.erase(late.seat);
  }
};

// 5. A new version applies an old command differently: a second Hold now replaces the first one.
struct Version1 {
  using Commands = quorate::Commands<Hold, Buy>;
  static constexpr int kVersion = 1;
  std::map<int, std::string> holders;

  void apply(const Hold& hold) { holders.emplace(hold.seat, hold.user); }
  void apply(Buy buy) { holders.erase(buy.seat); }
};
struct Version2 {
  using Commands = quorate::Commands<Hold, Buy>;
  static constexpr int kVersion = 2;
  std::map<int, std::string> holders;

  void apply(const Hold& hold) { holders[hold.seat] = hold.user; }
  void apply(Buy buy) { holders.erase(buy.seat); }
};

// Runs the same test for each state machine. Returns whether it fails with both of these texts.
template <class Seats>
bool finds(const std::string& cause, const std::string& command,
           const quorate::testing::ClusterOptions& options) {
  RandomTest<Seats> test{options};
  test.generate(
      [](auto& random) { return Hold{random.between(1, 9), random.pick({"ann", "bob", "eve"})}; });
  test.generate([](auto& random) { return Buy{random.between(1, 9)}; });
  const std::string failure = test.run().failure;
  std::cerr << '\n';
  return failure.find(cause) != failure.npos && failure.find(command) != failure.npos;
}

int main() {
  const auto version_1 = quorate::testing::old_version<Version1>();
  const auto found = {
      finds<ReadsClock>("real clock", "first at Buy", {.timeline = "clock.html"}),
      finds<DrawsNumber>("not deterministic", "first at Buy", {.timeline = "random.html"}),
      finds<SortsPointers>("addresses", "first at Buy", {.timeline = "addresses.html"}),
      finds<OmitsState>("snapshot omits", "first at Buy", {.timeline = "snapshot.html"}),
      finds<ForgetsTimer>("fails", "at the timer Expire", {.timeline = "timer.html"}),
      finds<Version2>("new version", "first at Hold",
                      {.upgrade_from = version_1, .timeline = "version.html"})};
  return std::ranges::count(found, false) == 0 ? 0 : 1;
}
