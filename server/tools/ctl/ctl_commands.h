// The commands of `quorate ctl`, such as `lease grant`. Each has a name, flags and a function that
// runs it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/tools/ctl/arguments.h"
#include "server/tools/ctl/command_context.h"

namespace quorate::ctl {

struct CtlCommand {
  std::string_view words;    // the name, such as `lease grant`
  std::string_view usage;    // the arguments, such as `<ttl>`
  std::string_view summary;  // a line for the list of commands
  std::vector<Flag> flags;
  int (*run)(Context&);
  std::string_view more = {};  // additional text for --help
};

std::vector<CtlCommand> key_commands();          // get, put, del, compaction
std::vector<CtlCommand> txn_commands();          // txn
std::vector<CtlCommand> watch_commands();        // watch
std::vector<CtlCommand> lease_commands();        // lease ...
std::vector<CtlCommand> lock_commands();         // lock, elect
std::vector<CtlCommand> member_commands();       // member ..., move-leader
std::vector<CtlCommand> endpoint_commands();     // endpoint ...
std::vector<CtlCommand> maintenance_commands();  // alarm, defrag, snapshot
std::vector<CtlCommand> user_commands();         // user ...
std::vector<CtlCommand> role_commands();         // role ..., auth
std::vector<CtlCommand> top_commands();          // top
std::vector<CtlCommand> usage_commands();        // usage

// Throws CommandError with the text `usage_error` if the command has too few or too many arguments.
void check_argument_count(const Context& context, std::size_t minimum, std::size_t maximum,
                          const char* usage_error);

// Parses a hexadecimal id. Throws CommandError with etcdctl's text if the id is invalid.
std::int64_t parse_lease_id(const std::string& word);
std::uint64_t parse_member_id(const std::string& word);

// Returns the endpoints in --endpoints. With --cluster, returns the client URLs of all members
// instead.
std::vector<std::string> selected_endpoints(Context& context);

// ---- Flags of the commands that `txn` supports as well

std::vector<Flag> get_flags();
std::vector<Flag> put_flags();
std::vector<Flag> del_flags();

// Requests the role from the server, and prints its permissions.
void show_role(Context& context, const std::string& role);

}  // namespace quorate::ctl
