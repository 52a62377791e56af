#include "server/ctl/arguments.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/text.h"
#include "server/ctl/text_helpers.h"

namespace quorate::ctl {
namespace {

const Flag* find_flag(const std::vector<Flag>& flags, std::string_view name) {
  const auto found =
      std::find_if(flags.begin(), flags.end(), [&](const Flag& flag) { return flag.name == name; });
  return found == flags.end() ? nullptr : &*found;
}

const Flag* find_letter(const std::vector<Flag>& flags, char letter) {
  const auto found = std::find_if(flags.begin(), flags.end(),
                                  [&](const Flag& flag) { return flag.letter == letter; });
  return found == flags.end() || letter == 0 ? nullptr : &*found;
}

// Finds the flag of a word such as `--name=value`.
Result<const Flag*> find_long(const std::vector<Flag>& flags, std::string_view word) {
  const std::string_view name = word.substr(2, word.find('=') - 2);
  if (const Flag* flag = find_flag(flags, name); flag != nullptr) {
    return flag;
  }
  std::vector<std::string_view> names;
  std::ranges::transform(flags, std::back_inserter(names), &Flag::name);
  return invalid(no_such_flag(name, names));
}

std::string shown(const Flag& flag) {
  const std::string name = "--" + std::string{flag.name};
  return flag.letter == 0 ? name : "-" + std::string{flag.letter} + ", " + name;
}

bool is_flag(std::string_view word) { return word.size() > 1 && word[0] == '-'; }

// Checks and returns the value of a flag. The result for a boolean flag is "true" or "false".
Result<std::string> checked(const Flag& flag, std::string value) {
  std::string wrong;
  if (flag.kind == FlagKind::kBool) {
    if (const auto parsed = parse_bool(value)) {
      return std::string{*parsed ? "true" : "false"};
    }
    wrong = "strconv.ParseBool: parsing " + in_quotes(value) + ": invalid syntax";
  } else if (flag.kind == FlagKind::kNumber) {
    if (const auto number = parse_signed(value, 10); !number) {
      wrong = number.error().message;
    }
  } else if (flag.kind == FlagKind::kDuration) {
    if (!parse_duration(value)) {
      wrong = "time: invalid duration " + in_quotes(value);
    }
  }
  if (!wrong.empty()) {
    return invalid("invalid argument " + in_quotes(value) + " for " + in_quotes(shown(flag)) +
                   " flag: " + wrong);
  }
  return value;
}

}  // namespace

class ArgumentParser {
 public:
  ArgumentParser(const std::vector<std::string>& words, const std::vector<Flag>& flags)
      : words_(words), flags_(flags) {}

  Result<Arguments> parse() {
    for (const Flag& flag : flags_) {
      into_.values_.emplace(flag.name, flag.default_value);
    }
    for (; at_ < words_.size(); ++at_) {
      const std::string& word = words_[at_];
      if (word == "--") {
        into_.after_dashes_.emplace(words_.begin() + static_cast<std::ptrdiff_t>(at_) + 1,
                                    words_.end());
        into_.words_.insert(into_.words_.end(), into_.after_dashes_->begin(),
                            into_.after_dashes_->end());
        break;
      }
      if (!is_flag(word)) {
        into_.words_.push_back(word);
        continue;
      }
      QUORATE_RETURN_IF_ERROR(word[1] == '-' ? take_long(word) : take_short(word));
    }
    return std::move(into_);
  }

  static void set_from_environment(Arguments& into, const Flag& flag, std::string value) {
    into.values_[std::string{flag.name}] = std::move(value);
    into.given_[std::string{flag.name}] = true;
  }

 private:
  Result<void> take_long(const std::string& word) {
    const auto found = find_long(flags_, word);
    if (!found) {
      return found.error();
    }
    const Flag& flag = *found.value();
    if (const std::size_t equals = word.find('='); equals != std::string::npos) {
      return set(flag, word.substr(equals + 1));
    }
    if (flag.kind == FlagKind::kBool) {
      return set(flag, "true");
    }
    if (++at_ == words_.size()) {
      return invalid("flag needs an argument: " + word);
    }
    return set(flag, words_[at_]);
  }

  Result<void> take_short(const std::string& word) {
    for (std::size_t i = 1; i < word.size(); ++i) {
      const Flag* flag = find_letter(flags_, word[i]);
      if (flag == nullptr) {
        return invalid("unknown shorthand flag: '" + std::string{word[i]} + "' in " + word);
      }
      if (flag->kind != FlagKind::kBool) {
        return take_short_value(*flag, word, i);
      }
      if (auto done = set(*flag, "true"); !done) {
        return done;
      }
    }
    return {};
  }

  Result<void> take_short_value(const Flag& flag, const std::string& word, std::size_t letter) {
    if (letter + 1 < word.size()) {
      const std::size_t from = letter + (word[letter + 1] == '=' ? 2 : 1);
      return set(flag, word.substr(from));
    }
    if (++at_ == words_.size()) {
      return invalid("flag needs an argument: '" + std::string{flag.letter} + "' in " + word);
    }
    return set(flag, words_[at_]);
  }

  Result<void> set(const Flag& flag, std::string value) {
    auto well = checked(flag, std::move(value));
    if (!well) {
      return well.error();
    }
    into_.values_[std::string{flag.name}] = std::move(well.value());
    into_.given_[std::string{flag.name}] = true;
    return {};
  }

  const std::vector<std::string>& words_;
  const std::vector<Flag>& flags_;
  std::size_t at_ = 0;
  Arguments into_;
};

const std::string& Arguments::text(std::string_view flag) const {
  static const std::string kNone;
  const auto found = values_.find(flag);
  return found == values_.end() ? kNone : found->second;
}

std::int64_t Arguments::number(std::string_view flag) const {
  return parse_signed(text(flag), 10).value();
}

Duration Arguments::duration(std::string_view flag) const {
  return parse_duration(text(flag)).value();
}

Result<Arguments> parse_arguments(const std::vector<std::string>& words,
                                  const std::vector<Flag>& flags,
                                  const std::vector<Flag>& from_environment,
                                  const Environment& environment,
                                  std::vector<std::string>& warnings) {
  auto parsed = ArgumentParser{words, flags}.parse();
  if (!parsed) {
    return parsed;
  }
  for (const Flag& flag : from_environment) {
    std::string name{flag.name};
    std::transform(name.begin(), name.end(), name.begin(),
                   [](char c) { return c == '-' ? '_' : static_cast<char>(std::toupper(c)); });
    for (const char* prefix : {"QUORATE_CTL_", "ETCDCTL_"}) {
      const std::string variable = prefix + name;
      const auto value = environment(variable);
      if (!value || value->empty()) {
        continue;
      }
      if (parsed.value().given(flag.name)) {
        if (parsed.value().text(flag.name) != *value) {
          warnings.push_back("warning: --" + std::string{flag.name} + " is set, so " + variable +
                             " is ignored; unset one of them");
        }
        break;
      }
      auto well = checked(flag, *value);
      if (!well) {
        return invalid(variable + ": " + well.error().message);
      }
      ArgumentParser::set_from_environment(parsed.value(), flag, std::move(well.value()));
      break;
    }
  }
  return parsed;
}

Result<void> expect_flags(const std::vector<std::string>& words, const std::vector<Flag>& flags) {
  for (const std::string& word : words) {
    if (word.starts_with("--")) {
      QUORATE_RETURN_IF_ERROR(find_long(flags, word));
    }
  }
  return {};
}

bool takes_next_word(std::string_view word, const std::vector<Flag>& flags) {
  if (!is_flag(word) || word.find('=') != std::string_view::npos) {
    return false;
  }
  const Flag* flag = word[1] == '-' ? find_flag(flags, word.substr(2))
                                    : (word.size() == 2 ? find_letter(flags, word[1]) : nullptr);
  return flag != nullptr && flag->kind != FlagKind::kBool;
}

}  // namespace quorate::ctl
