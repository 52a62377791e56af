// Console.Usage: adds up the space of the keys by prefix. A worker reads a view of the store twice.
// The first pass finds the large prefixes, and the second one counts their exact sizes. So the
// memory does not depend on the number of keys or prefixes.
#include "server/monitoring/console.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/record_format.h"

namespace quorate::server {
namespace {

using quoratepb::PrefixUsage;
using quoratepb::UsageRequest;
using quoratepb::UsageResponse;

constexpr std::size_t kMaxGroupBytes = 256;  // after the prefix of the request
constexpr std::size_t kMaxUsageEntries = 100;
constexpr int kMaxUsageCalls = 4;  // each waiting call holds a view

class UsageScan {
 public:
  UsageScan(const kv::StoreView& view, const UsageRequest& request, std::size_t max_candidates,
            std::function<bool()> is_cancelled)
      : view_(view),
        request_(request),
        max_candidates_(max_candidates),
        is_cancelled_(std::move(is_cancelled)) {}

  // Returns an incomplete result if the scan was cancelled.
  Result<UsageResponse> run() {
    QUORATE_RETURN_IF_ERROR(scan(&UsageScan::add_candidate));
    QUORATE_RETURN_IF_ERROR(scan(&UsageScan::count));
    const auto size_of = [](const PrefixUsage& of) { return of.live_bytes() + of.history_bytes(); };
    std::vector<PrefixUsage> entries;
    for (auto& [name, group] : groups_) {
      if (size_of(group.usage) > 0) {
        group.usage.set_name(name);
        entries.push_back(std::move(group.usage));
      }
    }
    std::ranges::stable_sort(entries, std::greater{}, size_of);
    entries.resize(std::min(entries.size(), kMaxUsageEntries));
    UsageResponse response;
    response.set_revision(view_.revision);
    *response.mutable_total() = total_;
    *response.mutable_entries() = {entries.begin(), entries.end()};
    return response;
  }

 private:
  struct KeyGroup {
    std::uint64_t weight = 0;
    PrefixUsage usage;
  };
  using Pass = Result<void> (UsageScan::*)(const kv::StoredChange&, std::uint64_t size);

  Result<void> scan(Pass pass) {
    Result<void> result;
    const auto visit = [&](std::string_view key, std::string_view record) {
      const auto stored = kv::decode_stored_change(key, record);
      if (!stored) {
        result = stored.error();
      } else if (stored->change.key.starts_with(request_.prefix())) {
        result = (this->*pass)(*stored, kv::cost_of(record.size()));
      }
      return result.has_value() && !is_cancelled_();
    };
    QUORATE_RETURN_IF_ERROR(
        view_.engine->scan(kv::change_key({}), kv::change_key({view_.revision + 1, 0}), visit));
    return result;
  }

  // Returns the name of the key's group. A `/` at the start of the name does not end a level.
  [[nodiscard]] std::string_view group_of(std::string_view key) const {
    const std::string_view rest = key.substr(request_.prefix().size(), kMaxGroupBytes);
    std::size_t slash = 0;
    for (std::uint32_t level = 0; level < std::max(request_.depth(), 1U); ++level) {
      slash = rest.find('/', slash + 1);
      if (slash == std::string_view::npos) {
        return rest;
      }
    }
    return rest.substr(0, slash + 1);
  }

  // Finds the large groups with the algorithm of Misra and Gries: a full table subtracts its median
  // from all weights. A group with more than 2 / max_candidates_ of all bytes always remains.
  Result<void> add_candidate(const kv::StoredChange& stored, std::uint64_t size) {
    groups_[std::string{group_of(stored.change.key)}].weight += size;
    if (groups_.size() < max_candidates_) {
      return {};
    }
    std::vector<std::uint64_t> weights;
    for (const auto& [name, group] : groups_) {
      weights.push_back(group.weight);
    }
    const auto median = weights.begin() + std::ssize(weights) / 2;
    std::ranges::nth_element(weights, median);
    std::erase_if(groups_, [&](const auto& each) { return each.second.weight <= *median; });
    for (auto& [name, group] : groups_) {
      group.weight -= *median;
    }
    return {};
  }

  // Returns the size of the put that this change replaces, or 0 if the view contains none.
  [[nodiscard]] Result<std::uint64_t> replaced_size(const kv::Change& change) const {
    if (change.version == 1) {
      return std::uint64_t{0};
    }
    // Change::previous skips the changes of the same transaction.
    if (const auto put = puts_of_revision_.find(change.key); put != puts_of_revision_.end()) {
      return put->second;
    }
    const auto record = view_.engine->get(kv::change_key(change.previous));
    QUORATE_RETURN_IF_ERROR(record);
    return record.value() ? kv::cost_of(record.value()->size()) : 0;
  }

  // Counts each put as live, until a later change moves it to the history. Compacted changes do not
  // count, even if the view still contains them.
  Result<void> count(const kv::StoredChange& stored, std::uint64_t size) {
    if (std::exchange(revision_, stored.revision.main) != stored.revision.main) {
      puts_of_revision_.clear();
    }
    const kv::Change& change = stored.change;
    const auto replaced = replaced_size(change);
    QUORATE_RETURN_IF_ERROR(replaced);
    std::uint64_t history = revision_ > view_.compacted ? *replaced : 0;
    if (!change.tombstone) {
      puts_of_revision_[std::string{change.key}] = size;
    } else if (revision_ >= view_.compacted) {
      history += size;
    }
    const auto add_to = [&](PrefixUsage& usage) {
      usage.set_keys(usage.keys() + (change.tombstone ? 0 : 1) - (*replaced > 0 ? 1 : 0));
      usage.set_live_bytes(usage.live_bytes() + (change.tombstone ? 0 : size) - *replaced);
      usage.set_history_bytes(usage.history_bytes() + history);
    };
    add_to(total_);
    if (const auto group = groups_.find(group_of(change.key)); group != groups_.end()) {
      add_to(group->second.usage);
    }
    return {};
  }

  const kv::StoreView& view_;
  const UsageRequest& request_;
  const std::size_t max_candidates_;
  const std::function<bool()> is_cancelled_;
  std::map<std::string, KeyGroup, std::less<>> groups_;
  PrefixUsage total_;
  std::int64_t revision_ = 0;  // of the change that was counted last
  std::map<std::string, std::uint64_t, std::less<>> puts_of_revision_;  // sizes by key
};

kv::StoreRefusal check_prefix_access(const kv::Auth& auth, const kv::Caller& caller,
                                     const std::string& prefix) {
  const std::string unbounded(1, '\0');
  std::string end = prefix.substr(0, prefix.find_last_not_of('\xff') + 1);
  if (end.empty()) {
    end = unbounded;
  } else {
    end.back() = static_cast<char>(end.back() + 1);
  }
  return auth.check_access(caller, {prefix.empty() ? unbounded : prefix, end},
                           kv::PermissionKind::kRead);
}

struct UsageCall {
  ServiceContext& context;
  env::Worker& worker;
  UsageRequest request;
  rpc::TypedReply<UsageResponse> answer;
  std::shared_ptr<bool> running;  // use_count() counts the calls
};

void answer_usage(const UsageCall& call, const kv::StoreView& view) {
  const auto is_cancelled = [&] { return call.answer.over() || call.worker.ending().load(); };
  const auto response =
      UsageScan{view, call.request, call.context.settings.usage_candidates, is_cancelled}.run();
  if (is_cancelled()) {
    call.answer(status_of(fault::kStopped));
  } else if (response) {
    call.answer.send_when_permitted(*response);
  } else {
    call.answer(call.context.backend.report_store_failure(response.error()));
  }
}

void begin_usage(const std::shared_ptr<UsageCall>& call, const rpc::Status& read,
                 const ClientIdentity& client, kv::Store* store) {
  if (!read.ok()) {
    call->answer(read);
    return;
  }
  const rpc::Status permitted =
      status_of(check_prefix_access(store->auth(), client.caller(), call->request.prefix()));
  if (!permitted.ok()) {
    call->answer(permitted);
    return;
  }
  auto view = store->view();
  if (!view) {
    call->answer(call->context.backend.report_store_failure(view.error()));
    return;
  }
  call->worker.run([call, view = std::move(*view)] { answer_usage(*call, view); }, "usage");
}

}  // namespace

void add_prefix_usage(rpc::Router& router, ServiceContext& context, env::Worker& worker) {
  // The outer pointer keeps copies of the handler from counting as calls.
  const auto running = std::make_shared<std::shared_ptr<bool>>(std::make_shared<bool>());
  router.add(rpc::unary<UsageRequest, UsageResponse>(
      "/quoratepb.Console/Usage",
      [&context, &worker, running](rpc::Call& call, const UsageRequest& request,
                                   const rpc::TypedReply<UsageResponse>& answer) {
        if (running->use_count() > kMaxUsageCalls) {
          answer(status_of(fault::kTooManyRequests));
        } else if (const auto identity = identify(context, call, answer)) {
          const auto usage =
              std::make_shared<UsageCall>(UsageCall{context, worker, request, answer, *running});
          read_store_as(context, Freshness::kLocal, identity, std::bind_front(begin_usage, usage));
        }
      }));
}

}  // namespace quorate::server
