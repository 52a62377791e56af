#include "env/posix/files.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <linux/filter.h>
#include <linux/magic.h>
#include <linux/seccomp.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <future>
#include <string>
#include <vector>

#include "env/posix/child_process_test.h"

#include "env/path_alias.h"
#include "env/posix/descriptor.h"

namespace quorate::env {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

// Creates a directory for each test and deletes it afterwards.
class Files : public ::testing::Test {
 protected:
  Files() {
    std::string pattern = ::testing::TempDir() + "quorate-files-XXXXXX";
    root_ = ::mkdtemp(pattern.data());
  }
  ~Files() override { std::filesystem::remove_all(root_); }

  [[nodiscard]] std::string path(std::string_view name) const { return join(root_, name); }
  std::unique_ptr<File> make(std::string_view name, std::string_view content = {}) {
    auto file = files_.open(path(name), OpenMode::kCreate);
    EXPECT_TRUE(file.has_value()) << file.error().message;
    EXPECT_TRUE(file.value()->write(0, content).has_value());
    return std::move(file.value());
  }
  std::string content(std::string_view name) {
    auto text = read_all(files_, path(name), 1U << 20U);
    return text ? text.value() : text.error().message;
  }
  [[nodiscard]] unsigned mode(std::string_view name) const {
    struct stat status{};
    ::stat(path(name).c_str(), &status);
    return status.st_mode & 0777U;
  }

  PosixFiles files_;
  std::string root_;
};

template <class T>
std::string error_of(const Result<T>& result) {
  return result ? "none" : result.error().message;
}
template <class T>
ErrorCode code_of(const Result<T>& result) {
  EXPECT_FALSE(result.has_value());
  return result.error().code;
}

TEST_F(Files, AllCallsStayInAPinnedDirectoryThatWasMoved) {
  ASSERT_TRUE(files_.make_directory(path("data")).has_value());
  const auto pin = files_.pin(path("data/"));
  std::filesystem::rename(path("data"), path("moved"));
  EXPECT_THAT(error_of(files_.check_pins(path("data"))), HasSubstr(path("data") + " is no longer"));

  EXPECT_EQ(error_of(files_.make_directory(path("data/folder"))), "none");
  EXPECT_EQ(error_of(replace(files_, path("data//file"), "text")), "none");
  EXPECT_EQ(error_of(files_.link(path("data/file"), path("data/folder/link"))), "none");
  EXPECT_TRUE(files_.same(path("data/file"), path("moved/folder/link")));
  EXPECT_EQ(error_of(remove_all(files_, path("data/folder"))), "none");
  EXPECT_EQ(error_of(files_.lock(path("data/lock"))), "none");
  EXPECT_EQ(error_of(files_.free_bytes(path("data"))), "none");
  EXPECT_TRUE(files_.exists(path("data/file")));
  EXPECT_THAT(content("data/missing"), HasSubstr(path("data/missing")));
  make("data-2");
  EXPECT_TRUE(std::filesystem::exists(path("data-2")));

  const std::string resolved = files_.resolve(path("data/file"));
  EXPECT_TRUE(std::filesystem::equivalent(resolved, path("moved/file")));
  EXPECT_EQ(with_configured_paths(resolved + ", " + resolved),
            path("data/file") + ", " + path("data/file"));
  const std::string other_descriptor = files_.resolve(path("data")) + "0";
  EXPECT_EQ(with_configured_paths(other_descriptor), other_descriptor);
}

TEST_F(Files, APinnedDirectoryIsNotConfusedWithOneThatAppearsLater) {
  auto pin = files_.pin(path("data"));
  EXPECT_EQ(error_of(files_.check_pins(path("data"))), "none");
  std::filesystem::create_directories(path("data/folder"));
  EXPECT_THAT(error_of(files_.check_pins(path("data"))), HasSubstr("has appeared"));
  EXPECT_THAT(error_of(files_.make_directory(path("data"))), HasSubstr("has appeared"));
  EXPECT_THAT(error_of(files_.rename(path("data"), path("other"))), HasSubstr("has appeared"));
  EXPECT_EQ(code_of(files_.remove(path("data/folder"))), ErrorCode::kNotFound);
  pin->reset();
  EXPECT_TRUE(files_.exists(path("data/folder")));
}

TEST_F(Files, TheOwnerOfAPinMayCreateRenameAndDeleteTheDirectory) {
  const auto outer = files_.pin(root_);
  const auto inner = files_.pin(path("store"));
  EXPECT_EQ(error_of(files_.make_directory(path("store"))), "none");
  make("store/file", "old");
  EXPECT_EQ(error_of(files_.rename(path("store"), path("aside"))), "none");
  EXPECT_FALSE(files_.exists(path("store/file")));
  EXPECT_EQ(error_of(files_.rename(path("aside"), path("store"))), "none");
  EXPECT_EQ(content("store/file"), "old");
  EXPECT_EQ(error_of(remove_all(files_, path("store"))), "none");
  EXPECT_EQ(error_of(files_.check_pins(root_)), "none");
}

TEST_F(Files, AWriteIsReadBackAtItsOffset) {
  const auto file = make("a");
  ASSERT_TRUE(file->write(4, "four").has_value());
  ASSERT_TRUE(file->write(0, "zero").has_value());
  ASSERT_TRUE(file->sync().has_value());
  EXPECT_EQ(content("a"), "zerofour");
  std::array<std::byte, 4> into{};
  EXPECT_EQ(file->read(2, into).value(), 4U);
  EXPECT_EQ(static_cast<char>(into[0]), 'r');
}

TEST_F(Files, AReadStopsAtTheEndOfTheFile) {
  const auto file = make("a", "short");
  std::array<std::byte, 16> into{};
  EXPECT_EQ(file->read(2, into).value(), 3U);
  EXPECT_EQ(file->read(5, into).value(), 0U);
  EXPECT_EQ(file->read(500, into).value(), 0U);
}

TEST_F(Files, ManyPartsAreWrittenOneAfterAnother) {
  std::vector<std::string> texts;
  std::vector<std::string_view> parts;
  std::string all;
  for (int i = 0; i < 3000; ++i) {
    texts.push_back(i % 7 == 0 ? "" : std::to_string(i));
    all += texts.back();
  }
  parts.assign(texts.begin(), texts.end());
  const auto file = make("a");
  ASSERT_TRUE(file->write(0, std::span<const std::string_view>{parts}).has_value());
  EXPECT_EQ(content("a"), all);
}

TEST_F(Files, ResizeExtendsAndTruncatesAFile) {
  const auto file = make("a", "12345678");
  ASSERT_TRUE(file->resize(3).has_value());
  EXPECT_EQ(content("a"), "123");
  ASSERT_TRUE(file->resize(5).has_value());
  EXPECT_EQ(file->size().value(), 5U);
  EXPECT_EQ(content("a"), std::string("123\0\0", 5));
}

// Runs `action` on a thread on which a system call fails with `error`.
template <class Action>
Result<void> while_call_fails(unsigned system_call, unsigned error, Action action) {
  const auto run = [&] {
    std::array<sock_filter, 4> steps{
        {BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(seccomp_data, nr)),
         BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, system_call, 0, 1),
         BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error),
         BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)}};
    const sock_fprog filter{steps.size(), steps.data()};
    EXPECT_EQ(::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), 0);
    EXPECT_EQ(::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter), 0);
    return action();
  };
  return std::async(std::launch::async, run).get();
}

TEST_F(Files, AFileGrowsIfTheFileSystemCannotReserveSpaceButNotIfItIsFull) {
  const auto file = make("a", "123");
  const auto grow = [&] { return file->resize(5); };
  EXPECT_EQ(code_of(while_call_fails(SYS_fallocate, ENOSPC, grow)), ErrorCode::kExhausted);
  EXPECT_EQ(content("a"), "123");
  EXPECT_TRUE(while_call_fails(SYS_fallocate, EOPNOTSUPP, grow).has_value());
  EXPECT_EQ(content("a"), std::string("123\0\0", 5));
}

TEST_F(Files, NewFilesAreAccessibleOnlyToTheirOwner) {
  make("a");
  ASSERT_TRUE(files_.make_directory(path("d")).has_value());
  EXPECT_EQ(mode("a"), 0600U);
  EXPECT_EQ(mode("d"), 0700U);
}

TEST_F(Files, AnExistingDirectoryCanBeMadePrivate) {
  ASSERT_EQ(::mkdir(path("d").c_str(), 0755), 0);
  files_.make_private(path("d"));
  EXPECT_EQ(mode("d"), 0700U);
}

TEST_F(Files, EachOpenModeChecksWhetherTheFileExists) {
  EXPECT_EQ(code_of(files_.open(path("a"), OpenMode::kRead)), ErrorCode::kNotFound);
  EXPECT_EQ(code_of(files_.open(path("a"), OpenMode::kWrite)), ErrorCode::kNotFound);
  make("a", "text");
  EXPECT_EQ(code_of(files_.open(path("a"), OpenMode::kCreate)), ErrorCode::kInvalid);
  EXPECT_TRUE(files_.open(path("a"), OpenMode::kWrite).has_value());
  EXPECT_EQ(content("a"), "text");
  EXPECT_TRUE(files_.open(path("a"), OpenMode::kOverwrite).has_value());
  EXPECT_EQ(content("a"), "");
}

TEST_F(Files, AFileOpenedForReadingCannotBeWritten) {
  make("a", "text");
  const auto file = files_.open(path("a"), OpenMode::kRead);
  EXPECT_EQ(code_of(file.value()->write(0, "x")), ErrorCode::kIo);
  EXPECT_EQ(content("a"), "text");
}

TEST_F(Files, AWriteDoesNotFollowASymbolicLink) {
  make("a", "text");
  std::filesystem::create_symlink(path("a"), path("link"));
  EXPECT_FALSE(files_.open(path("link"), OpenMode::kWrite).has_value());
  EXPECT_FALSE(files_.open(path("link"), OpenMode::kOverwrite).has_value());
  EXPECT_FALSE(files_.lock(path("link")).has_value());
  EXPECT_EQ(content("link"), "text");
}

TEST_F(Files, ErrorsNameThePathAndTheReason) {
  EXPECT_THAT(error_of(files_.open(path("missing"), OpenMode::kRead)),
              HasSubstr("cannot open " + path("missing") + ": No such file or directory"));
  EXPECT_THAT(error_of(files_.rename(path("from"), path("to"))),
              HasSubstr(path("from") + " to " + path("to")));
}

TEST_F(Files, AFullDiskIsReportedAsExhausted) {
  const auto full = files_.open("/dev/full", OpenMode::kWrite);
  ASSERT_TRUE(full.has_value());
  const auto written = full.value()->write(0, "text");
  EXPECT_EQ(code_of(written), ErrorCode::kExhausted);
  EXPECT_THAT(error_of(written), HasSubstr("/dev/full: No space left on device"));
}

TEST_F(Files, AFailedSyncIsReported) {
  const auto full = files_.open("/dev/full", OpenMode::kWrite);
  EXPECT_EQ(code_of(full.value()->sync()), ErrorCode::kIo);
}

// Returns whether the first page of a file is in the page cache.
bool is_cached(const std::string& path) {
  const Descriptor file{::open(path.c_str(), O_RDONLY | O_CLOEXEC)};
  void* const page = ::mmap(nullptr, 1, PROT_READ, MAP_SHARED, file.number(), 0);
  unsigned char state = 0;
  EXPECT_EQ(::mincore(page, 1, &state), 0);
  ::munmap(page, 1);
  return (state & 1U) != 0;
}

TEST_F(Files, AFailedSyncDropsTheFileFromThePageCache) {
  // The usual directory may be in memory, where the cache is the only copy.
  struct statfs system{};
  if (::statfs("/var/tmp", &system) != 0 || system.f_type != EXT4_SUPER_MAGIC) {
    GTEST_SKIP() << "/var/tmp is not on ext4";
  }
  const std::string name = "/var/tmp" + root_.substr(root_.rfind('/'));
  const auto file = files_.open(name, OpenMode::kCreate);
  EXPECT_TRUE(file.value()->write(0, "123").has_value());
  const auto sync = [&] { return file.value()->sync(); };
  EXPECT_TRUE(sync().has_value());
  EXPECT_TRUE(is_cached(name));
  EXPECT_EQ(code_of(while_call_fails(SYS_fdatasync, EIO, sync)), ErrorCode::kIo);
  EXPECT_FALSE(is_cached(name));
  std::filesystem::remove(name);
}

TEST_F(Files, ADirectoryListsItsNamesInOrder) {
  make("b");
  make("a");
  ASSERT_TRUE(files_.make_directory(path("c")).has_value());
  std::filesystem::create_symlink(path("c"), path("d"));
  std::vector<std::string> names;
  const auto entries = files_.list(root_);
  for (const DirectoryEntry& entry : entries.value()) {
    names.push_back(entry.name + (entry.directory ? "/" : ""));
  }
  EXPECT_THAT(names, ElementsAre("a", "b", "c/", "d"));
  EXPECT_EQ(code_of(files_.list(path("none"))), ErrorCode::kNotFound);
  EXPECT_EQ(code_of(files_.list(path("a"))), ErrorCode::kInvalid);
}

TEST_F(Files, CreatingADirectoryFailsOnlyIfAFileHasItsName) {
  ASSERT_TRUE(files_.make_directory(path("d")).has_value());
  EXPECT_TRUE(files_.make_directory(path("d")).has_value());
  make("a");
  EXPECT_EQ(code_of(files_.make_directory(path("a"))), ErrorCode::kInvalid);
  EXPECT_EQ(code_of(files_.make_directory(path("x/y"))), ErrorCode::kNotFound);
}

TEST_F(Files, RenamingReplacesAFile) {
  make("a", "new");
  make("b", "old");
  ASSERT_TRUE(files_.rename(path("a"), path("b")).has_value());
  ASSERT_TRUE(files_.sync_directory(root_).has_value());
  EXPECT_FALSE(files_.exists(path("a")));
  EXPECT_EQ(content("b"), "new");
}

TEST_F(Files, ALinkIsASecondNameForTheSameFile) {
  const auto file = make("a", "text");
  ASSERT_TRUE(files_.link(path("a"), path("b")).has_value());
  EXPECT_TRUE(files_.same(path("a"), path("b")));
  make("c", "text");
  EXPECT_FALSE(files_.same(path("a"), path("c")));
  EXPECT_FALSE(files_.same(path("none"), path("none")));
  ASSERT_TRUE(file->write(0, "next").has_value());
  ASSERT_TRUE(files_.remove(path("a")).has_value());
  EXPECT_EQ(content("b"), "next");
}

TEST_F(Files, RemoveDeletesFilesAndEmptyDirectories) {
  ASSERT_TRUE(files_.make_directory(path("d")).has_value());
  make("d/a");
  EXPECT_EQ(code_of(files_.remove(path("d"))), ErrorCode::kInvalid);
  EXPECT_TRUE(files_.remove(path("d/a")).has_value());
  EXPECT_TRUE(files_.remove(path("d")).has_value());
  EXPECT_EQ(code_of(files_.remove(path("d"))), ErrorCode::kNotFound);
}

// remove() shortens a large file step by step, which must not affect other users of the file.
TEST_F(Files, RemovingALargeFileKeepsItsDataForOpenDescriptorsAndOtherNames) {
  constexpr std::uint64_t kLarge = 100U << 20U;
  const auto open = make("open");
  ASSERT_TRUE(open->resize(kLarge).has_value());
  ASSERT_TRUE(make("linked")->resize(kLarge).has_value());
  ASSERT_TRUE(files_.link(path("linked"), path("other")).has_value());
  ASSERT_TRUE(files_.remove(path("open")).has_value());
  ASSERT_TRUE(files_.remove(path("linked")).has_value());
  EXPECT_EQ(open->size().value(), kLarge);
  EXPECT_EQ(std::filesystem::file_size(path("other")), kLarge);
}

TEST_F(Files, ALargeFileIsRemovedInSteps) {
  struct statfs system{};
  if (::statfs(root_.c_str(), &system) != 0 || system.f_type != EXT4_SUPER_MAGIC) {
    GTEST_SKIP() << root_ << " is not on ext4";
  }
  ASSERT_TRUE(make("a")->resize(100U << 20U).has_value());
  // A descriptor with O_PATH can report the size of the deleted file, but does not open the file.
  const Descriptor deleted{::open(path("a").c_str(), O_PATH | O_CLOEXEC)};
  ASSERT_TRUE(files_.remove(path("a")).has_value());
  struct stat status{};
  ASSERT_EQ(::fstat(deleted.number(), &status), 0);
  EXPECT_LE(status.st_size, 16 << 20);
}

TEST_F(Files, RemoveAllDoesNotFollowSymbolicLinks) {
  ASSERT_TRUE(files_.make_directory(path("d")).has_value());
  ASSERT_TRUE(files_.make_directory(path("d/e")).has_value());
  ASSERT_TRUE(files_.make_directory(path("kept")).has_value());
  make("d/e/a");
  make("kept/a", "text");
  std::filesystem::create_directory_symlink(path("kept"), path("d/link"));
  EXPECT_TRUE(remove_all(files_, path("d")).has_value());
  EXPECT_FALSE(files_.exists(path("d")));
  EXPECT_EQ(content("kept/a"), "text");
  EXPECT_TRUE(remove_all(files_, path("d")).has_value());
}

TEST_F(Files, AFileLargerThanTheLimitIsNotRead) {
  make("a", "12345");
  EXPECT_EQ(read_all(files_, path("a"), 5).value(), "12345");
  EXPECT_THAT(error_of(read_all(files_, path("a"), 4)), HasSubstr("the limit is 4"));
}

TEST_F(Files, ALockHasOneOwnerUntilItIsReleased) {
  auto held = files_.lock(path("lock"));
  ASSERT_TRUE(held.has_value());
  const auto second = files_.lock(path("lock"));
  EXPECT_EQ(code_of(second), ErrorCode::kInvalid);
  EXPECT_THAT(error_of(second), HasSubstr("is locked by another process"));
  held.value().reset();
  EXPECT_TRUE(files_.lock(path("lock")).has_value());
}

TEST_F(Files, ALockIsRefusedToAnotherProcess) {
  const auto held = files_.lock(path("lock"));
  const pid_t child = ::fork();
  if (child == 0) {
    const char* program = files_.lock(path("lock")).has_value() ? "/bin/false" : "/bin/true";
    ::execl(program, program, nullptr);
  }
  int status = -1;
  ASSERT_EQ(::waitpid(child, &status, 0), child);
  EXPECT_EQ(status, 0);
}

TEST_F(Files, AReleasedLockIsFreeAlthoughAChildHasACopy) {
  auto held = files_.lock(path("lock"));
  const Child child;
  held.value().reset();
  EXPECT_TRUE(files_.lock(path("lock")).has_value());
}

TEST_F(Files, AChildDoesNotReleaseTheLockOfItsParent) {
  auto held = files_.lock(path("lock"));
  const pid_t child = ::fork();
  if (child == 0) {
    held.value().reset();
    ::execl("/bin/true", "/bin/true", nullptr);
  }
  ASSERT_EQ(::waitpid(child, nullptr, 0), child);
  EXPECT_FALSE(files_.lock(path("lock")).has_value());
}

TEST_F(Files, TheFreeSpaceIsReported) {
  EXPECT_GT(files_.free_bytes(root_).value(), 0U);
  EXPECT_EQ(code_of(files_.free_bytes(path("none"))), ErrorCode::kNotFound);
}

TEST_F(Files, PathsAreJoinedWithOneSlash) {
  EXPECT_EQ(join("a", "b"), "a/b");
  EXPECT_EQ(join("a/", "b"), "a/b");
  EXPECT_EQ(join("/", "b"), "/b");
  EXPECT_EQ(join("", "b"), "b");
}

TEST_F(Files, WritesExactlyTheRequestedZeros) {
  ASSERT_TRUE(make("a", std::string(10'002, 'x'))->write_zeros(1, 10'000).has_value());
  EXPECT_EQ(content("a"), "x" + std::string(10'000, '\0') + "x");
}

}  // namespace
}  // namespace quorate::env
