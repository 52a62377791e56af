#include "conformance/crash_checks.h"

#include <fstream>
#include <functional>
#include <map>
#include <optional>

#include "conformance/file_calls.h"
#include "conformance/folder_copy.h"

namespace quorate::conformance {
namespace {

// About this many crash points are tried inside the calls of the first run, and inside recoveries.
constexpr std::size_t kMaxCrashPoints = 200;
constexpr std::size_t kMaxSecondCrashes = 50;

// The progress of the state machine at a crash point. Each field is a number of commands.
struct Progress {
  std::size_t flushed = 0;    // at the last flush() that has returned
  std::size_t persisted = 0;  // the highest answer of persisted()
  std::size_t snapshot = 0;   // of the last snapshot that the node has passed to restore()
};

struct CrashPoint {
  std::string name;
  FolderCopy files;
  Progress progress;
  bool is_inside_a_call = false;
};

// Records a crash point whenever the folder changes.
class CrashRecorder {
 public:
  CrashRecorder(std::string folder, Blocks& blocks, Progress progress)
      : folder_(std::move(folder)),
        blocks_(blocks),
        progress_(progress),
        files_(copy_folder(folder_, blocks_)),
        observer_([this](const char* moment) { on_file_call(moment); }) {}

  // Names the call of the state machine that follows.
  void begin(const std::string& call, Progress progress) {
    FileCallObserver::exclusively([&] {
      call_ = call;
      changes_ = 0;
      progress_ = progress;
    });
  }
  // Records a point after the call, even if no file has changed.
  void end(Progress progress) {
    FileCallObserver::exclusively([&] {
      progress_ = progress;
      files_ = copy_folder(folder_, blocks_, files_);
      if (files_) {
        points_.push_back({"after " + call_, *files_, progress_, false});
      }
    });
  }
  std::vector<CrashPoint> take() {
    std::vector<CrashPoint> points;
    FileCallObserver::exclusively([&] { points.swap(points_); });
    return points;
  }

 private:
  void on_file_call(const char* moment) {
    std::optional<FolderCopy> files = copy_folder(folder_, blocks_, files_);
    if (files && files != files_) {
      files_ = std::move(files);
      const std::string change = "change " + std::to_string(++changes_) + " of the files";
      points_.push_back(
          {"in " + call_ + " (" + change + ", " + moment + ")", *files_, progress_, true});
    }
  }

  std::string folder_;
  Blocks& blocks_;
  Progress progress_;
  std::string call_ = "open()";
  int changes_ = 0;
  std::optional<FolderCopy> files_;
  std::vector<CrashPoint> points_;
  FileCallObserver observer_;  // last, because other threads use the fields while it exists
};

// Returns the points between calls, and at most `limit` of the others, evenly spread. Different
// values of `shift` choose different points.
std::vector<CrashPoint> sample(std::vector<CrashPoint> points, std::size_t limit,
                               std::size_t shift) {
  const std::size_t stride = std::max<std::size_t>((points.size() + limit - 1) / limit, 1);
  std::vector<CrashPoint> chosen;
  for (std::size_t i = 0; i < points.size(); ++i) {
    if (!points[i].is_inside_a_call || i % stride == shift % stride) {
      chosen.push_back(std::move(points[i]));
    }
  }
  return chosen;
}

// All that the suite can see of a state: its hash, and the results of the next commands.
struct VisibleState {
  std::uint64_t hash = 0;
  std::vector<std::string> results;
};

class CrashChecks {
 public:
  CrashChecks(const MachineUnderTest& tested, Scratch& scratch, Findings& findings)
      : tested_(tested),
        scratch_(scratch),
        findings_(findings),
        count_(tested.commands.size()),
        folder_(scratch.for_machine()),
        snapshot_folder_(scratch.for_snapshot()) {}

  void run() {
    if (!is_on_disk()) {
      return;
    }
    prepare_snapshot();
    const std::vector<CrashPoint> points = sample(record_first_run(), kMaxCrashPoints, 0);
    std::vector<CrashPoint> second_crashes;
    for (std::size_t i = 0; i < points.size(); ++i) {
      // Recording is slow, so only some recoveries are recorded if each has many crash points.
      const bool records = second_crashes.size() * points.size() <= kMaxSecondCrashes * i;
      std::vector<CrashPoint> during_recovery;
      check(points[i], records ? &during_recovery : nullptr);
      for (CrashPoint& point : sample(std::move(during_recovery), kMaxSecondCrashes / 4, i)) {
        point.name = points[i].name + ", and another one " + point.name;
        second_crashes.push_back(std::move(point));
      }
    }
    for (const CrashPoint& point : second_crashes) {
      check(point, nullptr);
    }
  }

 private:
  // Returns the commands after the first `from`, up to `to`. The log repeats the given commands.
  [[nodiscard]] std::vector<std::string> log(std::size_t from, std::size_t to) const {
    std::vector<std::string> commands;
    for (std::size_t i = from; i < to; ++i) {
      commands.push_back(tested_.commands[i % count_]);
    }
    return commands;
  }

  // Returns true if the state survives a restart, and is in the folder.
  bool is_on_disk() {
    Subject subject{tested_, folder_};
    subject.apply(tested_.commands);
    value_of("flush()", subject.machine().flush());
    subject.restart();
    if (subject.opened.empty()) {
      return false;
    }
    subject.close();
    replace_folder(folder_, {});
    subject.restart();
    findings_.expect(subject.opened.empty(), "the-suite-itself",
                     "it cannot simulate crashes, because the state is not in " + folder_ +
                         ". Keep all files of this instance there");
    return subject.opened.empty();
  }

  [[nodiscard]] std::size_t snapshot_position() const { return count_ + count_ / 2; }

  // Takes the snapshot of another member, which is ahead.
  void prepare_snapshot() {
    Subject leader{tested_, scratch_.for_machine()};
    leader.apply(log(0, snapshot_position()));
    value_of("finishing a snapshot", leader.snapshot(snapshot_folder_)());
    snapshot_ = copy_folder(snapshot_folder_, blocks_).value();
    batch_ends_[position_at(snapshot_position())] = snapshot_position();
  }

  void restore(Subject& subject) {
    replace_folder(snapshot_folder_, snapshot_);  // an earlier restore() may have moved the files
    subject.restore(snapshot_folder_, snapshot_position());
  }

  // Uses the state machine like a node, and returns the crash points.
  std::vector<CrashPoint> record_first_run() {
    replace_folder(folder_, {});
    Progress progress;
    CrashRecorder recorder{folder_, blocks_, progress};
    Subject subject{tested_, folder_};
    const auto call = [&](const std::string& name, const std::function<void()>& function) {
      recorder.begin(name, progress);
      function();
      progress.persisted = std::max(progress.persisted, persisted(subject));
      recorder.end(progress);
    };
    const auto at = [&] { return " at " + position_at(subject.applied); };
    const auto apply_up_to = [&](std::size_t end) {
      batch_ends_[position_at(end)] = end;
      call("apply() of " + position_at(end), [&] { subject.apply(log(subject.applied, end)); });
    };
    const auto flush = [&] {
      call("flush()" + at(), [&] {
        value_of("flush()", subject.machine().flush());
        progress.flushed = subject.applied;
      });
    };

    apply_up_to(count_ / 4);
    flush();
    apply_up_to(count_ / 2);
    flush();  // replaces stored data, while no snapshot can make up for its loss
    apply_up_to(count_ * 3 / 4);
    StateMachine::FinishSnapshot finish;
    call("snapshot()" + at(), [&] { finish = subject.snapshot(scratch_.for_snapshot()); });
    apply_up_to(count_);
    call("the function that finishes the snapshot",
         [&] { value_of("finishing a snapshot", std::exchange(finish, {})()); });
    progress.snapshot = snapshot_position();
    call("restore() of " + position_at(progress.snapshot), [&] { restore(subject); });
    apply_up_to(2 * count_);
    flush();
    apply_up_to(3 * count_);
    recorder.begin("the destructor", progress);
    subject.close();
    recorder.end(progress);
    return recorder.take();
  }

  std::size_t persisted(Subject& subject) {
    const std::string position = value_of("persisted()", subject.machine().persisted());
    const auto found = batch_ends_.find(position);
    findings_.expect(found != batch_ends_.end(), "persisted-survives-a-crash",
                     "persisted() returned '" + position + "', which no batch had");
    return found != batch_ends_.end() ? found->second : 0;
  }

  // Recovers from a crash. If `during_recovery` is not null, it receives further crash points.
  void check(const CrashPoint& point, std::vector<CrashPoint>* during_recovery) {
    const std::string crash = "a crash " + point.name + ": ";
    std::ofstream{scratch_.root() / "crash-point"} << point.name << '\n';
    replace_folder(folder_, point.files);
    std::optional<Subject> subject;
    try {
      std::optional<CrashRecorder> recorder;
      if (during_recovery != nullptr) {
        recorder.emplace(folder_, blocks_, point.progress);
      }
      subject.emplace(tested_, folder_);
      const auto found = batch_ends_.find(subject->opened);
      if (found == batch_ends_.end()) {
        findings_.add("position-is-atomic",
                      crash + "open() returned '" + subject->opened + "', which no batch had");
        return;
      }
      subject->applied = found->second;
      if (subject->applied < point.progress.snapshot) {  // a node then restores its snapshot
        if (recorder) {
          recorder->begin("the repeated restore()", point.progress);
        }
        restore(*subject);
      }
      if (recorder) {
        *during_recovery = recorder->take();
        recorder.reset();
      }
      check_promises(crash, *subject, point.progress);
      check_state(crash, *subject);
    } catch (const std::exception& thrown) {
      findings_.add("opens-after-a-crash", crash + thrown.what());
    }
  }

  void check_promises(const std::string& crash, const Subject& subject, const Progress& progress) {
    const std::string seen = crash + "open() returned '" + subject.opened + "', but ";
    if (subject.applied < progress.flushed) {
      findings_.add("flush-survives-a-crash",
                    seen + "flush() had succeeded at " + position_at(progress.flushed) +
                        ". flush() must write the state and its position before it returns");
    } else if (subject.applied < progress.persisted) {
      findings_.add("persisted-survives-a-crash",
                    seen + "persisted() had returned '" + position_at(progress.persisted) +
                        "'. persisted() must not return a position that is only in memory");
    }
  }

  void check_state(const std::string& crash, Subject& subject) {
    const VisibleState& expected = state_without_crash(subject.applied);
    const VisibleState seen = visible_state(subject);
    std::string difference;
    const auto [wrong, right] = std::ranges::mismatch(seen.results, expected.results);
    if (wrong != seen.results.end() && right != expected.results.end()) {
      difference = "a later command returned '" + *wrong + "' instead of '" + *right + "'";
    } else if (seen.hash != expected.hash) {
      difference = "hash() is not that of this position";
    }
    findings_.expect(difference.empty(), "position-is-atomic",
                     crash + "open() returned '" + subject.opened + "', but " + difference +
                         ". Store the position and the state in one atomic write");
  }

  VisibleState visible_state(Subject& subject) const {
    const std::uint64_t hash = subject.hash();
    return {hash, subject.apply(log(subject.applied, subject.applied + count_))};
  }

  const VisibleState& state_without_crash(std::size_t applied) {
    if (!expected_.contains(applied)) {
      Subject twin{tested_, scratch_.for_machine()};
      twin.apply(log(0, applied));
      expected_[applied] = visible_state(twin);
    }
    return expected_[applied];
  }

  const MachineUnderTest& tested_;
  Scratch& scratch_;
  Findings& findings_;
  std::size_t count_;   // of the given commands
  std::string folder_;  // of the instance that crashes; the path stays, because files may name it
  std::string snapshot_folder_;
  Blocks blocks_;
  FolderCopy snapshot_;
  // For each position that the state machine has received, the number of commands up to it.
  std::map<std::string, std::size_t> batch_ends_{{"", 0}};
  std::map<std::size_t, VisibleState> expected_;
};

}  // namespace

void check_crashes(const MachineUnderTest& tested, Scratch& scratch, Findings& findings) {
  CrashChecks{tested, scratch, findings}.run();
}

}  // namespace quorate::conformance
