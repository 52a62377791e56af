// Connections in memory, for the tests and the fuzz target of TlsStream.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "env/stream.h"

namespace quorate::tls {

// One end of a connection in memory. Sent bytes wait until the test delivers them.
class MemoryStream final : public env::Stream {
 public:
  void listen(env::StreamEvents& events) override { events_ = &events; }
  void send(std::span<const Bytes> parts) override {
    for (const Bytes& part : parts) {
      sent += part.text();
    }
  }
  [[nodiscard]] std::size_t unsent() const override { return sent.size(); }
  [[nodiscard]] std::string peer() const override { return "peer:1"; }
  void want(bool /*more*/) override {}

  [[nodiscard]] env::StreamEvents& events() const { return *events_; }
  std::string sent;

 private:
  env::StreamEvents* events_ = nullptr;
};

// The program at one end, and its stream.
struct End final : env::StreamEvents {
  void opened() override { is_open = true; }
  void received(std::string_view bytes) override {
    text += bytes;
    if (closes_on_receipt) {
      stream.reset();
    }
  }
  void drained() override {}
  void closed(const Error& why) override { end = why.message; }

  void hold(std::unique_ptr<env::Stream> made) {
    stream = std::move(made);
    stream->listen(*this);
  }
  void send(const std::string& what) const {
    const Bytes part = Bytes::copy_of(what);
    stream->send({&part, 1});
  }

  std::unique_ptr<env::Stream> stream;
  bool is_open = false;
  bool closes_on_receipt = false;
  std::string text;
  std::string end;
};

}  // namespace quorate::tls
