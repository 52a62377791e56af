// Decodes typed commands (quorate/detail/encoding.h), which clients on other machines can send.
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "base/time.h"
#include "harness.h"
#include "quorate/detail/encoding.h"

using namespace quorate;

namespace {

struct Leaf {
  std::int16_t small = 3;
  double real = 0;
  std::optional<std::string> text;
};
struct Branch {
  std::variant<std::monostate, Leaf, std::uint64_t> choice;
  std::map<std::string, std::set<int>> map;
  std::tuple<bool, Timestamp> pair;
  std::vector<Branch> children;
};

std::string encode(const Branch& branch) {
  std::string out;
  detail::put_value(out, branch);
  return out;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  Branch branch;
  try {
    detail::ValueReader{fuzz::text_of(data, size), 50}.take(branch);
  } catch (const detail::DecodingError&) {
    return 0;
  }
  const std::string bytes = encode(branch);
  fuzz::expect(encode(detail::ValueReader{bytes}.next<Branch>()) == bytes,
               "an encoded value is decoded to the same value");
  return 0;
}
