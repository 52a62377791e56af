#include "server/store/store_condition.h"

#include <gtest/gtest.h>

#include <string>

namespace quorate::server {
namespace {

using enum StoreCondition::Files;
using enum StoreCondition::Agreement;

// Returns the rules that hold for a store in this condition.
std::string rules_for(const StoreCondition& store) {
  std::string words;
  words += store.may_be_source() ? "source " : "";
  words += store.may_outvote() ? "votes " : "";
  words += store.is_faulty() ? "alert " : "";
  words += store.needs_replacement() && store.may_be_set_aside() ? "replaced " : "";
  words += store.needs_replacement() && store.may_be_deleted() ? "deleted " : "";
  words += store.may_be_forced() ? "forced" : "";
  return words;
}

TEST(StoreCondition, OnlyLastingDamageReplacesAStoreThatAgrees) {
  EXPECT_EQ(rules_for({kReadable, kAgreed}), "source votes forced");
  EXPECT_EQ(rules_for({kReadError, kAgreed}), "votes forced");
  EXPECT_EQ(rules_for({kUnreadable, kAgreed}), "votes alert replaced deleted forced");
  EXPECT_EQ(rules_for({kCorrupt, kAgreed}), "votes alert replaced deleted forced");
}

TEST(StoreCondition, ADisputedStoreStillVotesButIsNeitherOfferedNorReplaced) {
  EXPECT_EQ(rules_for({kReadable, kDisputed}), "votes alert forced");
  EXPECT_EQ(rules_for({kCorrupt, kDisputed}), "votes alert forced");
}

TEST(StoreCondition, AnOutvotedStoreIsReplacedButKept) {
  EXPECT_EQ(rules_for({kReadable, kOutvoted}), "votes alert replaced ");
  EXPECT_EQ(rules_for({kCorrupt, kOutvoted}), "votes alert replaced ");
}

TEST(StoreCondition, ACopyHasNoVote) { EXPECT_EQ(rules_for({.is_copy = true}), "source forced"); }

}  // namespace
}  // namespace quorate::server
