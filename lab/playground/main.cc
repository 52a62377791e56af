// `playground_native`: executes commands of the playground (playground.h) from standard input, and
// prints the reply to each `fingerprint`. web/tests/wasm.js compares them with those of
// WebAssembly.
#include <iostream>
#include <string>

#include "lab/playground/playground.h"

int main() {
  quorate::playground::Playground playground;
  for (std::string command; std::getline(std::cin, command);) {
    const std::string reply = playground.execute(command);
    if (command == "fingerprint") {
      std::cout << reply << '\n';
    }
  }
}
