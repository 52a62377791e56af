#include "server/http/session_fixture_test.h"

#include <algorithm>
#include <cstring>

namespace quorate::http::testing {
namespace {

std::string text_of(const std::uint8_t* data, std::size_t size) {
  return {reinterpret_cast<const char*>(data), size};
}

}  // namespace

Http2Client::Http2Client(World& world, std::size_t piece, std::uint32_t window)
    : server_(world, piece) {
  nghttp2_session_callbacks* callbacks = nullptr;
  nghttp2_session_callbacks_new(&callbacks);
  nghttp2_session_callbacks_set_on_header_callback(
      callbacks, [](nghttp2_session*, const nghttp2_frame* frame, const std::uint8_t* name,
                    std::size_t name_size, const std::uint8_t* value, std::size_t value_size,
                    std::uint8_t, void* user) {
        auto& self = *static_cast<Http2Client*>(user);
        self.heard_[frame->hd.stream_id].fields[text_of(name, name_size)] =
            text_of(value, value_size);
        return 0;
      });
  nghttp2_session_callbacks_set_on_data_chunk_recv_callback(
      callbacks, [](nghttp2_session* session, std::uint8_t, std::int32_t id,
                    const std::uint8_t* data, std::size_t size, void* user) {
        auto& self = *static_cast<Http2Client*>(user);
        self.heard_[id].body += text_of(data, size);
        if (self.reads) {
          nghttp2_session_consume(session, id, size);
        } else {
          self.unread_[id] += size;
        }
        return 0;
      });
  nghttp2_session_callbacks_set_on_frame_recv_callback(
      callbacks, [](nghttp2_session*, const nghttp2_frame* frame, void* user) {
        auto& self = *static_cast<Http2Client*>(user);
        if (frame->hd.type == NGHTTP2_GOAWAY) {
          self.goaways.emplace_back(frame->goaway.last_stream_id, frame->goaway.error_code);
          self.goaway_text = text_of(frame->goaway.opaque_data, frame->goaway.opaque_data_len);
        }
        if ((frame->hd.type == NGHTTP2_HEADERS || frame->hd.type == NGHTTP2_DATA) &&
            (frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0) {
          self.heard_[frame->hd.stream_id].ended = true;
        }
        return 0;
      });
  nghttp2_session_callbacks_set_on_stream_close_callback(
      callbacks, [](nghttp2_session*, std::int32_t id, std::uint32_t error, void* user) {
        Heard& heard = static_cast<Http2Client*>(user)->heard_[id];
        heard.closed = true;
        heard.error = error;
        return 0;
      });
  nghttp2_option* option = nullptr;
  nghttp2_option_new(&option);
  nghttp2_option_set_no_auto_window_update(option, 1);
  nghttp2_session_client_new2(&handle_, callbacks, this, option);
  nghttp2_option_del(option);
  nghttp2_session_callbacks_del(callbacks);
  const nghttp2_settings_entry settings{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, window};
  nghttp2_submit_settings(handle_, NGHTTP2_FLAG_NONE, &settings, 1);
  nghttp2_session_set_local_window_size(handle_, NGHTTP2_FLAG_NONE, 0, 1 << 30);
}

ssize_t Http2Client::read_body(nghttp2_session* /*session*/, std::int32_t id, std::uint8_t* buffer,
                               std::size_t length, std::uint32_t* flags,
                               nghttp2_data_source* /*source*/, void* user) {
  Body& body = static_cast<Http2Client*>(user)->bodies_[id];
  const std::size_t part = std::min(length, body.left.size());
  std::memcpy(buffer, body.left.data(), part);
  body.left.erase(0, part);
  if (body.left.empty() && body.all) {
    *flags |= NGHTTP2_DATA_FLAG_EOF;
  } else if (part == 0) {
    return NGHTTP2_ERR_DEFERRED;
  }
  return static_cast<ssize_t>(part);
}

std::int32_t Http2Client::request(const Headers& head, const std::string& body, bool all) {
  std::vector<nghttp2_nv> values;
  for (std::size_t i = 0; i < head.size(); ++i) {
    values.push_back({reinterpret_cast<std::uint8_t*>(const_cast<char*>(head.name(i).data())),
                      reinterpret_cast<std::uint8_t*>(const_cast<char*>(head.value(i).data())),
                      head.name(i).size(), head.value(i).size(), NGHTTP2_NV_FLAG_NONE});
  }
  nghttp2_data_provider provider{};
  provider.read_callback = read_body;
  const std::int32_t id =
      nghttp2_submit_request(handle_, nullptr, values.data(), values.size(), &provider, nullptr);
  bodies_[id] = {body, all};
  return id;
}

std::int32_t Http2Client::call(const std::string& path, const std::vector<std::string>& messages,
                               const Headers& more, bool all) {
  Headers head{{":method", "POST"}, {":scheme", "http"},
               {":path", path},     {":authority", "localhost"},
               {"te", "trailers"},  {"content-type", "application/grpc"}};
  for (std::size_t i = 0; i < more.size(); ++i) {
    head.add(more.name(i), more.value(i));
  }
  std::string body;
  for (const std::string& message : messages) {
    body += framed(message);
  }
  return request(head, body, all);
}

void Http2Client::say(std::int32_t id, const std::string& bytes, bool all) {
  Body& body = bodies_[id];
  body.left += bytes;
  body.all = all;
  nghttp2_session_resume_data(handle_, id);
}

void Http2Client::cancel(std::int32_t id) {
  nghttp2_submit_rst_stream(handle_, NGHTTP2_FLAG_NONE, id, NGHTTP2_CANCEL);
}

void Http2Client::ping() { nghttp2_submit_ping(handle_, NGHTTP2_FLAG_NONE, nullptr); }

bool Http2Client::speak() {
  bool said = false;
  const std::uint8_t* data = nullptr;
  for (ssize_t size = 0; (size = nghttp2_session_mem_send(handle_, &data)) > 0;) {
    server_.give(text_of(data, static_cast<std::size_t>(size)));
    said = true;
  }
  return said;
}

void Http2Client::exchange() {
  for (bool moved = true; moved;) {
    moved = speak();
    const std::string answer = server_.collect();
    if (!answer.empty()) {
      nghttp2_session_mem_recv(handle_, reinterpret_cast<const std::uint8_t*>(answer.data()),
                               answer.size());
      moved = true;
    }
  }
}

void Http2Client::consume() {
  for (auto& [id, size] : unread_) {
    nghttp2_session_consume(handle_, id, std::exchange(size, 0));
  }
}

}  // namespace quorate::http::testing
