// Tests the log writer on a simulated machine.
#include "runtime/workers/log_writer.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "env/sim/world.h"
#include "wal/data_directory.h"
#include "wal/log_inspection.h"

namespace quorate {
namespace {

using namespace std::chrono_literals;

// A simulated program with a log writer. It receives the reports for the Raft driver.
class Writer final : public simenv::Program, public DriverMailbox {
 public:
  explicit Writer(env::Env& env) {
    auto directory = wal::DataDirectory::create(
        env.files(), "/data", {ClusterId{1}, NodeId{1}, Incarnation{1}}, 64U << 10U);
    wal = std::move(wal::Wal::open(env.files(), std::move(directory.value()), {}).value().wal);
    actor = std::make_unique<LogWriter>(env, *wal, *this, [] {}, 250ms, nullptr);
  }
  void post(DriverTask task) override {
    reported += std::holds_alternative<CoreEvent>(task) ? 1 : 0;
    if (const auto* answer = std::get_if<RepairCompleted>(&task)) {
      mended = answer->done;
      change = answer->change;
    }
  }
  void post_all(std::vector<DriverTask>& tasks) override {
    for (DriverTask& task : tasks) {
      post(std::move(task));
    }
  }

  std::size_t reported = 0;
  std::optional<bool> mended;
  Repairs::LogChange change;
  std::unique_ptr<wal::Wal> wal;
  std::unique_ptr<LogWriter> actor;
};

class LogWriterTest : public ::testing::Test {
 protected:
  LogWriterTest() {
    machine.run([](env::Env& env) { return std::make_unique<Writer>(env); });
    machine.start();
    EXPECT_TRUE(world.run_until([&] { return machine.program() != nullptr; }, 1s));
  }
  Writer& writer() { return dynamic_cast<Writer&>(*machine.program()); }
  // Adds a task with the first entry of each group.
  void submit(std::uint64_t groups, const Bytes& payload) {
    std::vector<wal::GroupWrite> tasks;
    for (std::uint64_t group = 1; group <= groups; ++group) {
      Persist persist;
      persist.number = WriteNumber{1};
      persist.entries.push_back({Term{1}, Index{1}, EntryKind::kCommand, payload});
      tasks.push_back({std::move(persist), GroupId{group}});
    }
    writer().actor->put_all(tasks);
  }
  // Writes the first entry of each group, and waits until all of them are durable.
  void write(std::uint64_t groups, const Bytes& payload) {
    submit(groups, payload);
    EXPECT_TRUE(world.run_until([&] { return writer().reported == groups; }, 20s));
  }
  // Records that the losses were repaired. Returns false if the disk is full.
  bool settle() { return repair({GroupId{}, MarkLossesRepaired{}}); }
  bool repair(RepairTask task) {
    writer().mended.reset();
    std::vector<RepairTask> tasks;
    tasks.push_back(std::move(task));
    writer().actor->repair_all(tasks);
    EXPECT_TRUE(world.run_until([&] { return writer().mended.has_value(); }, 1s));
    return writer().mended.value_or(false);
  }

  simenv::World world{1};
  simenv::Machine& machine = world.add("n1");
};

// The waiting writes can be larger than one batch, for example after the disk was full.
TEST_F(LogWriterTest, DividesLargeWritesIntoSeveralBatches) {
  write(3, Bytes::copy_of(std::string(40U << 20U, 'x')));
  EXPECT_EQ(writer().actor->syncs(), 3U);
}

// The writes of an election are about one sync apart. The sync of an end marker would delay them.
TEST_F(LogWriterTest, WaitsLongerWithTheEndMarkerOnASlowDisk) {
  machine.disk().behavior().sync = {500ms, 500ms};
  world.run_for(5s);
  write(1, Bytes::copy_of("x"));
  world.run_for(2s);
  EXPECT_TRUE(writer().wal->needs_end_marker());
  world.run_for(2s);
  EXPECT_FALSE(writer().wal->needs_end_marker());
}

// The log writer must remember this request, because the caller does not repeat it. Without the
// record, the log would grow forever.
TEST_F(LogWriterTest, RecordsRepairedLossesWithTheNextWriteIfTheDiskWasFull) {
  machine.disk().set_quota(machine.disk().used_bytes());
  std::size_t asked = 1;
  while (settle()) {
    ASSERT_LT(++asked, 10'000U);
  }
  machine.disk().set_quota(0);
  write(1, Bytes::copy_of("x"));
  std::size_t settled = 0;
  ASSERT_TRUE(wal::dump(machine.disk().files(), "/data", [&settled](const std::string& line) {
                settled += line.find("settled") != std::string::npos ? 1 : 0;
              }).has_value());
  EXPECT_EQ(settled, asked);
}

// The segment of the log has room for the entry, but the list needs a new file.
TEST_F(LogWriterTest, Rule13AWriteWaitsUntilTheKnownPeersFitOnTheDisk) {
  machine.disk().set_quota(machine.disk().used_bytes());
  writer().actor->save_known_peers("the list");
  submit(1, Bytes::copy_of("x"));
  world.run_for(5s);
  EXPECT_EQ(writer().reported, 0U);
  machine.disk().set_quota(0);
  ASSERT_TRUE(world.run_until([&] { return writer().reported == 1; }, 5s));
  EXPECT_EQ(env::read_all(machine.disk().files(), "/data/peers", 100).value(), "the list");
}

// The term must rise, because the leader of an older term may still count the deleted copies.
TEST_F(LogWriterTest, RaisesTheTermOfAGroupWhoseEntriesItDeletes) {
  write(1, Bytes::copy_of("x"));
  EXPECT_TRUE(repair({GroupId{1}, Repairs::Truncation{Index{1}, Term{5}}}));
  EXPECT_EQ(writer().change.term, Term{5});
  const auto outline = writer().wal->outline(GroupId{1});
  ASSERT_TRUE(outline.has_value());
  EXPECT_EQ(outline.value().hard_state, (HardState{Term{5}, kNoNode}));
  EXPECT_EQ(outline.value().last, Index{});
}

}  // namespace
}  // namespace quorate
