#include "server/flags/flag_parser.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace quorate::flags {
namespace {

// Returns the settings and then the arguments, or the error.
std::string parse(Dialect dialect, const std::vector<std::string>& words) {
  const auto parsed =
      parse_words(words, {{"name", 'n', FlagKind::kText}, {"help", 'h', FlagKind::kBool}}, dialect);
  if (!parsed) {
    return parsed.error().message;
  }
  std::string text;
  for (const auto& [flag, value] : parsed->settings) {
    text += fmt::format("{}={};", flag.name, value);
  }
  for (const std::string& argument : parsed->arguments) {
    text += fmt::format("{};", argument);
  }
  return text;
}

TEST(FlagParser, BothDialectsHaveTheSameLongForms) {
  for (const Dialect dialect : {Dialect::kEtcd, Dialect::kEtcdctl}) {
    EXPECT_EQ(parse(dialect, {"--help", "--name", "--help", "--name=a=b", "--name=", "--help=0"}),
              "help=true;name=--help;name=a=b;name=;help=0;");
    EXPECT_EQ(parse(dialect, {"--name"}), "flag needs an argument: --name");
    EXPECT_EQ(parse(dialect, {"--nme=1"}), "there is no flag --nme; the nearest is --name");
  }
}

TEST(FlagParser, OneDashBeginsANameForEtcdAndLettersForEtcdctl) {
  EXPECT_EQ(parse(Dialect::kEtcd, {"-h", "-name", "a"}), "help=true;name=a;");
  EXPECT_EQ(parse(Dialect::kEtcdctl, {"-h", "-name", "a"}), "help=true;name=ame;a;");
}

TEST(FlagParser, OnlyEtcdctlHasArguments) {
  EXPECT_EQ(parse(Dialect::kEtcd, {"a"}), "'a' is not a flag; flags begin with --");
  EXPECT_EQ(parse(Dialect::kEtcdctl, {"a", "-h", "--", "-n"}), "help=true;a;-n;");
}

TEST(FlagParser, OnlyEtcdAcceptsTheOldPrefix) {
  EXPECT_EQ(parse(Dialect::kEtcd, {"--experimental-name=a"}), "name=a;");
  EXPECT_TRUE(parse(Dialect::kEtcdctl, {"--experimental-name=a"}).starts_with("there is no flag"));
}

}  // namespace
}  // namespace quorate::flags
