#pragma once

namespace quorate::rpc {

// Stops Protobuf from printing errors that are not fatal, in the whole process. It would print a
// line for each request with invalid UTF-8, although the client already gets an error.
void silence_protobuf_log();

}  // namespace quorate::rpc
