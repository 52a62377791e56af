#include "server/http/http_router.h"

#include <arpa/inet.h>
#include <strings.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "base/assert.h"
#include "env/address.h"
#include "server/http/grpc_call.h"
#include "server/http/grpc_headers.h"

namespace quorate::http {
namespace {

// The only page that supports HEAD requests, as in etcd.
constexpr std::string_view kMetrics = "/metrics";
// This page needs the JSON gateway, so it is missing at ports that serve only pages.
constexpr std::string_view kConsole = "/console";

std::string_view host_of(const Headers& request) {
  return request.find("host") ? request.get("host") : request.get(":authority");
}

// Returns the host of the request without its port, and without the brackets of an IPv6 address.
std::string host_name_of(const Headers& request) {
  const std::string_view host = host_of(request);
  if (host.starts_with('[') && host.ends_with(']')) {
    return std::string{host.substr(1, host.size() - 2)};
  }
  const auto with_port = env::Address::parse(host);
  return with_port ? with_port.value().host : std::string{host};
}

bool is_ip_address(const std::string& host) {
  in6_addr address{};
  return ::inet_pton(AF_INET, host.c_str(), &address) == 1 ||
         ::inet_pton(AF_INET6, host.c_str(), &address) == 1;
}

// Returns whether the list contains this host name or origin, or `*`.
bool list_permits(const std::vector<std::string>& list, const std::string& name) {
  return std::ranges::any_of(list, [&name](const std::string& each) {
    return each == "*" || ::strcasecmp(each.c_str(), name.c_str()) == 0;
  });
}

// Returns whether the request comes from a web page that may not call this server. A browser would
// hide the response from such a page, but the call would still take effect (cross-site request
// forgery).
bool has_forbidden_origin(const Headers& request, const HttpOptions& options) {
  const std::string origin{request.get("origin")};
  return !origin.empty() && !list_permits(options.allow_origins, origin) &&
         !origin.ends_with(fmt::format("://{}", host_of(request)));
}

void show_page(Exchange& exchange, const HttpOptions& options, const rpc::Page& page,
               const Headers& more) {
  Headers fields = more;
  fields.add("content-type", page.content_type);
  if (page.content_type.starts_with("text/html")) {
    // Prevents clickjacking. The rule must be in a header, because browsers ignore it in <meta>.
    fields.add("content-security-policy", "frame-ancestors 'none'");
  }
  add_cors(fields, options, exchange.request());
  fields.add("content-length", std::to_string(page.body.size()));
  exchange.respond(page.status, fields);
  if (exchange.request().get(":method") != "HEAD") {
    exchange.write(rpc::Message{Bytes::copy_of(page.body)});
  }
  exchange.finish({});
}

rpc::Page short_page(int status, std::string_view text) {
  return {status, "text/plain; charset=utf-8", std::string{text}};
}

// A request for a page. The page's handler may answer from another actor.
class OpenPage final : public Receiver, private rpc::ReplyReceiver {
 public:
  OpenPage(const CallContext& call_context, Exchange& exchange)
      : call_context_(call_context), exchange_(exchange) {
    channel_->receiver = this;
  }
  ~OpenPage() override { channel_->end(); }

  [[nodiscard]] rpc::Reply reply(rpc::RequestTicket ticket) const {
    return {channel_, call_context_.mailbox, std::move(ticket)};
  }
  void received(std::string_view /*bytes*/) override {}
  void ended() override {}
  void lost() override { channel_->end(); }

 private:
  void on_reply(rpc::ReplyPart part) override {
    const auto* page = std::get_if<rpc::Page>(&part);
    QUORATE_ASSERT(page != nullptr);
    channel_->end();
    show_page(exchange_, call_context_.options, *page, {});
  }

  const CallContext& call_context_;
  Exchange& exchange_;
  std::shared_ptr<rpc::ReplyChannel> channel_ = std::make_shared<rpc::ReplyChannel>();
};

}  // namespace

std::unique_ptr<Receiver> HttpRouter::begin(Exchange& exchange) {
  const Headers& request = exchange.request();
  const std::string_view target = request.get(":path");
  const bool serves_grpc = serves_ == Serves::kEverything || serves_ == Serves::kGrpc;
  if (serves_grpc && exchange.has_trailers() && is_grpc(request)) {
    return begin_grpc(call_context_, exchange, router_.find(target));
  }
  if (serves_ == Serves::kGrpc) {
    answer(
        exchange,
        short_page(404, "This port serves only gRPC. Use a URL of --listen-client-http-urls.\n"));
    return nullptr;
  }
  const std::string_view path = target.substr(0, target.find('?'));
  if (!permits_host(request, path)) {
    answer(exchange, short_page(421,
                                "This server does not accept requests for this host name. Use "
                                "https://, or add the name to --host-whitelist.\n"));
    return nullptr;
  }
  if (request.get(":method") == "OPTIONS") {
    // Browsers send OPTIONS to find out what they may call (CORS).
    answer(exchange, short_page(200, ""));
    return nullptr;
  }
  if (serves_ != Serves::kPages && call_context_.options.json && Gateway::has_prefix(path)) {
    return begin_json(exchange, path);
  }
  return begin_page(exchange, path);
}

// Returns whether the request may use its host name (HttpOptions::allowed_hosts). With TLS, the
// browser has already compared this name with the certificate.
bool HttpRouter::permits_host(const Headers& request, std::string_view path) const {
  const HttpOptions& options = call_context_.options;
  if (requires_tls_) {
    return true;
  }
  if (!options.allowed_hosts.empty()) {
    return list_permits(options.allowed_hosts, host_name_of(request));
  }
  const std::string origin{request.get("origin")};
  const bool is_from_unlisted_page =
      !origin.empty() && !list_permits(options.allow_origins, origin);
  if (!is_from_unlisted_page && path != kConsole) {
    return true;
  }
  const std::string host = host_name_of(request);
  return host == "localhost" || is_ip_address(host) || list_permits(options.advertised_hosts, host);
}

std::unique_ptr<Receiver> HttpRouter::begin_json(Exchange& exchange, std::string_view path) {
  const auto refuse = [&](const rpc::Status& status) {
    answer(exchange, {web_status_of(status.code), "application/json", error_json(status)});
  };
  const Route* route = gateway_.find(path);
  const std::string_view timeout = exchange.request().get("grpc-timeout");
  if (route == nullptr) {
    answer(exchange, short_page(404, "Not Found\n"));
  } else if (exchange.request().get(":method") != "POST") {
    answer(exchange, short_page(405, "Method Not Allowed\n"), {{"allow", "POST"}});
  } else if (has_forbidden_origin(exchange.request(), call_context_.options)) {
    refuse({rpc::Code::kPermissionDenied,
            "this server accepts no calls from the origin of this web page; add it to --cors"});
  } else if (route->method == nullptr) {
    refuse(
        {rpc::Code::kUnimplemented, fmt::format("this server does not implement {}", route->path)});
  } else if (!timeout.empty() && !parse_gateway_timeout(timeout)) {
    refuse({rpc::Code::kInvalidArgument, fmt::format("invalid grpc-timeout: {}", timeout)});
  } else {
    return std::make_unique<GatewayCall>(call_context_, exchange, *route);
  }
  return nullptr;
}

std::unique_ptr<Receiver> HttpRouter::begin_page(Exchange& exchange, std::string_view path) {
  const Headers& request = exchange.request();
  // Only a browser is led to the console. Other clients get the same answer as from etcd.
  const bool is_browser = request.get("accept").contains("text/html");
  const bool has_console = serves_ != Serves::kPages && router_.find_page(kConsole) != nullptr;
  if ((path == "/" || path == "/console/") && is_browser && has_console) {
    const char* const location = path == "/" ? "console" : "../console";
    answer(exchange, short_page(302, "Found\n"), {{"location", location}});
    return nullptr;
  }
  const rpc::PageHandler* handler = router_.find_page(path);
  if (handler == nullptr || (path == kConsole && !has_console)) {
    answer(exchange, short_page(404, "404 page not found\n"));
    return nullptr;
  }
  const std::string_view method = request.get(":method");
  if (method != "GET" && (method != "HEAD" || path != kMetrics)) {
    answer(exchange, short_page(405, "Method Not Allowed\n"), {{"allow", "GET"}});
    return nullptr;
  }
  std::string_view query = request.get(":path").substr(path.size());
  query.remove_prefix(query.empty() ? 0 : 1);
  rpc::RequestTicket ticket =
      exchange.connection().admit_request(query.size(), RequestKind::kOther);
  if (!ticket) {
    answer(exchange, short_page(429, "Too Many Requests\n"));
    return nullptr;
  }
  auto page = std::make_unique<OpenPage>(call_context_, exchange);
  (*handler)({std::string{path}, std::string{query}}, page->reply(std::move(ticket)));
  return page;
}

void HttpRouter::answer(Exchange& exchange, const rpc::Page& page, const Headers& more) {
  show_page(exchange, call_context_.options, page, more);
}

}  // namespace quorate::http
