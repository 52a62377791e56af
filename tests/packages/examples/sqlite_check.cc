// usage: sqlite_check FOLDER
// Runs the conformance suite on the state machine of examples/sqlite.
#define main example_main
#include "../../../examples/sqlite/sqlite.cc"
#undef main

#include "check.h"

int main(int, char** argv) {
  replace_clock();
  return run_suite({[](const std::string& folder) { return std::make_unique<Database>(folder); },
                    {
                        "5000 CREATE TABLE t (id UNIQUE, time DEFAULT CURRENT_TIMESTAMP)",
                        "7000 INSERT INTO t (id) VALUES (1), (random())",
                        "9000 INSERT OR ROLLBACK INTO t (id) VALUES (2), (1)",
                        "1000 INSERT INTO t (id) VALUES (hex(randomblob(4)))",
                        "2000 INSERT INTO t (id) VALUES (last_insert_rowid() + 10)",
                        "3000 INSERT INTO t (id) VALUES (3); nonsense",
                        "3000 INSERT OR ROLLBACK INTO t (id) VALUES (4), (1)",
                        "4000 SELECT * FROM t",
                    },
                    argv[1]});
}
