// Checks the examples of docs/internals/store.md, byte by byte.
#include <gtest/gtest.h>

#include <fstream>
#include <iomanip>
#include <sstream>
#include <string>

#include "server/store/command_codec.h"
#include "server/store/record_format.h"
#include "server/store/store_fixture_test.h"

namespace quorate::kv {
namespace {

// Returns the bytes of the first indented block after the line that starts with `beginning`. Each
// line contains hexadecimal bytes, two spaces and an explanation.
std::string documented(std::string_view beginning) {
  std::ifstream page{"docs/internals/store.md"};
  std::string line;
  while (std::getline(page, line) && !line.starts_with(beginning)) {
  }
  while (std::getline(page, line) && !line.starts_with("    ")) {
  }
  std::string bytes;
  do {
    bytes += line.substr(3, line.find("  ", 4) - 3);
  } while (std::getline(page, line) && line.starts_with("    "));
  return bytes;
}

std::string digits_of(std::string_view bytes) {
  std::ostringstream digits;
  for (const char byte : bytes) {
    digits << ' ' << std::hex << std::setw(2) << std::setfill('0')
           << int{static_cast<unsigned char>(byte)};
  }
  return digits.str();
}

StoreCommand put_with_lease() {
  PutRequest request;
  request.key = "a";
  request.value = "1";
  request.lease = 7;
  request.prev_kv = true;
  return {{}, request};
}

TEST(Documented, ACommand) {
  EXPECT_EQ(digits_of(encode(put_with_lease())), documented("`put a=1` with lease 7"));
}

TEST(Documented, ASummary) {
  const Change change{false, Revision{2, 0}, 2, 2, 7, "a", "1"};
  const Summary summary = summary_of({3, 0}, change, encode_change(change).size());
  MemoryEngine engine{{}, "image"};
  EngineBatch unused;
  SummaryPages pages;
  pages.add(summary, unused);
  ASSERT_TRUE(pages.store_until(3, engine).has_value());
  EXPECT_EQ(digits_of(engine.get(page_key({3, 0})).value()->text()),
            documented("This is the summary"));
}

TEST(Documented, AChange) {
  const Change change{false, Revision{2, 0}, 2, 2, 7, "a", "1"};
  EXPECT_EQ(digits_of(encode_change(change).text()), documented("The change of the put above"));
}

}  // namespace
}  // namespace quorate::kv
