#include "lab/sim/server/simulated_connection.h"

#include <algorithm>
#include <utility>
#include <variant>

#include "base/assert.h"
#include "server/api/client_errors.h"
#include "server/grpc/typed_handlers.h"

namespace quorate::storesim {
namespace {

constexpr Duration kWayBack = std::chrono::microseconds{200};
constexpr std::size_t kMuch = std::size_t{64} << 20U;

}  // namespace

// Delivers the answers of all actors after a moment, in the order in which they were sent.
struct SimulatedExchange::Later final : rpc::ReplyMailbox {
  Later(simenv::World& its_world, const rpc::Router& router)
      : ReplyMailbox(router.message_memory()), world(its_world) {}
  void put(rpc::ReplyTask task) override {
    world.after(kWayBack, [task = std::move(task)] { rpc::deliver(task); });
  }
  simenv::World& world;
};

SimulatedExchange::SimulatedExchange(simenv::World& world, const rpc::Router& router,
                                     const std::string& token, ExchangeCallbacks callbacks)
    : world_(world),
      callbacks_(std::move(callbacks)),
      post_(std::make_shared<Later>(world, router)) {
  metadata_.token = token;
  line_->receiver = this;
  line_->backlog = std::make_shared<rpc::SendBacklog>(kMuch, post_->memory());
  line_->memory = &post_->memory();
}

SimulatedExchange::~SimulatedExchange() { cancel(); }

// Reports the call to the statistics of the method, as the HTTP server does.
void SimulatedExchange::begin(const rpc::Method& method) {
  method_ = method.path;
  line_->owner = {world_.random().below(3), world_.random().below(8)};
  metadata_.needs_leader = method.server_streams && world_.random().one_in(3);
  rpc::MethodCounts::add(method.counts->started, 1);
  on_end([this, counts = method.counts, began = world_.now()](rpc::Code code) {
    counts->ended(code);
    for (const auto& observer : counts->observers) {
      observer(world_.now() - began, code);
    }
  });
  handler_ = method.begin(*this);
}

void SimulatedExchange::send_message(const google::protobuf::MessageLite& message) {
  if (handler_ != nullptr) {
    handler_->on_message(rpc::encode(message).text());
  }
}

void SimulatedExchange::half_close() {
  if (handler_ != nullptr) {
    handler_->on_half_close();
  }
}

void SimulatedExchange::cancel() { end(rpc::Code::kCancelled); }

void SimulatedExchange::end(rpc::Code code) {
  for (const auto& callback : std::exchange(on_end_, {})) {
    callback(code);
  }
  has_ended_ = true;
  line_->end();
  held_.clear();
  line_->set_unsent(0);
  stall_timer_.reset();
  handler_.reset();
}

bool SimulatedExchange::is_answered() const {
  return has_ended() || std::ranges::any_of(held_, [](const auto& part) {
           return !std::holds_alternative<rpc::Message>(part);
         });
}

void SimulatedExchange::stall(bool stalls) {
  stalls_ = stalls;
  has_room_ = !stalls || !world_.random().one_in(3);
  while (!stalls_ && !held_.empty()) {
    const rpc::ReplyPart part = std::move(held_.front());
    held_.pop_front();
    on_message(part);
  }
  count_unsent();
  post_->put({line_, [] {}});  // resumes the senders
}

void SimulatedExchange::count_unsent() {
  std::size_t bytes = 0;
  for (const rpc::ReplyPart& part : held_) {
    const auto* message = std::get_if<rpc::Message>(&part);
    bytes += message != nullptr ? message->bytes.size() : 0;
  }
  line_->set_unsent(bytes);
  line_->backlog->set_unsent(has_room_ ? bytes : kMuch);
}

void SimulatedExchange::set_stall_timer() {
  stall_timer_ = std::make_shared<bool>();
  world_.after(line_->check_interval(), [this, alive = std::weak_ptr{stall_timer_}] {
    if (!alive.expired()) {
      check_progress();
    }
  });
}

// The client of a stalled call loses its unread messages, and learns of the end when it reads
// again.
void SimulatedExchange::check_progress() {
  const auto progress = line_->check_progress();
  if (progress == rpc::ReplyChannel::Progress::kReading) {
    set_stall_timer();
  } else if (progress == rpc::ReplyChannel::Progress::kStalled) {
    line_->end();
    held_.clear();
    on_reply(rpc::stalled_client());
  }
}

void SimulatedExchange::on_reply(rpc::ReplyPart part) {
  if (const auto* message = std::get_if<rpc::Message>(&part)) {
    QUORATE_ASSERT(message->permit || !post_->memory().is_large(message->bytes.size()),
                   std::string{method_} + " sends a large message without a permit");
    if (message->permit) {
      line_->begin_sending(message->permit);
    }
  }
  if (stalls_) {
    held_.push_back(std::move(part));
    count_unsent();
  } else {
    on_message(part);
  }
}

void SimulatedExchange::on_message(const rpc::ReplyPart& part) {
  if (const auto* message = std::get_if<rpc::Message>(&part)) {
    callbacks_.message(message->bytes.text());
    return;
  }
  const ExchangeCallbacks callbacks = callbacks_;  // the callback may destroy this object
  rpc::Status status;
  if (const auto* page = std::get_if<rpc::Page>(&part)) {
    callbacks.message(std::to_string(page->status) + " " + page->body);
  } else {
    status = std::get<rpc::Status>(part);
  }
  end(status.code);
  callbacks.finished(status);
}

SimulatedConnection::~SimulatedConnection() {
  for (const auto& each : open_) {
    if (const auto exchange = each.lock()) {
      exchange->cancel();
    }
  }
}

std::shared_ptr<Exchange> SimulatedConnection::call(std::string_view path, const std::string& token,
                                                    ExchangeCallbacks callbacks) {
  while (!open_.empty() && (open_.front().expired() || open_.front().lock()->has_ended())) {
    open_.pop_front();
  }
  const rpc::Method* method = router_.find(path);
  QUORATE_ASSERT(method != nullptr);
  callbacks.finished = [on_overload = on_overload_, path = std::string{path},
                        finished = std::move(callbacks.finished)](const rpc::Status& status) {
    if (status == server::status_of(server::fault::kTooManyRequests)) {
      on_overload(path);
    }
    finished(status);
  };
  auto exchange = std::make_shared<SimulatedExchange>(world_, router_, token, std::move(callbacks));
  open_.push_back(exchange);
  exchange->begin(*method);
  return exchange;
}

std::shared_ptr<Exchange> SimulatedConnection::get_page(const rpc::PageRequest& request,
                                                        ExchangeCallbacks callbacks) {
  const rpc::PageHandler* page = router_.find_page(request.path);
  QUORATE_ASSERT(page != nullptr);
  auto exchange = std::make_shared<SimulatedExchange>(world_, router_, "", std::move(callbacks));
  open_.push_back(exchange);
  (*page)(request, exchange->reply());
  return exchange;
}

void SimulatedConnection::drain(std::function<void()> drained) {
  drained_ = std::make_shared<std::function<void()>>(std::move(drained));
  wait_for_calls(world_.now() + http::HttpOptions{}.drain_deadline);
}

void SimulatedConnection::wait_for_calls(Instant deadline) {
  const auto running = std::ranges::count_if(
      open_, [](const auto& each) { return !each.expired() && !each.lock()->is_answered(); });
  if (running == 0 || world_.now() >= deadline) {
    unanswered_ += static_cast<std::size_t>(running);
    (*drained_)();
    return;
  }
  world_.after(std::chrono::milliseconds{2}, [this, deadline, alive = std::weak_ptr{drained_}] {
    if (!alive.expired()) {
      wait_for_calls(deadline);
    }
  });
}

}  // namespace quorate::storesim
