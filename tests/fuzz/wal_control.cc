// Decodes one control section of a batch (wal/format.h). The first 8 bytes are also used as its
// key.
#include "harness.h"
#include "wal/format.h"

using namespace quorate;

namespace {

void expect_inside(const wal::Record& record, const wal::ControlSection& control) {
  const std::uint64_t size = control.head.control;
  fuzz::expect(record.body <= size, "the body of a record begins in the control section");
  switch (record.kind) {
    case wal::RecordKind::kEntries:
    case wal::RecordKind::kCopiedEntries:
      fuzz::expect(record.body + std::uint64_t{record.count} * wal::kTableBytes <= size,
                   "the table is inside the control section");
      fuzz::expect(record.data >= size, "entries are after the first control section");
      fuzz::expect(std::uint64_t{record.data} + record.bytes + size <= control.head.size,
                   "entries are before the second control section");
      break;
    case wal::RecordKind::kSnapshot:
    case wal::RecordKind::kInstall:
      fuzz::expect(std::uint64_t{record.body} + record.count <= size,
                   "the metadata is inside the control section");
      break;
    default:
      break;
  }
}

void expect_same_meta(std::string_view bytes) {
  if (const auto meta = wal::meta_of(bytes)) {
    std::string out;
    wal::put_meta(out, *meta);
    fuzz::expect(out == bytes, "encoding the decoded metadata returns the input");
  }
}

}  // namespace

void fuzz::seal(std::string& bytes) {
  if (bytes.size() >= wal::kHeadBytes) {
    patch(bytes, 56, bytes.size(), 4);
    patch(bytes, 8, wire::checksum_of(std::string_view{bytes}.substr(16)), 8);
  }
}

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view bytes = fuzz::text_of(data, size);
  if (bytes.size() < 8) {
    return 0;
  }
  const std::uint64_t key = fuzz::number_at(bytes, 0, 8);
  wal::ControlSection control;
  if (!wal::decode_control(bytes, key, wal::Copy::kFirst, control)) {
    return 0;
  }
  fuzz::expect(wal::control_size(bytes, key, wal::Copy::kFirst) == bytes.size(),
               "control_size returns the size of the control section");
  for (const wal::Record& record : control.records) {
    expect_inside(record, control);
    if (record.kind == wal::RecordKind::kSnapshot || record.kind == wal::RecordKind::kInstall) {
      expect_same_meta(bytes.substr(record.body, record.count));
    }
  }
  return 0;
}
