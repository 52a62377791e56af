#include "lab/cli/save_timeline.h"

#include <zlib.h>
#include <cstdio>

#include "base/assert.h"

namespace quorate::cli {
namespace {

std::string gzip_of(std::string_view bytes) {
  constexpr int kGzipWindow = MAX_WBITS + 16;
  z_stream stream{};
  const int begun = deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, kGzipWindow,
                                 MAX_MEM_LEVEL, Z_DEFAULT_STRATEGY);
  QUORATE_ASSERT(begun == Z_OK);
  std::string input{bytes};
  std::string compressed(deflateBound(&stream, input.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(input.data());
  stream.avail_in = static_cast<uInt>(input.size());
  stream.next_out = reinterpret_cast<Bytef*>(compressed.data());
  stream.avail_out = static_cast<uInt>(compressed.size());
  const int ended = deflate(&stream, Z_FINISH);
  QUORATE_ASSERT(ended == Z_STREAM_END);
  compressed.resize(stream.total_out);
  deflateEnd(&stream);
  return compressed;
}

}  // namespace

bool save_timeline(const TimelinePage& page, const std::string& path) {
  if (const auto written = page.write(path, gzip_of); !written) {
    std::fprintf(stderr, "quorate-lab: --html: %s\n", written.error().message.c_str());
    return false;
  }
  std::printf("open %s in a browser to see the run\n", path.c_str());
  return true;
}

}  // namespace quorate::cli
