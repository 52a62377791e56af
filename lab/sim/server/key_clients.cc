#include "lab/sim/server/key_clients.h"

#include <algorithm>
#include <utility>

#include "lab/sim/server/etcd_messages.h"
#include "server/api/client_errors.h"

namespace quorate::storesim {
namespace {

constexpr Duration kBetweenLastWords = std::chrono::milliseconds{100};

}  // namespace

void KeyClients::begin() {
  for (std::size_t client = 0; client < setup_.clients; ++client) {
    schedule_next(client);
  }
}

void KeyClients::schedule_next(std::size_t client) {
  environment_.after(environment_.up_to(2 * setup_.pause), [this, client] { act(client); });
}

void KeyClients::act(std::size_t client) {
  if (winding_down_) {
    return;
  }
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return schedule_next(client);
  }
  if (newest_ > 60 && environment_.random().one_in(setup_.compacts_one_in)) {
    return compact(client, *connection);
  }
  // Real members report through watches, which omit the first of two changes after a compaction.
  const bool changes_twice = setup_.ledger == nullptr && environment_.random().one_in(30);
  OperationRequest asked = changes_twice ? draw_put_and_delete() : draw();
  asked.is_read_slowly = environment_.random().one_in(50);
  ask(client, *connection, asked,
      [this, client, asked](Fate fate, const rpc::Status&, const std::string&) {
        const OperationResult& reported =
            history_.empty() ? OperationResult{} : history_.back().result;
        if (fate == Fate::kDone) {
          counts_.transactions += asked.alone ? 0 : 1;
          counts_.lost_races += !asked.alone && !reported.succeeded ? 1 : 0;
          counts_.old_reads += asked.alone && asked.then[0].revision != 0 ? 1 : 0;
        }
        schedule_next(client);
      });
}

void KeyClients::ask_as(const std::string& token, std::size_t client, MemberConnection& connection,
                        const OperationRequest& asked, ClientEnvironment::Answered then) {
  ++waiting_;
  const EtcdRequest translated = etcd_request_of(asked);
  const Instant call = environment_.now();
  if (setup_.trace) {
    trace_call({client, asked, {}, call, kNever}, connection);
  }
  const auto exchange = environment_.ask_as(
      token, connection, translated.path, *translated.request,
      [this, client, asked, call, then = std::move(then)](Fate fate, const rpc::Status& status,
                                                          const std::string& answer) {
        --waiting_;
        Operation operation{client, asked, {}, call, kNever};
        if (fate == Fate::kDone) {
          ++counts_.done;
          operation.result = result_of(asked, answer);
          operation.back = environment_.now();
        }
        if (setup_.trace) {
          trace_return(operation, fate);
        }
        // A slow reader can cause a timeout itself.
        counts_.unknown += fate == Fate::kUnknown && !asked.is_read_slowly ? 1 : 0;
        counts_.refused += fate == Fate::kRefused ? 1 : 0;
        counts_.leader_changed +=
            status == server::status_of(server::fault::kLeaderChanged) ? 1 : 0;
        if (fate != Fate::kRefused) {
          note(std::move(operation));
        } else {
          check_refusal(asked, status);
        }
        if (then) {
          then(fate, status, answer);
        }
      });
  if (asked.is_read_slowly) {
    environment_.read_slowly(exchange);
  }
}

// The clients read only revisions that they have received, so only an outdated member lacks one.
void KeyClients::check_refusal(const OperationRequest& asked, const rpc::Status& status) {
  const Step& step = asked.then.at(0);
  const bool may_be_compacted =
      (step.revision != 0 || step.streamed) && step.revision < newest_compaction();
  const bool may_be_future = step.revision != 0 && step.serializable;
  const bool is_wrong =
      (status == server::status_of(kv::StoreRefusal::kCompacted) && !may_be_compacted) ||
      (status == server::status_of(kv::StoreRefusal::kFutureRevision) && !may_be_future);
  if (is_wrong && wrong_refusal_.empty()) {
    wrong_refusal_ = "wrong refusal of " + describe(asked) + ": " + status.message;
  }
}

void KeyClients::trace_call(const Operation& operation, const MemberConnection& connection) const {
  const std::vector<Step>& steps = operation.request.then;
  TraceRecord record{operation.call, "call", "request"};
  record.with("client", operation.client).with("request", describe(operation.request));
  setup_.trace(record.with("key", steps.empty() ? "" : steps.front().key), &connection);
}

void KeyClients::trace_return(const Operation& operation, Fate fate) const {
  const char* outcome = fate == Fate::kDone      ? "done"
                        : fate == Fate::kUnknown ? "unknown"
                                                 : "refused";
  TraceRecord record{environment_.now(), "return", outcome};
  if (fate == Fate::kDone) {
    record.with("result", describe(operation.result));
  }
  setup_.trace(record.with("client", operation.client).with("called", operation.call), nullptr);
}

void KeyClients::note(Operation operation) {
  newest_ = std::max(newest_, operation.result.revision);
  history_.push_back(std::move(operation));
}

void KeyClients::compact(std::size_t client, MemberConnection& connection) {
  const std::int64_t reported = setup_.ledger != nullptr ? setup_.ledger->last() : newest_;
  etcdserverpb::CompactionRequest request;
  request.set_revision(std::min(reported, newest_) -
                       static_cast<std::int64_t>(environment_.random().below(40)));
  request.set_physical(environment_.random().one_in(2));
  newest_compaction_ = std::max(newest_compaction_, request.revision());
  environment_.ask(connection, "/etcdserverpb.KV/Compact", request,
                   [this, client](Fate fate, const rpc::Status&, const std::string&) {
                     counts_.compactions += fate == Fate::kDone ? 1 : 0;
                     schedule_next(client);
                   });
}

void KeyClients::wind_down() {
  winding_down_ = true;
  write_last_value();
}

void KeyClients::write_last_value() {
  has_written_last_value_ = false;
  const auto again = [this] {
    environment_.after(kBetweenLastWords, [this] { write_last_value(); });
  };
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return again();
  }
  write_once(*connection, [this, again](bool done) {
    has_written_last_value_ = done;
    if (!done) {
      again();
    }
  });
}

void KeyClients::write_once(MemberConnection& connection,
                            const std::function<void(bool)>& answered) {
  OperationRequest asked;
  asked.then.push_back(put());
  asked.then[0].key = "last";
  ask(0, connection, asked, [answered](Fate fate, const rpc::Status&, const std::string&) {
    answered(fate == Fate::kDone);
  });
}

// ---- Random operations

std::string KeyClients::key() {
  return "k" + std::to_string(environment_.random().below(setup_.keys));
}

Step KeyClients::range() {
  Step step;
  step.key = key();
  if (environment_.random().one_in(3)) {
    step.key = "k";
    step.end = environment_.random().one_in(2) ? "l" : key();
  }
  return step;
}

Step KeyClients::get() {
  Random& random = environment_.random();
  Step step = range();
  step.keys_only = random.one_in(8);
  if (!step.end.empty() && random.one_in(2)) {
    step.limit = static_cast<std::int64_t>(random.below(6));
    step.sort_by = static_cast<Step::SortBy>(random.below(5));
    step.descending = random.one_in(2);
    step.count_only = random.one_in(8);
    step.min_modified = random.one_in(4) ? std::max<std::int64_t>(newest_ - 10, 0) : 0;
  }
  return step;
}

std::string KeyClients::draw_padding() {
  return std::string(setup_.padding + (environment_.random().one_in(16) ? setup_.large_padding : 0),
                     '.');
}

Step KeyClients::put() {
  Step step;
  step.kind = Step::Kind::kPut;
  step.key = key();
  step.value = std::to_string(++values_) + draw_padding();
  return step;
}

Step KeyClients::remove() {
  Step step = range();
  step.kind = Step::Kind::kDelete;
  return step;
}

OperationRequest KeyClients::draw() {
  const std::uint64_t chance = environment_.random().below(100);
  return chance < 70 ? draw_alone(chance) : draw_transaction(chance);
}

// Returns a transaction that changes a key twice. etcd permits this if the deletion has no upper
// bound. No other client has keys from `y` on.
OperationRequest KeyClients::draw_put_and_delete() {
  Step written = put();
  written.key = "z" + std::to_string(environment_.random().below(3));
  Step listed;
  listed.key = "y";
  listed.end = std::string(1, '\0');
  Step deleted = listed;
  deleted.kind = Step::Kind::kDelete;
  OperationRequest asked;
  asked.alone = false;
  asked.then = {written, listed, deleted};
  if (environment_.random().one_in(2)) {
    std::ranges::reverse(asked.then);
  }
  return asked;
}

OperationRequest KeyClients::draw_alone(std::uint64_t chance) {
  OperationRequest asked;
  if (chance < 30) {
    asked.then.push_back(put());
  } else if (chance < 38) {
    asked.then.push_back(remove());
  } else {
    asked.then.push_back(get());
    asked.then[0].serializable = chance < 43;
    if (chance >= 65) {
      asked.then[0].revision = std::max<std::int64_t>(
          1, newest_ - static_cast<std::int64_t>(environment_.random().below(50)));
    }
  }
  return asked;
}

// Returns a transaction as real clients use it: change a key if it is unchanged since it was read,
// create a missing key, change several keys, or read several ranges.
OperationRequest KeyClients::draw_transaction(std::uint64_t chance) {
  OperationRequest asked;
  asked.alone = false;
  asked.is_nested = environment_.random().one_in(8);
  const Step step = chance < 80 && environment_.random().one_in(4) ? remove() : put();
  Condition condition;
  condition.key = step.end.empty() ? step.key : "k0";
  if (chance < 78) {
    condition.of = Condition::Of::kCreated;  // the key does not exist
  } else if (chance < 86) {
    condition.of = Condition::Of::kModified;
    condition.is = static_cast<Condition::Is>(environment_.random().below(4));
    condition.number = newest_ - static_cast<std::int64_t>(environment_.random().below(30));
  } else {
    condition.of =
        environment_.random().one_in(2) ? Condition::Of::kVersion : Condition::Of::kValue;
    condition.is = static_cast<Condition::Is>(environment_.random().below(4));
    condition.number = static_cast<std::int64_t>(environment_.random().below(4));
    condition.value = std::to_string(values_ / 2);
  }
  condition.end = environment_.random().one_in(chance >= 95 ? 2 : 8) ? "l" : "";
  asked.conditions.push_back(condition);
  if (chance >= 95) {
    asked.then = {get(), get()};
    asked.otherwise = {get()};
    return asked;
  }
  asked.then = {step};
  if (step.end.empty()) {
    Step other = put();
    other.key += "x";  // a transaction may put a key only once
    asked.then.push_back(other);
    asked.then.push_back(get());
  }
  asked.otherwise = {get(), put()};
  return asked;
}

}  // namespace quorate::storesim
