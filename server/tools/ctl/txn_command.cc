// The command `txn`: reads comparisons and requests line by line from standard input.
#include <fmt/format.h>

#include <iostream>

#include "server/tools/ctl/ctl_commands.h"
#include "server/tools/ctl/key_requests.h"
#include "server/tools/ctl/response_views.h"
#include "server/tools/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

namespace pb = etcdserverpb;

[[noreturn]] void wrong_line(const std::string& why) { throw CommandError{kExitInvalidInput, why}; }

// Returns the next line without surrounding spaces. An empty line ends a part of the transaction.
std::string next_line() {
  std::string line;
  if (!std::getline(std::cin, line) || std::cin.eof()) {
    wrong_line("EOF");
  }
  const std::size_t first = line.find_first_not_of(" \t\r\v\f");
  return first == std::string::npos
             ? std::string{}
             : line.substr(first, line.find_last_not_of(" \t\r\v\f") - first + 1);
}

// Removes a quoted text from the front of `line`, and sets `text` to its content. Returns false if
// `line` does not begin with a valid quoted text.
bool take_quoted(std::string_view& line, std::string& text) {
  line.remove_prefix(std::min(line.find_first_not_of(' '), line.size()));
  if (line.empty() || line[0] != '"') {
    return false;
  }
  std::size_t end = 1;
  while (end < line.size() && line[end] != '"') {
    end += line[end] == '\\' ? 2 : 1;
  }
  if (end >= line.size()) {
    return false;
  }
  const auto read = out_of_quotes(line.substr(1, end - 1));
  text = read.value_or("");
  line.remove_prefix(end + 1);
  return read.has_value();
}

pb::Compare::CompareResult result_of(const std::string& sign, const std::string& line) {
  if (sign == "=") {
    return pb::Compare::EQUAL;
  }
  if (sign == "!=") {
    return pb::Compare::NOT_EQUAL;
  }
  if (sign == ">") {
    return pb::Compare::GREATER;
  }
  if (sign == "<") {
    return pb::Compare::LESS;
  }
  wrong_line(fmt::format(
      "malformed comparison: {} (unknown comparison {}; there are =, !=, < and >)", line, sign));
}

std::int64_t number_of(const std::string& value, int base, const std::string& line) {
  const auto number = parse_signed(value, base);
  if (!number) {
    wrong_line(fmt::format("invalid txn compare request: {}", line));
  }
  return number.value();
}

void set_target(pb::Compare& compare, const std::string& target, const std::string& value,
                const std::string& line) {
  if (target == "ver" || target == "version") {
    compare.set_target(pb::Compare::VERSION);
    compare.set_version(number_of(value, 10, line));
  } else if (target == "c" || target == "create") {
    compare.set_target(pb::Compare::CREATE);
    compare.set_create_revision(number_of(value, 10, line));
  } else if (target == "m" || target == "mod") {
    compare.set_target(pb::Compare::MOD);
    compare.set_mod_revision(number_of(value, 10, line));
  } else if (target == "val" || target == "value") {
    compare.set_target(pb::Compare::VALUE);
    compare.set_value(value);
  } else if (target == "lease") {
    compare.set_target(pb::Compare::LEASE);
    compare.set_lease(number_of(value, 16, line));
  } else {
    wrong_line(fmt::format("malformed comparison: {} (unknown target {})", line, target));
  }
}

// Parses a comparison such as `mod("key") > "7"`.
pb::Compare compare_of(const std::string& line) {
  const std::size_t open = line.find('(');
  if (open == std::string::npos) {
    wrong_line(fmt::format("malformed comparison: {}", line));
  }
  const std::string target = line.substr(0, open);
  std::string_view left = std::string_view{line}.substr(open + 1);
  std::string key;
  std::string sign;
  std::string value;
  bool is_well = take_quoted(left, key) && left.starts_with(')');
  if (is_well) {
    left.remove_prefix(1);
    left.remove_prefix(std::min(left.find_first_not_of(' '), left.size()));
    sign = left.substr(0, left.find(' '));
    left.remove_prefix(sign.size());
    is_well = !sign.empty() && take_quoted(left, value);
  }
  if (!is_well) {
    wrong_line(fmt::format("malformed comparison: {}; got {}({}) {} {}", line, target,
                           in_quotes(key), sign, in_quotes(value)));
  }
  pb::Compare compare;
  compare.set_key(key);
  compare.set_result(result_of(sign, line));
  set_target(compare, target, value, line);
  return compare;
}

// Splits a line into words as a shell does. Words with spaces are in single or double quotes.
std::vector<std::string> words_of(const std::string& line) {
  std::vector<std::string> words;
  std::string_view left = line;
  for (;;) {
    left.remove_prefix(std::min(left.find_first_not_of(" \t"), left.size()));
    if (left.empty()) {
      return words;
    }
    std::string word;
    if (left[0] == '\'') {
      const std::size_t end = left.find('\'', 1);
      word = left.substr(1, end == std::string_view::npos ? end : end - 1);
      left.remove_prefix(std::min(end, left.size() - 1) + 1);
    } else if (left[0] == '"') {
      if (!take_quoted(left, word)) {
        wrong_line(fmt::format("invalid txn request: {} (a quote is not closed)", line));
      }
    } else {
      word = left.substr(0, left.find_first_of(" \t"));
      left.remove_prefix(word.size());
    }
    words.push_back(std::move(word));
  }
}

Arguments arguments_of(const std::vector<std::string>& words, const std::vector<Flag>& flags,
                       const std::string& line) {
  std::vector<std::string> none;
  auto parsed = parse_arguments({words.begin() + 1, words.end()}, flags, {}, {}, none);
  if (!parsed) {
    wrong_line(fmt::format("invalid txn request: {} ({})", line, parsed.error().message));
  }
  return std::move(parsed.value());
}

pb::RequestOp operation_of(const std::string& line) {
  const std::vector<std::string> words = words_of(line);
  if (words.size() < 2) {
    wrong_line(fmt::format("invalid txn compare request: {}", line));
  }
  pb::RequestOp operation;
  if (words[0] == "get") {
    *operation.mutable_request_range() = range_request(arguments_of(words, get_flags(), line));
  } else if (words[0] == "put") {
    const Arguments arguments = arguments_of(words, put_flags(), line);
    if (arguments.words().size() < 2 && !arguments.on("ignore-value")) {
      wrong_line(fmt::format("invalid txn request: {} (put needs a key and a value)", line));
    }
    *operation.mutable_request_put() = put_request(arguments);
  } else if (words[0] == "del") {
    *operation.mutable_request_delete_range() =
        delete_request(arguments_of(words, del_flags(), line));
  } else {
    wrong_line(fmt::format("invalid txn request: {}", line));
  }
  return operation;
}

int run_txn(Context& context) {
  check_argument_count(context, 0, 0, "txn command does not accept argument");
  const bool is_asked = context.arguments().on("interactive");
  const auto prompt = [&](const char* what) {
    if (is_asked) {
      context.output().write(what);
    }
  };
  pb::TxnRequest request;
  prompt("compares:\n");
  for (std::string line = next_line(); !line.empty(); line = next_line()) {
    *request.add_compare() = compare_of(line);
  }
  prompt("success requests (get, put, del):\n");
  for (std::string line = next_line(); !line.empty(); line = next_line()) {
    *request.add_success() = operation_of(line);
  }
  prompt("failure requests (get, put, del):\n");
  for (std::string line = next_line(); !line.empty(); line = next_line()) {
    *request.add_failure() = operation_of(line);
  }
  const auto answer =
      context.call<pb::TxnResponse>("/etcdserverpb.KV/Txn", request, CallKind::kWrite);
  context.output().show(view_of(context.output(), answer));
  return 0;
}

}  // namespace

std::vector<CtlCommand> txn_commands() {
  return {{"txn",
           "",
           "Run a transaction",
           {{"interactive", 'i', FlagKind::kBool, "false", "Prompt for each part"}},
           run_txn,
           "Reads three parts from standard input, each followed by an empty line: comparisons,\n"
           "requests to run if all of them are true, and requests to run otherwise.\n\n"
           "  mod(\"key\") > \"0\"        mod, create, version, value or lease; =, !=, < or >\n\n"
           "  put key \"new value\"     put, get or del, with their flags\n\n"
           "  get key\n\n"}};
}

}  // namespace quorate::ctl
