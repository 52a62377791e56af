#include "server/tools/ctl/output.h"

#include <fmt/format.h>

#include <absl/strings/ascii.h>
#include <absl/strings/str_join.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdio>

#include "server/tools/ctl/command_context.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {

std::string_view name_of(Format format) {
  constexpr std::array<std::string_view, 5> kNames{"simple", "fields", "json", "protobuf", "table"};
  return kNames.at(static_cast<std::size_t>(format));
}

void CommandOutput::write(std::string_view text) const {
  std::fwrite(text.data(), 1, text.size(), stdout);
  std::fflush(stdout);
}

void CommandOutput::show(const ResponseView& view) const {
  if (format == Format::kSimple && view.simple) {
    write(view.simple());
    return;
  }
  if (format == Format::kFields && view.fields) {
    write(view.fields());
    return;
  }
  if (format == Format::kTable && view.table) {
    write(view.table());
    return;
  }
  if (format == Format::kJson && (view.json || view.message != nullptr)) {
    write((view.json ? view.json() : json_of(*view.message)) + "\n");
    return;
  }
  if (format == Format::kProtobuf && view.message != nullptr) {
    write(view.message->SerializeAsString());
    return;
  }
  throw CommandError{kExitBadFeature,
                     fmt::format("{} not supported as output format", name_of(format))};
}

std::string CommandOutput::pair(const mvccpb::KeyValue& pair) const {
  const std::string key = as_hex ? hex_bytes(pair.key()) : pair.key();
  const std::string value = as_hex ? hex_bytes(pair.value()) : pair.value();
  return fmt::format("{}{}\n", values_only ? "" : key + "\n", value);
}

// ---- Fields

std::string field_word(std::string_view name, std::string_view value) {
  return fmt::format("\"{}\" : {}\n", name, value);
}
std::string field_text(std::string_view name, std::string_view value) {
  return field_word(name, in_quotes(value));
}
std::string field(std::string_view name, std::uint64_t value) {
  return field_word(name, std::to_string(value));
}
std::string field(std::string_view name, std::int64_t value) {
  return field_word(name, std::to_string(value));
}
std::string field(std::string_view name, bool value) {
  return field_word(name, value ? "true" : "false");
}

std::string header_fields(const etcdserverpb::ResponseHeader& header) {
  return field("ClusterID", header.cluster_id()) + field("MemberID", header.member_id()) +
         field("Revision", header.revision()) + field("RaftTerm", header.raft_term());
}

std::string pair_fields(std::string_view prefix, const mvccpb::KeyValue& pair) {
  const std::string before{prefix};
  return field_text(before + "Key", pair.key()) +
         field(before + "CreateRevision", pair.create_revision()) +
         field(before + "ModRevision", pair.mod_revision()) +
         field(before + "Version", pair.version()) + field_text(before + "Value", pair.value()) +
         field(before + "Lease", pair.lease());
}

// ---- Rows

std::string comma_lines(const std::vector<Row>& rows) {
  std::string out;
  for (const Row& row : rows) {
    out += absl::StrJoin(row, ", ") + "\n";
  }
  return out;
}

std::string table_of(const Row& head, const std::vector<Row>& rows,
                     const std::set<std::size_t>& texts) {
  std::vector<std::size_t> widths;
  for (std::size_t i = 0; i < head.size(); ++i) {
    std::size_t width = head[i].size();
    for (const Row& row : rows) {
      width = std::max(width, row[i].size());
    }
    widths.push_back(width);
  }
  std::string rule{"+"};
  for (const std::size_t width : widths) {
    rule += std::string(width + 2, '-') + "+";
  }
  rule += "\n";
  std::string out = rule + "|";
  for (std::size_t i = 0; i < head.size(); ++i) {
    const std::string name = absl::AsciiStrToUpper(head[i]);
    const std::size_t room = widths[i] - name.size();
    // If the spaces cannot be divided equally, the right side gets one more.
    const std::size_t left = room / 2;
    out += fmt::format(" {}{}{} |", std::string(left, ' '), name, std::string(room - left, ' '));
  }
  out += "\n" + rule;
  for (const Row& row : rows) {
    out += "|";
    for (std::size_t i = 0; i < row.size(); ++i) {
      const std::string space(widths[i] - row[i].size(), ' ');
      out += fmt::format(" {} |", texts.contains(i) ? row[i] + space : space + row[i]);
    }
    out += "\n";
  }
  return out + rule;
}

}  // namespace quorate::ctl
