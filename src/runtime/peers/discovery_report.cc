// Encodes and decodes the discovery request and the report.
#include <cstdint>
#include <utility>

#include "runtime/peers/discovery.h"
#include "wire/schema.h"

namespace quorate {
namespace {

constexpr char kDiscoveryVersion = 1;

}  // namespace

std::string encode_discovery_request(GroupId group, const std::string& data) {
  std::string out(1, kDiscoveryVersion);
  wire::append(out, group, data);
  return out;
}

Result<DiscoveryRequest> decode_discovery_request(const Bytes& question) {
  wire::Decoder in{question, "enquiry"};
  if (in.byte() != kDiscoveryVersion) {
    in.fail("an unknown version; a newer Quorate is running there");
  }
  DiscoveryRequest request;
  in("group", request.group);
  in("data", request.data);
  in.expect_end();
  if (in.failed()) {
    return in.error();
  }
  return request;
}

std::string encode(const DiscoveryReport& report) {
  std::string out(1, kDiscoveryVersion);
  wire::append(out, report.cluster, report.sender, report.configuration_index, report.committed,
               report.configuration, report.known_nodes, report.term, report.data,
               report.incarnation, report.excluded_nodes, report.last.index, report.last.term,
               report.is_intact);
  return out;
}

Result<DiscoveryReport> decode_discovery_report(const Bytes& bytes) {
  wire::Decoder in{bytes, "report"};
  if (in.byte() != kDiscoveryVersion) {
    in.fail("an unknown version; a newer Quorate is running there");
  }
  DiscoveryReport report;
  in("cluster", report.cluster);
  in("sender", report.sender);
  in("configuration_index", report.configuration_index);
  in("committed", report.committed);
  in("configuration", report.configuration);
  in("known_nodes", report.known_nodes);
  in("term", report.term);
  in("data", report.data);
  in("incarnation", report.incarnation);
  in("excluded_nodes", report.excluded_nodes);
  in("last_index", report.last.index);
  in("last_term", report.last.term);
  in("is_intact", report.is_intact);
  in.expect_end();
  if (in.failed()) {
    return in.error();
  }
  return report;
}

}  // namespace quorate
