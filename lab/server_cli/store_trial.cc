// `quorate-lab store-trial`: runs clients against a real cluster, and checks the results that they
// receive. The battery starts it, and injects failures into the members meanwhile. It reads
// requests from standard input, one per line:
//
//     request         answer
//     wait 100        `ok` after 100 more operations on keys, or `late` after --patience seconds
//     leader          the number of the leader, such as 2, or `nobody`
//     judge 1 2 3     the counts of events, one per line, and then `all is well` or `WRONG: REASON`
//
// The command "judge" names the members that run.
#include <CLI/CLI.hpp>
#include <chrono>
#include <iostream>
#include <memory>
#include <set>
#include <sstream>
#include <string>
#include <vector>

#include "env/posix/env.h"
#include "lab/server_cli/commands.h"
#include "lab/trial/trial.h"

namespace quorate::cli {
namespace {

struct TrialArguments {
  std::uint64_t seed = 1;
  std::vector<std::string> members;
  int timeout = 60;
  std::size_t users = 0;
};

int print_verdict(livestore::Trial& trial, std::istream& words, Duration timeout) {
  std::set<std::size_t> members;
  for (std::size_t number = 0; words >> number;) {
    members.insert(number - 1);
  }
  const storesim::Verdict verdict = trial.evaluate(members, timeout);
  for (const auto& [name, count] : verdict.counts) {
    std::cout << count << ' ' << name << '\n';
  }
  std::cout << (verdict.wrong.empty() ? "all is well" : "WRONG: " + verdict.wrong) << '\n'
            << std::flush;
  return verdict.wrong.empty() ? 0 : 1;
}

int run_trial(const TrialArguments& arguments) {
  std::vector<env::Address> members;
  for (const std::string& text : arguments.members) {
    const auto at = env::Address::parse(text);
    if (!at) {
      std::cerr << "quorate-lab store-trial: " << at.error().message << '\n';
      return 2;
    }
    members.push_back(at.value());
  }
  const Duration timeout = std::chrono::seconds{arguments.timeout};
  env::PosixEnv env;
  livestore::Trial trial{env, arguments.seed, members, arguments.users};
  for (std::string line; std::getline(std::cin, line);) {
    std::istringstream words{line};
    std::string verb;
    std::size_t number = 0;
    words >> verb;
    if (verb == "judge") {
      return print_verdict(trial, words, timeout);
    }
    if (verb == "leader") {
      const auto leader = trial.leader();
      std::cout << (leader ? std::to_string(*leader + 1) : "nobody") << '\n' << std::flush;
    } else if (verb == "wait" && words >> number) {
      std::cout << (trial.wait_for(number, timeout) ? "ok" : "late") << '\n' << std::flush;
    } else {
      std::cout << "what?" << '\n' << std::flush;
    }
  }
  return 2;  // the battery has ended
}

}  // namespace

void add_store_trial_command(CLI::App& app, int& exit_code) {
  const auto arguments = std::make_shared<TrialArguments>();
  CLI::App* command =
      app.add_subcommand("store-trial", "Run clients of a real cluster, and check their results");
  command->group("");  // hidden in the help, because only the battery starts it
  command->add_option("--seed", arguments->seed);
  command->add_option("--members", arguments->members)->required()->delimiter(',');
  command->add_option("--patience", arguments->timeout);
  command->add_option("--users", arguments->users);
  command->callback([arguments, &exit_code] { exit_code = run_trial(*arguments); });
}

}  // namespace quorate::cli
