// Functions for code that handles the requests of all methods, without knowing their C++ types.
#pragma once

#include <cstddef>
#include <string_view>

#include <google/protobuf/descriptor.h>

namespace quorate::rpc {

// Returns the definition of a method. An example of a path is `/etcdserverpb.Auth/UserAdd`.
// Requires: a .proto file defines the method.
const google::protobuf::MethodDescriptor& descriptor_of(std::string_view path);

// Returns whether an encoded message is well-formed and has at most `limit` fields, including
// nested ones. Each byte in a list of numbers counts as a field. This is much cheaper than parsing.
bool has_at_most_fields(std::string_view message, const google::protobuf::Descriptor& type,
                        std::size_t limit);

}  // namespace quorate::rpc
