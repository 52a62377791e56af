// Watch: the recorder's watch of all keys.
//
// etcd serves a watch that has fallen behind with scans that block its writes. So the recorder
// reads the responses even while it cannot use them yet, and the watch keeps them in a temporary
// file.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>

#include "server/tools/backup/snapshot_file.h"
#include "server/tools/grpc_client/cluster_client.h"

namespace quorate::backup {

// A response of the watch, or its end, with the time of its arrival.
struct WatchMessage {
  client::CallEvent event;
  Time time;
};

class Watch {
 public:
  // Asks for the changes after the revision. The responses arrive in `queue`.
  Watch(client::ClusterClient& client, const std::shared_ptr<client::CallEventQueue>& queue,
        std::int64_t after, env::Files& files, const std::string& folder);
  ~Watch() { client_.cancel(call_); }
  Watch(const Watch&) = delete;
  Watch& operator=(const Watch&) = delete;

  Result<void> postpone(WatchMessage message);
  [[nodiscard]] bool has_postponed() const { return !postponed_.empty() || end_; }
  // Returns the oldest postponed message. Requires: has_postponed().
  Result<WatchMessage> take_postponed();
  // Forgets the postponed responses if the end of the watch has followed them.
  void discard_if_ended();

 private:
  struct Response {
    Time time;
    std::uint64_t offset = 0;
    std::size_t size = 0;
  };

  client::ClusterClient& client_;
  client::CallId call_;
  env::Files& files_;
  const std::string path_;
  std::unique_ptr<TemporaryFile> file_;
  std::deque<Response> postponed_;
  std::optional<WatchMessage> end_;
};

}  // namespace quorate::backup
