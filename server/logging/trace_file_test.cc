#include "server/logging/trace_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <array>
#include <future>
#include <thread>

#include "env/posix/env.h"
#include "server/logging/server_log.h"

namespace quorate::server {
namespace {

std::string read_until_closed(int file) {
  std::string text;
  std::array<char, 65536> buffer{};
  for (ssize_t size = 0; (size = ::read(file, buffer.data(), buffer.size())) > 0;) {
    text.append(buffer.data(), static_cast<std::size_t>(size));
  }
  return text;
}

TEST(TraceFile, AHangingDiskNeitherBlocksTheCallerNorFillsTheMemory) {
  env::PosixEnv env;
  const auto log = ServerLog::open({});
  std::array<int, 2> pipe{};  // a pipe without a reader behaves like a hanging disk
  ASSERT_EQ(::pipe(pipe.data()), 0);
  auto trace =
      TraceFile::open(env, *log.value(), "/dev/fd/" + std::to_string(pipe[1]), NodeId{7}, "a");
  ASSERT_TRUE(trace.has_value());
  ::close(pipe[1]);

  // Adds a trace line that exceeds the pipe's capacity, and waits until the writer is blocked.
  trace.value()->add({std::string(2U << 20U, 'x')});
  for (int in_pipe = 0; in_pipe < 1000; std::this_thread::yield()) {
    ASSERT_EQ(::ioctl(pipe[0], FIONREAD, &in_pipe), 0);
  }
  const std::string line(1000, 'x');
  for (std::size_t added = 0; added < 4 * TraceFile::kMaxWaiting; added += line.size()) {
    trace.value()->add({line});
  }
  auto reader = std::async(std::launch::async, read_until_closed, pipe[0]);
  trace.value().reset();
  const std::string text = reader.get();
  ::close(pipe[0]);

  EXPECT_LT(text.size(), 3 * TraceFile::kMaxWaiting);
  EXPECT_THAT(text.substr(0, 100), testing::HasSubstr(R"("kind":"member","name":"a","node":7})"));
  EXPECT_THAT(text.substr(text.size() - 100),
              testing::HasSubstr(R"("name":"dropped","node":7,"lines":)"));
}

TEST(TraceFile, AnErrorNamesTheFlagAndTheFile) {
  env::PosixEnv env;
  const auto log = ServerLog::open({});
  const auto trace = TraceFile::open(env, *log.value(), "/nowhere/a.trace", NodeId{7}, "a");
  ASSERT_FALSE(trace.has_value());
  EXPECT_THAT(trace.error().message, testing::StartsWith("--trace-file: /nowhere/a.trace: "));
}

}  // namespace
}  // namespace quorate::server
