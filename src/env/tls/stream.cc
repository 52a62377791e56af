#include "env/tls/stream.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <optional>
#include <utility>
#include "env/handshake_memory.h"

namespace quorate::tls {
namespace {

constexpr std::size_t kMaxRecord = std::size_t{16} << 10U;  // plain text in a TLS record
// The memory of the unfinished incoming handshakes of a port. It suffices for a thousand usual
// ones.
constexpr std::size_t kMaxHandshakeMemory = std::size_t{128} << 20U;
constexpr char kHandshakeRecord = 0x16;  // the first byte of each TLS connection
// The other side may change its keys (KeyUpdate of TLS 1.3) this often, and once more for each
// kBytesPerKeyUpdate of plain text. A change is expensive, and real programs need it very rarely.
constexpr std::uint64_t kFreeKeyUpdates = 4;
constexpr std::uint64_t kBytesPerKeyUpdate = std::uint64_t{1} << 20U;
// A browser or curl shows this text if the user has written http:// instead of https://.
constexpr std::string_view kAnswerWithoutTls =
    "HTTP/1.0 400 Bad Request\r\nContent-Length: 55\r\nConnection: close\r\n\r\n"
    "This port requires TLS; use https:// for this address.\n";

// Returns the reason of the latest failure in plain words.
std::string explain_failure(SSL* connection) {
  std::string why = take_openssl_error();
  if (SSL_get_verify_mode(connection) == SSL_VERIFY_NONE) {
    return why;  // OpenSSL has ignored all problems of the certificate
  }
  const auto result = static_cast<int>(SSL_get_verify_result(connection));
  switch (result) {
    case X509_V_OK:
      return why;
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
      return "this process does not trust the CA that has signed its certificate";
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return "its certificate does not contain the name or address that was used";
    default:
      return std::string{"its certificate is invalid: "} + X509_verify_cert_error_string(result);
  }
}

// Returns whether a connection begins with TLS, or nullopt if more bytes are needed to decide. The
// first byte is not enough, because a member without TLS begins with the checksum of a frame
// (transport/frame.h). But the eleventh byte of its first frame is always 0, and that of TLS is 3.
std::optional<bool> begins_with_tls(std::string_view bytes) {
  constexpr std::size_t kVersion = 10;  // the position of the version in a client's first message
  if (bytes.front() != kHandshakeRecord) {
    return false;
  }
  return bytes.size() > kVersion ? std::optional{bytes[kVersion] == 3} : std::nullopt;
}

// Frees the certificates that the client has sent but that aren't part of its verified chain. No CA
// vouches for their size. Requires: the session is new, so that no other connection uses it.
void drop_unused_certificates(SSL& connection) {
  STACK_OF(X509)* const sent = SSL_get_peer_cert_chain(&connection);
  STACK_OF(X509)* const verified = SSL_get0_verified_chain(&connection);
  for (int i = sk_X509_num(sent) - 1; i >= 0; --i) {
    if (sk_X509_find(verified, sk_X509_value(sent, i)) < 0) {  // compares the pointers
      X509_free(sk_X509_delete(sent, i));
    }
  }
}

// Removes the session from OpenSSL's cache if the client has sent unusually large certificates.
// Parsed certificates can need ten times their size, so such sessions could fill the memory.
void forget_large_session(SSL& connection) {
  constexpr int kMaxChain = 6 << 10;
  const X509* const own = SSL_get0_peer_certificate(&connection);
  const STACK_OF(X509)* const cas = SSL_get_peer_cert_chain(&connection);
  int bytes = own != nullptr ? i2d_X509(own, nullptr) : 0;
  for (int i = 0; i < sk_X509_num(cas); ++i) {
    bytes += i2d_X509(sk_X509_value(cas, i), nullptr);
  }
  if (bytes > kMaxChain) {
    SSL_CTX_remove_session(SSL_get_SSL_CTX(&connection), SSL_get0_session(&connection));
  }
}

// Verifies the client's certificate again if the client has resumed a session. OpenSSL does not do
// this, although the certificate or one of its CAs may have expired since the first handshake.
Result<void> verify_resumed_session(SSL& connection) {
  X509* const certificate = SSL_get0_peer_certificate(&connection);
  if (SSL_session_reused(&connection) == 0 || certificate == nullptr) {
    return {};
  }
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> chain{X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free};
  X509_STORE* const trusted = SSL_CTX_get_cert_store(SSL_get_SSL_CTX(&connection));
  if (!chain || X509_STORE_CTX_init(chain.get(), trusted, certificate,
                                    SSL_get_peer_cert_chain(&connection)) != 1) {
    return invalid("cannot verify its certificate: " + take_openssl_error());
  }
  X509_VERIFY_PARAM_set1(X509_STORE_CTX_get0_param(chain.get()), SSL_get0_param(&connection));
  if (X509_verify_cert(chain.get()) != 1) {
    return invalid(std::string{"its certificate is invalid: "} +
                   X509_verify_cert_error_string(X509_STORE_CTX_get_error(chain.get())));
  }
  return {};
}

// Returns the name that the certificate of a server must contain. For a UNIX socket, this is the
// name of its file without a port, as in etcd: `localhost` for `/run/localhost:2379`.
std::string server_name(const env::Address& server) {
  if (!server.is_path()) {
    return server.host;
  }
  const std::string file = server.host.substr(server.host.rfind('/') + 1);
  const auto with_port = env::Address::parse(file);
  return with_port ? with_port.value().host : file;
}

}  // namespace

// ---- The port

TlsPortOptions::Offload offload_to(env::Worker& worker, env::Executor& loop) {
  return [&worker, &loop](std::function<void()> work, std::function<void()> done) {
    worker.run([&loop, work = std::move(work), done = std::move(done)] {
      work();
      loop.post(done);
    });
  };
}

env::StreamLayer TlsPort::layer(bool permits_plain_text) {
  const std::shared_ptr<TlsPort> self = shared_from_this();
  return {[self, permits_plain_text](std::unique_ptr<env::Stream> below) {
            return std::make_unique<TlsStream>(self, std::move(below), permits_plain_text);
          },
          [self, permits_plain_text](std::unique_ptr<env::Stream> below, const env::Address& to) {
            return self->connect(std::move(below), to, permits_plain_text);
          }};
}

std::unique_ptr<env::Stream> TlsPort::connect(std::unique_ptr<env::Stream> below,
                                              const env::Address& to, bool permits_plain_text) {
  if (without_tls_.erase(describe(to)) > 0) {
    return below;
  }
  return std::make_unique<TlsStream>(shared_from_this(), std::move(below), permits_plain_text, to);
}

void TlsPort::replace(std::shared_ptr<const Credentials> credentials) {
  credentials_ = std::move(credentials);
  const std::vector<TlsStream*> all{streams_.begin(), streams_.end()};
  for (TlsStream* stream : all) {
    if (streams_.contains(stream)) {  // the end of one connection can end others
      stream->check_again();
    }
  }
}

// Closes the oldest unfinished handshakes, except that of `receiver`, until the others fit.
void TlsPort::limit_handshakes(const TlsStream& receiver) {
  std::size_t memory = 0;
  for (const TlsStream* each : handshakes_) {
    memory += each->handshake_memory();
  }
  while (memory > kMaxHandshakeMemory) {
    TlsStream* const oldest = handshakes_.at(handshakes_.front() == &receiver ? 1 : 0);
    memory -= oldest->handshake_memory();
    remove_handshake(*oldest);
    const std::string why = "too many clients have not completed their TLS handshake";
    report_rejection(oldest->peer(), why);
    oldest->fail(why);
  }
}

void TlsPort::offload(const std::string& peer, WaitingStep step) {
  const std::string address = env::without_port(peer);
  std::list<WaitingStep>& steps = steps_[address];
  steps.push_back(std::move(step));
  if (steps.size() == 1) {
    offload_next(address);
  }
}

void TlsPort::offload_next(const std::string& address) {
  std::list<WaitingStep>& steps = steps_[address];
  while (!steps.empty() && *steps.front().stream == nullptr) {
    steps.pop_front();
  }
  if (steps.empty()) {
    steps_.erase(address);
    return;
  }
  options_.offload(std::move(steps.front().work), [self = shared_from_this(), address] {
    const WaitingStep step = std::move(self->steps_[address].front());
    self->steps_[address].pop_front();
    self->offload_next(address);
    if (*step.stream != nullptr) {
      step.done(**step.stream);
    }
  });
}

void TlsPort::report_rejection(const std::string& peer, const std::string& why) const {
  if (options_.on_rejection) {
    options_.on_rejection(peer, why);
  }
}

env::StreamLayer layer_of(const std::shared_ptr<const Credentials>& credentials,
                          bool permits_plain_text) {
  return credentials
             ? std::make_shared<TlsPort>(credentials, TlsPortOptions{})->layer(permits_plain_text)
             : env::StreamLayer{};
}

// ---- OpenSSL's input and output

// The state of OpenSSL. During a step of the handshake, only the thread of the step uses it.
struct TlsStream::Session {
  struct Deleter {
    void operator()(SSL* connection) const {
      SSL_set_shutdown(connection, SSL_SENT_SHUTDOWN);  // otherwise, OpenSSL forgets the session
      SSL_free(connection);
    }
  };

  explicit Session(std::shared_ptr<const Credentials> used, bool is_client)
      : credentials(std::move(used)),
        ssl(is_client ? credentials->connect() : credentials->accept()) {
    BIO* const bio = BIO_new(memory_methods());
    BIO_set_data(bio, this);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl.get(), bio, bio);
    SSL_set_app_data(ssl.get(), this);
    SSL_set_verify(ssl.get(), SSL_get_verify_mode(ssl.get()), check_certificate);
    SSL_set_msg_callback(ssl.get(), count_message);
    if (is_client) {
      SSL_set_connect_state(ssl.get());
    } else {
      SSL_set_accept_state(ssl.get());
    }
  }

  // Checks whether these credentials accept the certificate of the other side.
  [[nodiscard]] Result<void> check(const Credentials& current) const {
    // For a resumed session, OpenSSL has only the chain that the client sent in the first
    // handshake.
    return current.check(*ssl, SSL_get0_peer_certificate(ssl.get()),
                         SSL_session_reused(ssl.get()) != 0 ? SSL_get_peer_cert_chain(ssl.get())
                                                            : SSL_get0_verified_chain(ssl.get()));
  }

  [[nodiscard]] bool has_too_many_key_updates() const {
    return key_updates > kFreeKeyUpdates + decrypted_bytes / kBytesPerKeyUpdate;
  }

  static int check_certificate(int is_valid, X509_STORE_CTX* chain);
  static void count_message(int is_sent, int version, int type, const void* bytes, std::size_t size,
                            SSL* connection, void* unused);
  static const BIO_METHOD* memory_methods();
  static int read_memory(BIO* bio, char* into, int size);
  static int write_memory(BIO* bio, const char* from, int size);

  const std::shared_ptr<const Credentials> credentials;
  const std::unique_ptr<SSL, Deleter> ssl;
  std::string step_input;        // for the next step of the handshake
  std::string_view received;     // bytes that OpenSSL has not read yet
  std::vector<Bytes> encrypted;  // output of OpenSSL
  std::string refusal;           // why check_certificate() has refused the other side
  // These counters include only received data.
  std::size_t hello_bytes = 0;
  std::uint64_t key_updates = 0;
  std::uint64_t decrypted_bytes = 0;
};

// Counts the received key updates and the size of the ClientHello. OpenSSL calls this function for
// each record and each message of the TLS protocol.
void TlsStream::Session::count_message(int is_sent, int /*version*/, int type, const void* bytes,
                                       std::size_t size, SSL* connection, void* /*unused*/) {
  auto& session = *static_cast<Session*>(SSL_get_app_data(connection));
  if (is_sent != 0 || type != SSL3_RT_HANDSHAKE || size == 0) {
    return;
  }
  const unsigned char message = *static_cast<const unsigned char*>(bytes);
  if (message == SSL3_MT_KEY_UPDATE) {
    ++session.key_updates;
  } else if (message == SSL3_MT_CLIENT_HELLO) {
    session.hello_bytes = std::max(session.hello_bytes, size);
  }
}

// Calls Credentials::check() during the handshake, so that OpenSSL tells the other side that its
// certificate is refused. OpenSSL calls this function for each certificate of the chain.
int TlsStream::Session::check_certificate(int is_valid, X509_STORE_CTX* chain) {
  if (is_valid == 0 || X509_STORE_CTX_get_error_depth(chain) > 0) {
    return is_valid;
  }
  const auto* const connection =
      static_cast<SSL*>(X509_STORE_CTX_get_ex_data(chain, SSL_get_ex_data_X509_STORE_CTX_idx()));
  auto& session = *static_cast<Session*>(SSL_get_app_data(connection));
  const auto allowed = session.credentials->check(*session.ssl, X509_STORE_CTX_get0_cert(chain),
                                                  X509_STORE_CTX_get0_chain(chain));
  if (allowed) {
    return 1;
  }
  // Operators and etcd's tests search the log for these words.
  session.refusal =
      SSL_is_server(connection) != 0 ? "client certificate authentication failed: " : "";
  session.refusal += allowed.error().message;
  X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_REJECTED);
  return 0;
}

const BIO_METHOD* TlsStream::Session::memory_methods() {
  static const BIO_METHOD* const kMethods = [] {
    BIO_METHOD* methods = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "stream");
    BIO_meth_set_read(methods, read_memory);
    BIO_meth_set_write(methods, write_memory);
    // NOLINTNEXTLINE(google-runtime-int): OpenSSL's type
    BIO_meth_set_ctrl(methods, [](BIO* /*bio*/, int what, long /*number*/, void* /*more*/) {
      return what == BIO_CTRL_FLUSH ? 1L : 0L;
    });
    return methods;
  }();
  return kMethods;
}

int TlsStream::Session::read_memory(BIO* bio, char* into, int size) {
  auto& session = *static_cast<Session*>(BIO_get_data(bio));
  std::string_view& received = session.received;
  BIO_clear_retry_flags(bio);
  if (received.empty() || session.has_too_many_key_updates()) {
    BIO_set_retry_read(bio);
    return -1;
  }
  const std::size_t count = received.copy(into, static_cast<std::size_t>(size));
  received.remove_prefix(count);
  return static_cast<int>(count);
}

int TlsStream::Session::write_memory(BIO* bio, const char* from, int size) {
  BIO_clear_retry_flags(bio);
  static_cast<Session*>(BIO_get_data(bio))
      ->encrypted.push_back(Bytes::copy_of({from, static_cast<std::size_t>(size)}));
  return size;
}

// ---- Begin and end

TlsStream::TlsStream(std::shared_ptr<TlsPort> port, std::unique_ptr<env::Stream> below,
                     bool permits_plain_text, const env::Address& to)
    : port_(std::move(port)),
      below_(std::move(below)),
      permits_plain_text_(permits_plain_text),
      host_(server_name(to)),
      address_(describe(to)),
      self_(std::make_shared<TlsStream*>(this)) {
  port_->streams_.insert(this);
  below_->listen(*this);
}

TlsStream::~TlsStream() {
  *self_ = nullptr;
  port_->streams_.erase(this);
  port_->remove_handshake(*this);
  if (state_ == TlsState::kOpen) {
    // Tells the other side that it has received all data.
    SSL_shutdown(session_->ssl.get());
    flush();
  }
  ERR_clear_error();
}

std::string TlsStream::user() const {
  return state_ == TlsState::kOpen ? session_->credentials->user_of(*session_->ssl) : std::string{};
}

std::size_t TlsStream::handshake_memory() const {
  if (session_ == nullptr) {
    return 0;
  }
  return state_ == TlsState::kOpen ? env::kept_handshake_memory(session_->hello_bytes)
                                   : env::handshake_memory(handshake_bytes_);
}

void TlsStream::want(bool more) {
  wants_input_ = more;
  if (!is_in_handshake_step_) {
    below_->want(more);
  }
}

void TlsStream::check_again() {
  if (state_ != TlsState::kOpen) {
    return;
  }
  if (const auto allowed = session_->check(*port_->credentials_); !allowed) {
    port_->report_rejection(peer(), allowed.error().message);
    fail("the TLS connection to " + peer() + " was closed: " + allowed.error().message);
  }
}

// ---- Handshake

// What OpenSSL did with the bytes that had arrived.
struct TlsStream::HandshakeStep {
  bool done = false;
  std::string error;
  std::string rest;  // the bytes after the handshake

  void run(Session& session, const std::string& client) {
    const std::string input = std::exchange(session.step_input, {});
    session.received = input;
    ERR_clear_error();
    const int result = SSL_do_handshake(session.ssl.get());
    done = result == 1;
    if (SSL_get_error(session.ssl.get(), result) == SSL_ERROR_SSL) {
      error = session.refusal.empty() ? explain_failure(session.ssl.get()) : session.refusal;
      ERR_clear_error();
    } else if (done && !client.empty()) {
      if (SSL_session_reused(session.ssl.get()) == 0) {
        drop_unused_certificates(*session.ssl);
      }
      forget_large_session(*session.ssl);
      auto allowed = verify_resumed_session(*session.ssl);
      if (allowed) {
        allowed = session.credentials->check_client_address(*session.ssl, client);
      }
      error = allowed ? "" : allowed.error().message;
    }
    rest = std::exchange(session.received, {});
  }
};

void TlsStream::begin_session() {
  session_ = std::make_shared<Session>(port_->credentials_, is_client());
  if (!is_client()) {
    port_->add_handshake(*this);
    return;
  }
  SSL* const ssl = session_->ssl.get();
  X509_VERIFY_PARAM* const expected = SSL_get0_param(ssl);
  // Like Go's clients, this ignores the common name.
  X509_VERIFY_PARAM_set_hostflags(expected, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
  if (X509_VERIFY_PARAM_set1_ip_asc(expected, host_.c_str()) != 1) {
    ERR_clear_error();
    SSL_set1_host(ssl, host_.c_str());
    SSL_set_tlsext_host_name(ssl, host_.c_str());
  }
}

// Passes the received bytes to OpenSSL. This takes about a millisecond, so it runs on another
// thread if the port has one for it. Meanwhile, the stream reads nothing.
void TlsStream::continue_handshake() {
  if (session_ == nullptr) {
    begin_session();
  }
  is_in_handshake_step_ = true;
  const auto step = std::make_shared<HandshakeStep>();
  session_->step_input = std::exchange(input_, {});
  // A queued step must not keep the session of a closed connection, because clients can reset
  // connections faster than the thread completes steps.
  auto work = [weak_session = std::weak_ptr{session_}, step,
               client = is_client() ? std::string{} : peer()] {
    if (const std::shared_ptr<Session> session = weak_session.lock()) {
      step->run(*session, client);
    }
  };
  if (!port_->options_.offload) {
    work();
    on_step(*step);
    return;
  }
  below_->want(false);
  port_->offload(peer(),
                 {self_, std::move(work), [step](TlsStream& self) { self.on_step(*step); }});
}

void TlsStream::on_step(const HandshakeStep& step) {
  is_in_handshake_step_ = false;
  if (state_ != TlsState::kHandshake) {
    return;  // the connection was closed during this step
  }
  below_->want(wants_input_);
  flush();
  input_.insert(0, step.rest);
  if (!step.error.empty()) {
    reject(step.error);
  } else if (step.done) {
    on_established();
  } else if (!input_.empty()) {
    continue_handshake();
  }
}

void TlsStream::on_established() {
  // The credentials may have been replaced since the handshake began, and the handshake of a
  // resumed session checks no certificate.
  if (const auto allowed = session_->check(*port_->credentials_); !allowed) {
    reject(allowed.error().message);
    return;
  }
  state_ = TlsState::kOpen;
  port_->remove_handshake(*this);
  encrypt(std::exchange(early_, {}));
  flush();
  const auto self = self_;
  if (is_client()) {
    events_->opened();
  }
  if (*self != nullptr && state_ == TlsState::kOpen && !input_.empty()) {
    read(std::exchange(input_, {}));
  }
}

void TlsStream::use_plain_text() {
  state_ = TlsState::kPlainText;
  port_->remove_handshake(*this);
  if (port_->options_.on_plain_text) {
    port_->options_.on_plain_text(peer());
  }
  below_->send(std::exchange(early_, {}));
  events_->received(std::exchange(input_, {}));
}

void TlsStream::reject(const std::string& why) {
  if (is_client() && below_->unsent() == 0) {
    fail("the TLS connection to " + peer() + " failed: " + why);
    return;
  }
  if (is_client()) {
    // The connection stays open until drained(), so that the server receives OpenSSL's alert.
    state_ = TlsState::kRejected;
    failure_ = why;
    return;
  }
  port_->report_rejection(peer(), why);
  if (!peer_uses_tls_) {
    const Bytes answer = Bytes::copy_of(kAnswerWithoutTls);
    below_->send({&answer, 1});
  } else if (SSL_is_init_finished(session_->ssl.get()) != 0) {  // otherwise OpenSSL sends an alert
    SSL_shutdown(session_->ssl.get());
    flush();
  }
  state_ = TlsState::kRejected;
  failure_ = why;
}

// ---- Sending

void TlsStream::send(std::span<const Bytes> parts) {
  for (const Bytes& part : parts) {
    sent_ += part.size();
  }
  if (state_ == TlsState::kOpen) {
    encrypt(parts);
    flush();
  } else if (state_ == TlsState::kPlainText) {
    below_->send(parts);
  } else if (state_ == TlsState::kHandshake) {
    early_.insert(early_.end(), parts.begin(), parts.end());
  }
}

// Small parts share a record, because each record costs 22 bytes and a call of OpenSSL.
void TlsStream::encrypt(std::span<const Bytes> parts) {
  std::string record;
  std::size_t written = 0;
  const auto write = [&](std::string_view text) {
    if (!text.empty()) {
      SSL_write_ex(session_->ssl.get(), text.data(), text.size(), &written);
    }
  };
  for (const Bytes& part : parts) {
    if (parts.size() == 1 || part.size() > kMaxRecord / 2) {
      write(std::exchange(record, {}));
      write(part.text());
      continue;
    }
    record += part.text();
    if (record.size() > kMaxRecord / 2) {
      write(std::exchange(record, {}));
    }
  }
  write(record);
}

void TlsStream::flush() {
  if (!session_->encrypted.empty()) {
    below_->send(session_->encrypted);
    session_->encrypted.clear();
  }
}

// Returns at most the size of the plain text that was passed to send(), although the stream below
// counts the larger size of the encrypted data.
std::size_t TlsStream::unsent() const { return std::min(sent_, below_->unsent()); }

void TlsStream::drained() {
  sent_ = 0;
  if (state_ == TlsState::kOpen || state_ == TlsState::kPlainText) {
    events_->drained();
  } else if (state_ == TlsState::kRejected && is_client()) {
    fail("the TLS connection to " + peer() + " failed: " + failure_);
  }
}

// ---- Receiving

void TlsStream::received(std::string_view bytes) {
  if (state_ == TlsState::kOpen) {
    read(bytes);
    return;
  }
  if (state_ == TlsState::kPlainText) {
    events_->received(bytes);
    return;
  }
  if (state_ != TlsState::kHandshake) {
    return;
  }
  input_ += bytes;
  handshake_bytes_ += bytes.size();
  port_->limit_handshakes(*this);
  peer_uses_tls_ = session_ != nullptr ? peer_uses_tls_ : input_.front() == kHandshakeRecord;
  if (session_ == nullptr && permits_plain_text_) {
    const auto uses_tls = begins_with_tls(input_);
    if (!uses_tls) {
      return;
    }
    if (!*uses_tls) {
      use_plain_text();
      return;
    }
  }
  if (!is_in_handshake_step_) {
    continue_handshake();
  }
}

// Decrypts all received bytes, and delivers them together, because the receiver may stop reading
// after each delivery.
void TlsStream::read(std::string_view bytes) {
  SSL* const ssl = session_->ssl.get();
  session_->received = bytes;
  // The beginning of the first record may have arrived earlier.
  const std::size_t room = bytes.size() + kMaxRecord + 1;
  const auto plain = std::make_unique_for_overwrite<char[]>(room);
  std::size_t filled = 0;
  if (ERR_peek_error() != 0) {  // clearing an empty queue costs as much as a small record
    ERR_clear_error();
  }
  // OpenSSL does not read ahead, so it has returned all complete records when no input is left.
  int error = SSL_ERROR_NONE;
  while (error == SSL_ERROR_NONE && !session_->received.empty()) {
    std::size_t count = 0;
    if (SSL_read_ex(ssl, plain.get() + filled, room - filled, &count) == 1) {
      filled += count;
      session_->decrypted_bytes += count;
    } else {
      error = SSL_get_error(ssl, 0);
    }
  }
  const std::string why = error == SSL_ERROR_SSL ? explain_failure(ssl) : std::string{};
  session_->received = {};
  flush();  // OpenSSL answers some messages itself
  const auto self = self_;
  if (filled > 0) {
    events_->received({plain.get(), filled});
  }
  if (*self == nullptr) {
    return;
  }
  if (error == SSL_ERROR_SSL) {
    fail("the TLS connection to " + peer() + " failed: " + why);
  } else if (session_->has_too_many_key_updates()) {
    const std::string reason = "it changes its TLS keys too often";
    port_->report_rejection(peer(), reason);
    fail("the TLS connection to " + peer() + " was closed: " + reason);
  } else if (error == SSL_ERROR_ZERO_RETURN && !events_->half_closed() && *self != nullptr) {
    fail(peer() + " closed the connection");
  }
}

bool TlsStream::half_closed() {
  return state_ == TlsState::kPlainText
             ? events_->half_closed()
             : state_ == TlsState::kOpen &&
                   SSL_get_shutdown(session_->ssl.get()) == SSL_RECEIVED_SHUTDOWN;
}

void TlsStream::closed(const Error& why) {
  const TlsState before = std::exchange(state_, TlsState::kClosed);
  if (before == TlsState::kClosed) {
    return;
  }
  if (before == TlsState::kHandshake && session_ != nullptr && is_client() && permits_plain_text_) {
    port_->without_tls_.insert(address_);  // a member without TLS closes such a connection
  }
  const std::string during =
      before == TlsState::kRejected    ? "the TLS connection to " + peer() + " failed: " + failure_
      : before == TlsState::kHandshake ? why.message + " (during the TLS handshake)"
                                       : why.message;
  events_->closed(Error{why.code, during});
}

void TlsStream::fail(const std::string& why) {
  state_ = TlsState::kClosed;
  events_->closed(Error{ErrorCode::kIo, why});
}

}  // namespace quorate::tls
