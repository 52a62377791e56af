#include "lab/sim/server/watch_clients.h"

#include <algorithm>
#include <utility>

#include "lab/sim/server/etcd_messages.h"
#include "server/api/client_errors.h"
#include "server/proto/watch.pb.h"
#include "server/store/refusal.h"

namespace quorate::storesim {
namespace {

constexpr Duration kBetweenTicks = std::chrono::milliseconds{500};
constexpr std::int64_t kSecondWatchId = 7;

// Returns whether the watch was canceled because of its token. This happens when authentication is
// enabled, and when a restarted member has forgotten the token.
bool is_turned_away(const etcdserverpb::WatchResponse& response) {
  const std::string& reason = response.cancel_reason();
  return response.canceled() &&
         (reason == server::reason_of(server::status_of(kv::StoreRefusal::kPermissionDenied)) ||
          reason == server::reason_of(server::status_of(kv::StoreRefusal::kUserEmpty)) ||
          reason == server::reason_of(server::status_of(server::fault::kInvalidToken)));
}

void ask_for_progress(Exchange& exchange) {
  etcdserverpb::WatchRequest request;
  request.mutable_progress_request();
  exchange.send_message(request);
}

}  // namespace

// Each client watches another range, or with other options.
WatchClients::WatchClients(ClientEnvironment& environment, std::size_t clients,
                           const KeyClients& keys)
    : environment_(environment), keys_(keys), clients_(clients) {
  for (std::size_t i = 0; i < clients; ++i) {
    Watch& what = clients_[i].what;
    what.name = "client " + std::to_string(i);
    what.key = i % 4 == 1 ? "k" + std::to_string(i % 10) : "k";
    what.end = i % 4 == 1 ? "" : (i % 4 == 2 ? "m" : "l");
    if (i % 4 == 0) {
      what.key = std::string(1, '\0');
      what.end = std::string(1, '\0');  // all keys
    }
    what.with_before = i % 3 == 1;
    what.no_put = i % 5 == 3;
    what.no_delete = i % 5 == 4;
    clients_[i].next = i % 2 == 0 ? 1 : 0;
  }
}

void WatchClients::begin() {
  for (std::size_t client = 0; client < clients_.size(); ++client) {
    tick(client);
  }
}

void WatchClients::wind_down() {
  winding_down_ = true;
  for (Client& client : clients_) {
    client.stalls = false;
    if (client.exchange != nullptr) {
      client.exchange->stall(false);
    }
  }
}

bool WatchClients::have_all_up_to(std::int64_t revision) {
  bool all = true;
  for (const Client& client : clients_) {
    const bool open = client.exchange != nullptr && !client.exchange->has_ended();
    const bool begun = open && !watches_[client.current].answers.empty();
    if (begun && client.next <= revision) {
      ask_for_progress(*client.exchange);
    }
    all = all && begun && client.next > revision;
  }
  return all;
}

void WatchClients::finish() {
  for (Client& client : clients_) {
    if (client.current != kNoWatch) {
      watches_[client.current].to_the_end = true;
    }
    client.exchange.reset();
  }
}

void WatchClients::tick(std::size_t number) {
  Client& client = clients_[number];
  if (client.exchange == nullptr || client.exchange->has_ended()) {
    resume(number);
  } else if (!winding_down_) {
    disturb(client);
  }
  environment_.after(environment_.up_to(2 * kBetweenTicks), [this, number] { tick(number); });
}

void WatchClients::disturb(Client& client) {
  Random& random = environment_.random();
  if (random.one_in(12)) {
    client.exchange.reset();
  } else if (random.one_in(6)) {
    ask_for_progress(*client.exchange);
  } else if (has_second_watch(client) && random.one_in(4)) {
    etcdserverpb::WatchRequest request;
    request.mutable_cancel_request()->set_watch_id(kSecondWatchId);
    watches_[client.second].is_given_up = true;
    client.exchange->send_message(request);
  } else if (client.stalls || random.one_in(10)) {
    client.stalls = !client.stalls;
    counts_.stalled += client.stalls ? 1 : 0;
    client.exchange->stall(client.stalls);
  }
}

void WatchClients::resume(std::size_t number) {
  Client& client = clients_[number];
  client.exchange.reset();
  MemberConnection* connection = environment_.any_connection();
  if (connection == nullptr) {
    return;
  }
  Random& random = environment_.random();
  const bool goes_back = !winding_down_ && keys_.newest() > 60 && random.one_in(10);
  if (goes_back) {
    client.next = keys_.newest() - static_cast<std::int64_t>(random.below(60));
  } else if (!winding_down_ && random.one_in(20)) {
    client.next =
        keys_.newest() + static_cast<std::int64_t>(random.below(20));  // a future revision
  }
  counts_.begun += 1;
  counts_.resumed += client.current != kNoWatch && !goes_back && client.next > 1 ? 1 : 0;
  counts_.from_the_past += client.next > 0 && client.next <= keys_.newest() ? 1 : 0;
  client.current = watches_.size();
  watches_.push_back(client.what);
  Watch& watch = watches_.back();
  watch.name +=
      ", no. " + std::to_string(client.current) + " of all, from " + std::to_string(client.next);
  watch.start = client.next;
  client.second = kNoWatch;
  client.fragments.clear();
  client.stalls = false;
  client.exchange =
      environment_.open(*connection, "/etcdserverpb.Watch/Watch",
                        {[this, &client](std::string_view message) { on_message(client, message); },
                         [](const rpc::Status&) {}});
  create(client, watch, 0);
  if (!winding_down_ && random.one_in(3)) {
    add_second_watch(client);
  }
  if (client.next > keys_.newest()) {
    ask_for_progress(*client.exchange);  // the member may not have reached the start yet
  }
}

void WatchClients::create(Client& client, const Watch& watch, std::int64_t id) {
  etcdserverpb::WatchRequest request;
  auto& create = *request.mutable_create_request();
  create.set_key(watch.key);
  create.set_range_end(watch.end);
  create.set_start_revision(watch.start);
  create.set_prev_kv(watch.with_before);
  if (watch.no_put) {
    create.add_filters(etcdserverpb::WatchCreateRequest::NOPUT);
  }
  if (watch.no_delete) {
    create.add_filters(etcdserverpb::WatchCreateRequest::NODELETE);
  }
  create.set_watch_id(id);
  create.set_fragment(environment_.random().one_in(2));
  create.set_progress_notify(environment_.random().one_in(2));
  client.exchange->send_message(request);
}

void WatchClients::add_second_watch(Client& client) {
  Watch second = clients_[environment_.random().below(clients_.size())].what;
  second.name = "beside " + watches_[client.current].name;
  second.start = keys_.newest_compaction();
  client.second = watches_.size();
  watches_.push_back(second);
  create(client, second, kSecondWatchId);
}

void WatchClients::on_message(Client& client, std::string_view message) {
  const auto response = parse_answer<etcdserverpb::WatchResponse>(message);
  for (const auto& event : response.events()) {
    client.fragments.push_back(watch_event_of(event));
  }
  if (response.fragment()) {
    ++counts_.fragments;
    return;
  }
  WatchAnswer answer{response.header().revision(),
                     response.created(),
                     response.canceled(),
                     response.compact_revision(),
                     std::exchange(client.fragments, {}),
                     is_turned_away(response),
                     keys_.newest_compaction()};
  newest_heard_ = std::max(newest_heard_, answer.revision);
  counts_.events += answer.events.size();
  // A refusal has no id, but answers to creations come in the order of their requests.
  const bool is_for_second =
      answer.created
          ? client.second != kNoWatch &&
                std::ranges::any_of(watches_[client.current].answers, &WatchAnswer::created)
          : response.watch_id() == kSecondWatchId;
  const bool is_for_both = !answer.created && response.watch_id() == -1;
  if (is_for_second || (is_for_both && has_second_watch(client))) {
    watches_.at(client.second).answers.push_back(answer);
  }
  if (!is_for_second) {
    on_answer(client, std::move(answer));
  }
}

bool WatchClients::has_second_watch(const Client& client) const {
  return client.second != kNoWatch &&
         std::ranges::none_of(watches_[client.second].answers, &WatchAnswer::canceled);
}

void WatchClients::on_answer(Client& client, WatchAnswer answer) {
  if (answer.turned_away) {
    ++counts_.turned_away;
    client.exchange->cancel();
  } else if (answer.canceled) {
    ++counts_.canceled;
    client.next = answer.compacted;
    client.exchange->cancel();
  } else if (!answer.events.empty()) {
    client.next = answer.events.back().change.pair.modified + 1;
  } else {
    // The member has sent all events up to this revision, or the watch begins after it.
    counts_.progress += answer.created ? 0 : 1;
    if (!answer.created || client.next == 0) {
      client.next = std::max(client.next, answer.revision + 1);
    }
  }
  watches_[client.current].answers.push_back(std::move(answer));
}

}  // namespace quorate::storesim
