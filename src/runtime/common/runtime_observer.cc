#include "runtime/common/runtime_observer.h"

namespace quorate {

void log_long_delay(RuntimeObserver* observer, RuntimeEvent::Fields fields, Duration took,
                    Duration election_timeout) {
  const std::string advice =
      "a short additional delay can cause an election. If this continues, set the "
      "election timeout of all members to " +
      std::to_string(5 * took / std::chrono::milliseconds{1}) + " ms";
  fields.insert(fields.end(),
                {{"took", took}, {"election-timeout", election_timeout}, {"advice", advice}});
  log_note(observer, "delay exceeds half the election timeout", std::move(fields));
}

}  // namespace quorate
