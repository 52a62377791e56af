#include "env/path_alias.h"

#include <cctype>
#include <map>
#include <utility>

#include "env/mutex.h"

namespace quorate::env {
namespace {

struct Aliases {
  Mutex mutex;
  std::map<std::string, std::string> configured QUORATE_GUARDED_BY(mutex);  // by alias
};

// The object is never destroyed, because a node may still run when main() ends.
Aliases& aliases_of_process() {
  static Aliases& aliases = *new Aliases;
  return aliases;
}

}  // namespace

PathAlias::PathAlias(std::string alias, std::string configured) : alias_(std::move(alias)) {
  Aliases& aliases = aliases_of_process();
  const MutexLock lock{aliases.mutex};
  aliases.configured[alias_] = std::move(configured);
}

PathAlias::~PathAlias() {
  Aliases& aliases = aliases_of_process();
  const MutexLock lock{aliases.mutex};
  aliases.configured.erase(alias_);
}

std::string with_configured_paths(std::string message) {
  Aliases& aliases = aliases_of_process();
  const MutexLock lock{aliases.mutex};
  for (const auto& [alias, configured] : aliases.configured) {
    for (auto at = message.find(alias); at != std::string::npos; at = message.find(alias, at)) {
      const auto next = static_cast<unsigned char>(message[at + alias.size()]);
      if (std::isdigit(next) != 0) {  // the alias of another descriptor
        at += alias.size();
      } else {
        message.replace(at, alias.size(), configured);
        at += configured.size();
      }
    }
  }
  return message;
}

}  // namespace quorate::env
