#include "lab/cli/save_timeline.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/io/gzip_stream.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <cstdio>

namespace quorate::cli {
namespace {

std::string gzip_of(std::string_view bytes) {
  namespace io = google::protobuf::io;
  std::string compressed;
  {
    io::StringOutputStream output{&compressed};
    io::GzipOutputStream gzip{&output};
    io::CodedOutputStream writer{&gzip};
    writer.WriteRaw(bytes.data(), static_cast<int>(bytes.size()));
  }  // The destructors write the end of the data.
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
