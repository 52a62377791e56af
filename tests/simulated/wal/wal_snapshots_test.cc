// Tests how snapshots are taken, sent, received and verified, on a simulated disk.
#include "wal/snapshot_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <sstream>

#include "env/posix/files.h"
#include "wal/snapshot_files.h"
#include "wal_fixture.h"
#include "wire/checksum.h"

namespace quorate::wal::testing {
namespace {

using simenv::PowerCut;
using simenv::Survival;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr GroupId kGroup{7};
const LogPosition kAt{Index{300}, Term{4}};

struct SnapshotDisk {
  explicit SnapshotDisk(std::uint64_t seed = 1) : disk(seed) {
    EXPECT_TRUE(disk.files().make_directory("/s").has_value());
    EXPECT_TRUE(disk.files().sync_directory("/").has_value());
  }
  void put(const std::string& path, std::string_view bytes) {
    auto file = disk.files().open(path, env::OpenMode::kOverwrite);
    ASSERT_TRUE(file.has_value()) << error_of(file);
    ASSERT_TRUE(file.value()->write(0, bytes).has_value());
  }
  Result<Manifest> take(const LogPosition& at = kAt) {
    const auto folder = snapshots.begin(kGroup, at);
    if (!folder) {
      return folder.error();
    }
    put(folder.value() + "/data", std::string(5000, 'd'));
    put(folder.value() + "/index", "i");
    put(folder.value() + "/nothing", "");
    return snapshots.seal(kGroup, meta(at.index.value(), at.term.value()));
  }
  // Receives the snapshot of `from`, `piece` bytes at a time. Stops after `most` pieces.
  Result<void> fetch(SnapshotDisk& from, std::size_t piece, std::size_t most = ~std::size_t{0}) {
    auto outgoing = from.snapshots.send(kGroup, kAt);
    const Manifest& manifest = outgoing.value().manifest();
    auto incoming = snapshots.receive(manifest);
    if (!incoming) {
      return incoming.error();
    }
    IncomingSnapshot& into = incoming.value();
    for (std::size_t f = 0; f < manifest.files.size(); ++f) {
      const ManifestFile& file = manifest.files[f];
      while (into.received(f) < file.size) {
        if (most-- == 0) {
          return {};
        }
        const auto bytes = outgoing.value().read(f, into.received(f), piece);
        if (!bytes) {
          return bytes.error();
        }
        sent += bytes.value().size();
        if (auto written = into.write(f, into.received(f), bytes.value()); !written) {
          return written;
        }
      }
    }
    return snapshots.seal(std::move(into), while_checked);
  }

  simenv::SimulatedDisk disk;
  SnapshotStore snapshots{disk.files(), "/s"};
  std::size_t sent = 0;
  std::function<void()> while_checked;  // called while the received files are verified
};

// The syncs of the log would have to wait for one sync of the whole file.
TEST(SnapshotFiles, AreWrittenBackInPiecesBeforeTheirSync) {
  SnapshotDisk one;
  one.put(one.snapshots.begin(kGroup, kAt).value() + "/data", std::string(5U << 20U, 'd'));
  ASSERT_TRUE(one.snapshots.seal(kGroup, meta(kAt.index.value(), kAt.term.value())).has_value());
  EXPECT_EQ(one.disk.written_back(), 5U << 20U);
}

TEST(Snapshots, ASealedSnapshotSurvivesAPowerFailure) {
  SnapshotDisk place;
  const auto taken = place.take();
  ASSERT_TRUE(taken.has_value()) << error_of(taken);
  place.disk.crash(Survival::kNone);
  const auto verified = place.snapshots.verify(kGroup, kAt);
  ASSERT_TRUE(verified.has_value()) << error_of(verified);
  EXPECT_EQ(verified.value(), taken.value());
  EXPECT_THAT(verified.value().files,
              ::testing::Contains(::testing::Field(&ManifestFile::size, 5000U)));
  EXPECT_THAT(place.snapshots.list(kGroup).value(), ElementsAre(kAt));
}

// Takes a snapshot whose names sort differently as paths than folder by folder.
Result<Manifest> take_with_subfolders(SnapshotDisk& place) {
  const std::string folder = place.snapshots.begin(kGroup, kAt).value();
  for (const char* name : {"/a", "/a/b", "/a/empty"}) {
    EXPECT_TRUE(place.disk.files().make_directory(folder + name).has_value());
  }
  place.put(folder + "/a/b/deep", std::string(3000, 'd'));
  place.put(folder + "/a/nothing", "");
  place.put(folder + "/a.txt", "top");
  return place.snapshots.seal(kGroup, meta(kAt.index.value(), kAt.term.value()));
}

TEST(Snapshots, SubfoldersSurviveAPowerFailureAndATransferAndAreRemoved) {
  SnapshotDisk from;
  SnapshotDisk to;
  const auto taken = take_with_subfolders(from);
  ASSERT_TRUE(taken.has_value()) << error_of(taken);
  std::vector<std::string> names;
  std::ranges::transform(taken->files, std::back_inserter(names), &ManifestFile::name);
  EXPECT_THAT(names, ElementsAre("a.txt", "a/b/deep", "a/empty/", "a/nothing"));
  from.disk.crash(Survival::kNone);
  EXPECT_EQ(from.snapshots.send(kGroup, kAt)->read(2, 0, 100).value(), "");
  ASSERT_TRUE(to.fetch(from, 700, 3).has_value());
  ASSERT_TRUE(to.fetch(from, 700).has_value());
  to.disk.crash(Survival::kNone);
  EXPECT_EQ(to.snapshots.verify(kGroup, kAt).value(), taken.value());
  ASSERT_TRUE(to.disk.files().remove("/s/7/300-4/files/a/empty").has_value());
  EXPECT_THAT(error_of(to.snapshots.verify(kGroup, kAt)), HasSubstr("a/empty/ is missing"));
  ASSERT_TRUE(to.snapshots.remove(kGroup, kAt).has_value());
  EXPECT_THAT(to.disk.paths(), IsEmpty());
}

TEST(Snapshots, ALinkedFileInASubfolderIsNotReadAgain) {
  SnapshotDisk place;
  const auto first = take_with_subfolders(place);
  const LogPosition later{Index{400}, Term{4}};
  const std::string folder = place.snapshots.begin(kGroup, later).value();
  place.snapshots.link_newest(kGroup, later);
  ASSERT_TRUE(make_subfolders(place.disk.files(), folder, "a/b/deep").has_value());
  const std::string old = "/s/7/300-4/files/a/b/deep";
  ASSERT_TRUE(place.disk.files().link(old, folder + "/a/b/deep").has_value());
  ASSERT_TRUE(place.disk.damage(old, 0, simenv::DamageKind::kBit));  // a read would notice this
  EXPECT_THAT(place.snapshots.seal(kGroup, meta(400, 4))->files, ElementsAre(first->files[1]));
}

TEST(Snapshots, ACrashLeavesACompleteCopyOrNoneAndACorruptSnapshotIsNotCopied) {
  const std::atomic<bool> cancelled = false;
  for (std::uint64_t operation = 1;; ++operation) {
    SnapshotDisk place{operation};
    const auto taken = take_with_subfolders(place);
    place.disk.crash_after(place.disk.operations() + operation);
    bool is_done = true;
    try {
      ASSERT_TRUE(place.snapshots.copy_out(kGroup, kAt, "/copy/", cancelled).has_value());
    } catch (const PowerCut&) {
      is_done = false;
    }
    place.disk.crash(is_done ? Survival::kNone : Survival::kAny);
    place.disk.crash_before(0);
    if (!is_done && !place.disk.files().exists("/copy")) {
      ASSERT_TRUE(place.snapshots.copy_out(kGroup, kAt, "/copy", cancelled).has_value());
    }
    const auto copy = place.snapshots.copy_in(
        GroupId{8}, kAt, "/copy", true, [&](std::uint64_t) { return taken->meta; }, cancelled);
    ASSERT_TRUE(copy.has_value()) << error_of(copy);
    EXPECT_EQ(copy->files, taken->files);
    if (is_done) {
      ASSERT_TRUE(place.disk.damage("/s/7/300-4/files/a/b/deep", 0, simenv::DamageKind::kBit));
      EXPECT_THAT(error_of(place.snapshots.copy_out(kGroup, kAt, "/bad", cancelled)),
                  HasSubstr("a/b/deep is corrupt"));
      EXPECT_THAT(place.disk.paths(), ::testing::Not(::testing::Contains(HasSubstr("/bad"))));
      return;
    }
  }
}

TEST(Snapshots, ASymbolicLinkIsRefused) {
  std::string folder = std::filesystem::temp_directory_path() / "quorate-links-XXXXXX";
  ASSERT_NE(::mkdtemp(folder.data()), nullptr);
  env::PosixFiles files;
  SnapshotStore snapshots{files, folder};
  const std::string inside = snapshots.begin(kGroup, kAt).value();
  std::filesystem::create_directory(inside + "/sub");
  std::filesystem::create_directory_symlink(folder, inside + "/sub/link");
  EXPECT_THAT(error_of(snapshots.seal(kGroup, meta(300, 4))),
              HasSubstr("sub/link is a symbolic link"));
  std::filesystem::remove_all(folder);
}

TEST(Snapshots, ANewIncomingSnapshotReplacesAnUnfinishedOne) {
  SnapshotDisk from;
  SnapshotDisk to;
  ASSERT_TRUE(from.take().has_value());
  ASSERT_TRUE(to.fetch(from, 1000, 2).has_value());
  const std::size_t files = to.disk.paths().size();
  Manifest newer = from.snapshots.manifest(kGroup, kAt).value();
  newer.meta.last.index = Index{301};
  ASSERT_TRUE(to.snapshots.receive(newer).has_value());
  EXPECT_LE(to.disk.paths().size(), files);
  EXPECT_THAT(to.disk.paths(), ::testing::Not(::testing::Contains(HasSubstr("arriving-300"))));
}

TEST(Snapshots, ACrashAtAnyOperationLeavesACompleteSnapshotOrNone) {
  for (std::uint64_t operation = 3;; ++operation) {
    for (const Survival survival : {Survival::kAll, Survival::kAny}) {
      SnapshotDisk place{operation};
      place.disk.crash_after(operation);
      bool done = true;
      try {
        ASSERT_TRUE(place.take().has_value());
      } catch (const PowerCut&) {
        done = false;
      }
      place.disk.crash(survival);
      place.disk.crash_before(0);
      const auto list = place.snapshots.list(kGroup);
      for (const LogPosition& at : list.value()) {
        EXPECT_TRUE(place.snapshots.verify(kGroup, at).has_value()) << operation;
      }
      const auto swept = place.snapshots.sweep({});
      EXPECT_TRUE(swept.has_value()) << error_of(swept);
      EXPECT_THAT(place.disk.paths(), IsEmpty());
      EXPECT_TRUE(place.take().has_value());
      if (done) {
        EXPECT_GT(operation, 15U);
        return;
      }
    }
  }
}

TEST(Snapshots, ACorruptByteIsReportedWithItsFile) {
  SnapshotDisk place;
  ASSERT_TRUE(place.take().has_value());
  for (const std::string name : {"manifest", "files/data", "files/index"}) {
    SnapshotDisk other;
    other.disk.copy_from(place.disk);
    ASSERT_TRUE(other.disk.damage("/s/7/300-4/" + name, 0, simenv::DamageKind::kBit));
    const auto verified = other.snapshots.verify(kGroup, kAt);
    ASSERT_FALSE(verified.has_value()) << name;
    EXPECT_EQ(verified.error().code, ErrorCode::kCorrupt);
    EXPECT_THAT(error_of(verified), HasSubstr(name));
  }
  place.disk.lose("/s/7/300-4/files/index");
  EXPECT_THAT(error_of(place.snapshots.verify(kGroup, kAt)), HasSubstr("is missing"));
}

TEST(Snapshots, ATransferContinuesAfterAnInterruption) {
  SnapshotDisk from;
  SnapshotDisk to;
  const auto taken = from.take();
  ASSERT_TRUE(to.fetch(from, 700, 3).has_value());
  EXPECT_THAT(to.snapshots.list(kGroup).value(), IsEmpty());
  ASSERT_TRUE(to.fetch(from, 700).has_value());
  EXPECT_EQ(to.sent, 5001U) << "nothing was sent twice";
  to.disk.crash(Survival::kNone);
  EXPECT_EQ(to.snapshots.verify(kGroup, kAt).value(), taken.value());
}

TEST(Snapshots, ASnapshotThatBecomesCorruptDuringItsTransferIsRefused) {
  SnapshotDisk from;
  SnapshotDisk to;
  ASSERT_TRUE(from.take().has_value());
  ASSERT_TRUE(to.fetch(from, 1000, 4).has_value());
  to.disk.crash(Survival::kAll);  // so the disk provides the bytes that were received before
  ASSERT_TRUE(to.disk.damage("/s/7/arriving-300-4/files/data", 2000, simenv::DamageKind::kBit));
  const auto fetched = to.fetch(from, 1000);
  ASSERT_FALSE(fetched.has_value());
  EXPECT_EQ(fetched.error().code, ErrorCode::kCorrupt);
  EXPECT_THAT(to.disk.paths(), IsEmpty());
}

TEST(Snapshots, ACorruptSnapshotIsNeverSentCompletely) {
  SnapshotDisk from;
  ASSERT_TRUE(from.take().has_value());
  ASSERT_TRUE(from.disk.damage("/s/7/300-4/files/data", 4000, simenv::DamageKind::kBit));
  for (const std::size_t already : {0U, 4U}) {  // pieces that were sent before an interruption
    SnapshotDisk to;
    if (already > 0) {
      ASSERT_TRUE(to.fetch(from, 1000, already).has_value());
    }
    const auto fetched = to.fetch(from, 1000);
    ASSERT_FALSE(fetched.has_value());
    EXPECT_EQ(fetched.error().code, ErrorCode::kCorrupt);
    EXPECT_THAT(error_of(fetched), HasSubstr("/s/7/300-4/files/data is corrupt"));
    EXPECT_THAT(to.snapshots.list(kGroup).value(), IsEmpty());
  }
}

// The receiver can request the last piece several times, if it was lost or slow.
TEST(Snapshots, AVerifiedFileIsNotReadAgainForItsLastPiece) {
  SnapshotDisk from;
  ASSERT_TRUE(from.take().has_value());
  auto outgoing = from.snapshots.send(kGroup, kAt);
  // Requests a piece from the middle first, as after an interruption.
  ASSERT_EQ(outgoing.value().read(0, 4000, 1000).value().size(), 1000U);
  ASSERT_EQ(outgoing.value().read(1, 0, 1000).value(), "i");
  ASSERT_TRUE(from.disk.damage("/s/7/300-4/files/data", 0, simenv::DamageKind::kBit));
  const auto again = outgoing.value().read(0, 4000, 1000);
  EXPECT_TRUE(again.has_value()) << error_of(again);
}

TEST(Snapshots, AfterAnInterruptionALargeFileIsVerifiedInStepsBeforeItsEndIsSent) {
  constexpr std::size_t kLarge = std::size_t{65} << 20U;
  SnapshotDisk from;
  const auto folder = from.snapshots.begin(kGroup, kAt);
  from.put(folder.value() + "/data", std::string(kLarge, 'd'));
  ASSERT_TRUE(from.snapshots.seal(kGroup, meta(300, 4)).has_value());
  auto outgoing = from.snapshots.send(kGroup, kAt);
  for (const std::size_t given : {0U, 1000U, 1000U}) {
    EXPECT_EQ(outgoing.value().read(0, kLarge - 1000, 1000).value().size(), given);
  }
}

// The snapshot of a large store consists of hard links, and most of its files are the same as in
// the previous one. The store must not read these again, but still find their corruption.
TEST(Snapshots, AnUnchangedFileIsNotReadAgainAndItsCorruptionIsStillFound) {
  SnapshotDisk place;
  const auto taken = place.take();
  for (const bool anew : {false, true}) {
    SnapshotDisk next;
    next.disk.copy_from(place.disk);
    const LogPosition later{Index{400}, Term{4}};
    const auto folder = next.snapshots.begin(kGroup, later);
    if (!anew) {
      next.snapshots.link_newest(kGroup, later);
    }
    ASSERT_TRUE(
        next.disk.files().link("/s/7/300-4/files/data", folder.value() + "/data").has_value());
    next.put(folder.value() + "/index", "j");
    ASSERT_TRUE(next.snapshots.remove(kGroup, kAt).has_value());
    ASSERT_TRUE(next.disk.damage(folder.value() + "/data", 0, simenv::DamageKind::kBit));
    const auto sealed = next.snapshots.seal(kGroup, meta(400, 4));
    ASSERT_TRUE(sealed.has_value()) << error_of(sealed);
    EXPECT_EQ(sealed.value().files[0] == taken.value().files[0], !anew);
    EXPECT_NE(sealed.value().files[1], taken.value().files[1]);
    EXPECT_EQ(next.snapshots.verify(kGroup, later).has_value(), anew);
    EXPECT_THAT(next.disk.paths().size(), 3U);
  }
}

TEST(Snapshots, ASnapshotThatIsBeingSentIsRemovedAfterTheTransfer) {
  SnapshotDisk place;
  ASSERT_TRUE(place.take().has_value());
  {
    const auto sent = place.snapshots.send(kGroup, kAt);
    ASSERT_TRUE(sent.has_value());
    ASSERT_TRUE(place.snapshots.remove(kGroup, kAt).has_value());
    ASSERT_TRUE(place.snapshots.finish_removals().has_value());
    EXPECT_TRUE(place.snapshots.verify(kGroup, kAt).has_value());
  }
  ASSERT_TRUE(place.snapshots.finish_removals().has_value());
  EXPECT_THAT(place.disk.paths(), IsEmpty());
}

TEST(Snapshots, TheVerificationOfASnapshotStopsWhenTheNodeStops) {
  SnapshotDisk from;
  ASSERT_TRUE(from.take().has_value());
  SnapshotDisk place;
  place.while_checked = [&] { place.snapshots.end(); };
  EXPECT_THAT(error_of(place.fetch(from, 1000)), HasSubstr("this node is stopping"));
  EXPECT_TRUE(place.disk.files().exists("/s/7/arriving-300-4/files/data"));

  from.snapshots.end();
  EXPECT_THAT(error_of(from.take()), HasSubstr("this node is stopping"));
  EXPECT_EQ(from.snapshots.verify(kGroup, kAt).error().code, ErrorCode::kIo);
  EXPECT_THAT(from.snapshots.list(kGroup).value(), ElementsAre(kAt));
}

TEST(Snapshots, APieceThatDoesNotFitIsRefused) {
  SnapshotDisk from;
  SnapshotDisk to;
  const auto taken = from.take();
  auto incoming = to.snapshots.receive(taken.value());
  ASSERT_TRUE(incoming.has_value());
  EXPECT_FALSE(incoming.value().write(0, 1, "x").has_value());
  EXPECT_FALSE(incoming.value().write(9, 0, "x").has_value());
  EXPECT_FALSE(incoming.value().write(1, 0, "too long").has_value());
  EXPECT_THAT(error_of(to.snapshots.seal(std::move(incoming.value()))), HasSubstr("is incomplete"));
}

TEST(Snapshots, AManifestWithAFileOutsideTheSnapshotIsRefused) {
  for (const std::string name :
       {"..", "a/../../b", "a//b", "a/./b", "../", "/etc/passwd", "/", ""}) {
    const Manifest manifest{kGroup, meta(300, 4), {{name, 1, 1}}};
    EXPECT_FALSE(Manifest::decode(manifest.encode()).has_value()) << name;
  }
  const Manifest twice{kGroup, meta(300, 4), {{"a", 1, 1}, {"a", 1, 1}}};
  EXPECT_THAT(error_of(Manifest::decode(twice.encode())), HasSubstr("twice"));
  const Manifest good{kGroup, meta(300, 4), {{"a", 1, 1}, {"b c", 2, 3}}};
  EXPECT_EQ(Manifest::decode(good.encode()).value(), good);
}

TEST(Snapshots, AManifestOfAnotherVersionIsNotReportedAsCorrupt) {
  std::string text = Manifest{kGroup, meta(300, 4), {}}.encode();
  text.replace(text.find("version 1"), 9, "version 2");
  EXPECT_EQ(Manifest::decode(text).error().code, ErrorCode::kCorrupt);  // a corrupt byte
  text.resize(text.rfind("checksum "));
  std::ostringstream sum;
  sum << "checksum " << std::hex << wire::checksum_of(text) << "\n";
  EXPECT_EQ(Manifest::decode(text + sum.str()).error().code, ErrorCode::kInvalid);
}

TEST(Snapshots, ASecondSnapshotOfTheSamePositionReplacesACorruptOne) {
  SnapshotDisk place;
  ASSERT_TRUE(place.take().has_value());
  ASSERT_TRUE(place.take().has_value());
  EXPECT_TRUE(place.snapshots.verify(kGroup, kAt).has_value());
  ASSERT_TRUE(place.disk.damage("/s/7/300-4/files/data", 0, simenv::DamageKind::kBit));
  ASSERT_TRUE(place.take().has_value());
  EXPECT_TRUE(place.snapshots.verify(kGroup, kAt).has_value());
  EXPECT_THAT(place.disk.paths().size(), 4U);
}

TEST(Snapshots, ASnapshotThatCannotBeRestoredCountsAsCorruptUntilItIsReplaced) {
  SnapshotDisk place;
  ASSERT_TRUE(place.take().has_value());
  place.snapshots.mark_corrupt(kGroup, kAt, "the machine says so");
  EXPECT_THAT(error_of(place.snapshots.verify(kGroup, kAt)), HasSubstr("the machine says so"));
  EXPECT_FALSE(place.snapshots.send(kGroup, kAt).has_value());
  SnapshotDisk other;  // a peer that still has the snapshot
  ASSERT_TRUE(other.take().has_value());
  EXPECT_THAT(error_of(place.fetch(other, 1000)), HasSubstr("the machine says so"));
  ASSERT_TRUE(place.take().has_value());
  EXPECT_TRUE(place.snapshots.verify(kGroup, kAt).has_value());
}

// After a failed sync, no file of this snapshot may be reused, because its content is unknown.
TEST(Snapshots, AfterAFailedSyncTheSnapshotIsMadeAgain) {
  const auto expect_a_whole_one = [](SnapshotDisk& place) {
    place.disk.crash(Survival::kNone);
    const auto there = place.snapshots.verify(kGroup, kAt);
    EXPECT_TRUE(there.has_value()) << error_of(there);
  };
  SnapshotDisk from;
  ASSERT_TRUE(from.take().has_value());
  SnapshotDisk to;
  to.disk.inject({.call = simenv::Call::kSync, .path = "files/data"});
  EXPECT_FALSE(to.fetch(from, 1000).has_value());
  EXPECT_THAT(to.disk.paths(), IsEmpty());
  ASSERT_TRUE(to.fetch(from, 1000).has_value());
  expect_a_whole_one(to);

  for (std::uint32_t skip = 0;; ++skip) {
    SnapshotDisk place;
    place.disk.inject({.call = simenv::Call::kSyncDirectory, .skip = skip});
    if (place.take()) {
      EXPECT_GT(skip, 3U);
      return;
    }
    EXPECT_THAT(place.snapshots.list(kGroup).value(), IsEmpty());
    if (const auto again = place.take()) {
      expect_a_whole_one(place);
    } else {
      EXPECT_THAT(error_of(again), HasSubstr("until this node restarts"));
    }
  }
}

TEST(Snapshots, ASnapshotCanBeMadeAgainAfterATemporaryError) {
  for (std::uint32_t skip = 0; skip < 4; ++skip) {
    SnapshotDisk place;
    place.disk.inject(
        {.call = simenv::Call::kSyncDirectory, .code = ErrorCode::kExhausted, .skip = skip});
    EXPECT_FALSE(place.take().has_value());
    const auto again = place.take();
    EXPECT_TRUE(again.has_value()) << error_of(again);
  }
}

TEST(Snapshots, ATransferDoesNotBeginIfThereIsNoSpace) {
  SnapshotDisk from;
  SnapshotDisk to;
  ASSERT_TRUE(from.take().has_value());
  to.disk.set_quota(to.disk.used_bytes() + 8192);
  EXPECT_THAT(error_of(to.fetch(from, 1000)), HasSubstr(" are free"));
  EXPECT_EQ(to.sent, 0U);
}

TEST(Snapshots, AnAbandonedSnapshotLeavesNoFiles) {
  SnapshotDisk place;
  const auto folder = place.snapshots.begin(kGroup, kAt);
  place.put(folder.value() + "/data", std::string(5000, 'd'));
  place.snapshots.discard(kGroup, kAt);
  EXPECT_THAT(place.disk.paths(), IsEmpty());
}

TEST(Snapshots, ARemovalLeavesANewSnapshotOfTheSamePositionIntact) {
  SnapshotDisk place;
  ASSERT_TRUE(place.take().has_value());
  const std::string file = place.snapshots.begin(kGroup, kAt).value() + "/data";
  place.put(file, "new");
  ASSERT_TRUE(place.snapshots.remove(kGroup, kAt).has_value());
  EXPECT_THAT(place.disk.paths(), ElementsAre(file));
}

TEST(Snapshots, OnlyTheRecordedSnapshotIsKept) {
  SnapshotDisk place;
  const LogPosition older{Index{200}, Term{3}};
  ASSERT_TRUE(place.take().has_value());
  ASSERT_TRUE(place.take(older).has_value());
  ASSERT_TRUE(place.snapshots.begin(GroupId{9}, kAt).has_value());
  const auto swept = place.snapshots.sweep({{kGroup, kAt}});
  ASSERT_TRUE(swept.has_value()) << error_of(swept);
  EXPECT_THAT(swept.value(), ElementsAre("/s/7/200-3", "/s/9/staging-300-4"));
  EXPECT_TRUE(place.snapshots.verify(kGroup, kAt).has_value());
  ASSERT_TRUE(place.snapshots.remove(kGroup, kAt).has_value());
  EXPECT_TRUE(place.snapshots.remove(kGroup, kAt).has_value());
  EXPECT_THAT(place.disk.paths(), IsEmpty());
}

}  // namespace
}  // namespace quorate::wal::testing
