// Connects two TLS streams (env/tls/stream.h), and changes the bytes between them during and after
// the handshake. The first byte of the input contains options, and the rest is a list of steps:
//
//     step = how size byte...
//
//     how & 1        the direction: 0 is from the client to the server
//     how >> 1 & 3   0  delivers the waiting bytes in pieces of `size` + 1 bytes
//                    1  delivers the bytes of the step ahead of the waiting ones
//                    2  XORs the bytes of the step into the waiting ones
//                    3  makes the sender encrypt and send the bytes of the step
//     how >> 3       for XOR: the position in the waiting bytes, in 32nds of their size
#include <array>
#include <string>

#include "env/tls/memory_stream_test.h"
#include "env/tls/stream.h"
#include "harness.h"

using namespace quorate;

namespace {

struct Side {
  tls::End end;
  tls::MemoryStream* wire = nullptr;
  std::string sent;  // plain text

  std::unique_ptr<env::Stream> connect() {
    auto made = std::make_unique<tls::MemoryStream>();
    wire = made.get();
    return made;
  }
  void receive(std::string_view bytes, std::size_t piece) const {
    for (std::size_t at = 0; at < bytes.size() && end.end.empty(); at += piece) {
      wire->events().received(bytes.substr(at, piece));
    }
  }
};

std::shared_ptr<const tls::Credentials> credentials(int version) {
  tls::TlsOptions options;
  options.self_signed = tls::CertificateRequest{.common_name = "node"};
  options.verifies_server = false;
  options.highest_version = version;
  options.protocols = {"h2", "http/1.1"};
  return tls::Credentials::load(options).value();
}

void run_step(unsigned how, std::size_t size, std::string_view bytes, Side& from, const Side& to) {
  std::string& waiting = from.wire->sent;
  switch (how >> 1U & 3U) {
    case 0:
      to.receive(std::exchange(waiting, {}), size + 1);
      return;
    case 1:
      to.receive(bytes, bytes.size());
      return;
    case 2:
      for (std::size_t i = 0; i < bytes.size() && !waiting.empty(); ++i) {
        waiting[((how >> 3U) * waiting.size() / 32 + i) % waiting.size()] ^= bytes[i];
      }
      return;
    default:
      from.sent += bytes;
      from.end.send(std::string{bytes});
  }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  static const std::array kCredentials{credentials(TLS1_2_VERSION), credentials(TLS1_3_VERSION)};
  if (size == 0) {
    return 0;
  }
  const bool permits_plain_text = (data[0] & 2U) != 0;
  const env::StreamLayer layer = tls::layer_of(kCredentials.at(data[0] & 1U), permits_plain_text);
  std::array<Side, 2> sides;
  sides[1].end.hold(layer.accept(sides[1].connect()));
  sides[0].end.hold(layer.connect(sides[0].connect(), {"server", 1}));
  sides[0].wire->events().opened();
  for (std::size_t at = 1; at + 2 <= size;) {
    const unsigned how = data[at];
    const std::size_t length = data[at + 1];
    const bool has_bytes = (how >> 1U & 3U) != 0;
    const std::string_view bytes = fuzz::text_of(data, size).substr(at + 2, has_bytes ? length : 0);
    run_step(how, length, bytes, sides.at(how & 1U), sides.at(1 - (how & 1U)));
    at += 2 + bytes.size();
  }
  fuzz::expect(sides[1].sent.starts_with(sides[0].end.text), "the client receives unchanged data");
  fuzz::expect(permits_plain_text || sides[0].sent.starts_with(sides[1].end.text),
               "the server receives unchanged data");
  return 0;
}
