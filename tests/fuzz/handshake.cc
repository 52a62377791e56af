// Decodes and checks the first message on a new connection (transport/handshake.h).
#include "transport/handshake.h"

#include "harness.h"

using namespace quorate;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const Bytes in = Bytes::copy_of(fuzz::text_of(data, size));
  const net::Hello mine{ClusterId{300}, NodeId{2}, Incarnation{9}, NodeId{1}, {1, 2}, {}, 0, "b:2"};
  if (const auto hello = net::decode_hello(in)) {
    const auto again = net::decode_hello(Bytes::copy_of(net::encode(hello.value())));
    fuzz::expect(again && again.value() == hello.value(),
                 "encoding and decoding returns the same value");
    for (const auto& refusal : {net::check_connecting_node(mine, hello.value()),
                                net::check_accepting_node(mine, hello.value())}) {
      fuzz::expect(!refusal || !refusal->text.empty(), "an error has a message");
    }
  }
  if (const auto refusal = net::decode_refusal(in)) {
    const auto again = net::decode_refusal(Bytes::copy_of(net::encode(refusal.value())));
    fuzz::expect(again && again.value() == refusal.value(),
                 "encoding and decoding returns the same value");
    fuzz::expect(refusal.value().text.size() <= net::kMaxText, "a text is bounded");
  }
  return 0;
}
