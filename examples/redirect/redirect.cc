// A replicated counter behind the program's own RPC server, here a line protocol on Asio. The same
// three steps work with gRPC or brpc:
//
//   1. Each member stores the address of its RPC server in Member::data.
//   2. A member that does not lead redirects the client to the leader's RPC address.
//   3. Future::on() moves each completion from Quorate's threads to the thread of the RPC server.
//
//     redirect DIRECTORY ADDRESS [--new] MEMBER,RPC_ADDRESS...
//
// A client sends a line with an amount. The answer is `ok TOTAL`, `redirect RPC_ADDRESS`, or the
// outcome. After `refused` or `failed`, the client can safely send the request again.
#include <quorate/typed.h>

// Asio 1.22 does not detect the coroutines of clang.
#define ASIO_HAS_CO_AWAIT 1
#define ASIO_HAS_STD_COROUTINE 1
#include <asio.hpp>
#include <iostream>

using asio::use_awaitable;
using asio::ip::tcp;

struct Add {
  std::int64_t amount;
};
struct Counter {
  using Commands = quorate::Commands<Add>;
  std::int64_t total = 0;
  std::int64_t apply(Add add) { return total += add.amount; }
};

class Server {
 public:
  Server(asio::io_context& io, quorate::Replicated<Counter> counter)
      : io_(io), counter_(std::move(counter)) {}

  asio::awaitable<void> accept(tcp::acceptor listener) {
    for (;;) {
      tcp::socket client = co_await listener.async_accept(use_awaitable);
      asio::co_spawn(io_, serve(std::move(client)), asio::detached);
    }
  }

 private:
  // Answers the requests of a client. Ends with an exception when the client disconnects.
  asio::awaitable<void> serve(tcp::socket client) {
    for (std::string input;;) {
      const std::size_t size = co_await asio::async_read_until(
          client, asio::dynamic_buffer(input, 1024), '\n', use_awaitable);
      const std::string reply = co_await add(std::stoll(input.substr(0, size))) + "\n";
      input.erase(0, size);
      co_await asio::async_write(client, asio::buffer(reply), use_awaitable);
    }
  }

  asio::awaitable<std::string> add(std::int64_t amount) {
    const auto total = co_await on_io_thread(counter_.propose(Add{amount}));
    if (total) {
      co_return "ok " + std::to_string(*total);
    }
    const quorate::Outcome& outcome = total.outcome;
    if (outcome.refusal == quorate::Refusal::kNotLeader) {
      const auto status = co_await on_io_thread(counter_.group().status());
      for (const quorate::Member& member : status->members) {
        if (member.id == outcome.leader) {
          co_return "redirect " + member.data;
        }
      }
    }
    co_return describe(outcome);
  }

  // Wraps a Future for Asio's coroutines, which can await only Asio's own types. A program with
  // callbacks needs only `future.on(scheduler).then(callback)`.
  template <class T>
  asio::awaitable<T> on_io_thread(quorate::Future<T> future) {
    const quorate::Scheduler scheduler = [&io = io_](auto task) {
      asio::post(io, std::move(task));
    };
    return asio::async_initiate<decltype(use_awaitable), void(T)>(
        [](auto resume, quorate::Future<T> moved) { moved.then(std::move(resume)); }, use_awaitable,
        future.on(scheduler));
  }

  asio::io_context& io_;
  quorate::Replicated<Counter> counter_;
};

// Splits each `MEMBER,RPC_ADDRESS`. Returns the RPC address of this node.
std::string split_addresses(quorate::NodeOptions& options) {
  std::string own;
  for (quorate::Member& member : options.members) {
    const std::size_t comma = member.address.find(',');
    member.data = member.address.substr(comma + 1);
    member.address = member.address.substr(0, comma);
    own = member.address == options.address ? member.data : own;
  }
  return own;
}

int main(int argc, char** argv) try {
  auto options = quorate::options_from_arguments(argc, argv);
  if (!options) {
    throw std::runtime_error{"usage: redirect DIRECTORY ADDRESS [--new] MEMBER,RPC_ADDRESS..."};
  }
  options->forward = false;  // a follower refuses commands, and names the leader
  const std::string own = split_addresses(options.value());

  asio::io_context io;  // must exist longer than the node, which posts completions to it
  const auto counter = quorate::open<Counter>(options);
  if (!counter) {
    throw std::runtime_error{counter.error().message};
  }
  Server server{io, counter.value()};
  const std::size_t colon = own.rfind(':');
  const auto endpoints = tcp::resolver{io}.resolve(own.substr(0, colon), own.substr(colon + 1));
  asio::co_spawn(io, server.accept({io, endpoints.begin()->endpoint()}), asio::detached);
  std::cout << "listening at " << own << std::endl;
  io.run();
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
