#include "quorate/raft/configuration.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>

#include "base/result.h"
#include "base/varint.h"

namespace quorate::raft {
namespace {

constexpr char kVersion = 1;

bool holds(const std::vector<NodeId>& ids, NodeId id) {
  return std::ranges::binary_search(ids, id);
}

Result<void> validate_list(const std::vector<NodeId>& ids, const char* field) {
  if (std::ranges::contains(ids, kNoNode)) {
    return invalid(std::string{"configuration."} + field +
                   ": must not contain 0; give each member its own id");
  }
  if (std::ranges::adjacent_find(ids, std::ranges::greater_equal{}) != ids.end()) {
    return invalid(std::string{"configuration."} + field +
                   ": must be sorted and without duplicates");
  }
  return {};
}

std::string join(const std::vector<NodeId>& ids) {
  std::string text = "{";
  for (const NodeId id : ids) {
    text += (text.size() > 1 ? "," : "") + std::to_string(id.value());
  }
  return text + "}";
}

bool take_ids(std::string_view& in, std::vector<NodeId>& ids) {
  const auto count = take_varint(in);
  if (!count || *count > in.size()) {
    return false;
  }
  ids.reserve(*count);
  for (std::uint64_t i = 0; i < *count; ++i) {
    const auto id = take_varint(in);
    if (!id) {
      return false;
    }
    ids.emplace_back(*id);
  }
  return true;
}

}  // namespace

bool Configuration::is_voter(NodeId id) const { return holds(voters, id) || holds(old_voters, id); }

bool Configuration::contains(NodeId id) const { return is_voter(id) || holds(learners, id); }

std::vector<NodeId> Configuration::members() const {
  std::vector<NodeId> all = voters;
  all.insert(all.end(), old_voters.begin(), old_voters.end());
  all.insert(all.end(), learners.begin(), learners.end());
  std::ranges::sort(all);
  const auto repeated = std::ranges::unique(all);
  all.erase(repeated.begin(), repeated.end());
  return all;
}

Configuration Configuration::final_form() const { return {voters, {}, learners, context}; }

Result<void> Configuration::validate() const {
  if (voters.empty()) {
    return invalid("configuration.voters: empty; a group needs at least one voter");
  }
  for (const auto& [ids, field] : std::array<std::pair<const std::vector<NodeId>*, const char*>, 3>{
           {{&voters, "voters"}, {&old_voters, "old_voters"}, {&learners, "learners"}}}) {
    if (auto result = validate_list(*ids, field); !result) {
      return result;
    }
  }
  for (const NodeId id : learners) {
    if (holds(voters, id)) {
      return invalid("configuration.learners: " + std::to_string(id.value()) +
                     " is also a voter; a member must be only one of them");
    }
  }
  return {};
}

Bytes Configuration::encode() const {
  std::string out(1, kVersion);
  for (const auto* ids : {&voters, &old_voters, &learners}) {
    append_varint(out, ids->size());
    for (const NodeId id : *ids) {
      append_varint(out, id.value());
    }
  }
  append_varint(out, context.size());
  out += context.text();
  return Bytes::copy_of(std::string_view{out});
}

Result<Configuration> Configuration::decode(const Bytes& bytes) {
  std::string_view in = bytes.text();
  if (in.empty() || in.front() != kVersion) {
    return corrupt("configuration entry: unknown version; written by a newer Quorate?");
  }
  in.remove_prefix(1);
  Configuration result;
  const bool has_ids = take_ids(in, result.voters) && take_ids(in, result.old_voters) &&
                       take_ids(in, result.learners);
  if (const auto context_size = take_varint(in); !has_ids || context_size != in.size()) {
    return corrupt("configuration entry: too short or too long");
  }
  result.context = Bytes::copy_of(in);
  QUORATE_RETURN_IF_ERROR(result.validate());
  return result;
}

std::string describe(const Configuration& configuration) {
  std::string text = configuration.joint()
                         ? join(configuration.old_voters) + "->" + join(configuration.voters)
                         : join(configuration.voters);
  return configuration.learners.empty() ? text : text + "+" + join(configuration.learners);
}

std::string describe(const SnapshotMeta& meta) {
  return describe(meta.last) + " " + describe(meta.configuration) + "@" +
         std::to_string(meta.configuration_index.value());
}

std::string describe(const HardState& state) {
  return "term=" + std::to_string(state.term.value()) +
         " vote=" + std::to_string(state.vote.value());
}

}  // namespace quorate::raft
