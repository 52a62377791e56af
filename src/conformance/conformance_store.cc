// The conformance suite for CoreStore.
#include <fcntl.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <limits>
#include <memory>
#include <stdexcept>
#include <system_error>

#include "conformance/conformance_helpers.h"
#include "env/posix/system.h"
#include "quorate/quorate.h"

namespace quorate::conformance {
namespace {

// A Raft core that uses the store under test. It is the only member of its group, so it elects
// itself and commits immediately.
class SingleMemberCore {
 public:
  explicit SingleMemberCore(CoreStore& store) : store_(store) {
    const CoreStore::StoredState kept = value_of("load()", store.load());
    quorate_core_config config;
    expect(quorate_core_config_init(&config));
    static constexpr std::uint64_t kSelf = 1;
    config.id = kSelf;
    config.peers = &kSelf;
    config.peer_count = 1;
    config.now = now_;
    config.state = kept.state.empty() ? nullptr : kept.state.data();
    config.state_size = kept.state.size();
    config.snapshot = kept.snapshot.empty() ? nullptr : kept.snapshot.data();
    config.snapshot_size = kept.snapshot.size();
    expect(quorate_core_create(&config, &core_, &error_));
  }
  SingleMemberCore(const SingleMemberCore&) = delete;
  SingleMemberCore& operator=(const SingleMemberCore&) = delete;
  ~SingleMemberCore() { quorate_core_destroy(core_, nullptr); }

  void lead() {
    carry_out();
    while (state().role != QUORATE_LEADER) {
      std::uint64_t deadline = 0;
      expect(quorate_core_deadline(core_, &deadline, &error_));
      now_ = std::max(now_, deadline);
      expect(quorate_core_tick(core_, now_, &error_));
      carry_out();
    }
    carry_out();
  }
  void propose(const std::string& command) {
    expect(quorate_core_propose(core_, now_, command.data(), command.size(), nullptr, nullptr,
                                &error_));
    carry_out();
  }
  void snapshot(const std::string& bytes) {
    expect(quorate_core_snapshot(core_, state().applied, bytes.data(), bytes.size(), &error_));
    carry_out();
  }
  quorate_state state() {
    quorate_state state{};
    expect(quorate_core_state(core_, &state, &error_));
    return state;
  }

 private:
  void expect(quorate_status status) {
    if (status != QUORATE_OK) {
      throw std::runtime_error{std::string{quorate_status_name(status)} + ": " + error_.message};
    }
  }
  // Stores the state and the snapshot from the core's output.
  void carry_out() {
    quorate_output* taken = nullptr;
    expect(quorate_core_take(core_, &taken, &error_));
    const std::unique_ptr<quorate_output, decltype(&quorate_output_free)> output{
        taken, quorate_output_free};
    if (output->state == nullptr) {
      return;
    }
    const auto text = [](const std::uint8_t* bytes, std::size_t size) {
      return std::string_view{reinterpret_cast<const char*>(bytes), size};
    };
    std::optional<std::string_view> snapshot;
    if (output->snapshot != nullptr) {
      snapshot = text(output->snapshot, output->snapshot_size);
    }
    value_of("store()", store_.store(text(output->state, output->state_size), snapshot));
  }

  CoreStore& store_;
  quorate_core core_{};
  quorate_error error_{};
  std::uint64_t now_ = 1'000'000;
};

class StoreSuite {
 public:
  StoreSuite(const StoreUnderTest& tested, Findings& findings)
      : tested_(tested), findings_(findings), scratch_(tested.scratch) {}

  void run() {
    findings_.run("empty-at-first", [this] { empty_at_first(); });
    findings_.run("keeps-what-was-stored", [this] { keeps_what_was_stored(); });
    findings_.run("the-last-one-counts", [this] { the_last_one_counts(); });
    findings_.run("keeps-the-snapshot", [this] { keeps_the_snapshot(); });
    findings_.run("folders-are-apart", [this] { folders_are_apart(); });
    findings_.run("a-core-begins-again", [this] { a_core_begins_again(); });
    findings_.run("survives-kill-9", [this] { check_kills(tested_, scratch_.next(), findings_); });
  }

 private:
  using Snapshot = std::optional<std::string_view>;

  std::unique_ptr<CoreStore> open(const std::string& folder) { return open_store(tested_, folder); }
  void put(CoreStore& store, const std::string& state, Snapshot snapshot) {
    value_of("store()", store.store(state, snapshot));
  }
  void expect_kept(const char* check, CoreStore& store, const std::string& state,
                   const std::string& snapshot) {
    const CoreStore::StoredState kept = value_of("load()", store.load());
    findings_.expect(kept.state == state, check,
                     "stored a state of " + std::to_string(state.size()) +
                         " bytes, but load() returned another one of " +
                         std::to_string(kept.state.size()) + " bytes");
    findings_.expect(kept.snapshot == snapshot, check,
                     "stored a snapshot of " + std::to_string(snapshot.size()) +
                         " bytes, but load() returned another one of " +
                         std::to_string(kept.snapshot.size()) + " bytes");
  }

  void empty_at_first() { expect_kept("empty-at-first", *open(scratch_.next()), "", ""); }

  void keeps_what_was_stored() {
    std::string every;
    for (int byte = 0; byte < 256; ++byte) {
      every.push_back(static_cast<char>(byte));
    }
    for (const std::string& bytes : {every, std::string(1, '\0'), std::string("line\r\nline\n"),
                                     std::string(256U << 10U, 'x')}) {
      const std::string folder = scratch_.next();
      auto store = open(folder);
      put(*store, bytes, bytes + "!");
      expect_kept("keeps-what-was-stored", *store, bytes, bytes + "!");
      store.reset();
      expect_kept("keeps-what-was-stored", *open(folder), bytes, bytes + "!");
    }
  }

  void the_last_one_counts() {
    const std::string folder = scratch_.next();
    auto store = open(folder);
    for (int i = 0; i < 20; ++i) {
      put(*store, std::string(static_cast<std::size_t>(100 - i), 's') + std::to_string(i), {});
    }
    const std::string last = std::string(81, 's') + "19";
    expect_kept("the-last-one-counts", *store, last, "");
    store.reset();
    expect_kept("the-last-one-counts", *open(folder), last, "");
  }

  void keeps_the_snapshot() {
    const std::string folder = scratch_.next();
    auto store = open(folder);
    put(*store, "first", "snapshot");
    put(*store, "second", {});
    store.reset();
    store = open(folder);
    expect_kept("keeps-the-snapshot", *store, "second", "snapshot");
    put(*store, "third", "new");
    store.reset();
    expect_kept("replaces-both", *open(folder), "third", "new");
  }

  void folders_are_apart() {
    auto one = open(scratch_.next());
    auto other = open(scratch_.next());
    put(*one, "one", "1");
    put(*other, "other", {});
    expect_kept("folders-are-apart", *one, "one", "1");
    expect_kept("folders-are-apart", *other, "other", "");
  }

  void a_core_begins_again() {
    const char* const check = "a-core-begins-again";
    const std::string folder = scratch_.next();
    quorate_state before{};
    for (int restart = 0; restart < 5; ++restart) {
      auto store = open(folder);
      SingleMemberCore core{*store};
      const quorate_state now = core.state();
      findings_.expect(
          now.term >= before.term && now.last >= before.last && now.snapshot >= before.snapshot,
          check, "the core has lost persisted data");
      core.lead();
      for (int i = 0; i < 10; ++i) {
        core.propose("command " + std::to_string(restart) + "/" + std::to_string(i));
      }
      if (restart % 2 == 1) {
        core.snapshot("after life " + std::to_string(restart));
      }
      before = core.state();
    }
  }

  const StoreUnderTest& tested_;
  Findings& findings_;
  Scratch scratch_;
};

}  // namespace

std::vector<Failure> check_core_store(const StoreUnderTest& tested) {
  Findings findings;
  if (!tested.make || tested.scratch.empty()) {
    findings.add("the-suite-itself", "it needs `make` and a scratch folder");
    return findings.take();
  }
  findings.run("the-suite-itself", [&] { StoreSuite{tested, findings}.run(); });
  return findings.take();
}

namespace {

// The check `survives-kill-9`: kills processes that use a store, and checks the stored data.

constexpr const char* kCheck = "survives-kill-9";
constexpr int kKills = 60;
constexpr std::uint64_t kUnlimited = std::numeric_limits<std::uint64_t>::max();
constexpr std::size_t kBytes = 100'000;  // large enough to need several writes

// Returns the n-th state that the test stores. Every second state comes with a new snapshot.
std::string state_of(std::uint64_t n) {
  return n == 0 ? "" : std::to_string(n) + std::string(kBytes, static_cast<char>('a' + n % 26));
}
std::string snapshot_of(std::uint64_t n) { return state_of(n - n % 2); }

// Stores the states `next` to `last`, and then kills the process. Writes a byte to `pipe` for each
// state.
[[noreturn]] void store_states(const StoreUnderTest& tested, const std::string& folder,
                               std::uint64_t next, std::uint64_t last, int pipe) {
  Findings ignored;  // not reported: the parent notices that no more bytes arrive
  ignored.run(kCheck, [&] {
    const auto store = open_store(tested, folder);
    for (bool done = true; done && next <= last; ++next) {
      const std::string state = state_of(next);
      const auto snapshot = next % 2 == 0 ? std::optional<std::string_view>{state} : std::nullopt;
      done = store->store(state, snapshot).has_value() && ::write(pipe, "", 1) == 1;
    }
    ::raise(SIGKILL);  // before the store's destructor, which could complete its writes
  });
  for (;;) {
    ::raise(SIGKILL);  // does not run the program's exit handlers, unlike exit()
  }
}

class StoringProcess {
 public:
  StoringProcess(const StoreUnderTest& tested, const std::string& folder, std::uint64_t next,
                 std::uint64_t last) {
    std::array<int, 2> ends{};
    if (::pipe2(ends.data(), O_CLOEXEC) != 0) {
      throw std::system_error{errno, std::generic_category(), "pipe2()"};
    }
    process_ = ::fork();
    if (process_ == 0) {
      ::close(ends[0]);  // so that write() fails after the end of the parent
      store_states(tested, folder, next, last, ends[1]);
    }
    ::close(ends[1]);
    pipe_ = ends[0];
    if (process_ < 0) {
      ::close(pipe_);
      throw std::system_error{errno, std::generic_category(), "fork()"};
    }
  }
  StoringProcess(const StoringProcess&) = delete;
  StoringProcess& operator=(const StoringProcess&) = delete;
  ~StoringProcess() {
    kill();
    ::close(pipe_);
  }

  // Waits until the process has stored `count` states. Returns false if it fails or hangs.
  bool has_stored(std::uint64_t count) {
    constexpr int kTimeoutMs = 60'000;
    pollfd pipe{pipe_, POLLIN, 0};
    while (stored_ < count && ::poll(&pipe, 1, kTimeoutMs) == 1 && read_pipe() > 0) {
    }
    return stored_ >= count;
  }
  // Kills the process. Returns the number of states that it has stored.
  std::uint64_t kill() {
    if (process_ > 0) {
      ::kill(process_, SIGKILL);
      ::waitpid(process_, nullptr, 0);
      process_ = 0;
      while (read_pipe() > 0) {
      }
    }
    return stored_;
  }

 private:
  ssize_t read_pipe() {
    std::array<char, 256> bytes{};
    const ssize_t received = ::read(pipe_, bytes.data(), bytes.size());
    stored_ += received > 0 ? static_cast<std::uint64_t>(received) : 0;
    return received;
  }

  pid_t process_ = 0;
  int pipe_ = -1;
  std::uint64_t stored_ = 0;
};

// Returns what is wrong with the loaded data, or an empty text. `stored` is the number of states
// for which store() has returned.
std::string find_problem(const CoreStore::StoredState& kept, std::uint64_t stored) {
  const std::uint64_t found = std::strtoull(kept.state.c_str(), nullptr, 10);
  if (found < stored) {
    return kept.state.empty() ? "the store is empty"
                              : "a state for which store() had returned is lost";
  }
  if (kept.state != state_of(found)) {
    return "the state is incomplete";
  }
  return kept.snapshot == snapshot_of(found) ? "" : "state and snapshot do not match";
}

}  // namespace

void check_kills(const StoreUnderTest& tested, const std::string& folder, Findings& findings) {
  std::uint64_t stored = 0;
  for (int kill = 0; kill < kKills; ++kill) {
    // Every fifth process kills itself as soon as its third call of store() has returned.
    StoringProcess writer{tested, folder, stored + 1, kill % 5 == 0 ? stored + 3 : kUnlimited};
    const bool has_begun = writer.has_stored(1);
    const Instant first = env::read_clock();
    if (!has_begun || !writer.has_stored(3)) {
      findings.add(kCheck, "store() did not succeed in a process that was forked");
      return;
    }
    // The other kills are spread evenly over the duration of two calls, whatever the store's speed.
    const Duration delay = (env::read_clock() - first) * kill / kKills;
    const timespec timeout{delay.count() / 1'000'000, delay.count() % 1'000'000 * 1000};
    ::ppoll(nullptr, 0, &timeout, nullptr);
    stored += writer.kill();
    const CoreStore::StoredState kept = value_of("load()", open_store(tested, folder)->load());
    if (const std::string problem = find_problem(kept, stored); !problem.empty()) {
      findings.add(kCheck, problem + ", after its process was killed");
      return;
    }
    stored = std::strtoull(kept.state.c_str(), nullptr, 10);
  }
}

}  // namespace quorate::conformance
