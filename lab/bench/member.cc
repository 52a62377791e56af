#include "lab/bench/member.h"

#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <condition_variable>
#include <cstring>
#include <optional>
#include <sstream>
#include <utility>

#include "env/posix/system.h"
#include "lab/bench/array_machine.h"
#include "lab/bench/figures.h"
#include "quorate/options.h"

namespace quorate::bench {

Result<LoadDone> Load::run() {
  LoadDone done;
  const double cpu_before = usage_now().cpu_us;
  const std::uint64_t syncs_before = node_.syncs();
  const Instant before = env::read_clock();
  end_ = before + work_.length;
  inside_ = work_.outstanding;
  for (std::uint32_t i = 0; i < work_.outstanding; ++i) {
    propose(before);
  }
  std::unique_lock hold{mutex_};
  left_.wait(hold, [this] { return inside_ == 0; });
  if (failed_.load()) {
    return Error{ErrorCode::kIo, failure_};
  }
  done.elapsed_us = static_cast<double>((env::read_clock() - before).count());
  done.cpu_us = usage_now().cpu_us - cpu_before;
  done.syncs = node_.syncs() - syncs_before;
  done.latencies = std::move(latencies_);
  done.operations = done.latencies.count();
  return done;
}

// Starts the next proposal. Called by run() for the first proposals, and then by the applier when
// an outcome has arrived.
void Load::propose(Instant now) {
  const std::uint64_t number = begun_.fetch_add(1, std::memory_order_relaxed);
  if (number >= work_.total || now >= end_ || failed_.load(std::memory_order_relaxed)) {
    leave();
    return;
  }
  const auto key = static_cast<std::uint32_t>(number / work_.groups.size() % work_.keys);
  // The node copies the command, as it does for Group::propose().
  thread_local std::string command;
  command.resize(std::max<std::size_t>(work_.payload, ArrayMachine::kKeyBytes), 'x');
  std::memcpy(command.data(), &key, ArrayMachine::kKeyBytes);
  node_.propose(work_.groups[number % work_.groups.size()], command, RequestRoute::kThisMember,
                [this, now](const Outcome& outcome) { answered(now, outcome); });
}

void Load::answered(Instant begun, const Outcome& outcome) {
  if (outcome.status == OutcomeStatus::kDone) {
    const Instant now = env::read_clock();
    latencies_.add(static_cast<double>((now - begun).count()));
    propose(now);
    return;
  }
  if (work_.ignores_failures) {
    propose(env::read_clock());
    return;
  }
  {
    const std::scoped_lock hold{mutex_};
    if (!failed_.exchange(true)) {
      failure_ = "a proposal was not done: " + describe(outcome);
    }
  }
  leave();
}

void Load::leave() {
  const std::scoped_lock hold{mutex_};
  if (--inside_ == 0) {
    left_.notify_one();
  }
}

namespace {

constexpr auto kBetweenTries = std::chrono::milliseconds{1};  // before a proposal is repeated

// Lets a thread wait for the outcome of a proposal.
class Outcomes {
 public:
  Done taker() {
    return [this](Outcome outcome) {
      const std::scoped_lock hold{mutex_};
      outcome_ = std::move(outcome);
      came_.notify_one();
    };
  }
  Outcome wait() {
    std::unique_lock hold{mutex_};
    came_.wait(hold, [this] { return outcome_.has_value(); });
    return *std::exchange(outcome_, std::nullopt);
  }
  void pause(Duration length) {
    std::unique_lock hold{mutex_};
    came_.wait_for(hold, length);
  }

 private:
  std::mutex mutex_;
  std::condition_variable came_;
  std::optional<Outcome> outcome_;
};

}  // namespace

Result<Members> parse_members(const std::string& text) {
  Members members;
  std::istringstream in{text};
  for (std::string each; std::getline(in, each, ',');) {
    std::uint64_t id = 0;
    const std::size_t equals = std::min(each.find('='), each.size());
    const auto parsed = std::from_chars(each.data(), each.data() + equals, id);
    if (parsed.ec != std::errc{} || parsed.ptr != each.data() + equals || id == 0 ||
        equals == each.size()) {
      return invalid("members: '" + each + "' is no member; write ID=HOST:PORT");
    }
    auto address = env::Address::parse(each.substr(equals + 1));
    if (!address) {
      return address.error();
    }
    members.set({NodeId{id}, std::move(address.value())});
  }
  return members;
}

std::string describe(const Members& members) {
  std::string text;
  for (const Location& member : members.all()) {
    text += (text.empty() ? "" : ",") + std::to_string(member.id.value()) + "=" +
            env::describe(member.address);
  }
  return text;
}

Result<std::unique_ptr<MemberProcess>> MemberProcess::open(const MemberSetup& setup) {
  const Location* self = setup.members.find(setup.id);
  if (self == nullptr) {
    return invalid("members: n" + std::to_string(setup.id.value()) + " is not among them");
  }
  std::unique_ptr<MemberProcess> process{new MemberProcess{setup}};
  RuntimeOptions options;
  options.cluster = setup.cluster;
  options.id = setup.id;
  options.directory = setup.directory;
  options.create = true;
  options.listen = self->address;
  options.core.quiesce_after = setup.quiesce_after;
  options.log.segment_bytes = NodeOptions{}.segment_bytes;
  options.snapshots.after_bytes = NodeOptions{}.snapshot_after_bytes;
  for (const Location& member : setup.members.all()) {
    options.contacts[member.id] = member.address;
  }
  env::Files& files = process->env_.files();
  auto node = Runtime::open(
      process->env_, options,
      [&files](GroupId /*group*/) { return std::make_unique<ArrayMachine>(files); }, process.get());
  if (!node) {
    return node.error();
  }
  process->node_ = std::move(node.value());
  return process;
}

MemberProcess::~MemberProcess() {
  ++ceased_;
  for (std::thread& task : tasks_) {
    task.join();
  }
  node_.reset();
}

void MemberProcess::run(int in, int out) {
  writer_.set_output(out);
  say("* ready");
  each_line(in, [this](const std::string& line) {
    handle(line);
    return true;
  });
}

void MemberProcess::on_state_change(GroupId group, const BasicStatus& at, StateChange what) {
  won_elections_ += what == StateChange::kBecameLeader ? 1 : 0;
  const std::scoped_lock hold{leading_};
  if (at.role == Role::kLeader) {
    led_.insert(group);
  } else {
    led_.erase(group);
  }
}

void MemberProcess::later(std::function<void()> task) { tasks_.emplace_back(std::move(task)); }

// ---- Requests

// Writes the answer to one request of the benchmark.
class MemberProcess::Answer {
 public:
  Answer(MemberProcess& process, std::string tag) : process_(&process), tag_(std::move(tag)) {}
  void ok(const std::string& values = {}) const {
    process_->say(tag_ + " ok" + (values.empty() ? "" : " " + values));
  }
  void error(const std::string& why) const { process_->say(tag_ + " error " + why); }

 private:
  MemberProcess* process_;
  std::string tag_;
};

void MemberProcess::handle(const std::string& line) {
  std::istringstream in{line};
  std::string tag;
  std::string verb;
  in >> tag >> verb;
  const Answer answer{*this, tag};
  std::uint64_t group = 0;
  std::uint64_t number = 0;
  std::string value;
  if (verb == "create" && in >> group >> number) {
    create(answer, group, number);
  } else if (verb == "applied" && in >> group) {
    applied(answer, GroupId{group});
  } else if (verb == "commit" && in >> group) {
    later([this, answer, group] { commit(answer, GroupId{group}); });
  } else if (verb == "cease") {
    ++ceased_;
    answer.ok();
  } else if (verb == "load") {
    std::getline(in, value);
    later([this, answer, value] { load(answer, value); });
  } else if (verb == "usage") {
    const Usage usage = usage_now();
    answer.ok(std::to_string(usage.cpu_us) + " " + std::to_string(usage.resident_bytes) + " " +
              std::to_string(node_->syncs()) + " " + std::to_string(usage.peak_resident_bytes) +
              " " + std::to_string(won_elections_));
  } else if (verb == "leads") {
    const std::scoped_lock hold{leading_};
    answer.ok(std::to_string(led_.size()));
  } else {
    answer.error("'" + line + "' is not a request; lab/bench/member.h lists the requests");
  }
}

void MemberProcess::create(const Answer& answer, std::uint64_t first, std::uint64_t count) {
  const auto left = std::make_shared<std::atomic<std::uint64_t>>(count);
  for (std::uint64_t i = 0; i < count; ++i) {
    node_->create(GroupId{first + i}, setup_.members, [answer, left](const Outcome& outcome) {
      if (outcome.status != OutcomeStatus::kDone) {
        answer.error(describe(outcome));
      } else if (left->fetch_sub(1) == 1) {
        answer.ok();
      }
    });
  }
}

void MemberProcess::applied(const Answer& answer, GroupId group) {
  if (group == GroupId{}) {
    node_->statuses(kAllGroups, [answer](const std::vector<ReplicaStatus>& statuses) {
      std::uint64_t sum = 0;
      for (const ReplicaStatus& status : statuses) {
        sum += status.core ? status.core->at.applied.value() : 0;
      }
      answer.ok(std::to_string(sum));
    });
    return;
  }
  node_->status(group, [answer](const Result<Status>& status) {
    if (!status) {
      answer.error(status.error().message);
      return;
    }
    answer.ok(std::to_string(status.value().at.applied.value()));
  });
}

// ---- Requests that run on their own threads

void MemberProcess::commit(const Answer& answer, GroupId group) {
  const std::uint64_t ceased = ceased_;
  Outcomes outcomes;
  while (ceased_ == ceased) {
    node_->propose(group, ArrayMachine::command(0, "again"), RequestRoute::kThisMember,
                   outcomes.taker());
    if (outcomes.wait().status == OutcomeStatus::kDone) {
      answer.ok();
      return;
    }
    outcomes.pause(kBetweenTries);
  }
  answer.error("commit: ended by the request `cease`");
}

void MemberProcess::load(const Answer& answer, const std::string& arguments) {
  LoadWork work;
  std::uint64_t group = 0;
  std::int64_t length = 0;
  std::istringstream in{arguments};
  in >> group >> work.payload >> work.outstanding >> work.total >> length >> work.keys;
  if (!in || work.outstanding == 0 || work.keys == 0 || work.keys > ArrayMachine::kKeys) {
    answer.error("load: the arguments are GROUP PAYLOAD OUTSTANDING TOTAL LENGTH_US KEYS");
    return;
  }
  work.groups = {GroupId{group}};
  if (group == 0) {
    const std::scoped_lock hold{leading_};
    work.groups.assign(led_.begin(), led_.end());
    work.ignores_failures = true;  // one of many groups may elect another leader
  }
  if (work.groups.empty()) {
    answer.error("load: this member leads no group");
    return;
  }
  work.length = Duration{length};
  Load load{*node_, work};
  auto done = load.run();
  if (!done) {
    answer.error(done.error().message);
    return;
  }
  LoadDone& figures = done.value();
  std::ostringstream text;
  text << figures.operations << ' ' << figures.elapsed_us << ' ' << figures.cpu_us << ' '
       << figures.syncs << ' ' << figures.latencies.permille(500) << ' '
       << figures.latencies.permille(990) << ' ' << figures.latencies.permille(999);
  answer.ok(text.str());
}

}  // namespace quorate::bench
