#include "server/flags/flag_parser.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <span>
#include <utility>

#include "base/text.h"

namespace quorate::flags {
namespace {

bool is_flag(std::string_view word) { return word.size() > 1 && word[0] == '-'; }

const Flag* find_name(const std::vector<Flag>& flags, std::string_view name) {
  const auto found = std::ranges::find(flags, name, &Flag::name);
  return found == flags.end() ? nullptr : &*found;
}

const Flag* find_letter(const std::vector<Flag>& flags, char letter) {
  const auto found = std::ranges::find(flags, letter, &Flag::letter);
  return found == flags.end() || letter == 0 ? nullptr : &*found;
}

// Finds the flag of a word such as `--name=value`. The error suggests the most similar name.
Result<Flag> find_long(const std::vector<Flag>& flags, std::string_view word, Dialect dialect) {
  word.remove_prefix(word.starts_with("--") ? 2 : 1);
  const std::string_view name = word.substr(0, word.find('='));
  const Flag* flag = find_name(flags, name);
  if (flag == nullptr && dialect == Dialect::kEtcd) {
    if (name.size() == 1) {
      flag = find_letter(flags, name.front());
    } else if (name.starts_with(kOldPrefix)) {
      flag = find_name(flags, name.substr(kOldPrefix.size()));
    }
  }
  if (flag != nullptr) {
    return *flag;
  }
  std::vector<std::string_view> names;
  std::ranges::transform(flags, std::back_inserter(names), &Flag::name);
  return invalid(no_such_flag(name, names));
}

class WordParser {
 public:
  WordParser(std::span<const std::string> words, const std::vector<Flag>& flags, Dialect dialect)
      : rest_(words), flags_(flags), dialect_(dialect) {}

  Result<ParsedWords> parse() && {
    while (!rest_.empty()) {
      const std::string& word = next_word();
      if (dialect_ == Dialect::kEtcd) {
        if (!word.starts_with('-')) {
          return invalid(fmt::format("'{}' is not a flag; flags begin with --", word));
        }
        QUORATE_RETURN_IF_ERROR(take_long(word));
      } else if (word == "--") {
        parsed_.after_dashes.emplace(rest_.begin(), rest_.end());
        parsed_.arguments.insert(parsed_.arguments.end(), rest_.begin(), rest_.end());
        break;
      } else if (word.starts_with("--")) {
        QUORATE_RETURN_IF_ERROR(take_long(word));
      } else if (is_flag(word)) {
        QUORATE_RETURN_IF_ERROR(take_short(word));
      } else {
        parsed_.arguments.push_back(word);
      }
    }
    return std::move(parsed_);
  }

 private:
  const std::string& next_word() { return std::exchange(rest_, rest_.subspan(1)).front(); }
  void set(const Flag& flag, std::string value) {
    parsed_.settings.push_back({flag, std::move(value)});
  }

  Result<void> take_long(const std::string& word) {
    const auto flag = find_long(flags_, word, dialect_);
    QUORATE_RETURN_IF_ERROR(flag);
    if (const std::size_t equals = word.find('='); equals != std::string::npos) {
      set(*flag, word.substr(equals + 1));
    } else if (flag->kind == FlagKind::kBool) {
      set(*flag, "true");
    } else if (!rest_.empty()) {
      set(*flag, next_word());
    } else {
      return invalid(fmt::format("flag needs an argument: {}", word));
    }
    return {};
  }

  Result<void> take_short(const std::string& word) {
    for (std::size_t i = 1; i < word.size(); ++i) {
      const Flag* flag = find_letter(flags_, word[i]);
      if (flag == nullptr) {
        return invalid(fmt::format("unknown shorthand flag: '{}' in {}", word[i], word));
      }
      if (flag->kind == FlagKind::kBool) {
        set(*flag, "true");
      } else if (i + 1 < word.size()) {
        set(*flag, word.substr(i + (word[i + 1] == '=' ? 2 : 1)));
        break;
      } else if (!rest_.empty()) {
        set(*flag, next_word());
      } else {
        return invalid(fmt::format("flag needs an argument: '{}' in {}", word[i], word));
      }
    }
    return {};
  }

  std::span<const std::string> rest_;  // the words that are not parsed yet
  const std::vector<Flag>& flags_;
  Dialect dialect_;
  ParsedWords parsed_;
};

}  // namespace

Result<ParsedWords> parse_words(const std::vector<std::string>& words,
                                const std::vector<Flag>& flags, Dialect dialect) {
  return WordParser{words, flags, dialect}.parse();
}

Result<void> expect_flags(const std::vector<std::string>& words, const std::vector<Flag>& flags) {
  for (const std::string& word : words) {
    if (word.starts_with("--")) {
      QUORATE_RETURN_IF_ERROR(find_long(flags, word, Dialect::kEtcdctl));
    }
  }
  return {};
}

bool takes_next_word(std::string_view word, const std::vector<Flag>& flags) {
  if (!is_flag(word) || word.contains('=')) {
    return false;
  }
  const Flag* flag = word[1] == '-' ? find_name(flags, word.substr(2))
                                    : (word.size() == 2 ? find_letter(flags, word[1]) : nullptr);
  return flag != nullptr && flag->kind != FlagKind::kBool;
}

}  // namespace quorate::flags
