// Converts the first line of a transcript, which sets the nodes, the members and the options.
#include <algorithm>
#include <array>
#include <concepts>
#include <string>
#include <utility>
#include <variant>

#include "lab/explorer/transcript.h"
#include "raft/text_of.h"

namespace quorate::sim {
namespace {

// An option of the core, which has the same name in transcripts. `id` and `run_id` are not
// available, because the cluster sets them for each node.
struct OptionField {
  std::string_view name;
  std::variant<Duration TestOptions::*, bool TestOptions::*, std::uint64_t TestOptions::*,
               std::uint32_t TestOptions::*>
      field;
};
constexpr std::array kOptions = {
    OptionField{"heartbeat_interval", &TestOptions::heartbeat_interval},
    OptionField{"election_timeout", &TestOptions::election_timeout},
    OptionField{"election_jitter", &TestOptions::election_jitter},
    OptionField{"resend_timeout", &TestOptions::resend_timeout},
    OptionField{"snapshot_timeout", &TestOptions::snapshot_timeout},
    OptionField{"persist_timeout", &TestOptions::persist_timeout},
    OptionField{"slow_leader_handover", &TestOptions::slow_leader_handover},
    OptionField{"handover_backoff", &TestOptions::handover_backoff},
    OptionField{"read_timeout", &TestOptions::read_timeout},
    OptionField{"transfer_timeout", &TestOptions::transfer_timeout},
    OptionField{"pre_vote", &TestOptions::pre_vote},
    OptionField{"check_quorum", &TestOptions::check_quorum},
    OptionField{"empty_entry", &TestOptions::empty_entry},
    OptionField{"lease_reads", &TestOptions::lease_reads},
    OptionField{"lease_drift_permille", &TestOptions::lease_drift_permille},
    OptionField{"quiesce_after", &TestOptions::quiesce_after},
    OptionField{"batch_delay", &TestOptions::batch_delay},
    OptionField{"max_append_bytes", &TestOptions::max_append_bytes},
    OptionField{"max_inflight_bytes", &TestOptions::max_inflight_bytes},
    OptionField{"max_inflight_messages", &TestOptions::max_inflight_messages},
    OptionField{"max_uncommitted_bytes", &TestOptions::max_uncommitted_bytes},
    OptionField{"max_apply_bytes", &TestOptions::max_apply_bytes},
    OptionField{"log_window_bytes", &TestOptions::log_window_bytes},
    OptionField{"max_pending_reads", &TestOptions::max_pending_reads},
    OptionField{"compaction_tail", &TestOptions::compaction_tail},
    OptionField{"seed", &TestOptions::seed},
};

struct SetupField {
  std::string_view name;
  bool CoreCluster::Setup::* field;
  std::string_view on;
  std::string_view off;
};
constexpr std::array kSetupFields = {
    SetupField{"disk", &CoreCluster::Setup::instant_disk, "instant", "slow"},
    SetupField{"apply", &CoreCluster::Setup::instant_apply, "instant", "slow"},
    SetupField{"machine", &CoreCluster::Setup::durable_machine, "durable", "volatile"},
    SetupField{"votes", &CoreCluster::Setup::forgets_votes, "forgotten", "kept"},
    SetupField{"removed_logs", &CoreCluster::Setup::deletes_removed_logs, "deleted", "kept"},
};

// Returns the default setup. Timeouts are not random, so that transcripts are predictable.
CoreCluster::Setup defaults(std::uint64_t nodes) {
  CoreCluster::Setup setup;
  for (std::uint64_t id = 1; id <= nodes; ++id) {
    setup.nodes.emplace_back(id);
  }
  setup.bootstrap.voters = setup.nodes;
  setup.options.election_jitter = Duration{0};
  setup.instant_disk = true;
  return setup;
}

bool parse(std::string_view text, Duration& value) {
  const auto parsed = parse_duration(text);
  if (parsed) {
    value = parsed.value();
  }
  return parsed.has_value();
}
bool parse(std::string_view text, bool& value) {
  value = text == "on";
  return text == "on" || text == "off";
}
template <class T>
bool parse(std::string_view text, T& value) {
  const auto parsed = parse_number(text);
  value = static_cast<T>(parsed.value_or(0));
  return parsed.has_value();
}

template <class T>
std::string text(const T& value) {
  if constexpr (std::same_as<T, bool>) {
    return value ? "on" : "off";
  } else if constexpr (std::same_as<T, Duration>) {
    return to_text(value);
  } else {
    return std::to_string(value);
  }
}

bool set(CoreCluster::Setup& setup, std::string_view name, std::string_view value) {
  if (name == "members") {
    const auto members = parse_configuration(value);
    if (members) {
      setup.bootstrap = members.value();
    }
    return members.has_value();
  }
  if (name == "witness") {
    setup.witness = NodeId{parse_number(value).value_or(0)};
    return std::ranges::contains(setup.nodes, setup.witness);
  }
  for (const SetupField& field : kSetupFields) {
    if (field.name == name) {
      setup.*field.field = value == field.on;
      return value == field.on || value == field.off;
    }
  }
  for (const OptionField& option : kOptions) {
    if (option.name == name) {
      return std::visit([&](auto field) { return parse(value, setup.options.*field); },
                        option.field);
    }
  }
  return false;
}

}  // namespace

Result<CoreCluster::Setup> parse_header(std::string_view line) {
  CoreCluster::Setup setup;
  bool first = true;
  bool named = false;
  while (!line.empty()) {
    const std::size_t end = std::min(line.find(' '), line.size());
    const std::string_view word = line.substr(0, end);
    line.remove_prefix(std::min(end + 1, line.size()));
    if (word.empty()) {
      continue;
    }
    if (!named) {
      named = word == "nodes";
      if (!named) {
        break;
      }
    } else if (first) {
      const auto count = parse_number(word);
      if (!count || *count == 0 || *count > 99) {
        return invalid("'" + std::string{word} + "': expected a number of nodes, 1 to 99");
      }
      setup = defaults(*count);
      first = false;
    } else {
      const std::size_t equals = std::min(word.find('='), word.size());
      const std::string_view value = word.substr(std::min(equals + 1, word.size()));
      if (!set(setup, word.substr(0, equals), value)) {
        return invalid(
            "'" + std::string{word} +
            "': expected an option of include/quorate/raft/options.h and its value, members={...}, "
            "witness=N, removed_logs=deleted|kept, disk=instant|slow, apply=instant|slow or "
            "machine=durable|volatile");
      }
    }
  }
  if (!named || first) {
    return invalid("a transcript begins with `nodes N`");
  }
  return setup;
}

std::string header_of(const CoreCluster::Setup& setup) {
  const CoreCluster::Setup usual = defaults(setup.nodes.size());
  std::string line = "nodes " + std::to_string(setup.nodes.size());
  if (setup.bootstrap != usual.bootstrap) {
    line += " members=" + describe(setup.bootstrap);
  }
  if (setup.witness != kNoNode) {
    line += " witness=" + std::to_string(setup.witness.value());
  }
  for (const SetupField& field : kSetupFields) {
    if (setup.*field.field != usual.*field.field) {
      line += " ";
      line += field.name;
      line += "=";
      line += setup.*field.field ? field.on : field.off;
    }
  }
  for (const OptionField& option : kOptions) {
    std::visit(
        [&](auto field) {
          if (setup.options.*field != usual.options.*field) {
            line += " ";
            line += option.name;
            line += "=" + text(setup.options.*field);
          }
        },
        option.field);
  }
  return line;
}

std::string transcript_of(const CoreCluster::Setup& setup, std::span<const Step> steps,
                          std::string_view comment) {
  std::string out;
  while (!comment.empty()) {
    const std::size_t end = std::min(comment.find('\n'), comment.size());
    out += "# " + std::string{comment.substr(0, end)} + "\n";
    comment.remove_prefix(std::min(end + 1, comment.size()));
  }
  out += header_of(setup) + "\n";
  for (const Step& step : steps) {
    out += to_text(step) + "\n";
  }
  return out;
}

}  // namespace quorate::sim
