// `quorate log verify` must find all corruption that prevents a node from starting.
#include <gtest/gtest.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <fstream>
#include <string>

#include "env/posix/files.h"
#include "server/cli/commands.h"
#include "wal/data_directory.h"

namespace quorate::cli {
namespace {

int exit_code_of_verify(std::string directory) {
  std::array<std::string, 3> words{"quorate", "log", "verify"};
  std::array<char*, 4> all{words[0].data(), words[1].data(), words[2].data(), directory.data()};
  return run_command_line(quorate_program(), static_cast<int>(all.size()), all.data());
}

// `quorate log verify` accepts a node's directory, or the --data-dir that contains it.
TEST(LogVerify, ReportsACorruptedPeersFile) {
  const std::string data = testing::TempDir() + "log_verify_" + std::to_string(::getpid());
  const std::string path = data + "/member/node";
  std::filesystem::create_directories(data + "/member");
  env::PosixFiles files;
  {
    const auto made = wal::DataDirectory::create(
        files, path, {ClusterId{1}, NodeId{1}, Incarnation{1}}, std::uint32_t{64} << 10U);
    ASSERT_TRUE(made.has_value()) << made.error().message;
  }
  EXPECT_EQ(exit_code_of_verify(path), 0);
  EXPECT_EQ(exit_code_of_verify(data), 0);
  std::ofstream{path + "/peers"} << "not as it was written";
  EXPECT_EQ(exit_code_of_verify(path), 1);
  EXPECT_EQ(exit_code_of_verify(data), 1);
  std::filesystem::remove_all(data);
}

}  // namespace
}  // namespace quorate::cli
