#include "lab/sim/server/list_clients.h"

#include <algorithm>
#include <string>

#include "lab/sim/server/etcd_messages.h"

namespace quorate::storesim {
namespace {

// In the history of keys, these clients have the numbers from 400 on.
constexpr std::size_t kFirstLister = 400;
constexpr std::size_t kListers = 2;

}  // namespace

void ListClients::begin() {
  for (std::size_t client = 0; client < kListers; ++client) {
    schedule_list(kFirstLister + client);
  }
}

Step ListClients::draw_list() {
  Random& random = environment_.random();
  Step step;
  step.key = random.one_in(2) ? "k" : "a";
  step.end = random.one_in(2) ? "l" : std::string(1, '\0');
  step.serializable = random.one_in(4);
  step.streamed = random.one_in(2);
  step.count_only = random.one_in(8);
  step.keys_only = random.one_in(6);
  if (step.streamed == random.one_in(4)) {  // most streams have no limit, and most ranges have one
    step.limit = static_cast<std::int64_t>(random.between(1, 8));
  }
  if (random.one_in(3)) {  // the next compaction removes this revision
    step.revision = std::max<std::int64_t>(keys_.newest_compaction(), 1);
  }
  return step;
}

void ListClients::schedule_list(std::size_t client) {
  environment_.after(environment_.up_to(4 * keys_.pause()), [this, client] {
    const std::size_t member = environment_.random().below(environment_.members());
    read(client, member, draw_list());
  });
}

void ListClients::read(std::size_t client, std::size_t member, const Step& step) {
  if (winding_down_) {
    return;
  }
  MemberConnection* connection = environment_.connection(member % environment_.members());
  if (connection == nullptr) {
    schedule_list(client);
    return;
  }
  OperationRequest request;
  request.then = {step};
  request.is_read_slowly = environment_.random().one_in(step.streamed ? 2 : 8);
  keys_.ask(client, *connection, request,
            [=, this](Fate fate, const rpc::Status&, const std::string& answer) {
              if (fate == Fate::kDone) {
                on_result(client, member, step, result_of(request, answer));
              } else {
                schedule_list(client);
              }
            });
}

// Requests the next page from the same member, which has cached its count. Sometimes the request
// differs in a way that makes this count wrong.
void ListClients::on_result(std::size_t client, std::size_t member, Step step,
                            const OperationResult& result) {
  step.revision = step.revision != 0 ? step.revision : result.revision;
  counts_.counts += step.count_only ? 1 : 0;
  counts_.streams += step.streamed ? 1 : 0;
  counts_.later_pages += step.key.ends_with('\0') ? 1 : 0;
  counts_.overtaken += step.revision < keys_.newest_compaction() ? 1 : 0;
  const StepResult& page = result.found.at(0);
  Random& random = environment_.random();
  if (!page.more || page.pairs.empty() || random.one_in(10)) {
    schedule_list(client);
    return;
  }
  step.key = page.pairs.back().key + '\0';
  if (random.one_in(6)) {
    step.revision = 0;
  } else if (random.one_in(10)) {
    step.end = "m";
  }
  environment_.after(environment_.up_to(keys_.pause()), [=, this] { read(client, member, step); });
}

}  // namespace quorate::storesim
