// The crash checks must accept correct state machines on disk, and name the mistake of each faulty
// one. All faulty ones pass the checks without crashes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdio>
#include <filesystem>
#include <fstream>
#include <future>
#include <sstream>
#include <thread>

#include "quorate/c.h"
#include "quorate/conformance.h"

namespace quorate::conformance {
namespace {

namespace fs = std::filesystem;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;
using ::testing::UnorderedElementsAre;

std::string content_of(const fs::path& file) {
  std::ostringstream content;
  content << std::ifstream{file}.rdbuf();
  return content.str();
}

void replace_atomically(const fs::path& file, const std::string& content) {
  std::ofstream{file.string() + ".new"} << content;
  fs::rename(file.string() + ".new", file);
}

// A correct state machine that joins its commands. Like a database without its own log, it writes
// only in flush() and when it is closed.
class Text : public StateMachine {
 public:
  explicit Text(const fs::path& folder) : file_(folder / "data" / "text") {}
  ~Text() override {
    if (position_ != stored_) {
      Text::store();
    }
  }

  Result<std::string> open() override {
    fs::create_directories(file_.parent_path());
    const std::string content = content_of(file_);
    position_ = content.substr(0, content.find('\n'));
    text_ = content.substr(content.find('\n') + 1);
    stored_ = position_;
    return position_;
  }
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    for (const Command& command : batch) {
      text_ += command.payload;
      results.emplace_back(std::to_string(text_.size()));
    }
    position_ = position;
    return {};
  }
  Result<void> flush() override {
    store();
    return {};
  }
  Result<std::string> persisted() override { return stored_; }
  Result<FinishSnapshot> snapshot(const std::string& folder) override {
    std::ofstream{folder + "/text"} << text_;
    return FinishSnapshot{[] { return Result<void>{}; }};
  }
  Result<void> restore(const std::string& folder, std::string_view position) override {
    text_ = content_of(folder + "/text");
    fs::remove(folder + "/text");
    position_ = position;
    store();
    return {};
  }

 protected:
  virtual void store() {
    replace_atomically(file_, position_ + "\n" + text_);
    stored_ = position_;
  }

  fs::path file_;
  std::string text_;
  std::string position_;
  std::string stored_;
};

// Stores the new position with the old text, and then the new text.
struct PositionFirst : Text {
  using Text::Text;
  Result<void> apply(std::span<const Command> batch, std::string_view position,
                     std::vector<Result<std::string>>& results) override {
    position_ = position;
    store();
    return Text::apply(batch, position, results).and_then([this] { return flush(); });
  }
};

struct Optimist : Text {
  using Text::Text;
  Result<std::string> persisted() override { return position_; }
};

class CrashChecksTest : public ::testing::Test {
 protected:
  ~CrashChecksTest() override { fs::remove_all(scratch_); }

  template <class Machine>
  std::vector<std::string> failures_of() {
    std::vector<std::string> failures;
    for (const Failure& failure : check_state_machine(
             {[](const std::string& folder) { return std::make_unique<Machine>(folder); },
              {"a", "bb", "ccc", "dddd"},
              scratch_.string()})) {
      failures.push_back(describe(failure));
    }
    return failures;
  }

  fs::path scratch_ = fs::temp_directory_path() / ("quorate-crashes-" + std::to_string(::getpid()));
};

TEST_F(CrashChecksTest, ACorrectStateMachinePasses) { EXPECT_THAT(failures_of<Text>(), IsEmpty()); }

TEST_F(CrashChecksTest, NamesAPositionInASeparateWriteAndItsCrashPoint) {
  EXPECT_THAT(failures_of<PositionFirst>(),
              ElementsAre("position-is-atomic: a crash in apply() of position 1 (change 3 of the "
                          "files, after rename()): open() returned 'position 1', but a later "
                          "command returned '2' instead of '3'. Store the position and the state "
                          "in one atomic write"));
}

TEST_F(CrashChecksTest, FindsAWrongStateThatOnlyTheHashShows) {
  struct Silent : PositionFirst {
    using PositionFirst::PositionFirst;
    Result<void> apply(std::span<const Command> batch, std::string_view position,
                       std::vector<Result<std::string>>& results) override {
      const auto applied = PositionFirst::apply(batch, position, results);
      results.assign(batch.size(), std::string{"ok"});
      return applied;
    }
    std::uint64_t hash() override { return text_.size(); }
  };
  EXPECT_THAT(failures_of<Silent>(),
              ElementsAre(AllOf(StartsWith("position-is-atomic"), HasSubstr("hash()"))));
}

TEST_F(CrashChecksTest, NamesAPersistedThatLies) {
  EXPECT_THAT(failures_of<Optimist>(),
              ElementsAre(StartsWith("persisted-survives-a-crash: a crash after apply()")));
}

TEST_F(CrashChecksTest, NamesAnEmptyFlush) {
  struct Honest : Text {
    using Text::Text;
    Result<void> flush() override { return {}; }
  };
  struct Lying : Optimist {
    using Optimist::Optimist;
    Result<void> flush() override { return {}; }
  };
  const auto flush = StartsWith("flush-survives-a-crash: a crash after flush()");
  EXPECT_THAT(failures_of<Honest>(), ElementsAre(flush));
  EXPECT_THAT(failures_of<Lying>(), UnorderedElementsAre(flush, StartsWith("persisted-survives")));
}

TEST_F(CrashChecksTest, CrashesInsideAFlushThatOverwritesItsFileWithStdio) {
  struct InPlace : Text {
    using Text::Text;
    void store() override {
      std::FILE* const file = std::fopen(file_.c_str(), "w");
      std::fputs((position_ + "\n" + text_).c_str(), file);
      std::fclose(file);
      stored_ = position_;
    }
  };
  EXPECT_THAT(failures_of<InPlace>(),
              ElementsAre(AllOf(StartsWith("flush-survives-a-crash: a crash in flush()"),
                                HasSubstr("before fclose()"))));
}

TEST_F(CrashChecksTest, CrashesInsideASnapshot) {
  struct Lending : Text {  // moves its only file away for a moment
    using Text::Text;
    Result<FinishSnapshot> snapshot(const std::string& folder) override {
      store();
      fs::rename(file_, folder + "/lent");
      fs::rename(folder + "/lent", file_);
      return Text::snapshot(folder);
    }
  };
  EXPECT_THAT(failures_of<Lending>(), ElementsAre(HasSubstr("a crash in snapshot()")));
}

TEST_F(CrashChecksTest, ARestoreMayLoseThePositionButMustNotStoreItEarly) {
  struct Clearing : Text {
    using Text::Text;
    Result<void> restore(const std::string& folder, std::string_view position) override {
      replace_atomically(file_, "\nhalf of a snapshot");
      return Text::restore(folder, position);
    }
  };
  struct Early : Text {
    using Text::Text;
    Result<void> restore(const std::string& folder, std::string_view position) override {
      position_ = position;
      store();
      return Text::restore(folder, position);
    }
  };
  EXPECT_THAT(failures_of<Clearing>(), IsEmpty());
  EXPECT_THAT(failures_of<Early>(),
              ElementsAre(StartsWith("position-is-atomic: a crash in restore()")));
}

TEST_F(CrashChecksTest, NamesAnOpenThatFailsAtALeftoverFile) {
  struct Fussy : Text {
    using Text::Text;
    Result<std::string> open() override {
      if (fs::exists(file_.string() + ".new")) {
        return Error{ErrorCode::kCorrupt, "an unknown file"};
      }
      return Text::open();
    }
  };
  EXPECT_THAT(failures_of<Fussy>(),
              ElementsAre(AllOf(StartsWith("opens-after-a-crash"), HasSubstr("an unknown file"))));
}

TEST_F(CrashChecksTest, CrashesDuringARecovery) {
  struct Tidy : Text {  // rewrites its file in place if it finds the traces of a crash
    using Text::Text;
    Result<std::string> open() override {
      const auto position = Text::open();
      if (fs::remove(file_.string() + ".new")) {
        std::ofstream{file_} << position_ << "\n" << text_;
      }
      return position;
    }
  };
  EXPECT_THAT(failures_of<Tidy>(), ElementsAre(HasSubstr(", and another one in open()")));
}

// A copy that mixed two moments would contain no file "left" or "right".
TEST_F(CrashChecksTest, AcceptsThreadsThatWriteAllTheTime) {
  struct Busy : Text {
    using Text::Text;
    Result<std::string> open() override {
      const fs::path left = file_.parent_path().parent_path() / "left";
      const fs::path right = file_.parent_path() / "right";
      if (fs::exists(file_) && fs::exists(left) == fs::exists(right)) {
        return Error{ErrorCode::kCorrupt, "no crash can leave these files"};
      }
      const auto position = Text::open();
      if (!fs::exists(right)) {
        std::ofstream{left} << "moves";
      }
      mover = std::jthread{[left, right](const std::stop_token& stop) {
        for (int i = 0; i < 100 && !stop.stop_requested(); ++i) {
          const bool is_left = fs::exists(left);
          fs::rename(is_left ? left : right, is_left ? right : left);
        }
      }};
      return position;
    }
    void store() override {
      std::async(std::launch::async, [this] { Text::store(); }).get();
    }
    std::jthread mover;
  };
  EXPECT_THAT(failures_of<Busy>(), IsEmpty());
}

TEST_F(CrashChecksTest, CopiesAHugeSparseFile) {
  struct Sparse : Text {
    using Text::Text;
    Result<std::string> open() override {
      constexpr std::int64_t kOffset = std::int64_t{1} << 36;
      const fs::path map = file_.parent_path().parent_path() / "map";
      if (!fs::exists(file_)) {
        std::ofstream{map}.seekp(kOffset) << 'x';
      }
      if (std::ifstream{map}.seekg(kOffset).get() != 'x') {
        return Error{ErrorCode::kCorrupt, "the map is damaged"};
      }
      return Text::open();
    }
  };
  EXPECT_THAT(failures_of<Sparse>(), IsEmpty());
}

TEST_F(CrashChecksTest, SaysThatItCannotCrashAStateOutsideOfTheFolder) {
  struct Elsewhere : Text {
    explicit Elsewhere(const std::string& folder) : Text(folder + "-elsewhere") {}
  };
  EXPECT_THAT(failures_of<Elsewhere>(),
              ElementsAre(StartsWith("the-suite-itself: it cannot simulate crashes")));
}

// Returns the C functions for a Machine. `parent` contains the folders of the groups.
template <class Machine>
quorate_machine in_c(fs::path& parent) {
  static constexpr auto kPut = [](quorate_sink sink, const Result<std::string>& text) -> int {
    return quorate_put(sink, text->data(), text->size());
  };
  static constexpr auto kText = [](const void* bytes, size_t size) {
    return std::string_view{static_cast<const char*>(bytes), size};
  };
  quorate_machine functions{};
  functions.version = QUORATE_ABI_VERSION;
  functions.size = sizeof functions;
  functions.context = &parent;
  functions.open = [](void* context, uint64_t group, void** self, quorate_sink sink) {
    *self = new Machine{*static_cast<fs::path*>(context) / std::to_string(group)};
    return kPut(sink, static_cast<Machine*>(*self)->open());
  };
  functions.apply = [](void* self, const quorate_command* commands, size_t count,
                       const void* position, size_t size, quorate_sink sink) {
    std::vector<Command> batch;
    for (const quorate_command& command : std::span{commands, count}) {
      batch.push_back({Index{}, Term{}, kText(command.bytes, command.size)});
    }
    std::vector<Result<std::string>> results;
    static_cast<Machine*>(self)->apply(batch, kText(position, size), results).value();
    for (const Result<std::string>& result : results) {
      kPut(sink, result);
    }
    return 0;
  };
  functions.snapshot = [](void* self, const char* folder, void**, quorate_sink) {
    return static_cast<Machine*>(self)->snapshot(folder) ? 0 : 1;
  };
  functions.restore = [](void* self, const char* folder, const void* at, size_t size,
                         quorate_sink) {
    return static_cast<Machine*>(self)->restore(folder, kText(at, size)) ? 0 : 1;
  };
  functions.flush = [](void* self, quorate_sink) {
    return static_cast<Machine*>(self)->flush() ? 0 : 1;
  };
  functions.close = [](void* self) { delete static_cast<Machine*>(self); };
  return functions;
}

TEST_F(CrashChecksTest, CrashesAStateMachineInC) {
  fs::path parent = scratch_ / "suite";
  const std::uint8_t byte = 'x';
  const std::vector<quorate_command> commands(4, {0, 0, &byte, 1});
  quorate_error error{};
  const auto check = [&](const quorate_machine& functions) {
    return quorate_check_machine(&functions, commands.data(), commands.size(), scratch_.c_str(),
                                 nullptr, nullptr, &error);
  };
  EXPECT_EQ(check(in_c<Text>(parent)), QUORATE_OK) << error.message;
  EXPECT_EQ(check(in_c<PositionFirst>(parent)), QUORATE_INVALID);
  EXPECT_THAT(error.message, HasSubstr("position-is-atomic"));
}

}  // namespace
}  // namespace quorate::conformance
