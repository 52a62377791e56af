// The commands `lock` and `elect`, with the same keys as etcd's clients: each client creates a key
// under the lock's name, and attaches it to a lease. The client with the oldest key holds the lock.

#include <fmt/format.h>

#include <csignal>

#include "base/text.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/event_waiter.h"
#include "server/tools/ctl/response_views.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

constexpr std::int64_t kElectionTtl = 60;

// A client that waits for a lock or holds it. In an election, the leader holds the lock.
class Contender {
 public:
  Contender(Context& context, std::string name, std::string value, std::int64_t ttl)
      : context_(context),
        prefix_(std::move(name) + "/"),
        value_(std::move(value)),
        lease_(context, waiter_.queue(), ttl),
        key_(prefix_ + hex_of_number(static_cast<std::uint64_t>(lease_.lease()))) {}

  [[nodiscard]] const std::string& key() const { return key_; }
  [[nodiscard]] std::int64_t revision() const { return header_revision_; }
  [[nodiscard]] EventWaiter& waiter() { return waiter_; }

  // Creates this client's key, waits until no other key is older, and returns this client's key.
  // After a failure, deletes the key so that it does not block other clients.
  pb::RangeResponse acquire() {
    try {
      create_key();
      for (auto before = find_older_key(); before; before = find_older_key()) {
        wait_for_deletion(*before);
      }
      return own_pair();
    } catch (const CommandError&) {
      try_release();
      throw;
    }
  }

  // Holds the lock until a signal arrives. Ignores the end of child processes: this command starts
  // none, but its process may have inherited some.
  void hold_until_signal(const std::string& expired) {
    EventWaiter::WaitResult came = hold();
    while (came == EventWaiter::WaitResult::kChild) {
      came = hold();
    }
    if (came == EventWaiter::WaitResult::kExpired) {
      throw CommandError{kExitError, expired};
    }
  }
  // Holds the lock until a signal arrives, a child ends or the lease expires.
  EventWaiter::WaitResult hold() {
    for (;;) {
      client::CallEvent news;
      const EventWaiter::WaitResult came = waiter_.next(news, &lease_);
      if (came != EventWaiter::WaitResult::kCallEvent) {
        return came;
      }
    }
  }

  // Releases the lock immediately, instead of waiting for the lease to expire.
  void release() { context_.check(context_.client(), try_release()); }
  // Releases the lock without throwing, for a caller that already handles another error.
  rpc::Status try_release() {
    pb::DeleteRangeRequest request;
    request.set_key(key_);
    pb::DeleteRangeResponse answer;
    return context_.try_call(context_.client(), "/etcdserverpb.KV/DeleteRange", request, answer,
                             CallKind::kWrite);
  }

 private:
  void create_key() {
    pb::TxnRequest request;
    pb::Compare& compare = *request.add_compare();
    compare.set_key(key_);
    compare.set_target(pb::Compare::CREATE);
    compare.set_create_revision(0);
    pb::PutRequest& put = *request.add_success()->mutable_request_put();
    put.set_key(key_);
    put.set_value(value_);
    put.set_lease(lease_.lease());
    const auto answer =
        context_.call<pb::TxnResponse>("/etcdserverpb.KV/Txn", request, CallKind::kWrite);
    created_ = header_revision_ = answer.header().revision();
  }

  std::optional<std::string> find_older_key() {
    pb::RangeRequest request;
    request.set_key(prefix_);
    request.set_range_end(end_of_prefix(prefix_));
    request.set_sort_target(pb::RangeRequest::CREATE);
    request.set_sort_order(pb::RangeRequest::DESCEND);
    request.set_max_create_revision(created_ - 1);
    request.set_limit(1);
    request.set_keys_only(true);
    const auto answer =
        context_.call<pb::RangeResponse>("/etcdserverpb.KV/Range", request, CallKind::kRead);
    header_revision_ = answer.header().revision();
    return answer.kvs().empty() ? std::nullopt : std::optional{answer.kvs(0).key()};
  }

  // Returns this client's key. Throws CommandError if the key was deleted or its lease has expired:
  // the client then does not hold the lock, even if there is no older key.
  pb::RangeResponse own_pair() {
    pb::RangeRequest request;
    request.set_key(key_);
    auto answer =
        context_.call<pb::RangeResponse>("/etcdserverpb.KV/Range", request, CallKind::kRead);
    if (answer.kvs().empty() || answer.kvs(0).create_revision() != created_) {
      throw CommandError{kExitError, "session expired"};
    }
    return answer;
  }

  void wait_for_deletion(const std::string& key) {
    pb::WatchCreateRequest what;
    what.set_key(key);
    what.set_start_revision(header_revision_ + 1);
    what.add_filters(pb::WatchCreateRequest::NOPUT);
    ResumingWatch watcher{context_, waiter_.queue(), what};
    for (;;) {
      client::CallEvent news;
      switch (waiter_.next(news, &lease_)) {
        case EventWaiter::WaitResult::kSignal:
          throw CommandError{kExitError, "context canceled"};
        case EventWaiter::WaitResult::kExpired:
          throw CommandError{kExitError, "session expired"};
        case EventWaiter::WaitResult::kChild:
          break;
        case EventWaiter::WaitResult::kCallEvent:
          // The key was deleted, or a compaction canceled the watch. The caller checks in both
          // cases whether an older key remains.
          if (watcher.response_in(news)) {
            return;
          }
      }
    }
  }

  Context& context_;
  EventWaiter waiter_;
  const std::string prefix_;
  const std::string value_;
  LeaseKeeper lease_;
  const std::string key_;
  std::int64_t created_ = 0;
  std::int64_t header_revision_ = 0;
};

// Holds the lock until the child ends, forwards signals to the child, and returns its exit code.
int wait_for_child(Contender& contender, pid_t child) {
  try {
    for (;;) {
      const EventWaiter::WaitResult came = contender.hold();
      if (const auto code = child_exit_code(child, false)) {
        return *code;
      }
      if (came == EventWaiter::WaitResult::kSignal) {
        ::kill(child, contender.waiter().signal());
      } else if (came == EventWaiter::WaitResult::kExpired) {
        throw CommandError{kExitError, "session expired"};
      }
    }
  } catch (...) {
    // Another client may get the lock now, so the child must not continue.
    ::kill(child, SIGTERM);
    child_exit_code(child, true);
    throw;
  }
}

int run_lock(Context& context) {
  check_argument_count(context, 1, SIZE_MAX,
                       "lock takes a lock name argument and an optional command to execute");
  const std::vector<std::string> command{context.words().begin() + 1, context.words().end()};
  Contender contender{context, context.words()[0], {}, context.arguments().number("ttl")};
  const auto held = contender.acquire();
  if (!command.empty()) {
    int code = 0;
    try {
      const pid_t child =
          start_child(command, {fmt::format("ETCD_LOCK_KEY={}", contender.key()),
                                fmt::format("ETCD_LOCK_REV={}", contender.revision())});
      code = wait_for_child(contender, child);
    } catch (const CommandError&) {
      contender.try_release();
      throw;
    }
    contender.release();
    if (code != 0) {
      throw CommandError{code, fmt::format("exit status {}", code)};
    }
    return 0;
  }
  context.output().show(view_of(context.output(), held));
  contender.hold_until_signal("session expired");
  contender.release();
  return 0;
}

int campaign(Context& context) {
  Contender contender{context, context.words()[0], context.words()[1], kElectionTtl};
  context.output().show(view_of(context.output(), contender.acquire()));
  contender.hold_until_signal("elect: session expired");
  contender.release();
  return 0;
}

// Returns the oldest key under the prefix, which belongs to the leader.
pb::RangeResponse leader_of(Context& context, const std::string& prefix) {
  pb::RangeRequest request;
  request.set_key(prefix);
  request.set_range_end(end_of_prefix(prefix));
  request.set_sort_target(pb::RangeRequest::CREATE);
  request.set_sort_order(pb::RangeRequest::ASCEND);
  request.set_limit(1);
  return context.call<pb::RangeResponse>("/etcdserverpb.KV/Range", request, CallKind::kRead);
}

// Prints the leader's key and value, now and after each change.
int observe(Context& context) {
  const std::string prefix = context.words()[0] + "/";
  EventWaiter waiter;
  std::string shown;  // key and revision of the leader that was printed last
  for (;;) {
    pb::RangeResponse leader = leader_of(context, prefix);
    const std::int64_t revision = leader.header().revision();
    if (!leader.kvs().empty()) {
      const std::string now =
          fmt::format("{}@{}", leader.kvs(0).key(), leader.kvs(0).mod_revision());
      if (std::exchange(shown, now) != now) {
        leader.set_more(false);
        leader.set_count(0);
        context.output().show(view_of(context.output(), leader));
      }
    }
    pb::WatchCreateRequest what;
    what.set_key(prefix);
    what.set_range_end(end_of_prefix(prefix));
    what.set_start_revision(revision + 1);
    ResumingWatch watcher{context, waiter.queue(), what};
    for (bool changed = false; !changed;) {
      client::CallEvent news;
      if (waiter.next(news) == EventWaiter::WaitResult::kSignal) {
        return 0;
      }
      changed = watcher.response_in(news).has_value();
    }
  }
}

int run_elect(Context& context) {
  check_argument_count(context, 1, 2,
                       "elect takes one election name argument and an optional proposal argument");
  if (context.arguments().on("listen")) {
    check_argument_count(context, 1, 1, "proposal given but -l is set");
    return observe(context);
  }
  check_argument_count(context, 2, 2, "no proposal argument but -l not set");
  return campaign(context);
}

}  // namespace

std::vector<CtlCommand> lock_commands() {
  return {
      {"lock",
       "<name> [-- command...]",
       "Hold a lock until a signal arrives or a command ends",
       {{"ttl", 0, FlagKind::kNumber, "10",
         "Seconds after which the lock expires if this client stops"}},
       run_lock,
       "The command gets ETCD_LOCK_KEY and ETCD_LOCK_REV in its environment. `lock` returns the\n"
       "exit code of the command. A command with flags needs '--' before it.\n"},
      {"elect",
       "<name> [proposal]",
       "Campaign in an election, and lead until a signal arrives",
       {{"listen", 'l', FlagKind::kBool, "false", "Only print the leader"}},
       run_elect}};
}

}  // namespace quorate::ctl
