// Mistakes that users of quorate/testing.h are likely to make, in the format of mistakes.cc.
#include <quorate/testing.h>

#include "last.h"

using namespace quorate::testing;

struct Add {
  int amount;
};
struct Counter {
  using Commands = quorate::Commands<Add>;
  int total = 0;
  void apply(Add add) { total += add.amount; }
};

void use(RandomTest<Counter>& test, Cluster<Last>& cluster) {
#if defined(GENERATOR_WITHOUT_RANDOM)  // a generator must accept (Random&)
  test.generate([] { return Add{1}; });
#elif defined(GENERATES_UNLISTED)        // is not one of the state machine's Commands
  test.generate([](Random&) { return 1; });
#elif defined(INVARIANT_WITHOUT_RESULT)  // and return bool
  test.invariant("", [](const Counter&) {});
#elif defined(CHECK_WITHOUT_TYPE)        // check<Command>(name, function)
  test.check("", [](const Counter&, Add, const auto&, const Counter&) { return true; });
#elif defined(CHECK_WITHOUT_RESPONSE)    // a check must accept (const Machine& before
  test.check<Add>("", [](const Counter&, Add, const Counter&) { return true; });
#elif defined(WRONG_ARGUMENTS)           // no constructor for copies of these arguments
  Cluster<Counter> other{{}, "a", "b"};
#elif defined(MACHINE_ON_DISK)           // use quorate/conformance.h
  Cluster<quorate::StateMachine> other;
#elif defined(STRUCT_FOR_OWN_FORMAT)     // the command of a MemoryMachine is a std::string
  cluster.propose(Add{1});
#endif
}
