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
  void set_response_memory(std::shared_ptr<ResponseMemory> memory) { memory_ = std::move(memory); }
  [[nodiscard]] const std::shared_ptr<ResponseMemory>& response_memory() const { return memory_; }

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
  std::shared_ptr<ResponseMemory> memory_ = std::make_shared<ResponseMemory>();
};

}  // namespace quorate::rpc
