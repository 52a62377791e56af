// usage: rocksdb_check FOLDER
// Runs the conformance suite on the state machine of examples/rocksdb.
#define main example_main
#include "../../../examples/rocksdb/rocksdb.cc"
#undef main

#include "check.h"

int main(int, char** argv) {
  return run_suite({[](const std::string& folder) { return std::make_unique<Store>(folder); },
                    {"a one", "b two", "a three", "c four", "a five", "b six"},
                    argv[1]});
}
