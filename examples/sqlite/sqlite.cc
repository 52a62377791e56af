// A replicated SQLite database. Every member executes the same SQL, with the same time and the same
// random numbers.
//
//     sqlite DIRECTORY ADDRESS [--new] MEMBER...
//
// Every member accepts SQL on standard input. A line that begins with SELECT is a read. Any other
// line is one replicated transaction. The line `.snapshot` takes a snapshot.
//
// This is a StateMachine, because a typed state machine must keep its whole state in fields that
// Quorate can encode. Only typed commands have a timestamp, so the proposer writes its own time
// into each command. The database uses the latest time so far, so that its time never goes back.
//
// All members need the same version of SQLite. They must trust their clients, because unusual SQL
// can make their states differ: for example, a read of the table dbstat, or an insert after the
// largest possible rowid.
#include <quorate/node.h>
#include <sqlite3.h>
#include <strings.h>

#include <algorithm>
#include <charconv>
#include <iostream>
#include <random>

using quorate::Result;
using Connection = std::shared_ptr<sqlite3>;

// ---- Deterministic SQL

// The inputs of the SQL that this thread executes. The time is in milliseconds since 1970.
thread_local std::int64_t sql_time = 0;
thread_local std::mt19937_64 sql_random;

std::int64_t local_time() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
}

// Replaces the clock from which all of SQLite's date and time functions take 'now'.
void replace_clock() {
  static sqlite3_vfs system = *sqlite3_vfs_find(nullptr);
  system.zName = "replicated";
  system.xCurrentTimeInt64 = [](sqlite3_vfs*, sqlite3_int64* julian_milliseconds) {
    *julian_milliseconds = 210'866'760'000'000 + sql_time;
    return SQLITE_OK;
  };
  sqlite3_vfs_register(&system, /*makeDflt=*/1);
  setenv("TZ", "UTC", 1);  // for the modifier 'localtime'
}

void random_number(sqlite3_context* call, int, sqlite3_value**) {
  sqlite3_result_int64(call, static_cast<std::int64_t>(sql_random()));
}

void random_blob(sqlite3_context* call, int, sqlite3_value** size) {
  if (sqlite3_value_int64(*size) > 1'000'000) {
    sqlite3_result_error_toobig(call);
    return;
  }
  std::string blob(static_cast<std::size_t>(std::max(sqlite3_value_int(*size), 1)), '\0');
  std::ranges::generate(blob, [] { return static_cast<char>(sql_random()); });
  sqlite3_result_blob64(call, blob.data(), blob.size(), SQLITE_TRANSIENT);
}

// Forbids SQL that ends our transaction, uses our table, or depends on one member's connection.
int authorize(void*, int action, const char* first, const char* second, const char* schema,
              const char*) {
  const auto is = [](const char* a, const char* b) { return a && strcasecmp(a, b) == 0; };
  const bool forbidden =
      action == SQLITE_TRANSACTION || action == SQLITE_SAVEPOINT || action == SQLITE_PRAGMA ||
      action == SQLITE_ATTACH || (action == SQLITE_INSERT && is(schema, "temp")) ||
      is(first, "quorate") || is(second, "quorate") ||
      (action == SQLITE_FUNCTION && (is(second, "changes") || is(second, "total_changes")));
  return forbidden ? SQLITE_DENY : SQLITE_OK;
}

// ---- Helpers for SQLite

// Executes SQL. Returns the rows as `a|b; c|d`, or an error that is the same on all members. Throws
// if the error may affect only this member, such as a disk failure.
Result<std::string> execute(const Connection& db, const std::string& sql) {
  std::string rows;
  const auto add_row = [](void* text, int count, char** values, char**) {
    auto& out = *static_cast<std::string*>(text);
    for (int i = 0; i < count; ++i) {
      out.append(i > 0 ? "|" : out.empty() ? "" : "; ").append(values[i] ? values[i] : "NULL");
    }
    return 0;
  };
  const int code = sqlite3_exec(db.get(), sql.c_str(), add_row, &rows, nullptr);
  if (code == SQLITE_ERROR || code == SQLITE_CONSTRAINT || code == SQLITE_MISMATCH ||
      code == SQLITE_AUTH || code == SQLITE_TOOBIG) {
    return quorate::Error{.message = sqlite3_errmsg(db.get())};
  }
  return code == SQLITE_OK ? rows : throw std::runtime_error{sqlite3_errmsg(db.get())};
}

Result<std::string> execute_for_user(const Connection& db, const std::string& sql) {
  sqlite3_set_last_insert_rowid(db.get(), 0);
  sqlite3_set_authorizer(db.get(), authorize, nullptr);
  auto rows = execute(db, sql);
  sqlite3_set_authorizer(db.get(), nullptr, nullptr);
  return rows;
}

Connection connect(const std::string& file, int mode = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE) {
  sqlite3* opened = nullptr;
  const int code = sqlite3_open_v2(file.c_str(), &opened, mode, nullptr);
  const Connection db{opened, sqlite3_close};
  sqlite3_create_function(opened, "random", 0, SQLITE_UTF8, nullptr, random_number, {}, {});
  sqlite3_create_function(opened, "randomblob", 1, SQLITE_UTF8, nullptr, random_blob, {}, {});
  return code == SQLITE_OK ? db : throw std::runtime_error{file + ": " + sqlite3_errstr(code)};
}

// Replaces the content of `to` in one transaction.
void copy(const Connection& from, const Connection& to) {
  sqlite3_backup* const backup = sqlite3_backup_init(to.get(), "main", from.get(), "main");
  const int code = backup ? sqlite3_backup_step(backup, -1) : sqlite3_errcode(to.get());
  sqlite3_backup_finish(backup);
  if (code != SQLITE_DONE) {
    throw std::runtime_error{std::string{"cannot copy the database: "} + sqlite3_errstr(code)};
  }
}

// ---- The state machine. A command is `TIME SQL`. Result::value() throws if there is an error.

class Database : public quorate::StateMachine {
 public:
  explicit Database(const std::string& folder) : file_(folder + "/database.sqlite") {}

  Result<std::string> open() override {
    db_ = connect(file_);
    execute(db_, "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL").value();
    execute(db_, "CREATE TABLE IF NOT EXISTS quorate AS SELECT '' AS position, 0 AS time").value();
    return persisted();
  }
  Result<std::string> persisted() override {
    std::string position;
    const std::string hex = execute(db_, "SELECT hex(position) FROM quorate").value();
    for (std::size_t i = 0; i < hex.size(); i += 2) {
      position += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
    }
    return position;
  }

  // Executes the batch and stores the position in one transaction.
  Result<void> apply(std::span<const quorate::Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    begin();
    for (std::size_t i = 0; i < batch.size(); ++i) {
      results.push_back(run(batch[i], false));
      if (sqlite3_get_autocommit(db_.get()) != 0) {  // `OR ROLLBACK` has undone the whole batch
        begin();
        for (std::size_t again = 0; again <= i; ++again) {
          static_cast<void>(run(batch[again], !results[again].has_value()));
        }
      }
    }
    execute(db_, "UPDATE quorate SET time = " + std::to_string(sql_time)).value();
    store(position);
    execute(db_, "COMMIT").value();
    return {};
  }

  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    // This read transaction keeps the current state while later commands change the database.
    const Connection frozen = connect(file_, SQLITE_OPEN_READONLY);
    execute(frozen, "BEGIN; SELECT time FROM quorate").value();
    return FinishSnapshot{[frozen, folder] {
      const Connection saved = connect(folder + "/database.sqlite");
      copy(frozen, saved);
      // Clears the position. If a crash interrupts restore() after the copy, the node then finds no
      // position, and calls restore() again.
      execute(saved, "PRAGMA journal_mode = DELETE; UPDATE quorate SET position = ''").value();
      return Result<void>{};
    }};
  }
  Result<void> restore(const std::string& folder, std::string_view position) override {
    copy(connect(folder + "/database.sqlite", SQLITE_OPEN_READONLY), db_);
    store(position);
    return {};
  }

 private:
  void begin() { sql_time = std::stoll(execute(db_, "BEGIN; SELECT time FROM quorate").value()); }

  // Executes all or none of a command's statements. With `skip`, it only advances the time.
  Result<std::string> run(const quorate::Command& command, bool skip) {
    const char* const end = command.payload.data() + command.payload.size();
    std::int64_t time = 0;
    const char* const sql = std::from_chars(command.payload.data(), end, time).ptr;
    sql_time = std::max(sql_time, time);
    sql_random.seed(command.index.value() ^ static_cast<std::uint64_t>(sql_time) << 20U);
    execute(db_, "SAVEPOINT command").value();
    auto rows = execute_for_user(db_, {skip ? end : sql, end});
    if (sqlite3_get_autocommit(db_.get()) == 0) {
      execute(db_, rows ? "RELEASE command" : "ROLLBACK TO command; RELEASE command").value();
    }
    return rows;
  }

  void store(std::string_view position) {
    std::string hex;
    for (const char byte : position) {
      hex += {"0123456789abcdef"[byte >> 4 & 15], "0123456789abcdef"[byte & 15]};
    }
    execute(db_, "UPDATE quorate SET position = x'" + hex + "'").value();
  }

  std::string file_;
  Connection db_;
};

// Reads on this thread, where a slow query delays no command. The empty read first waits for all
// acknowledged commands. SQLite shows a batch or a restore only when it is complete.
std::string query(const quorate::Group& group, const std::string& folder, const std::string& sql) {
  if (const auto barrier = group.read([](const Database&) { return true; }).get(); !barrier) {
    return describe(barrier.outcome);
  }
  try {
    sql_time = local_time();
    const Connection reader = connect(folder + "/database.sqlite", SQLITE_OPEN_READONLY);
    const auto rows = execute_for_user(reader, sql);
    return rows ? *rows : rows.error().message;
  } catch (const std::runtime_error& failure) {
    return failure.what();
  }
}

std::string update(const quorate::Group& group, const std::string& line) {
  const std::string command = std::to_string(local_time()) + " " + line;
  const auto outcome = line == ".snapshot" ? group.snapshot().get() : group.propose(command).get();
  return !outcome.done() ? describe(outcome) : outcome.result.empty() ? "ok" : outcome.result;
}

int main(int argc, char** argv) {
  replace_clock();
  const auto options = quorate::options_from_arguments(argc, argv);
  const auto machine = [&](auto) { return std::make_unique<Database>(options->directory); };
  const auto node = options ? quorate::Node::open(options.value(), machine) : options.error();
  if (!node) {
    std::cerr << node.error().message << '\n';
    return 1;
  }
  for (std::string line; std::getline(std::cin, line);) {
    const bool is_read = strncasecmp(line.c_str(), "SELECT", 6) == 0;
    const quorate::Group group = node->group();
    std::cout << (is_read ? query(group, options->directory, line) : update(group, line)) << '\n';
  }
  return 0;
}
