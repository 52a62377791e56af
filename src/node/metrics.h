// The metrics of a node, in the text format of Prometheus (version 0.0.4).
#pragma once

#include <string>
#include <vector>

#include "env/tls/expiry.h"
#include "node/event_publisher.h"
#include "quorate/group_status.h"
#include "quorate/node.h"

namespace quorate {

std::string metrics_text(NodeId node, const EventPublisher& publisher,
                         const std::vector<GroupStatus>& groups,
                         const std::vector<tls::Expiry>& certificates);

// Parses a text that metrics_text() has returned.
std::vector<MetricValue> parse_metrics(const std::string& text);

}  // namespace quorate
