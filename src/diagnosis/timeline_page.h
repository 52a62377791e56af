// TimelinePage: collects the lines of JSON traces, and writes them into a copy of the page
// web/timeline.
//
// The page must open quickly, so it contains numbers instead of JSON objects. A line becomes a
// sequence of varints: the index of its shape, and one number for each field. A shape lists the
// names and types of the fields. A text becomes its index in a table. Each trace is compressed with
// gzip. web/timeline/unpack.ts reads this format.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/result.h"

namespace quorate::sim {

// Returns the bytes in the gzip format without compression, which needs no external library.
std::string uncompressed_gzip(std::string_view bytes);

class TimelinePage {
 public:
  // Tells the page which clock has produced the timestamps of the trace.
  enum class Clock : std::uint8_t {
    kShared,   // all nodes have the same clock
    kSteps,    // only the order of the lines counts
    kMembers,  // each trace has its own clock, and the page merges the traces by causality
  };
  // A page with more lines would need too much memory in a browser. It keeps the last ones.
  static constexpr std::size_t kMaxLines = 1'500'000;

  // `command` is the command line that repeats the run. `traces` is the number of separate traces
  // that the caller will pass to add().
  TimelinePage(std::string command, Clock clock, std::size_t traces = 1);

  // Adds a line to a trace. Returns false if the line is not a JSON object whose values are texts,
  // whole numbers or booleans.
  bool add(std::string_view line, std::size_t trace = 0);
  // Returns a function that adds lines to the first trace.
  std::function<void(const std::string&)> sink();
  // Adds the output of another Raft (docs/reference/formats/trace.md), which the page itself parses
  // and shows instead of the traces.
  void add_output(std::string file_name, std::string text);
  // Marks the run as failed, unless `why` is empty.
  void set_failure(const std::string& why);

  // Writes the page to a file. `gzip` converts bytes to the gzip format.
  using Gzip = std::string (*)(std::string_view bytes);
  Result<void> write(const std::string& path, Gzip gzip = uncompressed_gzip) const;

 private:
  // Numbers distinct texts in the order of their first use.
  struct Table {
    std::unordered_map<std::string, std::size_t> indexes;
    std::string json;  // the texts, with commas between them
    std::size_t index_of(const std::string& quoted);
  };

  [[nodiscard]] std::string data(Gzip gzip) const;

  std::string command_;
  Clock clock_;
  Table shapes_;
  Table texts_;
  std::vector<std::deque<std::string>> traces_;
  std::set<std::string> member_lines_;  // the records that name members, which are never omitted
  std::vector<std::pair<std::string, std::string>> outputs_;  // file names and texts
  std::size_t omitted_ = 0;
};

}  // namespace quorate::sim
