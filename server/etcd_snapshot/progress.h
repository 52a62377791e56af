// OnProgress: receives the progress of a long operation on a snapshot.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

namespace quorate::server {

// `step` is a word such as "reading". `done` and `total` are bytes. The function is called about
// once for each MiB, and with `done == total` at the end of a step. It may be empty.
using OnProgress =
    std::function<void(std::string_view step, std::uint64_t done, std::uint64_t total)>;

}  // namespace quorate::server
