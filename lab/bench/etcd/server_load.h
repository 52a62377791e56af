// Measures puts and reads of random keys. There are several connections, and several calls on each.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "lab/bench/bench.h"
#include "lab/bench/figures.h"
#include "lab/bench/fleet/client_loop.h"
#include "quorate/time.h"

namespace quorate::bench {

inline constexpr std::size_t kValueBytes = 256;

struct ServerLoad {
  std::uint32_t connections = 1;
  std::uint32_t streams = 1;              // concurrent calls on each connection
  std::uint32_t puts_of_a_hundred = 100;  // percentage of puts; the other calls read one key
  bool linearizable = true;               // whether the reads are linearizable
  bool at_follower = false;               // whether the client is connected to a follower
  std::uint32_t keys = 100'000;           // the keys are key_of(0) to key_of(keys - 1)
  Duration length = std::chrono::seconds{3};
  // The number of calls that start per second. Each latency then begins at the planned start of the
  // call. 0: a new call starts when another one has ended.
  double rate = 0;
};

struct ServerLoadDone {
  std::uint64_t puts = 0;
  std::uint64_t reads = 0;
  double elapsed_us = 0;
  Latencies latencies;
};

// Sends the load to this port. Returns an error if a call fails or finds no value.
Result<ServerLoadDone> run_server_load(const Setting& setting, const ClientPort& port,
                                       const ServerLoad& load);

// Returns the key with this number: `k` and fifteen digits.
std::string key_of(std::uint64_t number);

// Writes the keys key_of(0) to key_of(keys - 1), a hundred in each transaction. Returns the number
// of transactions, by which the revision grows.
Result<std::uint64_t> fill(const Setting& setting, const ClientPort& port, std::uint64_t keys);

// A client that reads all keys, page after page. It reads all pages at the revision of the first
// one, so that the list is consistent.
struct ListLoad {
  std::uint32_t keys = 100'000;  // the number of keys that the list must have
  std::uint32_t in_page = 500;
  bool linearizable = true;
  // The minimum duration. The client finishes the list that it is reading at this time.
  Duration length = std::chrono::seconds{3};
};

struct ListLoadDone {
  std::uint64_t pages = 0;
  double elapsed_us = 0;
  Latencies latencies;  // the latency of each page
};

Result<ListLoadDone> run_list_load(const Setting& setting, const ClientPort& port,
                                   const ListLoad& load);

}  // namespace quorate::bench
