// Splits a request of the JSON gateway into objects, checks them, and converts them to a message
// (server/http/json_codec.h).
#include "server/http/json_codec.h"

#include <algorithm>
#include <string>
#include <vector>

#include "harness.h"
#include "server/proto/kv.pb.h"

using namespace quorate;

namespace {

constexpr std::size_t kMaxValues = 200;

std::vector<std::string> split(std::string_view bytes, std::size_t piece) {
  http::JsonSplitter splitter{1000};
  std::vector<std::string> objects;
  while (!bytes.empty()) {
    splitter.add(bytes.substr(0, piece));
    bytes.remove_prefix(std::min(piece, bytes.size()));
    while (const auto object = splitter.next()) {
      fuzz::expect(object->size() <= 1000, "no object is larger than the limit");
      objects.push_back(*object);
    }
  }
  objects.emplace_back(splitter.is_too_long() ? "too long" : splitter.is_garbled() ? "bad" : "");
  return objects;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes = fuzz::text_of(data, size);
  const auto objects = split(bytes, std::max<std::size_t>(bytes.size(), 1));
  fuzz::expect(objects == split(bytes, 1), "the objects do not depend on the pieces");
  etcdserverpb::TxnRequest request;
  if (objects.size() > 1 && http::parse_json(objects[0], request, kMaxValues)) {
    const std::string printed = http::print_json(request.SerializeAsString(), request);
    fuzz::expect(printed.size() > 1000 || split(printed, 1)[0] == printed,
                 "valid JSON is one object");
    etcdserverpb::TxnRequest again;
    fuzz::expect(http::parse_json(printed, again, kMaxValues).has_value(),
                 "printed JSON can be parsed");
    fuzz::expect(request.SerializeAsString() == again.SerializeAsString(),
                 "printing and parsing returns the same message");
  }
  return 0;
}
