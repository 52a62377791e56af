#include "server/store/command_codec.h"

#include <fmt/format.h>

#include "server/store/command_schema.h"
#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::kv {
namespace {

// Initial capacity of the buffer. Most commands are smaller.
constexpr std::size_t kUsualSize = 512;

}  // namespace

std::string encode(const StoreCommand& command) {
  std::string out;
  out.reserve(kUsualSize);
  out.push_back(static_cast<char>(kCommandVersion));
  wire::append(out, command);
  return out;
}

Result<StoreCommand> decode_command(std::string_view bytes, std::uint8_t newest) {
  wire::Decoder decoder{bytes, "command"};
  const std::uint8_t version = decoder.byte();
  if (!decoder.failed() && (version == 0 || version > newest)) {
    return corrupt(
        fmt::format("the log contains a command of version {}, but this member supports only "
                    "versions up to {}; start it with a newer version of quorate",
                    version, newest));
  }
  StoreCommand command;
  layout(decoder, command);
  decoder.expect_end();
  if (decoder.failed()) {
    return decoder.error();
  }
  return command;
}

std::optional<std::int64_t> revoked_lease(std::string_view command) {
  wire::Decoder decoder{command, "command"};
  decoder.byte();  // the version
  Caller caller;
  layout(decoder, caller);
  if (decoder.number() != Request{LeaseRevokeRequest{}}.index()) {
    return std::nullopt;
  }
  LeaseRevokeRequest request;
  layout(decoder, request);
  return decoder.failed() ? std::nullopt : std::optional{request.id};
}

}  // namespace quorate::kv
