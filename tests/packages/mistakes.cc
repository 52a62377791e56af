// Mistakes that users of typed state machines are likely to make. headers_test.py compiles this
// file once for each macro. The first error must contain the text in the comment behind the macro.
// Without a macro, the file is correct.
#include <quorate/client.h>

#include <unordered_map>

struct Base {
  int inherited;
};
struct Unlisted {};

#if defined(BASE_CLASS)  // this struct has a base class
struct Add : Base {
#else
struct Add {
#endif
  std::int64_t amount;
#if defined(C_ARRAY)  // this struct contains a C array
  int numbers[3];
#elif defined(MANY_FIELDS)    // this struct has more than 15 fields
  int a, b, c, d, e, f, g, h, i, j, k, l, m, n, o;
#elif defined(POINTER)        // a pointer cannot be stored
const char* name;
#elif defined(SMART_POINTER)  // a pointer cannot be stored
std::unique_ptr<int> number;
#elif defined(STRING_VIEW)    // a pointer cannot be stored
std::string_view name;
#endif
};

struct Reset {
#if defined(SINCE_TOO_HIGH)  // increase kVersion
  static constexpr int kSince = 3;
#elif defined(SINCE_AS_FIELD)          // static constexpr int kSince
  int kSince = 2;
#elif defined(SINCE_MISSING)           // give each a kSince
  static constexpr int kSince = 2;
#elif defined(MUTABLE_NEEDED_VERSION)  // int needed_version() const
  int needed_version() { return 2; }
#elif defined(INTERNAL_AS_FIELD)       // static constexpr bool kInternal
  bool kInternal = true;
#elif defined(CALL_INTERNAL)           // a client cannot send an internal command
  static constexpr bool kInternal = true;
#endif
};
struct Undo {
#ifdef SINCE_TOO_HIGH
  static constexpr int kSince = 3;
#endif
};
struct Versioned {
  using Commands = quorate::Commands<Reset, Undo>;
#if defined(VERSION_AS_FIELD)  // static constexpr int kVersion
  int kVersion = 2;
#else
  static constexpr int kVersion = 2;
#endif
  void apply(Reset) {}
  void apply(Undo) {}
};
void reset(const quorate::Client<Versioned>& client) { client.propose(Reset{}).get(); }

struct Counter {
#if defined(NO_APPLY)  // has no apply() for one of its Commands
  using Commands = quorate::Commands<Add, Unlisted>;
#elif !defined(NO_LIST)  // the state machine must list its commands
  using Commands = quorate::Commands<Add>;
#endif

#if defined(MUTABLE_COMMAND)  // has no apply() for one of its Commands
  std::int64_t apply(Add& add) { return total += add.amount; }
#elif defined(QUERY_WITH_TIME)  // a query has no timestamp
  std::int64_t apply(Add, quorate::Timestamp) const { return total; }
#elif defined(POINTER_RESULT)   // a pointer cannot be stored
  const char* apply(const Add&) { return "done"; }
#else
  std::int64_t apply(const Add& add) { return total += add.amount; }
#endif

  std::int64_t total = 0;
#if defined(HASH_TABLE)  // the order of a hash table differs between members
  std::unordered_map<int, int> totals;
#elif defined(NO_ARGUMENTS)        // has no constructor for copies of these arguments
  explicit Counter(int& calls);
  auto fields() { return std::tie(total); }
#elif defined(MUTABLE_MAY_FORK)    // bool may_fork() const
  bool may_fork() { return true; }
#elif defined(PRIVATE_AFTER_LOAD)  // declare after_load as a public function
 private:
  void after_load();
#elif defined(PRIVATE_FIELD)       // this type has private members
 private:
  int calls_ = 0;
#endif
};

void use(const quorate::Replicated<Counter>& counter, const quorate::Client<Counter>& client) {
#if defined(PROPOSE_UNLISTED)  // is not one of the state machine's Commands
  counter.propose(Unlisted{}).get();
#elif defined(CALL_UNLISTED)         // is not one of the state machine's Commands
  client.propose(Unlisted{}).get();
#elif defined(QUERY_CHANGES_STATE)   // a query must accept a const reference
  counter.read([](Counter& changed) { return ++changed.total; }).get();
#elif defined(QUERY_WITHOUT_RESULT)  // a query must return a value
  counter.read([](const Counter&) {}).get();
#elif defined(WAIT_FOR_COMMAND)      // only a query can be waited for
  client.wait_for_change(Add{}, {}).get();
#elif defined(CLIENT_WITH_FUNCTION)  // a client cannot send a function
  client.wait_for_change(&Counter::total, 0).get();
#elif defined(QUERY_WITH_AUTO)       // and not auto
  counter.group().read([](const auto&) { return 1; }).get();
#else
  quorate::open<Counter>(quorate::NodeOptions{})->propose(Add{}).get();
#endif
}
