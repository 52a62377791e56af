// The entry point of the program `quorate`.
#include <string>
#include <vector>

#include "server/cli/program_names.h"

int main(int argc, char** argv) {
  auto [program, arguments] = quorate::cli::invocation_of(argv[0], {argv + 1, argv + argc});
  std::vector<char*> words{argv[0]};
  for (std::string& argument : arguments) {
    words.push_back(argument.data());
  }
  return quorate::cli::main_with(program, static_cast<int>(words.size()), words.data());
}
