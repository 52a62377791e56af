#include "lab/trial/trial.h"

#include <chrono>
#include <future>
#include <memory>
#include <utility>

#include "server/proto/maintenance.pb.h"

namespace quorate::livestore {
namespace {

using storesim::Fate;

constexpr Duration kBetweenChecks = std::chrono::milliseconds{50};

storesim::KeyClients::Setup key_setup(const storesim::Ledger& ledger) {
  storesim::KeyClients::Setup setup;
  setup.pause = std::chrono::milliseconds{30};
  setup.compacts_one_in = 1000;
  setup.ledger = &ledger;
  return setup;
}

}  // namespace

Trial::Trial(env::Env& env, std::uint64_t seed, const std::vector<env::Address>& members,
             std::size_t users)
    : env_(env),
      environment_(env, seed, members),
      recorder_(environment_),
      clients_(environment_, key_setup(recorder_.ledger()), users) {
  environment_.run([this] {
    recorder_.begin();
    clients_.begin();
  });
}

// Calls `look` on the actor of the clients until it returns a value. Blocks until then.
template <class T>
T Trial::wait_until(const std::function<std::optional<T>()>& look) {
  std::promise<T> answer;
  const std::function<void()> again = [&] {
    if (std::optional<T> found = look()) {
      answer.set_value(std::move(*found));
    } else {
      environment_.after(kBetweenChecks, again);
    }
  };
  environment_.run(again);
  return answer.get_future().get();
}

bool Trial::wait_for(std::size_t operations, Duration timeout) {
  const Instant end = env_.now() + timeout;
  std::optional<std::size_t> goal;
  return wait_until<bool>([&]() -> std::optional<bool> {
    const std::size_t done = clients_.keys().counts().done;
    goal = goal.value_or(done + operations);
    return done >= *goal || env_.now() > end ? std::optional{done >= *goal} : std::nullopt;
  });
}

std::optional<std::size_t> Trial::leader() {
  struct Answers {
    std::size_t waiting = 0;
    std::optional<std::size_t> leader;
    std::uint64_t term = 0;  // the highest one, because a former leader may still report itself
    std::promise<std::optional<std::size_t>> promise;
    void one_less() {
      if (--waiting == 0) {
        promise.set_value(leader);
      }
    }
  };
  const auto answers = std::make_shared<Answers>();
  environment_.run([this, answers] {
    answers->waiting = 1;
    for (std::size_t member = 0; member < environment_.members(); ++member) {
      if (storesim::MemberConnection* connection = environment_.connection(member)) {
        ++answers->waiting;
        environment_.ask(
            *connection, "/etcdserverpb.Maintenance/Status", etcdserverpb::StatusRequest{},
            [answers, member](Fate fate, const rpc::Status&, const std::string& bytes) {
              etcdserverpb::StatusResponse status;
              if (fate == Fate::kDone && status.ParseFromString(bytes) &&
                  status.leader() == status.header().member_id() &&
                  status.raftterm() > answers->term) {
                answers->leader = member;
                answers->term = status.raftterm();
              }
              answers->one_less();
            });
      }
    }
    answers->one_less();
  });
  return answers->promise.get_future().get();
}

// Returns why the results cannot be checked yet, or an empty string. At the time of the check, all
// members and watches must have the same revision. Later changes have no influence.
std::string Trial::what_is_missing(const std::set<std::size_t>& members) {
  const storesim::Ledger& ledger = recorder_.ledger();
  const bool caught_up = clients_.watches().have_all_up_to(ledger.last());
  if (!clients_.keys().ended()) {
    return "some requests have no answer";
  }
  if (!clients_.keys().has_written_last_value()) {
    return "no write succeeds after the end of all failures";
  }
  if (const std::int64_t newest = clients_.newest(); newest > ledger.last()) {
    return "a client has received revision " + std::to_string(newest) +
           ", but the members have only " + std::to_string(ledger.last());
  }
  if (const std::string left = storesim::key_on_a_lease(ledger); !left.empty()) {
    return "a lease has not expired: " + left;
  }
  if (!recorder_.agree(members)) {
    return "the members do not have the same data";
  }
  return caught_up ? std::string{} : "some watches have not received all events";
}

storesim::Verdict Trial::evaluate(const std::set<std::size_t>& members, Duration timeout) {
  const Instant end = env_.now() + timeout;
  environment_.run([this] { clients_.wind_down(); });
  return wait_until<storesim::Verdict>([&]() -> std::optional<storesim::Verdict> {
    const std::string wrong =
        recorder_.wrong().empty() ? what_is_missing(members) : recorder_.wrong();
    if (!wrong.empty() && env_.now() < end && recorder_.wrong().empty()) {
      return std::nullopt;
    }
    storesim::Verdict verdict = clients_.evaluate(recorder_.ledger());
    if (!wrong.empty()) {
      verdict.wrong = verdict.wrong.empty() ? wrong : wrong + "; " + verdict.wrong;
    }
    return verdict;
  });
}

}  // namespace quorate::livestore
