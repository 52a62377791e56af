// The conformance suite for state machines.
#include "quorate/conformance.h"

#include <algorithm>
#include <exception>
#include <set>
#include <span>

#include "conformance/crash_checks.h"
#include "conformance/suite.h"

namespace quorate::conformance {
namespace {

class MachineSuite {
 public:
  MachineSuite(const MachineUnderTest& tested, Findings& findings)
      : tested_(tested), findings_(findings), scratch_(tested.scratch) {}

  void run() {
    findings_.run("opens-empty", [this] { opens_empty(); });
    findings_.run("answers-each-command", [this] { answers_each_command(); });
    findings_.run("is-deterministic", [this] { is_deterministic(); });
    findings_.run("batches-do-not-matter", [this] { batches_do_not_matter(); });
    findings_.run("answers-nonsense", [this] { answers_nonsense(); });
    findings_.run("snapshot-restores", [this] { snapshot_restores(false); });
    findings_.run("restore-replaces", [this] { snapshot_restores(true); });
    findings_.run("snapshot-is-of-its-moment", [this] { snapshot_is_of_its_moment(); });
    findings_.run("hash-tells-states-apart", [this] { hash_tells_states_apart(); });
    findings_.run("position-goes-with-the-state", [this] { position_goes_with_the_state(); });
    findings_.run("flush-keeps-the-state", [this] { flush_keeps_the_state(); });
    // A state machine that fails without crashes would only fail again, under a misleading name.
    if (findings_.empty()) {
      findings_.run("the crash checks", [this] { check_crashes(tested_, scratch_, findings_); });
    }
  }

 private:
  using Payloads = std::span<const std::string>;

  [[nodiscard]] Payloads all() const { return tested_.commands; }
  [[nodiscard]] Payloads first_half() const { return all().first(all().size() / 2); }
  [[nodiscard]] Payloads second_half() const { return all().subspan(all().size() / 2); }
  Subject fresh() { return {tested_, scratch_.for_machine()}; }

  // Checks that two instances are in the same state: they must have the same hash, and return the
  // same results for the commands `next`.
  void expect_same_state(const char* check, Subject& one, Subject& other, Payloads next) {
    findings_.expect(one.hash() == other.hash(), check,
                     "the hashes differ: " + std::to_string(one.hash()) + " and " +
                         std::to_string(other.hash()));
    expect_same(check, one.apply_one_by_one(next), other.apply_one_by_one(next));
    findings_.expect(one.hash() == other.hash(), check, "the hashes differ after more commands");
  }
  void expect_same(const char* check, const std::vector<std::string>& one,
                   const std::vector<std::string>& other) {
    for (std::size_t i = 0; i < std::min(one.size(), other.size()); ++i) {
      findings_.expect(
          one[i] == other[i], check,
          "command " + std::to_string(i + 1) + ": '" + one[i] + "' and '" + other[i] + "'");
    }
    findings_.expect(one.size() == other.size(), check, "one has more results than the other");
  }

  void opens_empty() {
    Subject subject = fresh();
    findings_.expect(subject.opened.empty(), "opens-empty",
                     "open() returned '" + subject.opened + "', but nothing was stored");
  }

  void answers_each_command() {
    Subject subject = fresh();
    for (const Payloads batch : {first_half(), Payloads{}, second_half()}) {
      const std::size_t results = subject.apply(batch).size();
      findings_.expect(
          results == batch.size(), "answers-each-command",
          std::to_string(results) + " results for " + std::to_string(batch.size()) + " commands");
    }
  }

  void is_deterministic() {
    Subject one = fresh();
    Subject other = fresh();
    expect_same("is-deterministic", one.apply_one_by_one(all()), other.apply_one_by_one(all()));
    expect_same_state("is-deterministic", one, other, all());
  }

  void batches_do_not_matter() {
    Subject one = fresh();
    Subject other = fresh();
    expect_same("batches-do-not-matter", one.apply_one_by_one(all()), other.apply(all()));
    expect_same_state("batches-do-not-matter", one, other, all());
  }

  void answers_nonsense() {
    std::vector<std::string> invalid_commands{"", std::string(3, '\0'), "\xff\xfe",
                                              std::string(5000, '%')};
    for (const std::string& command : all()) {
      invalid_commands.push_back(command + "\x01");
      invalid_commands.push_back(command.substr(0, command.size() / 2));
    }
    try {
      Subject one = fresh();
      Subject other = fresh();
      one.apply(first_half());
      other.apply(first_half());
      const auto answers = one.apply_one_by_one(invalid_commands);
      findings_.expect(answers.size() == invalid_commands.size(), "answers-nonsense",
                       "a command has no result");
      expect_same("answers-nonsense", answers, other.apply_one_by_one(invalid_commands));
      expect_same_state("answers-nonsense", one, other, second_half());
    } catch (const std::exception& failed) {
      findings_.add("answers-nonsense", failed.what());
    }
  }

  void snapshot_restores(bool over_another) {
    const char* const check = over_another ? "restore-replaces" : "snapshot-restores";
    Subject original = fresh();
    original.apply(first_half());
    const std::string folder = scratch_.for_snapshot();
    value_of("finishing a snapshot", original.snapshot(folder)());
    Subject copy = fresh();
    if (over_another) {
      copy.apply(all());
      copy.apply(all());
    }
    copy.restore(folder, original.applied);
    expect_same_state(check, original, copy, second_half());
  }

  void snapshot_is_of_its_moment() {
    const char* const check = "snapshot-is-of-its-moment";
    Subject original = fresh();
    Subject twin = fresh();
    original.apply(first_half());
    twin.apply(first_half());
    const std::string folder = scratch_.for_snapshot();
    const auto finish = original.snapshot(folder);
    original.apply(second_half());
    original.apply(all());
    value_of("finishing a snapshot", finish());
    Subject copy = fresh();
    copy.restore(folder, first_half().size());
    expect_same_state(check, twin, copy, second_half());
  }

  void hash_tells_states_apart() {
    Subject subject = fresh();
    std::set<std::uint64_t> hashes{subject.hash()};
    for (std::size_t i = 0; i < all().size(); ++i) {
      subject.apply(all().subspan(i, 1));
      hashes.insert(subject.hash());
    }
    findings_.expect(hashes.size() > 1 || hashes.contains(0), "hash-tells-states-apart",
                     "the hash is always " + std::to_string(*hashes.begin()));
  }

  // Restarts the state machine after two batches. open() may return an earlier position than that
  // of the last batch, but the state must belong to the returned position.
  void position_goes_with_the_state() {
    Subject subject = fresh();
    subject.apply(first_half());
    subject.apply(second_half());
    expect_state_of_its_position("position-goes-with-the-state", subject);
  }

  void flush_keeps_the_state() {
    const char* const check = "flush-keeps-the-state";
    Subject subject = fresh();
    subject.apply(all());
    value_of("flush()", subject.machine().flush());
    const std::string persisted = value_of("persisted()", subject.machine().persisted());
    if (persisted.empty()) {
      return;  // the state is only in memory
    }
    findings_.expect(persisted == position_at(all().size()), check,
                     "persisted() after flush() is '" + persisted + "', not the newest position");
    expect_state_of_its_position(check, subject);
    findings_.expect(
        subject.opened == persisted, check,
        "open() returned '" + subject.opened + "' after a flush of '" + persisted + "'");
    if (subject.opened == persisted) {
      expect_position_of_empty_batch(subject);
    }
  }

  // A node passes an empty batch for entries that are no commands, such as that of a new leader.
  void expect_position_of_empty_batch(Subject& subject) {
    const std::string position = position_at(++subject.applied);
    subject.apply({});
    value_of("flush()", subject.machine().flush());
    subject.restart();
    findings_.expect(subject.opened == position, "empty-batch-has-a-position",
                     "open() returned '" + subject.opened +
                         "' after a flush of the empty batch at '" + position +
                         "'. apply() must store the position even without commands");
  }

  void expect_state_of_its_position(const char* check, Subject& subject) {
    subject.restart();
    std::size_t there = all().size() + 1;
    for (const std::size_t end : {std::size_t{0}, first_half().size(), all().size()}) {
      there = subject.opened == (end == 0 ? std::string{} : position_at(end)) ? end : there;
    }
    if (there > all().size()) {
      findings_.add(check, "open() returned '" + subject.opened +
                               "', which is not the position of any batch");
      return;
    }
    Subject twin = fresh();
    twin.apply(all().first(there));
    subject.applied = there;
    expect_same_state(check, twin, subject, all());
  }

  const MachineUnderTest& tested_;
  Findings& findings_;
  Scratch scratch_;
};

}  // namespace

std::string describe(const Failure& failure) { return failure.check + ": " + failure.seen; }

std::vector<Failure> check_state_machine(const MachineUnderTest& tested) {
  Findings findings;
  if (!tested.make || tested.commands.size() < 4 || tested.scratch.empty()) {
    findings.add("the-suite-itself",
                 "it needs `make`, at least four commands, and a scratch directory");
    return findings.take();
  }
  findings.run("the-suite-itself", [&] { MachineSuite{tested, findings}.run(); });
  return findings.take();
}

}  // namespace quorate::conformance
