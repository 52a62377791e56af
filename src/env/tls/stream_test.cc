#include "env/tls/stream.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <fstream>
#include <optional>

#include "env/tls/certificates.h"
#include "env/tls/memory_stream_test.h"

namespace quorate::tls {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class TlsStreamTest : public ::testing::Test {
 protected:
  TlsStreamTest()
      : folder_(std::filesystem::path{::testing::TempDir()} /
                ("tls-" + std::to_string(::getpid()))) {
    std::filesystem::create_directory(folder_);
    ca_ = create_ca("test CA", 10).value();
    write("ca.pem", ca_.certificate);
    issue("server", {.common_name = "m1", .hosts = {"m1.example", "10.0.0.1"}});
    issue("client", {.common_name = "alice"});
    server_ = {.certificate = path("server.pem"), .key = path("server.key")};
    client_ = {.trusted_ca = path("ca.pem")};
  }
  ~TlsStreamTest() override { std::filesystem::remove_all(folder_); }

  [[nodiscard]] std::string path(const std::string& name) const { return folder_ / name; }
  void write(const std::string& name, const std::string& text) const {
    std::ofstream{path(name)} << text;
    ::chmod(path(name).c_str(), 0600);
  }
  void issue(const std::string& name, const CertificateRequest& request) const {
    const KeyPair made = create_certificate(ca_, request).value();
    write(name + ".pem", made.certificate);
    write(name + ".key", made.key);
  }
  [[nodiscard]] std::string load_error(const TlsOptions& options) const {
    const auto loaded = Credentials::load(options);
    return loaded ? "" : loaded.error().message;
  }

  std::unique_ptr<env::Stream> accept(std::unique_ptr<env::Stream> below) {
    port_ = std::make_shared<TlsPort>(
        Credentials::load(server_).value(),
        TlsPortOptions{.on_rejection = [this](const std::string& /*peer*/,
                                              const std::string& why) { rejection_ = why; },
                       .offload = offload_});
    return port_->layer(permits_plain_text_).accept(std::move(below));
  }
  // Connects both ends, and delivers bytes until no more are sent.
  void connect(const std::string& host = "m1.example") {
    auto below = std::make_unique<MemoryStream>();
    server_end_ = below.get();
    at_server_.hold(accept(std::move(below)));
    below = std::make_unique<MemoryStream>();
    client_end_ = below.get();
    at_client_.hold(
        layer_of(Credentials::load(client_).value()).connect(std::move(below), {host, 1}));
    client_end_->events().opened();
    deliver();
  }
  // Passes `piece` bytes at a time.
  void deliver(std::size_t piece = 1000) {
    bool any = true;
    while (any) {
      any = at_server_.stream && deliver(*client_end_, at_server_, *server_end_, piece);
      any = at_server_.stream && (deliver(*server_end_, at_client_, *client_end_, piece) || any);
    }
    client_end_->events().drained();
  }
  static bool deliver(MemoryStream& from, const End& receiver, const MemoryStream& to,
                      std::size_t piece) {
    const std::string bytes = std::exchange(from.sent, {});
    for (std::size_t at = 0; at < bytes.size() && receiver.stream; at += piece) {
      to.events().received(std::string_view{bytes}.substr(at, piece));
    }
    return !bytes.empty();
  }

  const std::filesystem::path folder_;
  KeyPair ca_;
  TlsOptions server_;
  TlsOptions client_;
  MemoryStream* server_end_ = nullptr;
  MemoryStream* client_end_ = nullptr;
  End at_server_;
  End at_client_;
  std::string rejection_;
  std::shared_ptr<TlsPort> port_;
  bool permits_plain_text_ = false;
  decltype(TlsPortOptions::offload) offload_;
};

TEST_F(TlsStreamTest, BothSidesReceiveWhatTheOtherOneSends) {
  connect();
  EXPECT_TRUE(at_client_.is_open);
  const std::string large(300'000, 'x');
  at_client_.send("question");
  at_server_.send(large);
  EXPECT_THAT(server_end_->sent, Not(HasSubstr("xxxx"))) << "it is not encrypted";
  deliver();
  EXPECT_EQ(at_server_.text, "question");
  EXPECT_EQ(at_client_.text, large);
}

TEST_F(TlsStreamTest, BytesCanArriveOneByOne) {
  connect();
  at_client_.send("question");
  deliver(1);
  EXPECT_EQ(at_server_.text, "question");
}

TEST_F(TlsStreamTest, AStreamCanBeDestroyedWhileItDelivers) {
  connect();
  at_server_.closes_on_receipt = true;
  at_client_.send("question");
  deliver();
  EXPECT_EQ(at_server_.text, "question");
}

TEST_F(TlsStreamTest, AClientRefusesAServerWithAnotherName) {
  connect("m2.example");
  EXPECT_FALSE(at_client_.is_open);
  EXPECT_THAT(at_client_.end, AllOf(HasSubstr("peer:1"), HasSubstr("does not contain the name")));
}

TEST_F(TlsStreamTest, TheNameCanBeAnAddress) {
  connect("10.0.0.1");
  EXPECT_TRUE(at_client_.is_open);
}

TEST_F(TlsStreamTest, AClientRefusesAServerOfAnotherCa) {
  write("other.pem", create_ca("other CA", 10).value().certificate);
  client_.trusted_ca = path("other.pem");
  connect();
  EXPECT_THAT(at_client_.end, HasSubstr("does not trust the CA"));
  EXPECT_THAT(rejection_, HasSubstr("does not trust the CA"));
}

TEST_F(TlsStreamTest, AServerCanRequireACertificate) {
  server_.trusted_ca = path("ca.pem");
  server_.requires_client_certificate = true;
  connect();
  EXPECT_THAT(rejection_, HasSubstr("has sent no certificate"));
  EXPECT_THAT(at_client_.end, HasSubstr("requires a certificate"));
  EXPECT_EQ(at_server_.text, "");

  client_.certificate = path("client.pem");
  client_.key = path("client.key");
  connect();
  at_client_.send("question");
  deliver();
  EXPECT_EQ(at_server_.text, "question");
}

TEST_F(TlsStreamTest, OnlyAllowedNamesCanConnect) {
  server_.trusted_ca = path("ca.pem");
  server_.requires_client_certificate = true;
  server_.allowed_common_names = {"bob"};
  client_.certificate = path("client.pem");
  client_.key = path("client.key");
  connect();
  at_client_.send("question");
  deliver();
  EXPECT_EQ(at_server_.text, "");
  EXPECT_THAT(rejection_, AllOf(HasSubstr("'alice'"), HasSubstr("none of the allowed names")));
  EXPECT_THAT(at_client_.end, HasSubstr("it refuses the certificate of this process"));
}

TEST_F(TlsStreamTest, ACertificateNamesTheUser) {
  server_.trusted_ca = path("ca.pem");
  server_.requires_client_certificate = server_.names_users = true;
  client_.certificate = path("client.pem");
  client_.key = path("client.key");
  connect();
  EXPECT_EQ(at_server_.stream->user(), "alice");
  EXPECT_EQ(at_client_.stream->user(), "");
}

TEST_F(TlsStreamTest, NewCredentialsCloseOnlyTheConnectionsThatTheyRefuse) {
  server_.trusted_ca = path("ca.pem");
  server_.requires_client_certificate = true;
  client_.certificate = path("client.pem");
  client_.key = path("client.key");
  connect();
  port_->replace(Credentials::load(server_).value());
  EXPECT_EQ(at_server_.end, "");
  server_.allowed_common_names = {"bob"};
  port_->replace(Credentials::load(server_).value());
  EXPECT_THAT(at_server_.end, HasSubstr("none of the allowed names"));
}

TEST_F(TlsStreamTest, HandshakesCanRunOnAnotherThread) {
  std::deque<std::function<void()>> tasks;
  offload_ = [&tasks](const auto& work, const auto& done) {
    tasks.push_back([work, done] {
      work();
      done();
    });
  };
  connect();
  EXPECT_FALSE(at_client_.is_open);
  while (!tasks.empty()) {
    std::exchange(tasks.front(), {})();
    tasks.pop_front();
    deliver();
  }
  EXPECT_TRUE(at_client_.is_open);

  connect();
  at_server_.stream.reset();
  tasks.front()();
}

TEST_F(TlsStreamTest, AQueuedHandshakeStepDoesNotKeepTheSessionOfAClosedConnection) {
  std::function<void()> queued;
  offload_ = [&queued](const auto& work, const auto& /*done*/) { queued = work; };
  connect();
  // Each session holds a reference to the credentials with which it began.
  const auto credentials = Credentials::load(server_).value();
  port_->replace(credentials);
  const auto references = credentials.use_count();
  auto below = std::make_unique<MemoryStream>();
  MemoryStream& end = *below;
  at_server_.hold(port_->layer().accept(std::move(below)));
  end.events().received("\x16\3\1");
  EXPECT_EQ(credentials.use_count(), references + 1);
  at_server_.stream.reset();
  EXPECT_EQ(credentials.use_count(), references);
  queued();
}

TEST_F(TlsStreamTest, AnOrdinaryHandshakeHoldsMemoryOnlyUntilItIsComplete) {
  auto below = std::make_unique<MemoryStream>();
  MemoryStream& end = *below;
  at_server_.hold(accept(std::move(below)));
  EXPECT_EQ(at_server_.stream->handshake_memory(), 0U);
  end.events().received("\x16\3\1");
  EXPECT_GT(at_server_.stream->handshake_memory(), 50'000U);
  connect();
  EXPECT_EQ(at_server_.stream->handshake_memory(), 0U);
}

TEST_F(TlsStreamTest, PlainTextIsRejected) {
  auto below = std::make_unique<MemoryStream>();
  MemoryStream& end = *below;
  at_server_.hold(accept(std::move(below)));
  end.events().received("GET / HTTP/1.1\r\n\r\n");
  EXPECT_THAT(rejection_, HasSubstr("use https://"));
  EXPECT_THAT(end.sent, HasSubstr("400 Bad Request"));
}

// A running cluster changes to TLS one member after another.
TEST_F(TlsStreamTest, APortCanPermitPlainText) {
  permits_plain_text_ = true;
  connect();
  EXPECT_TRUE(at_client_.is_open);
  auto below = std::make_unique<MemoryStream>();
  MemoryStream& end = *below;
  at_server_.hold(accept(std::move(below)));
  at_server_.text.clear();
  at_server_.send("early");
  end.events().received("GET ");
  end.events().received("/");
  EXPECT_EQ(at_server_.text, "GET /");
  at_server_.send(" late");
  EXPECT_EQ(end.sent, "early late");
}

TEST_F(TlsStreamTest, AfterAFailedHandshakeTheNextConnectionUsesNoTls) {
  const auto port = std::make_shared<TlsPort>(Credentials::load(client_).value(), TlsPortOptions{});
  const env::Address member{"m1.example", 1};
  for (const bool uses_tls : {true, false, true}) {
    auto below = std::make_unique<MemoryStream>();
    MemoryStream& end = *below;
    at_client_.hold(port->layer(true).connect(std::move(below), member));
    end.events().opened();
    EXPECT_EQ(at_client_.is_open, !uses_tls);
    end.events().closed(Error{ErrorCode::kIo, "it closed the connection"});
    at_client_.is_open = false;
  }
}

TEST_F(TlsStreamTest, AReportExplainsWhyAConnectionFails) {
  write("other.pem", create_ca("other CA", 10).value().certificate);
  const auto good = examine_certificate(path("server.pem"), path("ca.pem"), "10.0.0.1");
  EXPECT_THAT(good.value().text, AllOf(HasSubstr("'m1'"), HasSubstr("DNS:m1.example")));
  EXPECT_THAT(good.value().problems, IsEmpty());
  const auto bad = examine_certificate(path("server.pem"), path("other.pem"), "m3");
  EXPECT_THAT(bad.value().problems,
              ElementsAre(HasSubstr("no CA in"), HasSubstr("m3 is not in it")));
}

TEST_F(TlsStreamTest, ErrorsInFilesNameTheFileAndTheRemedy) {
  TlsOptions options = server_;
  options.certificate = path("missing.pem");
  EXPECT_THAT(load_error(options), AllOf(HasSubstr("missing.pem"), HasSubstr("No such file")));
  options = server_;
  options.key = path("client.key");
  EXPECT_THAT(load_error(options), HasSubstr("is not the private key of the certificate"));
  issue("old", {.common_name = "m1", .days = -1});
  options = {.certificate = path("old.pem"), .key = path("old.key")};
  EXPECT_THAT(load_error(options), AllOf(HasSubstr("has expired"), HasSubstr("clock")));
  options = {.cipher_suites = {"TLS_ROT13"}};
  EXPECT_THAT(load_error(options), HasSubstr("'TLS_ROT13' is not a cipher suite"));
}

}  // namespace
}  // namespace quorate::tls
