// Converts the values of gRPC's headers: timeouts, error messages and metadata.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/time.h"
#include "server/grpc/call.h"
#include "server/grpc/status.h"
#include "server/http/headers.h"

namespace quorate::http {

// Parses the header `grpc-timeout`: up to eight digits and a unit, such as `100m` for 100
// milliseconds. Returns nullopt if the text is invalid. The longest timeout is one year.
std::optional<Duration> parse_grpc_timeout(std::string_view text);
// Parses `grpc-timeout` of a JSON request. As in etcd's gateway, it may have any number of digits,
// and 0 means no timeout.
std::optional<Duration> parse_gateway_timeout(std::string_view text);
std::string format_grpc_timeout(Duration timeout);

// Encodes the header `grpc-message`. `%` and all characters except printable ASCII become `%` and
// two hexadecimal digits.
std::string percent_encode(std::string_view text);
// Reverses percent_encode(). A `%` without two hexadecimal digits stays as it is.
std::string percent_decode(std::string_view text);

// Returns the headers that services need. Binary headers (`-bin`) are ignored.
rpc::Metadata metadata_of(const Headers& request);
// Returns the headers of a JSON request that services need. As in etcd's gateway, these are
// `authorization` and all headers that begin with `grpc-metadata-`. A plain `token` is ignored.
rpc::Metadata metadata_of_json(const Headers& request);

// Returns the trailers that end a call with this status.
Headers trailers_of(const rpc::Status& status);

}  // namespace quorate::http
