// Router: finds the method or the web page for a request's path. It is filled before the server
// starts, and never changed afterwards.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "server/grpc/call.h"
#include "server/grpc/cut_off.h"
#include "server/grpc/port_usage.h"

namespace quorate::rpc {

class Router {
 public:
  // Adds a method. Requires: no method with the same path exists.
  void add(Method method);
  // Wraps each method that was added so far: sets its `begin` to `wrap(method)`.
  void intercept(const std::function<Method::Begin(Method)>& wrap);
  // Adds a page for GET requests with exactly this path.
  void add_page(std::string path, PageHandler handler);

  // The port reports the clients that it cuts off. Thread-safe. Requires: the observer is set
  // before the port opens.
  using OnCutOff = std::function<void(const std::string& client, CutOff why)>;
  void observe_cut_offs(OnCutOff observer) { on_cut_off_ = std::move(observer); }
  void report_cut_off(const std::string& client, CutOff why) const;
  [[nodiscard]] std::uint64_t cut_offs(CutOff why) const {
    return cut_offs_->at(static_cast<std::size_t>(why));
  }
  // The port reports that it is full, at most once a minute. The same requirement applies.
  using OnFullPort = std::function<void(const FullPort&)>;
  void observe_full_port(OnFullPort observer) { on_full_port_ = std::move(observer); }
  void report_full_port(const FullPort& port) const { on_full_port_(port); }
  [[nodiscard]] PortUsage& port_usage() const { return *port_usage_; }
  // Sets the memory that the messages of all methods share.
  void set_message_memory(std::shared_ptr<MessageMemory> memory) { memory_ = std::move(memory); }
  [[nodiscard]] const std::shared_ptr<MessageMemory>& message_memory() const { return memory_; }

  // These functions return null if the path is unknown.
  [[nodiscard]] const Method* find(std::string_view path) const;
  [[nodiscard]] const PageHandler* find_page(std::string_view path) const;
  // Returns all methods, sorted by path.
  [[nodiscard]] const std::map<std::string, Method, std::less<>>& methods() const {
    return methods_;
  }

 private:
  std::map<std::string, Method, std::less<>> methods_;
  std::map<std::string, PageHandler, std::less<>> pages_;
  using CutOffCounts = std::array<MethodCounts::AtomicCount, kCutOffs.size()>;
  std::shared_ptr<CutOffCounts> cut_offs_ = std::make_shared<CutOffCounts>();
  OnCutOff on_cut_off_;
  OnFullPort on_full_port_ = [](const FullPort& /*port*/) {};
  std::shared_ptr<PortUsage> port_usage_ = std::make_shared<PortUsage>();
  std::shared_ptr<MessageMemory> memory_ = std::make_shared<MessageMemory>();
};

}  // namespace quorate::rpc
