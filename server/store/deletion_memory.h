// Estimates the memory that a request needs for deleting ranges of keys.
//
// A command is one atomic write, so all its changes are in memory at the same time. If they do not
// fit, Linux kills every member that applies the command, and does so again after each restart. The
// store cannot refuse such a command, because the members may have different budgets. So the server
// checks the request before it proposes it. A lease must be able to end, so the server only warns
// of a large one.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "server/store/command.h"
#include "server/store/key_index.h"

namespace quorate::kv {

// Returns the ranges that any branch of the request deletes, except for single keys.
std::vector<KeyRange> deleted_ranges(const Request& request);

// Returns the memory that the deletion of `keys` keys needs, whose lengths add up to `key_bytes`.
std::uint64_t memory_to_delete(std::uint64_t keys, std::uint64_t key_bytes);
// Returns an upper bound for the memory that the deletion of all keys needs, in constant time.
std::uint64_t memory_to_delete_all(const KeyIndex& index);
// Returns the memory that the deletions among these events have needed.
std::uint64_t memory_of_deletions(std::span<const ChangeEvent> events);

// Returns nullopt if the deletion of the ranges needs at most `max_bytes`. Otherwise, returns how
// many of their keys would fit. The ranges may overlap.
std::optional<std::uint64_t> exceeded_key_limit(const KeyIndex& index, std::vector<KeyRange> ranges,
                                                std::uint64_t max_bytes);

}  // namespace quorate::kv
