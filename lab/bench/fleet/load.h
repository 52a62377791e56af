// FleetLoad: the API servers of a Kubernetes cluster. Ten of eleven writes update the Lease object
// of a node, and the other one updates a pod, unless a share goes to large objects. As in
// Kubernetes, each client has one connection for each resource, on which it writes, and watches all
// objects with their previous values.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "env/mutex.h"
#include "lab/bench/fleet/objects.h"
#include "lab/bench/fleet/recorder.h"
#include "lab/bench/fleet/server_cluster.h"
#include "server/proto/watch.pb.h"

namespace quorate::bench {

struct Pace {
  std::uint64_t rate = 0;              // planned writes per second
  std::size_t max_outstanding = 1000;  // further writes wait in the clients
  bool saturates = false;              // a write starts whenever another one ends
  LargeShares large{};
};

struct LoadProgress {
  std::uint64_t writes = 0;           // acknowledged writes
  std::uint64_t events = 0;           // of all watches
  std::size_t pending = 0;            // planned writes that have not ended
  std::int64_t watched_revision = 0;  // every watch has reached this revision
  std::int64_t lease_revision = 0;    // of the last event of a Lease object, or 0
  Result<void> check;                 // the first wrong response
};

class FleetLoad {
 public:
  struct Setup {
    const ServerCluster& cluster;
    Recorder& recorder;
    Resources& resources;
    std::size_t clients;
    std::size_t first_member;  // the member of the first client; the next client uses the next one
    std::int64_t revision;     // the watches begin after this revision
  };
  explicit FleetLoad(const Setup& setup);

  // Sends the writes that are due, and handles responses. Waits for at most 20 ms.
  void turn();

  // ---- Other threads may call these functions.

  void set_pace(const Pace& pace);
  // Sets the member to which no client connects. Afterwards, its clients return to it.
  void set_killed_member(std::optional<std::size_t> member);
  [[nodiscard]] LoadProgress progress() const;

 private:
  struct PlannedWrite {
    Instant start;
    Recorder::Step step;
    ResourceKind resource = kLeaseObjects;
  };

  // The connection of one client for one resource. It receives the messages of its watch.
  struct Channel final : client::CallListener {
    void on_message(std::string_view bytes) override { load->note(load->on_events(*this, bytes)); }
    void on_end(const client::CallEnd& /*end*/) override { watches = false; }

    FleetLoad* load = nullptr;
    Resource* resource = nullptr;
    std::size_t client = 0;
    std::size_t member = 0;
    GrpcConnection* connection = nullptr;
    bool watches = false;
    std::int64_t start_revision = 0;  // the watch needs no event up to this revision
  };

  struct Write final : client::CallListener {
    void on_message(std::string_view bytes) override {
      load->note(load->on_response(*this, bytes));
    }
    void on_end(const client::CallEnd& end) override { load->on_call_ended(*this, end); }

    FleetLoad* load = nullptr;
    PlannedWrite plan;
    std::uint32_t object = 0;
    bool acknowledged = false;
  };

  // A resource with its connections.
  struct Target {
    Resource* resource = nullptr;
    std::deque<Channel> channels;
    std::deque<std::uint32_t> idle_objects;  // objects without a write, in the order of their turns
    std::size_t calls = 0;
    bool has_abandoned_write = false;  // such a write can take effect at any time
  };

  void exchange_with_other_threads(Instant now);
  void advance_unused_watches();
  void reconnect(Channel& channel, std::optional<std::size_t> killed_member);
  void recover(Instant now);
  [[nodiscard]] Instant next_start() const;
  void plan_write(Instant start);
  void start_writes(Instant now);
  void send(Write& write);
  Result<void> on_response(Write& write, std::string_view bytes);
  void on_call_ended(Write& write, const client::CallEnd& end);
  void finish(Write& write, WriteOutcome outcome);
  Result<void> on_events(Channel& channel, std::string_view bytes);
  void note(const Result<void>& check);
  [[nodiscard]] static std::int64_t watched_revision(const Channel& channel);
  [[nodiscard]] std::size_t outstanding() const { return writes_.size() - unused_.size(); }

  Setup setup_;
  std::array<Target, kResourceKinds> targets_;
  Pace pace_;
  Instant pace_start_;
  std::uint64_t planned_ = 0;         // since pace_start_
  std::int64_t newest_revision_ = 0;  // of all acknowledged writes
  Instant next_recovery_;
  std::deque<PlannedWrite> backlog_;
  std::deque<Write> writes_;
  std::vector<Write*> unused_;
  std::vector<Write*> to_repeat_;
  LoadProgress progress_;
  // These messages are reused to avoid allocations.
  etcdserverpb::TxnRequest request_ = empty_update();
  std::string request_bytes_;
  etcdserverpb::TxnResponse response_;
  etcdserverpb::WatchResponse events_;
  ClientLoop loop_;

  mutable Mutex mutex_;
  std::optional<Pace> new_pace_ QUORATE_GUARDED_BY(mutex_);
  std::optional<std::size_t> killed_member_ QUORATE_GUARDED_BY(mutex_);
  LoadProgress published_ QUORATE_GUARDED_BY(mutex_);
};

// Returns the request for a watch of all objects, with their previous values.
std::string watch_request(const Resource& resource, std::int64_t start_revision);

}  // namespace quorate::bench
