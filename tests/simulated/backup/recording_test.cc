// Records random changes on the simulated disk, and compares each restored state with a model.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>
#include <vector>

#include "base/random.h"
#include "env/sim/disk.h"
#include "server/etcd_snapshot/snapshot_bytes_test.h"
#include "server/tools/backup/change_log.h"
#include "server/tools/backup/continuity.h"
#include "server/tools/backup/replay.h"
#include "server/tools/backup/sample.h"

namespace quorate::backup {
namespace {

using testing::HasSubstr;

// Maps each key to its serialized mvccpb::KeyValue.
using ModelState = std::map<std::string, std::string>;

// Revision r arrives at second r.
Time arrival_of(std::int64_t revision) { return time_of(1000 * revision); }

std::string empty_snapshot() {
  kv::ImageFiles no_files;
  no_files.read = [](const std::string& path) -> Result<std::string> {
    return Error{ErrorCode::kNotFound, path};
  };
  kv::Store store{std::make_unique<kv::MemoryEngine>(std::move(no_files), "image")};
  store.open().value();
  return server::snapshot_of(*store.view());
}

class RecordedCluster {
 public:
  explicit RecordedCluster(std::uint64_t seed) : disk(seed), random_(seed) {
    files.make_directory("/backup").value();
    files.sync_directory("/").value();
    files.make_directory(history.path).value();
    files.sync_directory("/backup").value();
    env::write_all(files, "/plain", empty_snapshot()).value();
    add_snapshot("/plain", 1);
  }

  // Records more revisions, in random blocks and files.
  void record(int revisions) {
    ChangeLog log{files, history, read_last_sample(files, read()).value()};
    states.resize(static_cast<std::size_t>(log.revision()) + 1);
    for (int i = 0; i < revisions; ++i) {
      const auto revision = std::ssize(states);
      log.add_probe(revision - 1, arrival_of(revision) - std::chrono::milliseconds{500});
      std::vector<mvccpb::Event> events = next_revision();
      for (mvccpb::Event& event : events) {
        log.add(event, arrival_of(revision)).value();
        if (&event == &events.back()) {
          log.end_revision();
        }
        for (const std::int64_t lease : log.take_new_leases()) {
          log.add_lease(lease, 100 + lease);
        }
        if (random_.one_in(2)) {
          log.flush().value();
          durable = log.written().revision;
        }
      }
      if (random_.one_in(4) || i + 1 == revisions) {
        log.finish_file().value();
        durable = log.written().revision;
      }
    }
  }

  void finish_open_files() {
    for (const ChangesFile& file : read().changes) {
      if (is_open(file)) {
        finish_open_file(files, file).value();
      }
    }
  }

  void take_snapshot() {
    restore({}).value();
    add_snapshot("/restored", durable);
  }

  History read() { return read_folder(files, "/backup").value().at(0); }

  // Writes the snapshot `/restored`, and returns its keys.
  Result<ModelState> restore(const Moment& moment) {
    const std::vector<History> histories{read()};
    const auto places = find_places(histories, moment, moment);
    QUORATE_RETURN_IF_ERROR(places);
    const Interval& interval = *places->back().interval;
    auto replay = Replay::open(files, interval.snapshot_for(moment), "/scratch", {});
    QUORATE_RETURN_IF_ERROR(replay);
    QUORATE_RETURN_IF_ERROR(replay->advance(interval, moment));
    reached = replay->reached();
    const auto file = TemporaryFile::create(files, "/part").value();
    QUORATE_RETURN_IF_ERROR(write_snapshot(*replay, interval, reached.revision, *file));
    file->publish("/restored").value();
    return keys_in("/restored");
  }

  [[nodiscard]] const ModelState& state_at(std::int64_t revision) const {
    return states.at(static_cast<std::size_t>(revision));
  }

  simenv::SimulatedDisk disk;
  env::Files& files = disk.files();
  const History history = history_at("/backup", arrival_of(1));
  std::vector<ModelState> states{2};  // by revision
  std::int64_t durable = 1;
  Reached reached;  // by the last restore

 private:
  std::vector<mvccpb::Event> next_revision() {
    const auto revision = std::ssize(states);
    ModelState state = states.back();
    std::vector<mvccpb::Event> events(random_.between(1, 3));
    for (mvccpb::Event& event : events) {
      const std::string key = "key" + std::to_string(random_.below(6));
      mvccpb::KeyValue& pair = *event.mutable_kv();
      if (state.contains(key) && random_.one_in(3)) {
        event.set_type(mvccpb::Event::DELETE);
        pair.set_key(key);
        pair.set_mod_revision(revision);
        state.erase(key);
        continue;
      }
      pair.set_create_revision(revision);
      EXPECT_TRUE(pair.MergeFromString(state[key]));
      pair.set_key(key);
      pair.set_mod_revision(revision);
      pair.set_version(pair.version() + 1);
      pair.set_value(std::string(random_.below(3) * 3000, static_cast<char>(random_.next())));
      pair.set_lease(static_cast<std::int64_t>(random_.below(3)));
      state[key] = pair.SerializeAsString();
    }
    states.push_back(std::move(state));
    return events;
  }

  void add_snapshot(const std::string& path, std::int64_t revision) {
    const auto plain = files.open(path, env::OpenMode::kRead).value();
    recordingpb::SnapshotHeader header;
    header.set_time(milliseconds_of(arrival_of(revision)) + 1);
    header.set_bytes(plain->size().value());
    header.mutable_sample()->set_revision(revision);
    header.mutable_sample()->set_keys(std::ssize(state_at(revision)));
    const auto file = TemporaryFile::create(files, "/part").value();
    compress_snapshot(header, *plain, *file, kv::kNeverCancelled).value();
    file->publish(env::join(history.path, snapshot_name(header))).value();
  }

  ModelState keys_in(const std::string& path) {
    const auto snapshot =
        server::SnapshotReader::open(files, path, server::DigestCheck::kRequired).value();
    EXPECT_EQ(server::store_from(snapshot).value()->keys().revision(), reached.revision);
    ModelState state;
    const auto add = [&](const server::EtcdRecord& record) -> Result<void> {
      state[std::string{record.change.key}] = record.value;
      if (const std::int64_t lease = record.change.lease; lease != 0) {
        EXPECT_EQ(snapshot.metadata().leases.at(lease).granted_ttl, 100 + lease);
      }
      return {};
    };
    snapshot.scan({}, add).value();
    return state;
  }

  Random random_;
};

TEST(Recording, EachRevisionIsRestoredExactly) {
  RecordedCluster cluster{1};
  cluster.record(30);
  cluster.take_snapshot();
  cluster.record(30);
  for (std::int64_t revision = 1; revision <= cluster.durable; ++revision) {
    EXPECT_EQ(cluster.restore({.revision = revision}).value(), cluster.state_at(revision));
  }
}

TEST(Recording, ARestoreToATimeContainsNoLaterChangeAndKnowsHowFarItIsComplete) {
  RecordedCluster cluster{2};
  cluster.record(10);
  cluster.take_snapshot();
  cluster.record(10);
  for (std::int64_t revision = 2; revision <= cluster.durable; ++revision) {
    const Time just_before = arrival_of(revision) - std::chrono::milliseconds{1};
    EXPECT_EQ(cluster.restore({.time = just_before}).value(), cluster.state_at(revision - 1));
    EXPECT_EQ(cluster.reached.complete_until,
              arrival_of(revision) - std::chrono::milliseconds{500});
    EXPECT_EQ(cluster.restore({.time = arrival_of(revision)}).value(), cluster.state_at(revision));
  }
}

TEST(Recording, ARecorderThatIsBehindDoesNotClaimToBeComplete) {
  RecordedCluster cluster{3};
  ChangeLog log{cluster.files, cluster.history,
                read_last_sample(cluster.files, cluster.read()).value()};
  log.add_probe(1, arrival_of(2));
  log.add_probe(5, arrival_of(9));
  log.flush().value();
  EXPECT_TRUE(log.is_behind());
  EXPECT_EQ(log.written().complete_until, arrival_of(2));
}

TEST(Recording, ACrashAtAnyOperationKeepsAllSyncedRevisionsAndNoPartOfOne) {
  for (std::uint64_t operation = 1;; ++operation) {
    RecordedCluster cluster{4 + operation % 3};
    cluster.disk.crash_after(cluster.disk.operations() + operation);
    try {
      cluster.record(12);
      EXPECT_GT(operation, 20U);
      return;
    } catch (const simenv::PowerCut&) {
      cluster.disk.crash();
    }
    const ModelState before_repair = cluster.restore({}).value();
    EXPECT_GE(cluster.reached.revision, cluster.durable);
    EXPECT_EQ(before_repair, cluster.state_at(cluster.reached.revision));
    cluster.finish_open_files();
    cluster.record(3);
    EXPECT_EQ(cluster.restore({}).value(), cluster.states.back());
  }
}

TEST(Recording, ADamagedOrShortenedFileNeverYieldsAWrongState) {
  RecordedCluster cluster{7};
  cluster.record(4);
  const History history = cluster.read();
  for (const std::string& path : {history.snapshots[0].path, history.changes[0].path}) {
    const std::string intact = env::read_all(cluster.files, path, UINT32_MAX).value();
    for (std::size_t at = 0; at < intact.size(); ++at) {
      env::write_all(cluster.files, path, intact.substr(0, at)).value();
      EXPECT_THAT(cluster.restore({}).error().message, HasSubstr(path + " is damaged"));
      std::string flipped = intact;
      flipped[at] = static_cast<char>(flipped[at] ^ (1 << at % 8));
      env::write_all(cluster.files, path, flipped).value();
      if (const auto restored = cluster.restore({})) {
        EXPECT_EQ(*restored, cluster.states.back());  // zstd ignores a few bits
      } else {
        EXPECT_THAT(restored.error().message, HasSubstr(path + " is damaged"));
      }
    }
    env::write_all(cluster.files, path, intact).value();
  }
}

TEST(Recording, AMissingFileEndsTheIntervalUntilTheNextSnapshot) {
  RecordedCluster cluster{8};
  cluster.record(30);
  cluster.take_snapshot();
  cluster.record(5);
  const ChangesFile missing = cluster.read().changes.at(1);
  cluster.files.remove(missing.path).value();
  EXPECT_EQ(cluster.restore({.revision = missing.first - 1}).value(),
            cluster.state_at(missing.first - 1));
  EXPECT_THAT(cluster.restore({.time = arrival_of(missing.first)}).error().message,
              HasSubstr("(revision " + std::to_string(missing.first - 1) + ") and"));
  EXPECT_EQ(cluster.restore({}).value(), cluster.states.back());
  EXPECT_FALSE(cluster.read().unreachable.empty());
}

TEST(Recording, RetentionKeepsEveryMomentAfterTheCutoffAndTheLastState) {
  RecordedCluster cluster{9};
  for (int i = 0; i < 3; ++i) {
    cluster.record(6);
    cluster.take_snapshot();
  }
  cluster.record(6);
  for (std::int64_t cutoff = 2; cutoff < cluster.durable + 3; ++cutoff) {
    for (const std::string& path : expired_files(cluster.read(), arrival_of(cutoff))) {
      cluster.files.remove(path).value();
    }
    const std::int64_t oldest = std::min(cutoff, cluster.durable);
    EXPECT_EQ(cluster.restore({.time = arrival_of(oldest)}).value(), cluster.state_at(oldest));
    EXPECT_EQ(cluster.restore({}).value(), cluster.states.back());
  }
  EXPECT_EQ(cluster.read().snapshots.size(), 1U);
  EXPECT_EQ(cluster.read().changes.at(0).first, cluster.read().snapshots[0].revision + 1);
}

TEST(Recording, ASnapshotFromAClockThatWasWrongDeletesNothingAndIsNotTakenForAnOldOne) {
  History history = history_at("/backup", arrival_of(100));
  history.snapshots = {{"a", 1, arrival_of(100)}, {"b", 5, arrival_of(200)}, {"c", 9, Time{}}};
  history.changes = {{"d", history.began, 2, 9, arrival_of(300)}};
  find_intervals(history);
  EXPECT_THAT(expired_files(history, arrival_of(150)), testing::IsEmpty());
  EXPECT_EQ(history.intervals.at(0).snapshot_for({.time = arrival_of(150)}).path, "a");
}

TEST(Recording, AddingFilesGivesTheSameHistoryAsReadingTheFolder) {
  RecordedCluster cluster{1};
  History history = cluster.read();
  cluster.record(30);
  const History read = cluster.read();
  for (const ChangesFile& file : read.changes) {
    add_file(history, file);
  }
  ASSERT_EQ(history.intervals.size(), 1U);
  EXPECT_EQ(history.highest_revision, read.highest_revision);
  EXPECT_EQ(history.intervals[0].last_revision, read.intervals[0].last_revision);
  EXPECT_EQ(history.intervals[0].to, read.intervals[0].to);
  EXPECT_EQ(history.intervals[0].changes.size(), read.intervals[0].changes.size());
}

TEST(Recording, AWatchThatSkipsARevisionIsRefused) {
  mvccpb::Event event;
  event.set_type(mvccpb::Event::DELETE);
  event.mutable_kv()->set_key("key");
  event.mutable_kv()->set_mod_revision(7);
  EXPECT_EQ(EventChecker{5}.add(event).error().message, "revision 7 follows revision 5");
  EXPECT_FALSE(EventChecker{7}.add(event).has_value());
}

}  // namespace
}  // namespace quorate::backup
