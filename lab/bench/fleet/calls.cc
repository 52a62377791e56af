#include "lab/bench/fleet/calls.h"

#include <deque>
#include <memory>

#include "env/posix/system.h"

namespace quorate::bench {

void Responses::on_message(std::string_view bytes) {
  if (result_ && on_response_) {
    result_ = on_response_(bytes);
  }
}

void Responses::on_end(const client::CallEnd& end) {
  end_ = end;
  if (result_ && !end.status.ok()) {
    result_ = Error{ErrorCode::kIo, describe(end.status)};
  }
}

Result<void> run_until(const Setting& setting, ClientLoop& loop, const Responses& responses,
                       const std::function<bool()>& is_done) {
  const Instant deadline = env::read_clock() + std::chrono::minutes{30};
  while (responses.result() && !is_done()) {
    QUORATE_RETURN_IF_ERROR(loop.turn(std::chrono::milliseconds{100}));
    if (setting.interrupted->load()) {
      return Error{ErrorCode::kIo, "interrupted"};
    }
    if (env::read_clock() > deadline) {
      return Error{ErrorCode::kIo, "a call has not ended within 30 minutes"};
    }
  }
  return responses.result();
}

Result<void> BlockingClient::connect() {
  if (connection_ == nullptr) {
    const auto connected = loop_.connect(port_);
    QUORATE_RETURN_IF_ERROR(connected);
    connection_ = connected.value();
  }
  return {};
}

Result<void> BlockingClient::call(std::string_view path, const std::string& request,
                                  OnResponse on_response) {
  QUORATE_RETURN_IF_ERROR(connect());
  Responses responses{std::move(on_response)};
  connection_->begin(path, request, false, responses);
  return run_until(setting_, loop_, responses, [&] { return responses.end().has_value(); });
}

Result<void> BlockingClient::call_many(
    std::string_view path, std::size_t count, std::size_t window,
    const std::function<std::string(std::size_t)>& request,
    const std::function<Result<void>(std::size_t, std::string_view)>& on_response,
    Instant deadline) {
  QUORATE_RETURN_IF_ERROR(connect());
  std::deque<std::pair<std::size_t, Responses>> running;
  const auto begin = [&](std::size_t number) {
    running.emplace_back(number, [&on_response, number](std::string_view bytes) {
      return on_response ? on_response(number, bytes) : Result<void>{};
    });
    connection_->begin(path, request(number), false, running.back().second);
  };
  Instant last_success = env::read_clock();
  for (std::size_t next = 0; next < count || !running.empty(); running.pop_front()) {
    while (next < count && running.size() < window) {
      begin(next++);
    }
    const Responses& oldest = running.front().second;
    const std::optional<client::CallEnd>& end = oldest.end();
    auto done = run_until(setting_, loop_, oldest, [&] { return end.has_value(); });
    if (done) {
      last_success = env::read_clock();
      if (last_success >= deadline) {
        count = next;
      }
      continue;
    }
    const bool is_temporary =
        end && (is_refusal(*end) || end->status.code == rpc::Code::kUnavailable);
    if (!is_temporary || !loop_.has(connection_) ||
        env::read_clock() > last_success + std::chrono::minutes{1}) {
      return done;
    }
    QUORATE_RETURN_IF_ERROR(pause(setting_, std::chrono::milliseconds{1}));
    begin(running.front().first);
  }
  return {};
}

}  // namespace quorate::bench
