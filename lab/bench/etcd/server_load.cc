#include "lab/bench/etcd/server_load.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <vector>

#include "base/assert.h"
#include "base/random.h"
#include "env/posix/system.h"
#include "lab/bench/fleet/client_loop.h"
#include "server/proto/kv.pb.h"

namespace quorate::bench {
namespace {

constexpr std::string_view kPut = "/etcdserverpb.KV/Put";
constexpr std::string_view kRange = "/etcdserverpb.KV/Range";
constexpr Duration kSlice = std::chrono::milliseconds{100};
constexpr std::uint64_t kSeed = 42;
constexpr std::size_t kKeyBytes = 16;
constexpr std::size_t kKeyAt = 2;  // the offset of the key in an encoded request

// Returns random bytes. Values that compress well would favor Quorate, because etcd does not
// compress its store.
std::string random_value(Random& random) {
  std::string value(kValueBytes, '\0');
  for (std::size_t at = 0; at < kValueBytes; at += sizeof(std::uint64_t)) {
    const std::uint64_t word = random.next();
    std::memcpy(&value[at], &word, sizeof word);
  }
  return value;
}

class Loader;

// Makes one call after another.
class Caller final : public client::CallListener {
 public:
  Caller(Loader& loader, GrpcConnection& connection) : loader_(loader), connection_(connection) {}
  void begin(Instant due, bool puts, std::string_view request);
  void on_message(std::string_view message) override {
    found_ = puts_ || message.size() > kValueBytes;
  }
  void on_end(const client::CallEnd& end) override;

 private:
  Loader& loader_;
  GrpcConnection& connection_;
  Instant due_;
  bool puts_ = false;
  bool found_ = false;
};

class Loader {
 public:
  Loader(const Setting& setting, const ServerLoad& load)
      : setting_(setting), load_(load), random_(kSeed) {
    etcdserverpb::PutRequest put;
    put.set_key(key_of(0));
    put.set_value(std::string(kValueBytes, 'v'));
    put_ = put.SerializeAsString();
    etcdserverpb::RangeRequest read;
    read.set_key(key_of(0));
    read.set_serializable(!load.linearizable);
    read_ = read.SerializeAsString();
  }

  Result<ServerLoadDone> run(const ClientPort& port) {
    for (std::uint32_t i = 0; i < load_.connections; ++i) {
      auto connection = loop_.connect(port);
      if (!connection) {
        return connection.error();
      }
      for (std::uint32_t j = 0; j < load_.streams; ++j) {
        callers_.push_back(std::make_unique<Caller>(*this, *connection.value()));
      }
    }
    begun_ = env::read_clock();
    for (const auto& caller : callers_) {
      go_on(*caller, begun_);
    }
    while (busy_ > 0 || (!idle_.empty() && more(env::read_clock()))) {
      QUORATE_RETURN_IF_ERROR(loop_.turn(timeout()));
      if (setting_.interrupted->load()) {
        return Error{ErrorCode::kIo, "interrupted"};
      }
      wake_idle();
    }
    if (!failure_.empty()) {
      return Error{ErrorCode::kIo, failure_};
    }
    done_.elapsed_us = static_cast<double>((env::read_clock() - begun_).count());
    return std::move(done_);
  }

  void ended(Caller& caller, Instant due, bool puts, const std::string& failure) {
    const Instant now = env::read_clock();
    --busy_;
    if (!failure.empty()) {
      failure_ = failure_.empty() ? failure : failure_;
      return;
    }
    ++(puts ? done_.puts : done_.reads);
    done_.latencies.add(static_cast<double>((now - due).count()));
    go_on(caller, now);
  }

 private:
  [[nodiscard]] Instant due_of(std::uint64_t call) const {
    return begun_ +
           Duration{static_cast<std::int64_t>(static_cast<double>(call) / load_.rate * 1e6)};
  }
  // Returns whether another call must start. With a fixed rate, a call must start if its planned
  // time is before the end of the load.
  [[nodiscard]] bool more(Instant now) const {
    const Instant end = begun_ + load_.length;
    return failure_.empty() && (load_.rate > 0 ? due_of(calls_) < end : now < end);
  }
  [[nodiscard]] Duration timeout() const {
    return load_.rate > 0 && !idle_.empty()
               ? std::clamp(due_of(calls_) - env::read_clock(), Duration{0}, kSlice)
               : kSlice;
  }

  void go_on(Caller& caller, Instant now) {
    if (!more(now)) {
      return;
    }
    const Instant due = load_.rate > 0 ? due_of(calls_) : now;
    if (due > now) {
      idle_.push_back(&caller);
      return;
    }
    ++calls_;
    ++busy_;
    const bool puts = random_.below(100) < load_.puts_of_a_hundred;
    std::string& request = puts ? put_ : read_;
    request.replace(kKeyAt, kKeyBytes, key_of(random_.below(load_.keys)));
    if (puts) {  // the value is the last field of the request
      request.replace(request.size() - kValueBytes, kValueBytes, random_value(random_));
    }
    caller.begin(due, puts, request);
  }

  void wake_idle() {
    while (!idle_.empty() && more(env::read_clock()) && due_of(calls_) <= env::read_clock()) {
      Caller* caller = idle_.back();
      idle_.pop_back();
      go_on(*caller, env::read_clock());
    }
  }

  const Setting& setting_;
  ServerLoad load_;
  Random random_;
  std::string put_;
  std::string read_;
  std::vector<std::unique_ptr<Caller>> callers_;
  std::vector<Caller*> idle_;  // they wait for the start time of the next call
  std::uint64_t calls_ = 0;
  std::uint32_t busy_ = 0;
  Instant begun_;
  std::string failure_;
  ServerLoadDone done_;
  ClientLoop loop_;  // destroyed first, because its calls refer to the other members
};

void Caller::begin(Instant due, bool puts, std::string_view request) {
  due_ = due;
  puts_ = puts;
  found_ = false;
  connection_.begin(puts ? kPut : kRange, request, false, *this);
}

void Caller::on_end(const client::CallEnd& end) {
  std::string failure;
  if (!end.status.ok()) {
    failure = "a call was answered with " + describe(end.status);
  } else if (!found_) {
    failure = "a read found no value";
  }
  loader_.ended(*this, due_, puts_, failure);
}

}  // namespace

std::string key_of(std::uint64_t number) {
  std::string key(kKeyBytes, '0');
  key[0] = 'k';
  for (std::size_t at = kKeyBytes - 1; number > 0 && at > 0; --at, number /= 10) {
    key[at] = static_cast<char>('0' + number % 10);
  }
  return key;
}

Result<ServerLoadDone> run_server_load(const Setting& setting, const ClientPort& port,
                                       const ServerLoad& load) {
  Loader loader{setting, load};
  return loader.run(port);
}

namespace {

constexpr Duration kFillSlice = std::chrono::milliseconds{100};
constexpr int kOutstanding = 8;

class Filler final : public client::CallListener {
 public:
  static constexpr std::uint64_t kInOne = 100;  // operations in a transaction; etcd allows 128

  Filler(GrpcConnection& connection, std::uint64_t keys) : connection_(connection), keys_(keys) {}
  void begin_next() {
    if (next_ >= keys_) {
      return;
    }
    etcdserverpb::TxnRequest request;
    for (std::uint64_t i = 0; i < kInOne && next_ < keys_; ++i, ++next_) {
      auto& put = *request.add_success()->mutable_request_put();
      put.set_key(key_of(next_));
      put.set_value(random_value(random_));
    }
    ++outstanding_;
    connection_.begin("/etcdserverpb.KV/Txn", request.SerializeAsString(), false, *this);
  }
  void on_message(std::string_view /*message*/) override {}
  void on_end(const client::CallEnd& end) override {
    --outstanding_;
    ++done_;
    if (!end.status.ok()) {
      failure_ = "a transaction was answered with " + describe(end.status);
      next_ = keys_;
    }
    begin_next();
  }
  [[nodiscard]] bool is_over() const { return outstanding_ == 0; }
  [[nodiscard]] std::uint64_t done() const { return done_; }
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  GrpcConnection& connection_;
  std::uint64_t keys_;
  Random random_{kSeed};
  std::uint64_t next_ = 0;
  std::uint64_t outstanding_ = 0;
  std::uint64_t done_ = 0;
  std::string failure_;
};

}  // namespace

Result<std::uint64_t> fill(const Setting& setting, const ClientPort& port, std::uint64_t keys) {
  ClientLoop loop;
  auto connection = loop.connect(port);
  if (!connection) {
    return connection.error();
  }
  Filler filler{*connection.value(), keys};
  for (int i = 0; i < kOutstanding; ++i) {
    filler.begin_next();
  }
  while (!filler.is_over()) {
    QUORATE_RETURN_IF_ERROR(loop.turn(kFillSlice));
    if (setting.interrupted->load()) {
      return Error{ErrorCode::kIo, "interrupted"};
    }
  }
  return filler.failure().empty() ? Result<std::uint64_t>{filler.done()}
                                  : Error{ErrorCode::kIo, filler.failure()};
}

namespace {

Result<void> read_list(const Setting& setting, ClientLoop& loop, GrpcConnection& connection,
                       const ListLoad& load, ListLoadDone& done) {
  etcdserverpb::RangeRequest request;
  request.set_key("k");
  request.set_range_end("l");
  request.set_limit(load.in_page);
  request.set_serializable(!load.linearizable);
  std::uint64_t found = 0;
  for (bool more = true; more;) {
    const Instant begun = env::read_clock();
    const auto page =
        ask<etcdserverpb::RangeResponse>(loop, connection, "/etcdserverpb.KV/Range", request);
    if (!page) {
      return page.error();
    }
    done.latencies.add(static_cast<double>((env::read_clock() - begun).count()));
    ++done.pages;
    const etcdserverpb::RangeResponse& answer = page.value();
    found += static_cast<std::uint64_t>(answer.kvs_size());
    more = answer.more() && answer.kvs_size() > 0;
    if (more) {
      request.set_key(answer.kvs(answer.kvs_size() - 1).key() + std::string(1, '\0'));
    }
    if (request.revision() == 0) {
      request.set_revision(answer.header().revision());
    }
    if (setting.interrupted->load()) {
      return Error{ErrorCode::kIo, "interrupted"};
    }
  }
  if (found != load.keys) {
    return Error{ErrorCode::kCorrupt, "a list had " + std::to_string(found) + " keys instead of " +
                                          std::to_string(load.keys)};
  }
  return {};
}

}  // namespace

Result<ListLoadDone> run_list_load(const Setting& setting, const ClientPort& port,
                                   const ListLoad& load) {
  ClientLoop loop;
  auto connection = loop.connect(port);
  if (!connection) {
    return connection.error();
  }
  ListLoadDone done;
  const Instant begun = env::read_clock();
  do {
    QUORATE_RETURN_IF_ERROR(read_list(setting, loop, *connection.value(), load, done));
  } while (env::read_clock() < begun + load.length);
  done.elapsed_us = static_cast<double>((env::read_clock() - begun).count());
  return done;
}

}  // namespace quorate::bench
