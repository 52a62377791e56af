// Runs a command line in a test, and captures its standard error.
#pragma once

#include <gtest/gtest.h>

#include <initializer_list>
#include <string>
#include <vector>

#include "command_line/command_line.h"

namespace quorate::cli {

struct CapturedRun {
  int code = 0;
  std::string error;
};

// Runs the program with these arguments, and returns its exit code and its standard error.
inline CapturedRun run_quietly(const Program& program, std::initializer_list<const char*> words) {
  std::vector<std::string> all{"program"};
  all.insert(all.end(), words.begin(), words.end());
  std::vector<char*> pointers;
  for (std::string& word : all) {
    pointers.push_back(word.data());
  }
  testing::internal::CaptureStderr();
  const int code = run_command_line(program, static_cast<int>(pointers.size()), pointers.data());
  return {code, testing::internal::GetCapturedStderr()};
}

}  // namespace quorate::cli
