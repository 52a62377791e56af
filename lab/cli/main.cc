// `quorate-lab`: simulates, tests and measures Quorate.
#include "lab/cli/commands.h"

int main(int argc, char** argv) { return quorate::cli::run_lab(argc, argv); }
