// The entry point of the program `quorate`.
#include "server/cli/commands.h"

int main(int argc, char** argv) {
  return quorate::cli::main_with(quorate::cli::quorate_program(), argc, argv);
}
