// `quorate-lab-server`: see commands.h.
#include "lab/server_cli/commands.h"

int main(int argc, char** argv) {
  return quorate::cli::main_with(quorate::cli::lab_server_program(), argc, argv);
}
