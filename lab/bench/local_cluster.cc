#include "lab/bench/local_cluster.h"

#include <arpa/inet.h>
#include <linux/magic.h>
#include <sys/socket.h>
#include <sys/statfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <filesystem>
#include <sstream>
#include <utility>

namespace quorate::bench {
namespace {

constexpr Duration kWaitTimeout = std::chrono::seconds{60};
constexpr Duration kLoadTimeout = std::chrono::minutes{60};

bool is_free(std::uint16_t port) {
  const env::Descriptor socket{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(port);
  return socket.number() >= 0 &&
         ::bind(socket.number(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

Error unreadable(const std::string& what, const std::string& answer) {
  return Error{ErrorCode::kIo, "a member answered '" + answer + "' to " + what};
}

}  // namespace

Result<std::vector<std::uint16_t>> choose_ports(std::size_t count) {
  constexpr int kFirst = 20'000;
  constexpr int kPorts = 10'000;
  std::vector<std::uint16_t> free;
  const int start = static_cast<int>(::getpid()) * 19;
  for (int i = 0; i < kPorts && free.size() < count; ++i) {
    const auto port = static_cast<std::uint16_t>(kFirst + (start + i) % kPorts);
    if (is_free(port)) {
      free.push_back(port);
    }
  }
  if (free.size() < count) {
    return Error{ErrorCode::kExhausted,
                 "fewer than " + std::to_string(count) + " ports from 20000 to 29999 are free"};
  }
  return free;
}

Result<std::unique_ptr<TemporaryDirectory>> TemporaryDirectory::make(const std::string& parent) {
  std::string path = parent + "/quorate-bench-XXXXXX";
  if (::mkdtemp(path.data()) == nullptr) {
    return env::refused("make a directory in", parent, errno);
  }
  return std::unique_ptr<TemporaryDirectory>{new TemporaryDirectory{std::move(path)}};
}

TemporaryDirectory::~TemporaryDirectory() {
  std::error_code ignored;
  std::filesystem::remove_all(path_, ignored);
}

bool is_in_memory(const std::string& directory) {
  struct statfs what{};
  return ::statfs(directory.c_str(), &what) == 0 &&
         (what.f_type == TMPFS_MAGIC || std::cmp_equal(what.f_type, RAMFS_MAGIC));
}

Result<std::unique_ptr<LocalCluster>> LocalCluster::make(const LocalClusterSetup& setup) {
  auto directory = TemporaryDirectory::make(setup.parent);
  if (!directory) {
    return directory.error();
  }
  const auto ports = choose_ports(kSize);
  if (!ports) {
    return ports.error();
  }
  Members members;
  for (std::size_t i = 0; i < kSize; ++i) {
    members.set({NodeId{i + 1}, {"127.0.0.1", ports.value()[i]}});
  }
  return std::unique_ptr<LocalCluster>{
      new LocalCluster{setup, std::move(directory.value()), std::move(members)}};
}

Result<void> LocalCluster::start(std::size_t which) {
  const std::string id = std::to_string(which + 1);
  auto child = Child::start(
      {"quorate", "bench-member", "--id", id, "--dir", directory() + "/n" + id, "--members",
       describe(members_), "--quiesce-us", std::to_string(setup_.quiesce_after.count())},
      *setup_.interrupted);
  if (!child) {
    return child.error();
  }
  children_[which] = std::move(child.value());
  return {};
}

Result<void> LocalCluster::start_all() {
  for (std::size_t i = 0; i < kSize; ++i) {
    if (auto started = start(i); !started) {
      return started;
    }
  }
  return {};
}

Result<std::uint64_t> LocalCluster::request_number(std::size_t which, const std::string& request) {
  const auto answer = at(which).ask(request, kWaitTimeout);
  if (!answer) {
    return answer.error();
  }
  std::uint64_t number = 0;
  std::istringstream in{answer.value()};
  in >> number;
  return in ? Result<std::uint64_t>{number}
            : Result<std::uint64_t>{unreadable(request, answer.value())};
}

Result<std::uint64_t> LocalCluster::groups_with_leader() {
  std::uint64_t sum = 0;
  for (std::size_t i = 0; i < kSize; ++i) {
    if (!runs(i)) {
      continue;
    }
    const auto led = groups_led_by(i);
    if (!led) {
      return led.error();
    }
    sum += led.value();
  }
  return sum;
}

Result<void> LocalCluster::create(std::uint64_t first, std::uint64_t count) {
  const std::string request = "create " + std::to_string(first) + " " + std::to_string(count);
  std::array<std::string, kSize> tags;
  for (std::size_t i = 0; i < kSize; ++i) {
    if (runs(i)) {
      tags[i] = at(i).send(request);
    }
  }
  for (std::size_t i = 0; i < kSize; ++i) {
    if (runs(i)) {
      QUORATE_RETURN_IF_ERROR(at(i).await(tags[i], kWaitTimeout));
    }
  }
  return {};
}

Result<std::size_t> LocalCluster::leader() {
  std::vector<Child*> running;
  std::vector<std::size_t> places;
  for (std::size_t i = 0; i < kSize; ++i) {
    if (runs(i)) {
      running.push_back(&at(i));
      places.push_back(i);
    }
  }
  const auto first = Child::first_to_answer(running, "commit 1", kWaitTimeout);
  for (Child* child : running) {
    child->send("cease");
  }
  return first ? Result<std::size_t>{places[first.value()]} : Result<std::size_t>{first.error()};
}

Result<double> LocalCluster::cpu_of_others(std::size_t than) {
  double sum = 0;
  for (std::size_t i = 0; i < kSize; ++i) {
    if (!runs(i) || i == than) {
      continue;
    }
    const auto answer = at(i).ask("usage", kWaitTimeout);
    if (!answer) {
      return answer.error();
    }
    sum += std::strtod(answer.value().c_str(), nullptr);
  }
  return sum;
}

Result<LocalCluster::LoadFigures> LocalCluster::load(const std::string& arguments) {
  constexpr int kTries = 5;
  Result<LoadFigures> done{LoadFigures{}};
  for (int i = 0; i < kTries; ++i) {
    const auto leads = leader();
    if (!leads) {
      return leads.error();
    }
    done = load_once(leads.value(), arguments);
    if (done || setup_.interrupted->load()) {
      return done;
    }
  }
  return done;
}

Result<LocalCluster::LoadFigures> LocalCluster::load_once(std::size_t leader,
                                                          const std::string& arguments) {
  const auto before = cpu_of_others(leader);
  if (!before) {
    return before.error();
  }
  const auto answer = at(leader).ask("load 1 " + arguments, kLoadTimeout);
  if (!answer) {
    return answer.error();
  }
  const auto after = cpu_of_others(leader);
  if (!after) {
    return after.error();
  }
  const auto mine = parse_load_answer(answer.value());
  if (!mine) {
    return mine.error();
  }
  if (mine.value().operations <= 0 || mine.value().elapsed_us <= 0) {
    return unreadable("load", answer.value());
  }
  const double cpu_us = mine.value().cpu_us + after.value() - before.value();
  return LoadFigures{static_cast<std::uint64_t>(mine.value().operations),
                     together({mine.value()}, cpu_us)};
}

}  // namespace quorate::bench
