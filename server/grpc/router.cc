#include "server/grpc/router.h"

#include <utility>

#include "base/assert.h"

namespace quorate::rpc {

void Router::add(Method method) {
  QUORATE_ASSERT(method.begin != nullptr);
  std::string path{method.path};
  const bool is_new = methods_.emplace(std::move(path), std::move(method)).second;
  QUORATE_ASSERT(is_new);
}

void Router::add_page(std::string path, PageHandler handler) {
  const bool is_new = pages_.emplace(std::move(path), std::move(handler)).second;
  QUORATE_ASSERT(is_new);
}

void Router::intercept(const std::function<Method::Begin(Method)>& wrap) {
  for (auto& [path, method] : methods_) {
    method.begin = wrap(method);
  }
}

const Method* Router::find(std::string_view path) const {
  const auto found = methods_.find(path);
  return found == methods_.end() ? nullptr : &found->second;
}

const PageHandler* Router::find_page(std::string_view path) const {
  const auto found = pages_.find(path);
  return found == pages_.end() ? nullptr : &found->second;
}

void Router::report_cut_off(const std::string& client, CutOff why) const {
  MethodCounts::add(cut_offs_->at(static_cast<std::size_t>(why)), 1);
  if (on_cut_off_) {
    on_cut_off_(client, why);
  }
}

}  // namespace quorate::rpc
