// Helpers for the tests of handlers: a store in memory, which answers within the call, and clients
// without a network.
#pragma once

#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/identity.h"
#include "server/calls/service_context.h"
#include "server/services/long_reads.h"
#include "server/store/command_codec.h"
#include "server/store/memory_engine.h"
#include "tests/support/immediate_env.h"

namespace quorate::server {

// An engine whose values can be missing from the cache. The test then fails if the applier, which
// reads the engine itself and not a view, waits for one of them.
class ColdEngine final : public kv::MemoryEngine {
 public:
  ColdEngine(kv::ImageFiles files, const bool& is_cold)
      : MemoryEngine(std::move(files), "image"), is_cold_(is_cold) {}

  [[nodiscard]] Result<std::optional<Bytes>> get(std::string_view key) const override {
    EXPECT_FALSE(is_cold_) << "the applier has waited for the disk";
    return MemoryEngine::get(key);
  }
  [[nodiscard]] std::optional<Bytes> get_cached(std::string_view key) const override {
    return is_cold_ ? std::nullopt : MemoryEngine::get_cached(key);
  }

 private:
  const bool& is_cold_;
};

class MemoryBackend final : public Backend {
 public:
  MemoryBackend()
      : store_(std::make_unique<ColdEngine>(kv::ImageFiles{fail_to_write, {}}, is_cold_), &feed_,
               kv::kCommandVersion + 1) {  // so that tests can raise the version
    EXPECT_TRUE(store_.keys().revision() > 0);
  }

  // From now on, proposals and linearizable reads fail.
  void fail_with(Fault fault) { fault_ = fault; }
  // Simulates a restart without a leader. The store may lack commands from before the restart.
  void start_without_leader() { has_caught_up_ = false; }
  void set_condition(const StoreCondition& condition) { condition_ = condition; }
  // Simulates too many waiting reads.
  void be_busy() { no_look_ = fault::kTooManyRequests; }
  // Simulates a store that cannot be read.
  void lose_store() { no_look_ = fault::kStoreFailed; }
  void recover() {
    fault_.reset();
    has_caught_up_ = true;
    no_look_.reset();
  }
  // From now on, the store fails as it does after a failed sync.
  void break_disk() { EXPECT_FALSE(store_.flush().has_value()); }
  // Sets whether the values are missing from the cache.
  void set_cold(bool is_cold) { is_cold_ = is_cold; }
  // From now on, backups must pause for this time after each step.
  void slow_transfers(Duration pause) { transfer_pause_ = pause; }
  // Returns why the store has failed.
  [[nodiscard]] const std::string& failure() const { return failure_; }
  [[nodiscard]] int proposals() const { return proposals_; }
  [[nodiscard]] kv::Store& store() { return store_; }
  // Sets the function that receives the changes of each batch.
  void tell(std::function<void(kv::AppliedBatch&)> reported) {
    feed_.reported = std::move(reported);
  }

  void propose(const kv::StoreCommand& command, CommandCallback callback) override {
    if (fault_) {
      callback(status_of(*fault_), {});
      return;
    }
    ++proposals_;
    const std::string encoded = kv::encode(command);
    if (parks_in_ > 0 && --parks_in_ == 0) {
      parked_ = {encoded, std::move(callback)};
      return;
    }
    const std::vector<Command> batch{{Index{1}, Term{1}, encoded}};
    std::vector<Result<std::string>> results;
    if (const auto applied = store_.apply(batch, "at", results); !applied) {
      callback(report_store_failure(applied.error()), {});
      return;
    }
    kv::StoreOutcome outcome = store_.take_outcome(Index{1});
    const rpc::Status status = status_of(outcome.refusal);
    callback(status, std::move(outcome));
  }
  void propose_as_leader(const kv::StoreCommand& command, CommandCallback callback) override {
    if (holds_) {
      held_.emplace_back(command, std::move(callback));
    } else {
      propose(command, std::move(callback));
    }
  }
  int reads = 0;
  void read_store(Freshness freshness, StoreReader reader) override {
    ++reads;
    if (drops_reads_) {
      return;
    }
    if (before_looking_) {
      std::exchange(before_looking_, nullptr)();
    }
    if (!has_caught_up_ && freshness == Freshness::kLocal) {
      reader(status_of(fault::kNoLeader), nullptr);
      return;
    }
    if (no_look_) {
      reader(status_of(*no_look_), nullptr);
      return;
    }
    if (fault_ && freshness == Freshness::kLinearizable) {
      reader(status_of(*fault_), nullptr);
      return;
    }
    reader({}, &store_);
  }
  void read_and_continue(Freshness freshness, ContinuingStoreReader read) override {
    read_store(freshness, [&read](const rpc::Status& status, kv::Store* store) {
      if (const auto then = read(status, store)) {
        then();
      }
    });
  }
  void confirm_lease(std::int64_t /*id*/, std::function<void(bool)> confirmed) override {
    confirmed(!fault_);
  }
  [[nodiscard]] Duration pause_after_transfer(std::uint64_t /*bytes*/) override {
    return transfer_pause_;
  }
  rpc::Status report_store_failure(const Error& why) override {
    failure_ = why.message;
    return status_of(fault::kStoreFailed);
  }

  [[nodiscard]] NodeId self() const override { return NodeId{7}; }
  [[nodiscard]] ClusterId cluster() const override { return ClusterId{9}; }
  [[nodiscard]] NodeId leader() const override { return fault_ ? kNoNode : self(); }
  [[nodiscard]] Term term() const override { return Term{3}; }
  [[nodiscard]] Index applied_index() const override { return Index{1}; }
  [[nodiscard]] std::uint64_t leader_changes() const override { return has_caught_up_ ? 1 : 0; }
  [[nodiscard]] bool has_caught_up() const override { return has_caught_up_; }
  [[nodiscard]] std::size_t pending() const override { return 0; }
  void raft_status(std::function<void(Result<Status>)> done) override {
    Status status;
    status.at.id = self();
    status.at.leader = leader();
    status.at.role = fault_ ? Role::kFollower : Role::kLeader;
    status.at.last = {Index{100}, term()};
    status.configuration = configuration_;
    status.peers = peers_;
    done(status);
  }
  void change(ReviseConfiguration revise, Done done) override {
    auto target = revise(configuration_);
    if (!target) {
      done(quorate::refused(Refusal::kInvalid, target.error().message));
      return;
    }
    configuration_ = std::move(target.value());
    done(done_at({}));
  }
  void transfer(NodeId /*target*/, Done done) override {
    done(next_leader_hangs_ ? quorate::refused(Refusal::kTimedOut, "the target does not answer")
                            : done_at({}));
  }
  void snapshot(Done done) override {
    ++snapshots_;
    done(done_at({}));
  }
  [[nodiscard]] int snapshots() const { return snapshots_; }
  // Requests to the leader are handled by this member's own handlers.
  [[nodiscard]] PeerRequests& peers() override { return requests_; }
  // Returns the handlers of all other members.
  [[nodiscard]] PeerRequests& others() { return other_requests_; }
  [[nodiscard]] std::map<NodeId, Duration> reached_for() const override { return reached_for_; }
  [[nodiscard]] bool is_learner() const override { return is_learner_; }
  [[nodiscard]] ServerStats& stats() override { return stats_; }
  [[nodiscard]] StoreCondition store_condition() const override { return condition_; }

  // ---- Settings for tests

  // Sets a function that is called once, before the next read.
  void before_looking(std::function<void()> happens) { before_looking_ = std::move(happens); }
  // Delays the commands of propose_as_leader() until let_go() completes them.
  void hold() { holds_ = true; }
  void let_go(std::optional<Fault> failed = std::nullopt) {
    holds_ = false;
    for (auto& [command, callback] : std::exchange(held_, {})) {
      if (failed) {
        callback(status_of(*failed), {});
      } else {
        propose(command, std::move(callback));
      }
    }
  }
  // Delays the next command until propose_parked(), as if there were no leader.
  void park_next() { parks_in_ = 1; }
  void park_second() { parks_in_ = 2; }
  void propose_parked() {
    auto [late, callback] = std::exchange(parked_, {});
    propose(kv::decode_command(late).value(), std::move(callback));
  }
  // From now on, reads never reach the store, as if the applier were occupied.
  void occupy_applier() { drops_reads_ = true; }
  void be_learner() { is_learner_ = true; }
  // From now on, transfers of leadership time out.
  void hang_next_leader() { next_leader_hangs_ = true; }
  void reach(NodeId member, Duration time) { reached_for_[member] = time; }
  void see(const PeerStatus& peer) { peers_.push_back(peer); }
  [[nodiscard]] Configuration& configuration() { return configuration_; }

 private:
  Configuration configuration_{{NodeId{7}}, {}, {}, {}};
  std::vector<PeerStatus> peers_;
  std::map<NodeId, Duration> reached_for_;
  bool is_learner_ = false;
  bool next_leader_hangs_ = false;
  bool holds_ = false;
  bool drops_reads_ = false;
  int parks_in_ = 0;
  std::pair<std::string, CommandCallback> parked_;
  std::vector<std::pair<kv::StoreCommand, CommandCallback>> held_;
  StoreCondition condition_;
  ServerStats stats_;
  // Calls the handlers directly.
  class TestPeers final : public PeerRequests {
   public:
    explicit TestPeers(MemoryBackend& backend) : backend_(backend) {}
    void handle_kind(std::uint64_t kind, RequestHandler handler) override {
      handlers_[kind] = std::move(handler);
    }
    void ask_peer(PeerRequestTask request) override {
      const bool is_other = request.member != kNoNode && request.member != backend_.self();
      auto& handlers = is_other ? backend_.other_requests_.handlers_ : handlers_;
      const auto handler = handlers.find(request.kind);
      if (handler == handlers.end() || (!is_other && backend_.fault_)) {
        request.done(quorate::refused(Refusal::kNotLeader, {}));
        return;
      }
      // The other members share their handlers, which receive the id of the asked member.
      handler->second(is_other ? request.member : backend_.self(), request.body,
                      std::move(request.done));
    }

   private:
    MemoryBackend& backend_;
    std::map<std::uint64_t, RequestHandler> handlers_;
  };
  TestPeers requests_{*this};
  TestPeers other_requests_{*this};
  std::function<void()> before_looking_;
  struct BatchListener final : kv::ApplyListener {
    void applied(kv::AppliedBatch& applied) override {
      if (reported) {
        // The receiver may propose another command, which changes `applied` before reported()
        // returns.
        kv::AppliedBatch own = std::exchange(applied, {});
        reported(own);
      }
    }
    std::function<void(kv::AppliedBatch&)> reported;
  };

  static Result<void> fail_to_write(const std::string& /*path*/, std::string_view /*bytes*/) {
    return Error{ErrorCode::kIo, "the disk is broken"};
  }

  BatchListener feed_;
  bool is_cold_ = false;
  Duration transfer_pause_{0};
  kv::Store store_;
  std::string failure_;
  std::optional<Fault> fault_;
  bool has_caught_up_ = true;
  std::optional<Fault> no_look_;
  int proposals_ = 0;
  int snapshots_ = 0;
};

// The answer to a call.
template <class Response>
struct AnswerOf {
  rpc::Status status{rpc::Code::kUnknown, "was not answered"};
  Response response;
};

// A call without streams, which the handler answers immediately.
class TestCall final : public rpc::Call, private rpc::ReplyReceiver {
 public:
  explicit TestCall(std::string token, std::shared_ptr<rpc::MessageMemory> memory =
                                           std::make_shared<rpc::MessageMemory>())
      : mailbox_(std::make_shared<AtOnce>(std::move(memory))) {
    metadata_.token = std::move(token);
    channel_->receiver = this;
    channel_->memory = &mailbox_->memory();
    channel_->backlog = std::make_shared<rpc::SendBacklog>(kConnectionBytes, mailbox_->memory());
  }
  ~TestCall() override { channel_->end(); }

  [[nodiscard]] const rpc::Metadata& metadata() const override { return metadata_; }
  [[nodiscard]] std::string peer() const override { return "test"; }
  [[nodiscard]] rpc::Reply reply() override { return {channel_, mailbox_, ticket_}; }
  void send(const Bytes& message) override { on_reply(rpc::Message{message}); }
  void finish(const rpc::Status& status) override {
    status_ = status;
    if (on_end_) {
      on_end_(status.code);
    }
  }
  void on_end(std::function<void(rpc::Code)> callback) override { on_end_ = std::move(callback); }
  void set_authentication(const std::optional<rpc::Status>& status) override {
    authentication = status;
  }
  [[nodiscard]] bool readmit_as_read() override { return is_readmitted = true; }

  std::optional<rpc::Status> authentication;
  bool is_readmitted = false;

  [[nodiscard]] const std::vector<Bytes>& sent() const { return sent_; }
  void limit_messages(std::size_t bytes) { channel_->max_message_bytes = bytes; }
  void set_connection(rpc::ConnectionId id) { channel_->owner.connection = id; }
  void wants_leader(bool wanted) { metadata_.needs_leader = wanted; }
  void set_client_version(std::string version) { metadata_.client_version = std::move(version); }
  // From now on, sent messages count as unsent and keep their permits until read_all().
  void read_slowly() { reads_slowly_ = true; }
  void read_all() {
    unread_bytes_ = 0;
    channel_->set_unsent(0);
    std::exchange(permits_, {}).clear();
    channel_->resume_waiting();
  }
  // Simulates a connection with a full send buffer, until leave_room().
  void crowd() { channel_->backlog->set_unsent(kConnectionBytes); }
  void leave_room() {
    channel_->backlog->set_unsent(0);
    channel_->backlog->resume_waiting();
  }
  // Simulates the stall timer of the client port. Returns whether it would end the call.
  [[nodiscard]] bool is_stalled() {
    return channel_->check_progress() == rpc::ReplyChannel::Progress::kStalled;
  }
  // Simulates a client that has disconnected.
  void hang_up() {
    channel_->over.store(true);
    channel_->drop_waiting();
    std::exchange(permits_, {}).clear();
  }
  // Returns the HTTP page of the answer. Its status is 0 if there is none.
  [[nodiscard]] const rpc::Page& page() const { return page_; }
  [[nodiscard]] bool counts_as_pending() const { return *pending_bytes_ > 0; }
  [[nodiscard]] bool is_finished() const { return status_.has_value(); }
  template <class Response>
  [[nodiscard]] AnswerOf<Response> answered() const {
    AnswerOf<Response> answered;
    answered.status = status_.value_or(answered.status);
    if (!sent_.empty()) {
      EXPECT_TRUE(rpc::decode(sent_.front().text(), answered.response));
    }
    return answered;
  }

 private:
  static constexpr std::size_t kConnectionBytes = std::size_t{1} << 30U;

  struct AtOnce final : rpc::ReplyMailbox {
    using ReplyMailbox::ReplyMailbox;
    void put(rpc::ReplyTask task) override { rpc::deliver(std::move(task)); }
  };
  void on_reply(rpc::ReplyPart part) override {
    if (const auto* message = std::get_if<rpc::Message>(&part)) {
      EXPECT_TRUE(message->permit || !mailbox_->memory().needs_permit(message->bytes.size()));
      sent_.push_back(message->bytes);
      if (reads_slowly_) {
        unread_bytes_ += message->bytes.size();
        channel_->set_unsent(unread_bytes_);
        permits_.push_back(message->permit);
      }
    } else if (auto* page = std::get_if<rpc::Page>(&part)) {
      page_ = std::move(*page);
    } else {
      finish(std::get<rpc::Status>(part));
    }
  }

  std::shared_ptr<AtOnce> mailbox_;
  rpc::Metadata metadata_;
  std::shared_ptr<rpc::ReplyChannel> channel_ = std::make_shared<rpc::ReplyChannel>();
  std::shared_ptr<std::atomic<std::size_t>> pending_bytes_ =
      std::make_shared<std::atomic<std::size_t>>();
  rpc::RequestTicket ticket_ = std::make_shared<rpc::PendingRequest>(pending_bytes_, 1);
  std::vector<Bytes> sent_;
  std::optional<rpc::Status> status_;
  std::function<void(rpc::Code)> on_end_;
  bool reads_slowly_ = false;
  std::size_t unread_bytes_ = 0;
  std::vector<rpc::Permit> permits_;
  rpc::Page page_{0, {}, {}};
};

class ServiceTest : public testing::Test {
 protected:
  template <class Response, class Request>
  AnswerOf<Response> call(const std::string& path, const Request& request,
                          const std::string& token = {}) {
    return call_with_bytes<Response>(path, rpc::encode(request).text(), token);
  }
  template <class Response>
  AnswerOf<Response> call_with_bytes(const std::string& path, std::string_view request,
                                     const std::string& token = {}) {
    const rpc::Method* method = router.find(path);
    EXPECT_NE(method, nullptr) << path;
    TestCall call{token};
    const auto handler = method->begin(call);
    handler->on_message(request);
    return call.answered<Response>();
  }
  // Calls a method, and disconnects the client before the store is read. Returns whether the call
  // was answered.
  template <class Request>
  bool is_answered_though_gone(const std::string& path, const Request& request,
                               const std::string& token = {}) {
    TestCall call{token};
    const auto handler = router.find(path)->begin(call);
    backend.before_looking([&call] { call.hang_up(); });
    handler->on_message(rpc::encode(request).text());
    return call.is_finished();
  }
  void propose(kv::Request request) {
    backend.propose({server_caller(), std::move(request)},
                    [](const rpc::Status& status, const kv::StoreOutcome&) {
                      EXPECT_TRUE(status.ok()) << status.message;
                    });
  }
  void enable_auth() {
    propose(kv::UserAddRequest{std::string{kv::kRoot}, "", true});
    propose(kv::RoleAddRequest{std::string{kv::kRoot}});
    propose(kv::UserGrantRoleRequest{std::string{kv::kRoot}, std::string{kv::kRoot}});
    propose(kv::AuthEnableRequest{});
  }
  // Changes the users, and notifies `tokens` of the change.
  void change_rules() {
    propose(kv::UserAddRequest{"u" + std::to_string(backend.store().auth().revision()), "", true});
    kv::AppliedBatch applied;
    applied.auth_enabled = true;
    applied.auth_revision = backend.store().auth().revision();
    tokens.applied(applied);
  }
  void let_in(const std::string& user, const std::string& token) {
    const std::int64_t revision = backend.store().auth().revision();
    kv::AppliedBatch applied;
    applied.auth_enabled = true;
    applied.auth_revision = revision;
    applied.tokens.push_back({user, token, revision});
    tokens.applied(applied);
  }

  Instant now = instant(1);
  MemoryBackend backend;
  Tokens tokens{[this] { return now; }, std::chrono::minutes{5}};
  std::uint64_t drawn = 0;
  ServiceContext context{backend,
                         tokens,
                         {.emulated_etcd_version = "3.5.21"},
                         [this] { return now; },
                         [this] { return ++drawn; }};
  ImmediateEnv long_reads_env;
  LongReads long_reads{long_reads_env, context};
  rpc::Router router;
};

}  // namespace quorate::server
