#include "quorate/detail/encoding.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <deque>
#include <limits>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <variant>
#include <vector>

#include "base/time.h"
#include "quorate/types.h"

#include "quorate/typed.h"

namespace quorate::detail {
namespace {

using namespace std::string_literals;
using ::testing::HasSubstr;

template <class T>
std::string encoded(const T& value) {
  static_assert(can_be_encoded<T>());
  std::string out;
  put_value(out, value);
  return out;
}
template <class T>
T decoded(std::string_view bytes) {
  ValueReader in{bytes, 10};
  T value = in.next<T>();
  in.expect_end();
  return value;
}
template <class T>
DecodingError error_of(std::string_view bytes) {
  try {
    decoded<T>(bytes);
  } catch (const DecodingError& error) {
    return error;
  }
  return {"no error", false};
}

enum class Colour : std::uint8_t { kRed, kGreen };
struct Point {
  int x = 0;
  double y = 0;
  bool operator==(const Point&) const = default;
};
class Private {
 public:
  Private() = default;
  explicit Private(char letter) : letter_(letter) {}
  auto fields() { return std::tie(letter_); }
  bool operator==(const Private&) const = default;

 private:
  char letter_ = 'a';
};
struct Everything {
  std::int64_t lowest = 0;
  std::uint64_t highest = 0;
  Colour colour = Colour::kRed;
  std::string text;
  std::vector<bool> bits;
  std::deque<Point> points;
  std::map<std::string, std::list<float>> map;
  std::multiset<NodeId> nodes;
  std::optional<std::optional<int>> maybe;
  std::variant<std::monostate, Point, std::string> choice;
  std::tuple<bool, std::array<short, 2>> tuple;
  std::chrono::seconds duration{0};
  Timestamp time;
  Private hidden;
  bool operator==(const Everything&) const = default;
};
const Everything kEverything{std::numeric_limits<std::int64_t>::min(),
                             std::numeric_limits<std::uint64_t>::max(),
                             Colour::kGreen,
                             "a\0b"s,
                             {true, false},
                             {{-1, 0.5}, {}},
                             {{"k", {1.5F}}},
                             {NodeId{2}, NodeId{2}},
                             std::optional<int>{},
                             Point{1, 2},
                             {true, {3, -4}},
                             std::chrono::seconds{5},
                             Timestamp{Duration{6}},
                             Private{'\xff'}};

TEST(TypedEncoding, EveryKindOfFieldIsDecodedToTheSameValue) {
  EXPECT_EQ(decoded<Everything>(encoded(kEverything)), kEverything);
  EXPECT_EQ(decoded<Everything>(encoded(Everything{})), Everything{});
  EXPECT_EQ(encoded(Point{}), "\0"s);
}

TEST(TypedEncoding, DataThatIsCutShortIsInvalidForAllVersions) {
  const std::string bytes = encoded(kEverything);
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    const DecodingError error = error_of<Everything>(bytes.substr(0, size));
    EXPECT_THAT(error.what(), HasSubstr("cut short"));
    EXPECT_FALSE(error.is_other_version);
  }
}

struct OldOrder {
  std::int32_t amount = 0;
};
struct NewOrder {
  std::int64_t amount = 0;
  std::string currency = "EUR";
};

struct OrderWithNote {
  std::int64_t amount = 0;
  std::string note;
};

TEST(TypedEncoding, AValueDoesNotDependOnTheDefaultsOfTheReader) {
  EXPECT_EQ(decoded<OrderWithNote>(encoded(NewOrder{7})).note, "EUR");
  EXPECT_EQ(decoded<NewOrder>(encoded(NewOrder{7, ""})).currency, "");
}

TEST(TypedEncoding, TheMemoryOfContainersIsLimited) {
  using Orders = std::vector<OrderWithNote>;
  const std::string bytes = encoded(Orders(100));
  EXPECT_EQ(ValueReader(bytes, 10, 100 * sizeof(OrderWithNote)).next<Orders>().size(), 100U);
  EXPECT_THROW(ValueReader(bytes, 10, 99 * sizeof(OrderWithNote)).next<Orders>(), DecodingError);
}

TEST(TypedEncoding, ANewProgramReadsOldDataWithTheDefaultsOfNewFields) {
  const auto order = decoded<NewOrder>(encoded(OldOrder{7}));
  EXPECT_EQ(order.amount, 7);
  EXPECT_EQ(order.currency, "EUR");
}

TEST(TypedEncoding, AnOldProgramReadsNewDataUntilANewFieldIsUsed) {
  EXPECT_EQ(decoded<OldOrder>(encoded(OrderWithNote{7, ""})).amount, 7);
  const DecodingError error = error_of<OldOrder>(encoded(NewOrder{7, "USD"}));
  EXPECT_THAT(error.what(), HasSubstr("OldOrder has 2 fields, but this binary knows 1"));
  EXPECT_TRUE(error.is_other_version);
  EXPECT_TRUE(error_of<OldOrder>(encoded(NewOrder{std::int64_t{1} << 40U})).is_other_version);
}

TEST(TypedEncoding, AFieldWithAnotherTypeIsDetected) {
  EXPECT_THAT(error_of<Point>(encoded(NewOrder{7, "USD"})).what(), HasSubstr("different types"));
}

struct Outer {
  OldOrder inner{5};
};

TEST(TypedEncoding, AnOmittedFieldGetsTheDefaultOfItsOwnStruct) {
  EXPECT_EQ(decoded<Outer>(encoded(Outer{{0}})).inner.amount, 0);
}

struct Shelf {
  std::optional<std::variant<int, std::vector<std::string>>> lines;
};

TEST(TypedEncoding, ALargeStringIsWrittenWithoutACopy) {
  const std::pair value{7, std::string(kPieceBytes, 'x')};
  std::string pieces;
  const char* last_piece = nullptr;
  const WritePiece write = [&](std::string_view piece) {
    pieces += piece;
    last_piece = piece.data();
  };
  std::string rest;
  put_value(rest, value, &write);
  EXPECT_TRUE(last_piece == value.second.data());
  EXPECT_TRUE(pieces + rest == encoded(value));
}

TEST(TypedEncoding, ALargeValueIsWrittenInPiecesHoweverDeepItsContainerIsNested) {
  const std::map<int, Shelf> value{{1, {std::vector(3500, std::string(1000, 'x'))}}};
  std::string pieces;
  const WritePiece write = [&pieces](std::string_view piece) {
    EXPECT_LT(piece.size(), kPieceBytes + 1002);
    pieces += piece;
  };
  std::string rest;
  put_value(rest, value, &write);
  EXPECT_LT(rest.size(), kPieceBytes);
  EXPECT_TRUE(pieces + rest == encoded(value));
}

struct Tree {
  std::vector<Tree> children;
};

TEST(TypedEncoding, TheDepthOfNestedStructsIsLimited) {
  Tree tree;
  for (int i = 0; i < 10; ++i) {
    EXPECT_STREQ(error_of<Tree>(encoded(tree)).what(), "no error");
    tree = Tree{std::vector{tree}};
  }
  EXPECT_THAT(error_of<Tree>(encoded(tree)).what(), HasSubstr("nested too deeply"));
}

struct OldJob {
  int id = 0;
};
struct NewJob {
  int id = 0;
  std::vector<std::string> tags;
};
struct ReorderedJob {
  std::string owner;
  int id = 0;
};

TEST(ResultEncoding, AnOldClientSkipsNewTrailingFieldsAtAnyDepth) {
  const NewJob job{7, {std::string(200, 'x')}};
  const auto old = ValueReader::result<std::pair<std::vector<OldJob>, int>>(
      encoding_of(std::pair{std::vector{job, NewJob{8, {}}, job}, 9}));
  ASSERT_EQ(old.first.size(), 3U);
  EXPECT_EQ(std::tuple(old.first[1].id, old.first[2].id, old.second), std::tuple(8, 7, 9));
  EXPECT_EQ(ValueReader::result<NewJob>(encoding_of(OldJob{7})).id, 7);
  EXPECT_THAT(error_of<OldJob>(encoded(job)).what(), HasSubstr("has 2 fields")) << "in a command";
}

TEST(ResultEncoding, AResultThatCannotBeDecodedDoesNotLookLikeARefusal) {
  Outcome done;
  done.status = OutcomeStatus::kDone;
  done.result = encoding_of(ReorderedJob{"ann", 7});
  const Response<OldJob> response = decode_response<OldJob>(std::move(done));
  EXPECT_FALSE(response);
  EXPECT_EQ(response.outcome.status, OutcomeStatus::kUnknown);
  EXPECT_THAT(response.outcome.detail, HasSubstr("was executed"));
}

}  // namespace
}  // namespace quorate::detail
