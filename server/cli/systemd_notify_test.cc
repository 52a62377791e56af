#include "server/cli/run_server.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <string>

namespace quorate::server {
namespace {

using ::testing::HasSubstr;

// Receives the notifications in place of systemd.
class Manager {
 public:
  explicit Manager(const std::string& name) {
    sockaddr_un at{};
    at.sun_family = AF_UNIX;
    name.copy(at.sun_path, sizeof at.sun_path);
    at.sun_path[0] = name.front() == '@' ? '\0' : name.front();
    const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + name.size());
    EXPECT_EQ(::bind(socket_, reinterpret_cast<const sockaddr*>(&at), size), 0) << name;
  }
  ~Manager() { ::close(socket_); }
  Manager(const Manager&) = delete;
  Manager& operator=(const Manager&) = delete;

  [[nodiscard]] std::string heard() const {
    std::array<char, 100> text{};
    const ssize_t size = ::recv(socket_, text.data(), text.size(), MSG_DONTWAIT);
    return size < 0 ? "nothing" : std::string{text.data(), static_cast<std::size_t>(size)};
  }

 private:
  int socket_ = ::socket(AF_UNIX, SOCK_DGRAM, 0);
};

TEST(ServeNotify, SendsToAPathOrAnAbstractAddress) {
  const std::string name = "quorate_notify_" + std::to_string(::getpid());
  for (const std::string& socket : {::testing::TempDir() + name, "@" + name}) {
    const Manager manager{socket};
    EXPECT_TRUE(notify(socket, "READY=1").has_value());
    EXPECT_EQ(manager.heard(), "READY=1");
    ::unlink(socket.c_str());
  }
}

TEST(ServeNotify, ReturnsTheReasonForAFailure) {
  EXPECT_TRUE(notify("", "READY=1").has_value()) << "systemd expects no notification";
  EXPECT_THAT(notify("/nowhere/notify", "READY=1").error().message, HasSubstr("No such file"));
  EXPECT_THAT(notify("relative", "READY=1").error().message, HasSubstr("not the path of a socket"));
  EXPECT_THAT(notify("/" + std::string(200, 'x'), "READY=1").error().message,
              HasSubstr("not the path of a socket"));
}

}  // namespace
}  // namespace quorate::server
