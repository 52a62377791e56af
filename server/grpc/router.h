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

namespace quorate::rpc {

class Router {
 public:
  // Adds a method. Requires: no method with the same path exists.
  void add(Method method);
  // Wraps each method that was added so far: sets its `begin` to `wrap(method)`.
  void intercept(const std::function<Method::Begin(Method)>& wrap);
  // Adds a page for GET requests with exactly this path.
  void add_page(std::string path, PageHandler handler);

  // Sets the memory that the responses of all methods share.
  // The port reports the clients that it cuts off. Thread-safe. Requires: the observer is set
  // before the port opens.
  using OnCutOff = std::function<void(const std::string& client, CutOff why)>;
  void observe_cut_offs(OnCutOff observer) { on_cut_off_ = std::move(observer); }
  void report_cut_off(const std::string& client, CutOff why) const;
  [[nodiscard]] std::uint64_t cut_offs(CutOff why) const {
    return cut_offs_->at(static_cast<std::size_t>(why));
  }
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
  std::shared_ptr<MessageMemory> memory_ = std::make_shared<MessageMemory>();
};

}  // namespace quorate::rpc
