// The conformance suite for CoreTransport.
#include <condition_variable>
#include <set>
#include <stdexcept>
#include <tuple>

#include "conformance/conformance_helpers.h"
#include "env/mutex.h"

namespace quorate::conformance {
namespace {

// The sender, the receiver and the size of a test message. Its bytes are computed from these
// values.
using TestMessage = std::tuple<std::uint64_t, std::uint64_t, std::size_t>;

std::string text_of(const TestMessage& test_message) {
  const auto& [from, to, size] = test_message;
  std::string text(size, '\0');
  std::uint64_t state = from * 1000 + to + size;
  for (char& byte : text) {
    state = state * 6364136223846793005U + 1442695040888963407U;
    byte = static_cast<char>(state >> 56U);
  }
  return text;
}

// Receives the messages and checks them. The transport may call arrived() from any thread.
class MessageChecker {
 public:
  void arrived(std::uint64_t to, std::uint64_t from, std::string_view message) {
    const MutexLock lock{mutex_};
    const TestMessage test_message{from, to, message.size()};
    if (!sent_.contains(test_message)) {
      const bool sent_by_others = std::ranges::any_of(sent_, [&](const TestMessage& each) {
        return std::get<2>(each) == message.size() && text_of(each) == message;
      });
      findings_.add(sent_by_others ? "names-the-sender" : "arrives-unchanged",
                    "n" + std::to_string(to) + " received " + std::to_string(message.size()) +
                        " bytes from n" + std::to_string(from) + ", which has not sent them");
    } else if (text_of(test_message) != message) {
      findings_.add("arrives-unchanged",
                    std::to_string(message.size()) + " bytes arrived with another content");
    }
    received_.insert(test_message);
    changed_.notify_all();
  }
  void will_send(const TestMessage& test_message) {
    const MutexLock lock{mutex_};
    sent_.insert(test_message);
  }
  bool wait_for(const TestMessage& test_message, std::chrono::milliseconds timeout) {
    MutexLock lock{mutex_};
    return changed_.wait_for(
        lock, timeout, [&]() QUORATE_REQUIRES(mutex_) { return received_.contains(test_message); });
  }
  std::vector<Failure> take_findings() {
    const MutexLock lock{mutex_};
    return findings_.take();
  }

 private:
  Mutex mutex_;
  Findings findings_ QUORATE_GUARDED_BY(mutex_);
  std::condition_variable_any changed_;
  std::set<TestMessage> sent_ QUORATE_GUARDED_BY(mutex_);
  std::set<TestMessage> received_ QUORATE_GUARDED_BY(mutex_);
};

// Sends a message until it arrives, because the transport may lose some copies. Returns false if no
// copy arrives in time.
bool sends_until_received(CoreTransport& transport, MessageChecker& checker,
                          const TestMessage& test_message, std::chrono::milliseconds timeout) {
  constexpr int kTries = 20;
  const auto& [from, to, size] = test_message;
  const std::string text = text_of(test_message);
  checker.will_send(test_message);
  for (int i = 0; i < kTries; ++i) {
    transport.send(from, to, text);
    if (checker.wait_for(test_message, timeout / kTries)) {
      return true;
    }
  }
  return false;
}

void check_directions(const TransportUnderTest& tested, Findings& findings) {
  const std::vector<std::uint64_t> members{1, 2, 70'000};
  auto checker = std::make_shared<MessageChecker>();
  auto transport = tested.make(
      members, [checker](std::uint64_t to, std::uint64_t from, std::string_view message) {
        checker->arrived(to, from, message);
      });
  if (transport == nullptr) {
    throw std::runtime_error{"make() returned no transport"};
  }
  std::vector<std::string> missing;
  for (const std::uint64_t from : members) {
    for (const std::uint64_t to : members) {
      for (const std::size_t size : {std::size_t{1}, std::size_t{1000}, tested.max_message_bytes}) {
        if (from != to && missing.empty() &&
            !sends_until_received(*transport, *checker, {from, to, size}, tested.timeout)) {
          missing.push_back(std::to_string(size) + " bytes from n" + std::to_string(from) +
                            " to n" + std::to_string(to) + " did not arrive");
        }
      }
    }
  }
  transport.reset();
  for (Failure& each : checker->take_findings()) {
    findings.add(each.check, std::move(each.seen));
  }
  for (std::string& each : missing) {
    findings.add("arrives", std::move(each));
  }
}

}  // namespace

std::vector<Failure> check_core_transport(const TransportUnderTest& tested) {
  Findings findings;
  if (!tested.make || tested.max_message_bytes == 0) {
    findings.add("the-suite-itself", "it needs `make` and `max_message_bytes`");
    return findings.take();
  }
  findings.run("the-suite-itself", [&] { check_directions(tested, findings); });
  return findings.take();
}

}  // namespace quorate::conformance
