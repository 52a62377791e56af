#include "testing/divergence.h"

#include <algorithm>
#include <cctype>
#include <vector>

namespace quorate::testing {
namespace {

// A random choice between two values remains unnoticed in one of 2^32 cases.
constexpr int kRepetitions = 32;

// One of the two instances of an experiment.
struct Side {
  const char* name = "";
  const TestedMachine& version;
  Instance::Clock clock = Instance::Clock::kFalse;
  bool restores = false;  // the instance is restored from a snapshot before each command
};

struct Disagreement {
  std::size_t position = 0;  // of the input
  std::string text;          // the input, and a line for each side
  bool is_only_order = false;
};

std::vector<std::string> sorted_words(std::string_view text) {
  std::vector<std::string> words(1);
  for (const char character : text) {
    if (std::isalnum(static_cast<unsigned char>(character)) != 0) {
      words.back() += character;
    } else {
      words.emplace_back(1, character);
      words.emplace_back();
    }
  }
  std::ranges::sort(words);
  return words;
}

std::optional<Disagreement> run_experiment(const Side& a, const Side& b,
                                           std::span<const Input> inputs, quorate::Random& random) {
  Instance first{a.version, a.clock};
  Instance second{b.version, b.clock};
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    if (b.restores && !second.restore_from(first)) {
      break;
    }
    const Effect one = first.execute(inputs[i]);
    shuffle_heap(random);
    const Effect other = second.execute(inputs[i]);
    if (agree(one, other)) {
      continue;
    }
    const bool shows_states = have_same_result(one, other);
    const auto left = shows_states ? name_state(first) : name_effect(a.version, inputs[i], one);
    const auto right = shows_states ? name_state(second) : name_effect(b.version, inputs[i], other);
    const std::size_t at = first_difference(left, right);
    std::string text = name_input(b.version, inputs[i], other) + "\n  ";
    if (left == right) {
      text += std::string{a.name} + " and " + b.name + " differ in their timers or their hash()\n";
    } else {
      text +=
          a.name + (" " + excerpt(left, at)) + "\n  " + b.name + " " + excerpt(right, at) + "\n";
    }
    return Disagreement{i, text, differ_only_in_order(left, right)};
  }
  return std::nullopt;
}

std::optional<std::string> find_nondeterminism(const std::string& subject,
                                               const TestedMachine& version,
                                               std::span<const Input> inputs,
                                               quorate::Random& random) {
  std::optional<Disagreement> earliest;
  for (int i = 0; i < kRepetitions; ++i) {
    const auto before = earliest ? inputs.first(earliest->position) : inputs;
    if (auto found =
            run_experiment({"one instance", version}, {"another one", version}, before, random)) {
      earliest = std::move(found);
    }
  }
  if (earliest) {
    return subject + " is not deterministic, first at " + earliest->text + kDeterminismAdvice;
  }
  if (const auto found = run_experiment({"today, it", version, Instance::Clock::kReal},
                                        {"in 1970, it", version}, inputs, random)) {
    return subject + " depends on the real clock, first at " + found->text +
           "Use the Timestamp of the command, or put the time into the command.";
  }
  return std::nullopt;
}

}  // namespace

std::optional<std::string> explain_divergence(const TestedMachine& tested, const TestedMachine* old,
                                              std::span<const Input> inputs) {
  quorate::Random random{1};
  if (auto cause = find_nondeterminism("The state machine", tested, inputs, random)) {
    return cause;
  }
  if (const auto found = run_experiment(
          {"the original", tested},
          {.name = "a restored copy", .version = tested, .restores = true}, inputs, random)) {
    if (found->is_only_order) {
      return explain_order(found->text);
    }
    return "A snapshot omits state, which shows first at " + found->text +
           (tested.is_typed ? "List the data in fields(), or rebuild it in after_load()."
                            : "Write the data in save(), or rebuild it in load().") +
           " A restore also changes addresses, and the order of hash tables.";
  }
  if (old == nullptr) {
    return std::nullopt;
  }
  if (auto cause = find_nondeterminism("The old version", *old, inputs, random)) {
    return cause;
  }
  if (const auto found =
          run_experiment({"the old version", *old}, {"the new version", tested}, inputs, random)) {
    return "The new version differs from the old one, first at " + found->text +
           "Keep the behaviour of old commands, and let new commands declare their version.";
  }
  return std::nullopt;
}

bool differ_only_in_order(std::string_view a, std::string_view b) {
  return a != b && sorted_words(a) == sorted_words(b);
}

std::string explain_order(const std::string& seen) {
  return "An order changes after a snapshot, first at " + seen +
         "A restore changes addresses, and the order of hash tables. Sort the elements, or store "
         "their order in the state.";
}

void shuffle_heap(quorate::Random& random) {
  constexpr std::size_t kBlocks = 128;
  constexpr std::size_t kLargestBlock = 256;
  std::vector<std::string> blocks;
  blocks.reserve(kBlocks);
  while (blocks.size() < kBlocks) {
    blocks.emplace_back(random.below(kLargestBlock), '\0');
    blocks.back().swap(blocks[random.below(blocks.size())]);
  }
}

}  // namespace quorate::testing
