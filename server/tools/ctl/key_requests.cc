#include "server/tools/ctl/key_requests.h"

#include <fmt/format.h>

#include <absl/strings/ascii.h>
#include <algorithm>
#include <iostream>
#include <iterator>

#include "base/text.h"
#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

pb::RangeRequest::SortOrder order_of(const std::string& word) {
  const std::string name = absl::AsciiStrToUpper(word);
  if (name.empty()) {
    return pb::RangeRequest::NONE;
  }
  if (name == "ASCEND") {
    return pb::RangeRequest::ASCEND;
  }
  if (name == "DESCEND") {
    return pb::RangeRequest::DESCEND;
  }
  throw CommandError{kExitBadFeature, fmt::format("bad sort order {}", word)};
}

pb::RangeRequest::SortTarget target_of(const std::string& word) {
  const std::string name = absl::AsciiStrToUpper(word);
  if (name.empty() || name == "KEY") {
    return pb::RangeRequest::KEY;
  }
  if (name == "CREATE") {
    return pb::RangeRequest::CREATE;
  }
  if (name == "MODIFY") {
    return pb::RangeRequest::MOD;
  }
  if (name == "VALUE") {
    return pb::RangeRequest::VALUE;
  }
  if (name == "VERSION") {
    return pb::RangeRequest::VERSION;
  }
  throw CommandError{kExitBadFeature, fmt::format("bad sort target {}", word)};
}

// Sets the key and the range end that the arguments describe.
template <class Request>
void set_range(const Arguments& arguments, Request& request) {
  const auto& words = arguments.words();
  const bool has_prefix = arguments.on("prefix");
  const bool has_from_key = arguments.on("from-key");
  if (has_prefix && has_from_key) {
    throw CommandError{kExitBadArguments,
                       "`--prefix` and `--from-key` cannot be set at the same time, choose one"};
  }
  if (words.size() > 1 && (has_prefix || has_from_key)) {
    throw CommandError{
        kExitBadArguments,
        "too many arguments, only accept one argument when `--prefix` or `--from-key` is "
        "set"};
  }
  const std::string zero(1, '\0');
  request.set_key(words[0]);
  if (words.size() > 1) {
    request.set_range_end(words[1]);
  } else if (has_prefix || has_from_key) {
    const bool is_all = words[0].empty();
    request.set_key(is_all ? zero : words[0]);
    request.set_range_end(is_all || has_from_key ? zero : end_of_prefix(words[0]));
  }
}

std::string value_of(const Arguments& arguments) {
  if (arguments.words().size() > 1) {
    return arguments.words()[1];
  }
  std::string value{std::istreambuf_iterator<char>{std::cin}, {}};
  if (value.empty()) {
    throw CommandError{kExitBadArguments,
                       "put command needs 1 argument and input from stdin or 2 arguments"};
  }
  return value;
}

// Returns the values of --min-KIND-rev and --max-KIND-rev. 0 means that there is no bound.
std::pair<std::int64_t, std::int64_t> revision_bounds(const Arguments& arguments,
                                                      std::string_view kind) {
  const auto min = std::max<std::int64_t>(arguments.number(fmt::format("min-{}-rev", kind)), 0);
  const auto max = std::max<std::int64_t>(arguments.number(fmt::format("max-{}-rev", kind)), 0);
  if (max > 0 && min > max) {
    throw CommandError{kExitBadFeature,
                       fmt::format("--min-{0}-rev is higher than --max-{0}-rev", kind)};
  }
  return {min, max};
}

}  // namespace

bool is_serializable(const Arguments& arguments) {
  const std::string& consistency = arguments.text("consistency");
  if (consistency != "l" && consistency != "s") {
    throw CommandError{kExitBadFeature,
                       fmt::format("unknown consistency flag {}", in_quotes(consistency))};
  }
  return consistency == "s";
}

pb::RangeRequest range_request(const Arguments& arguments) {
  if (arguments.words().empty()) {
    throw CommandError{
        kExitBadArguments,
        "get command needs one argument as key and an optional argument as range_end"};
  }
  if (arguments.on("keys-only") && arguments.on("count-only")) {
    throw CommandError{
        kExitBadArguments,
        "`--keys-only` and `--count-only` cannot be set at the same time, choose one"};
  }
  pb::RangeRequest request;
  request.set_serializable(is_serializable(arguments));
  const auto [min_create, max_create] = revision_bounds(arguments, "create");
  request.set_min_create_revision(min_create);
  request.set_max_create_revision(max_create);
  const auto [min_mod, max_mod] = revision_bounds(arguments, "mod");
  request.set_min_mod_revision(min_mod);
  request.set_max_mod_revision(max_mod);
  set_range(arguments, request);
  request.set_limit(arguments.number("limit"));
  request.set_revision(std::max<std::int64_t>(arguments.number("rev"), 0));
  request.set_sort_order(order_of(arguments.text("order")));
  request.set_sort_target(target_of(arguments.text("sort-by")));
  request.set_keys_only(arguments.on("keys-only"));
  request.set_count_only(arguments.on("count-only"));
  return request;
}

pb::PutRequest put_request(const Arguments& arguments) {
  if (arguments.words().empty()) {
    throw CommandError{kExitBadArguments,
                       "put command needs 1 argument and input from stdin or 2 arguments"};
  }
  const bool keeps_value = arguments.on("ignore-value");
  if (keeps_value && arguments.words().size() > 1) {
    throw CommandError{kExitBadArguments,
                       "put command needs only 1 argument when 'ignore-value' is set"};
  }
  pb::PutRequest request;
  request.set_key(arguments.words()[0]);
  if (!keeps_value) {
    request.set_value(value_of(arguments));
  }
  const auto lease = parse_signed(arguments.text("lease"), 16);
  if (!lease) {
    throw CommandError{kExitBadArguments, fmt::format("bad lease ID ({}), expecting ID in Hex",
                                                      lease.error().message)};
  }
  request.set_lease(lease.value());
  request.set_prev_kv(arguments.on("prev-kv"));
  request.set_ignore_value(keeps_value);
  request.set_ignore_lease(arguments.on("ignore-lease"));
  return request;
}

pb::DeleteRangeRequest delete_request(const Arguments& arguments) {
  if (arguments.words().empty() || arguments.words().size() > 2) {
    throw CommandError{
        kExitBadArguments,
        "del command needs one argument as key and an optional argument as range_end"};
  }
  pb::DeleteRangeRequest request;
  set_range(arguments, request);
  request.set_prev_kv(arguments.on("prev-kv"));
  return request;
}

}  // namespace quorate::ctl
