// Implements `quorate log dump` and `quorate log verify`. Both commands only read, so they also
// work while a node uses the directory. They report a batch that the node is just writing as torn.
#pragma once

#include <functional>
#include <string>

#include "base/result.h"
#include "env/files.h"

namespace quorate::wal {

using Say = std::function<void(const std::string& line)>;

// Prints a line for each valid batch and each record. Returns true if nothing is damaged.
Result<bool> dump(env::Files& files, const std::string& directory, const Say& print);

// Prints a line for each damaged place, and a summary. Returns true if nothing is damaged. A torn
// end does not count, because a crash is its usual cause.
Result<bool> verify(env::Files& files, const std::string& directory, const Say& print);

}  // namespace quorate::wal
