#include "lab/bench/array_machine.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <utility>

#include "wire/decoder.h"
#include "wire/encoder.h"

namespace quorate::bench {
namespace {

constexpr const char* kFile = "slots";
constexpr std::uint64_t kLargest = std::uint64_t{8} << 30U;
constexpr std::size_t kChunk = std::size_t{1} << 20U;

// Writes the values to the file in pieces of a megabyte, so that no copy of all values is needed.
Result<void> write(env::Files& files, const std::string& path, const std::vector<Bytes>& values) {
  auto file = files.open(path, env::OpenMode::kOverwrite);
  if (!file) {
    return file.error();
  }
  std::uint64_t offset = 0;
  std::string chunk;
  for (std::size_t key = 0; key <= values.size(); ++key) {
    const bool last = key == values.size();
    if (!last && !values[key].empty()) {
      wire::append(chunk, key, values[key]);
    }
    if (chunk.size() < kChunk && !last) {
      continue;
    }
    if (auto written = file.value()->write(offset, chunk); !written) {
      return written;
    }
    offset += chunk.size();
    chunk.clear();
  }
  return {};
}

}  // namespace

Bytes ArrayMachine::command(std::uint32_t key, std::string_view value) {
  BytesBuilder builder{kKeyBytes + value.size()};
  std::array<char, kKeyBytes> name{};
  std::memcpy(name.data(), &key, kKeyBytes);
  builder.append({name.data(), name.size()});
  builder.append(value);
  return builder.finish();
}

Result<void> ArrayMachine::apply(std::span<const Command> batch, std::string_view /*position*/,
                                 std::vector<Result<std::string>>& results) {
  for (const Command& each : batch) {
    std::uint32_t key = kKeys;
    if (each.payload.size() >= kKeyBytes) {
      std::memcpy(&key, each.payload.data(), kKeyBytes);
    }
    if (key >= kKeys) {
      return invalid("command.key: there is none below " + std::to_string(kKeys));
    }
    if (key >= values_.size()) {
      values_.resize(key + 1);
    }
    values_[key] = Bytes::copy_of(each.payload.substr(kKeyBytes));
    results.emplace_back(std::string{});
  }
  return {};
}

Result<StateMachine::FinishSnapshot> ArrayMachine::snapshot(const std::string& folder) {
  return FinishSnapshot{[&files = files_, path = env::join(folder, kFile), values = values_] {
    return write(files, path, values);
  }};
}

Result<void> ArrayMachine::restore(const std::string& folder, std::string_view /*position*/) {
  const std::string path = env::join(folder, kFile);
  const auto read = env::read_all(files_, path, kLargest);
  if (!read) {
    return read.error();
  }
  values_.clear();
  const Bytes in = Bytes::copy_of(std::string_view{read.value()});
  wire::Decoder decoder{in, "slots"};
  while (!decoder.rest().empty()) {
    const std::uint64_t key = decoder.number();
    const Bytes value = decoder.bytes();
    if (key >= kKeys) {
      decoder.fail("key " + std::to_string(key) + " is too large");
      break;
    }
    values_.resize(std::max<std::size_t>(values_.size(), key + 1));
    values_[key] = value;
  }
  return decoder.failed() ? Result<void>{decoder.error()} : Result<void>{};
}

}  // namespace quorate::bench
