#include "env/sim/disk.h"

#include <gtest/gtest.h>

#include <array>
#include <set>
#include <string>

namespace quorate::simenv {
namespace {

using env::OpenMode;

std::string block(char letter, std::size_t size = 512) { return std::string(size, letter); }

struct DiskTest : testing::Test {
  SimulatedDisk disk{7};
  env::Files& files = disk.files();

  std::unique_ptr<env::File> open(const std::string& path, OpenMode how) {
    return std::move(files.open(path, how).value());
  }
  // Creates a file whose name and content are durable.
  std::unique_ptr<env::File> durable_file(const std::string& path, const std::string& bytes) {
    auto file = open(path, OpenMode::kCreate);
    (void)file->write(0, bytes);
    EXPECT_TRUE(file->sync().has_value());
    EXPECT_TRUE(files.sync_directory("/").has_value());
    return file;
  }
  std::string names(const std::string& directory) {
    const auto entries = files.list(directory);
    std::string names;
    for (const env::DirectoryEntry& entry : entries.value()) {
      names += entry.name + (entry.directory ? "/" : "");
    }
    return names;
  }
  std::string content(const std::string& path) {
    auto opened = files.open(path, OpenMode::kRead);
    if (!opened) {
      return "(" + opened.error().message + ")";
    }
    std::string bytes(opened.value()->size().value(), '?');
    const auto into = std::as_writable_bytes(std::span{bytes.data(), bytes.size()});
    bytes.resize(opened.value()->read(0, into).value());
    return bytes;
  }
};

TEST_F(DiskTest, ReadsReturnUnsyncedWrites) {
  auto file = open("/a", OpenMode::kCreate);
  const std::array<std::string_view, 2> parts{"one", "two"};
  ASSERT_TRUE(file->write(2, parts).has_value());
  EXPECT_EQ(content("/a"), std::string(2, '\0') + "onetwo");
  ASSERT_TRUE(file->resize(5).has_value());
  EXPECT_EQ(content("/a"), std::string(2, '\0') + "one");
  ASSERT_TRUE(file->resize(7).has_value());
  EXPECT_EQ(content("/a"), std::string(2, '\0') + "one" + std::string(2, '\0'));
}

TEST_F(DiskTest, AnErrorHasItsReasonAndThePath) {
  const auto code = [](const auto& result) { return result.error().code; };
  durable_file("/a", "x");
  ASSERT_TRUE(files.make_directory("/d").has_value());
  ASSERT_TRUE(files.make_directory("/d").has_value());
  ASSERT_TRUE(open("/d/b", OpenMode::kCreate) != nullptr);
  EXPECT_EQ(code(files.open("/none", OpenMode::kRead)), ErrorCode::kNotFound);
  EXPECT_EQ(code(files.open("/none/a", OpenMode::kCreate)), ErrorCode::kNotFound);
  EXPECT_EQ(code(files.open("/a", OpenMode::kCreate)), ErrorCode::kInvalid);
  EXPECT_EQ(code(files.open("/d", OpenMode::kWrite)), ErrorCode::kInvalid);
  EXPECT_EQ(code(files.make_directory("/a")), ErrorCode::kInvalid);
  EXPECT_EQ(code(files.remove("/d")), ErrorCode::kInvalid);
  EXPECT_EQ(code(files.remove("/none")), ErrorCode::kNotFound);
  EXPECT_EQ(code(files.rename("/none", "/b")), ErrorCode::kNotFound);
  EXPECT_EQ(code(files.rename("/a", "/d")), ErrorCode::kInvalid);
  EXPECT_EQ(code(files.rename("/d", "/d/e")), ErrorCode::kInvalid);
  EXPECT_EQ(code(files.link("/a", "/d/b")), ErrorCode::kInvalid);
  EXPECT_EQ(code(open("/a", OpenMode::kRead)->write(0, "y")), ErrorCode::kInvalid);
  EXPECT_NE(files.remove("/none").error().message.find("/none"), std::string::npos);
}

TEST_F(DiskTest, ListsNamesInOrder) {
  for (const char* path : {"/b", "/a", "/c"}) {
    open(path, OpenMode::kCreate);
  }
  ASSERT_TRUE(files.make_directory("/ab").has_value());
  EXPECT_EQ(names("/"), "aab/bc");
}

TEST_F(DiskTest, ALockIsExclusiveAndEndsWithTheProcess) {
  auto lock = files.lock("/lock");
  ASSERT_TRUE(lock.has_value());
  EXPECT_EQ(files.lock("/lock").error().code, ErrorCode::kInvalid);
  disk.kill();
  auto again = files.lock("/lock");
  ASSERT_TRUE(again.has_value());
  lock.value().reset();  // This has no effect, because the process that owned the lock is dead.
  EXPECT_FALSE(files.lock("/lock").has_value());
  again.value().reset();
  EXPECT_TRUE(files.lock("/lock").has_value());
}

// ---- Crashes

TEST_F(DiskTest, SyncedDataSurvivesEveryCrash) {
  for (const Survival survival :
       {Survival::kNone, Survival::kAll, Survival::kPrefix, Survival::kAny}) {
    const std::string path = "/" + std::string{name_of(survival)};
    durable_file(path, block('a', 5000));
    disk.crash(survival);
    EXPECT_EQ(content(path), block('a', 5000)) << name_of(survival);
  }
}

TEST_F(DiskTest, ACrashCanKeepNothingOrEverything) {
  auto file = durable_file("/a", block('a', 1024));
  (void)file->write(512, block('b', 1024));
  disk.kill();
  EXPECT_EQ(content("/a"), block('a') + block('b', 1024));
  EXPECT_FALSE(file->write(0, "x").has_value());  // The process that opened the file is dead.
  disk.crash(Survival::kNone);
  EXPECT_EQ(content("/a"), block('a', 1024));
  (void)open("/a", OpenMode::kWrite)->write(512, block('b', 1024));
  disk.crash(Survival::kAll);
  EXPECT_EQ(content("/a"), block('a') + block('b', 1024));
  disk.crash(Survival::kNone);
  EXPECT_EQ(content("/a"), block('a') + block('b', 1024));
}

// Each of the two sectors has three versions, and a crash can leave each of the nine combinations.
TEST(DiskCrash, AnyVersionOfEachSectorMaySurvive) {
  std::set<std::string> seen;
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    SimulatedDisk disk{seed};
    auto file = std::move(disk.files().open("/a", OpenMode::kCreate).value());
    (void)file->write(0, block('a', 1024));
    (void)file->sync();
    (void)disk.files().sync_directory("/");
    (void)file->write(0, block('b', 1024));
    (void)file->write(0, block('c', 1024));
    disk.crash(Survival::kAny);
    std::string bytes(1024, '?');
    auto again = std::move(disk.files().open("/a", OpenMode::kRead).value());
    (void)again->read(0, std::as_writable_bytes(std::span{bytes.data(), bytes.size()}));
    EXPECT_EQ(bytes, block(bytes[0]) + block(bytes[512]));
    seen.insert({bytes[0], bytes[512]});
  }
  EXPECT_EQ(seen.size(), 9U);
}

TEST(DiskCrash, APrefixKeepsTheFirstWrites) {
  std::set<std::string> seen;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SimulatedDisk disk{seed};
    auto file = std::move(disk.files().open("/a", OpenMode::kCreate).value());
    (void)file->write(0, block('.', 2048));
    (void)file->sync();
    (void)disk.files().sync_directory("/");
    for (std::uint64_t i = 0; i < 4; ++i) {
      (void)file->write(i * 512, block('x'));
    }
    disk.crash(Survival::kPrefix);
    std::string bytes(2048, '?');
    auto again = std::move(disk.files().open("/a", OpenMode::kRead).value());
    (void)again->read(0, std::as_writable_bytes(std::span{bytes.data(), bytes.size()}));
    seen.insert({bytes[0], bytes[512], bytes[1024], bytes[1536]});
  }
  EXPECT_EQ(seen, (std::set<std::string>{"....", "x...", "xx..", "xxx.", "xxxx"}));
}

// A crash can keep the new size of a file without the new bytes. Then, these bytes are zero.
TEST(DiskCrash, AFileThatGrewMayContainZeros) {
  std::set<std::string> seen;
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    SimulatedDisk disk{seed};
    auto file = std::move(disk.files().open("/a", OpenMode::kCreate).value());
    (void)disk.files().sync_directory("/");
    (void)file->write(0, block('x'));
    disk.crash(Survival::kAny);
    auto again = std::move(disk.files().open("/a", OpenMode::kRead).value());
    std::string bytes(again->size().value(), '?');
    (void)again->read(0, std::as_writable_bytes(std::span{bytes.data(), bytes.size()}));
    seen.insert(bytes);
  }
  EXPECT_EQ(seen, (std::set<std::string>{"", block('\0'), block('x')}));
}

TEST(DiskCrash, ATruncationSurvivesIfALaterWriteSurvives) {
  std::set<std::string> seen;
  for (std::uint64_t seed = 0; seed < 300; ++seed) {
    SimulatedDisk disk{seed};
    auto file = std::move(disk.files().open("/a", OpenMode::kCreate).value());
    (void)file->write(0, block('a', 1024));
    (void)file->sync();
    (void)disk.files().sync_directory("/");
    (void)file->resize(0);
    (void)file->write(0, block('b'));
    disk.crash(Survival::kAny);
    auto again = std::move(disk.files().open("/a", OpenMode::kRead).value());
    std::string bytes(again->size().value(), '?');
    (void)again->read(0, std::as_writable_bytes(std::span{bytes.data(), bytes.size()}));
    seen.insert(bytes);
  }
  EXPECT_EQ(seen, (std::set<std::string>{block('a', 1024), "", block('\0'), block('b')}));
}

TEST_F(DiskTest, AfterAFailedSyncReadsReturnDataThatACrashLoses) {
  auto file = durable_file("/a", block('a', 1024));
  disk.inject({.call = Call::kSync, .path = "/a"});
  (void)file->write(0, block('b', 1024));
  EXPECT_EQ(file->sync().error().code, ErrorCode::kIo);
  EXPECT_EQ(content("/a"), block('b', 1024));
  (void)file->write(0, block('c'));
  EXPECT_TRUE(file->sync().has_value());  // As on Linux, this makes only the last write durable.
  EXPECT_EQ(content("/a"), block('c') + block('b'));
  disk.crash(Survival::kAll);
  EXPECT_EQ(content("/a"), block('c') + block('a'));
}

// ---- Names

TEST_F(DiskTest, ANameIsDurableOnlyAfterASyncOfItsDirectory) {
  ASSERT_TRUE(files.make_directory("/d").has_value());
  (void)open("/d/a", OpenMode::kCreate)->sync();
  ASSERT_TRUE(files.sync_directory("/d").has_value());
  disk.crash(Survival::kNone);
  EXPECT_FALSE(files.exists("/d"));

  ASSERT_TRUE(files.make_directory("/d").has_value());
  ASSERT_TRUE(files.sync_directory("/").has_value());
  (void)open("/d/a", OpenMode::kCreate)->sync();
  disk.crash(Survival::kNone);
  EXPECT_TRUE(files.exists("/d"));
  EXPECT_FALSE(files.exists("/d/a"));
}

TEST_F(DiskTest, ARenameIsAtomic) {
  std::set<std::string> seen;
  for (int round = 0; round < 60; ++round) {
    disk.wipe();
    durable_file("/old", "old");
    (void)open("/new", OpenMode::kCreate)->write(0, "new");
    (void)open("/new", OpenMode::kWrite)->sync();
    ASSERT_TRUE(files.sync_directory("/").has_value());
    ASSERT_TRUE(files.rename("/new", "/old").has_value());
    disk.crash(Survival::kAny);
    seen.insert(content("/old") + (files.exists("/new") ? "+" : ""));
  }
  EXPECT_EQ(seen, (std::set<std::string>{"old+", "new"}));
}

TEST_F(DiskTest, ChangesOfANameSurviveInTheirOrder) {
  std::set<std::string> seen;
  for (int round = 0; round < 1000; ++round) {
    disk.wipe();
    open("/a", OpenMode::kCreate);
    ASSERT_TRUE(files.rename("/a", "/b").has_value());
    open("/a", OpenMode::kCreate);
    open("/c", OpenMode::kCreate);
    disk.crash(Survival::kAny);
    seen.insert(names("/"));
  }
  EXPECT_EQ(seen, (std::set<std::string>{"", "a", "b", "ab", "c", "ac", "bc", "abc"}));
}

TEST_F(DiskTest, ACrashCanUndoTheRemovalOfAFile) {
  durable_file("/a", "text");
  ASSERT_TRUE(files.remove("/a").has_value());
  EXPECT_FALSE(files.exists("/a"));
  disk.crash(Survival::kNone);
  EXPECT_EQ(content("/a"), "text");
}

TEST_F(DiskTest, ALinkIsASecondName) {
  auto file = durable_file("/a", "text");
  ASSERT_TRUE(files.link("/a", "/b").has_value());
  (void)file->write(0, "next");
  EXPECT_EQ(content("/b"), "next");
  EXPECT_EQ(disk.used_bytes(), 4096U);
  ASSERT_TRUE(files.remove("/a").has_value());
  EXPECT_EQ(content("/b"), "next");
}

TEST_F(DiskTest, AFailedDirectorySyncLosesItsNames) {
  open("/a", OpenMode::kCreate);
  disk.inject({.call = Call::kSyncDirectory, .path = "/"});
  EXPECT_FALSE(files.sync_directory("/").has_value());
  EXPECT_TRUE(files.sync_directory("/").has_value());
  disk.crash(Survival::kAll);
  EXPECT_FALSE(files.exists("/a"));
}

// ---- Crash points

TEST_F(DiskTest, CrashesBeforeOrAfterTheChosenOperation) {
  durable_file("/a", block('a'));
  const std::uint64_t next = disk.operations() + 1;
  auto file = open("/a", OpenMode::kWrite);
  disk.crash_before(next);
  EXPECT_THROW((void)file->write(0, block('b')), PowerCut);
  EXPECT_FALSE(file->sync().has_value());  // The disk is off.
  EXPECT_FALSE(files.remove("/a").has_value());
  disk.crash(Survival::kAll);
  EXPECT_EQ(content("/a"), block('a'));

  file = open("/a", OpenMode::kWrite);
  disk.crash_after(disk.operations() + 2);
  EXPECT_TRUE(file->write(0, block('b')).has_value());
  try {
    (void)file->sync();
    FAIL();
  } catch (const PowerCut& cut) {
    EXPECT_EQ(cut.what, "after operation " + std::to_string(cut.operation) + ": sync /a");
  }
  disk.crash(Survival::kNone);
  EXPECT_EQ(content("/a"), block('b'));
}

TEST_F(DiskTest, CountsOnlyOperationsThatChangeTheDisk) {
  auto file = durable_file("/a", "x");
  const std::uint64_t before = disk.operations();
  EXPECT_EQ(before, 4U);  // open, write, sync, sync_directory
  content("/a");
  (void)files.list("/");
  (void)files.exists("/a");
  EXPECT_EQ(disk.operations(), before);
}

// ---- Faults

TEST_F(DiskTest, AnInjectedFaultFailsOnlyTheChosenCalls) {
  auto file = durable_file("/a", block('a'));
  disk.inject({.call = Call::kWrite, .path = "/a", .code = ErrorCode::kIo, .skip = 1, .times = 2});
  EXPECT_TRUE(file->write(0, "1").has_value());
  EXPECT_FALSE(file->write(0, "2").has_value());
  EXPECT_FALSE(file->write(0, "3").has_value());
  EXPECT_TRUE(file->write(0, "4").has_value());
  disk.inject({.call = Call::kRead});
  std::array<std::byte, 1> into{};
  EXPECT_EQ(file->read(0, into).error().message, "/a: Input/output error");
  EXPECT_TRUE(file->read(0, into).has_value());
}

TEST_F(DiskTest, AFullDiskRefusesWritesUntilThereIsSpace) {
  disk.set_quota(8192);
  auto file = durable_file("/a", block('a', 4096));
  EXPECT_EQ(files.free_bytes("/").value(), 4096U);
  EXPECT_EQ(file->write(4096, block('b', 4097)).error().code, ErrorCode::kExhausted);
  EXPECT_EQ(file->size().value(), 4096U);
  EXPECT_TRUE(file->write(4096, block('b', 4096)).has_value());
  EXPECT_TRUE(
      file->write(0, block('c', 8192)).has_value());  // Overwriting existing data needs no space.
  EXPECT_EQ(open("/b", OpenMode::kCreate)->resize(1).error().code, ErrorCode::kExhausted);
  ASSERT_TRUE(files.remove("/a").has_value());
  EXPECT_EQ(files.free_bytes("/").value(), 8192U);
}

TEST_F(DiskTest, CorruptionChangesDurableData) {
  auto file = durable_file("/a", block('a', 8192));
  ASSERT_TRUE(disk.damage("/a", 600, DamageKind::kSector));
  EXPECT_EQ(content("/a"), block('a') + block('\0') + block('a', 7168));
  ASSERT_TRUE(disk.damage("/a", 8000, DamageKind::kPage));
  EXPECT_EQ(content("/a"), block('a') + block('\0') + block('a', 3072) + block('\0', 4096));
  ASSERT_TRUE(disk.damage("/a", 3, DamageKind::kBit));
  EXPECT_NE(content("/a")[3], 'a');
  EXPECT_FALSE(disk.damage("/a", 8192, DamageKind::kBit));
  EXPECT_FALSE(disk.damage("/b", 0, DamageKind::kBit));
}

TEST_F(DiskTest, ADeadPageCanBeReadAfterItIsOverwrittenCompletely) {
  auto file = durable_file("/a", block('a', 12288));
  ASSERT_TRUE(disk.damage("/a", 5000, DamageKind::kDead));
  std::string page(4096, '\0');
  const auto read = [&](std::uint64_t offset) {
    return file->read(offset, std::as_writable_bytes(std::span{page}));
  };
  EXPECT_TRUE(read(0).has_value());
  EXPECT_EQ(read(1).error().code, ErrorCode::kIo);
  EXPECT_TRUE(read(8192).has_value());
  EXPECT_FALSE(file->write(4000, block('b')).has_value());
  EXPECT_FALSE(file->write(8000, block('b')).has_value());
  EXPECT_FALSE(read(4096).has_value());
  EXPECT_TRUE(file->write(4096, block('b', 4096)).has_value());
  EXPECT_TRUE(read(4096).has_value());
  EXPECT_EQ(page, block('b', 4096));
}

TEST_F(DiskTest, CorruptionBelowAnUnsyncedWriteIsVisibleOnlyIfTheWriteIsLost) {
  auto file = durable_file("/a", block('a'));
  (void)file->write(0, block('b'));
  ASSERT_TRUE(disk.damage("/a", 0, DamageKind::kSector));
  EXPECT_EQ(content("/a"), block('b'));
  disk.crash(Survival::kNone);
  EXPECT_EQ(content("/a"), block('\0'));
}

TEST_F(DiskTest, RotSomewhereReturnsTheCorruptPlace) {
  EXPECT_FALSE(disk.damage_somewhere().has_value());
  durable_file("/a", block('a', 8192));
  durable_file("/b", block('b', 8192));
  const auto damaged = disk.damage_somewhere("b");
  ASSERT_TRUE(damaged.has_value());
  EXPECT_EQ(damaged->path, "/b");
  EXPECT_EQ(content("/a"), block('a', 8192));
  EXPECT_NE(content("/b"), block('b', 8192));
}

TEST_F(DiskTest, AMisdirectedWriteGoesElsewhereWithoutAnError) {
  auto a = durable_file("/a", block('a', 1024));
  auto b = durable_file("/b", block('b', 1024));
  disk.misdirect("/a", "/b", 512);
  EXPECT_TRUE(a->write(0, block('x')).has_value());
  EXPECT_EQ(content("/a"), block('a', 1024));
  EXPECT_EQ(content("/b"), block('b') + block('x'));
  EXPECT_TRUE(a->write(0, block('y')).has_value());
  EXPECT_EQ(content("/a"), block('y') + block('a'));
}

TEST_F(DiskTest, ALostFileDoesNotReappear) {
  durable_file("/a", "x");
  ASSERT_TRUE(disk.lose("/a"));
  EXPECT_FALSE(files.exists("/a"));
  disk.crash(Survival::kNone);
  EXPECT_FALSE(files.exists("/a"));
  EXPECT_FALSE(disk.lose("/a"));
}

TEST_F(DiskTest, ABackupCanBeRestored) {
  durable_file("/a", "old");
  ASSERT_TRUE(files.link("/a", "/b").has_value());
  SimulatedDisk backup{1};
  backup.copy_from(disk);
  (void)open("/a", OpenMode::kWrite)->write(0, "new");
  ASSERT_TRUE(files.remove("/b").has_value());
  disk.copy_from(backup);
  disk.crash(Survival::kNone);
  EXPECT_EQ(content("/a"), "old");
  EXPECT_EQ(content("/b"), "old");
  EXPECT_EQ(disk.used_bytes(), 4096U);
}

TEST(Disk, TheSameSeedLeadsToTheSameHistory) {
  const auto run = [](std::uint64_t seed) {
    SimulatedDisk disk{seed};
    std::string shown;
    for (int i = 0; i < 50; ++i) {
      auto file = std::move(disk.files().open("/a", OpenMode::kOverwrite).value());
      EXPECT_TRUE(file->write(0, block('a', 4096)).has_value());
      disk.crash(Survival::kAny);
      shown += disk.files().open("/a", OpenMode::kRead).has_value() ? '+' : '-';
    }
    return shown + std::to_string(disk.hash());
  };
  EXPECT_EQ(run(1), run(1));
  EXPECT_NE(run(1), run(2));
}

// Writing a large range of zeros needs no memory, and almost no time.
TEST(Disk, ZerosNeedNoMemory) {
  SimulatedDisk disk{1};
  auto file = std::move(disk.files().open("/a", OpenMode::kCreate).value());
  const std::string zeros(1 << 20U, '\0');
  for (std::uint64_t i = 0; i < 64; ++i) {
    ASSERT_TRUE(file->write(i << 20U, zeros).has_value());
  }
  EXPECT_EQ(file->size().value(), 64U << 20U);
  EXPECT_TRUE(file->sync().has_value());
}

}  // namespace
}  // namespace quorate::simenv
