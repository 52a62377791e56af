#include "lab/sim/server/clients.h"

#include "lab/sim/server/checks.h"

namespace quorate::storesim {
namespace {

constexpr std::size_t kWatchers = 6;
// Three clients wait for the lock, and three for the election. So a client in the middle of the
// queue can give up.
constexpr std::size_t kLeaseholders = 6;

}  // namespace

Clients::Clients(ClientEnvironment& environment, const KeyClients::Setup& keys, std::size_t users)
    : environment_(environment),
      reported_late_(keys.ledger != nullptr),
      keys_(environment, keys),
      watches_(environment, kWatchers, keys_),
      leases_(environment, keys_, kLeaseholders),
      locks_(environment, keys_, leases_, kLeaseholders),
      users_(environment, keys_, users) {}

void Clients::begin() {
  keys_.begin();
  lists_.begin();
  watches_.begin();
  leases_.begin();
  locks_.begin();
  users_.begin();
}

void Clients::wind_down() {
  keys_.wind_down();
  lists_.wind_down();
  watches_.wind_down();
  leases_.wind_down();
  locks_.wind_down();
  users_.wind_down();
}

Verdict Clients::evaluate(const Ledger& ledger, const LeaseRules& rules) {
  // An unanswered request may have taken effect, so it must be in the history.
  environment_.give_up_requests();
  watches_.finish();
  locks_.finish();
  const OperationsVerdict operations = check_operations(keys_.history(), ledger);
  std::string wrong = operations.wrong;
  const auto unless_wrong = [&wrong](const auto& check) {
    if (wrong.empty()) {
      wrong = check();
    }
  };
  unless_wrong([&] {
    return check_leases(leases_.events(), keys_.history(), ledger, operations.lease_ends, rules);
  });
  unless_wrong([&] { return keys_.wrong_refusal(); });
  unless_wrong([&] { return check_locks(locks_.events(), ledger); });
  unless_wrong(
      [&] { return check_permissions(users_.events(), reported_late_ ? nullptr : &ledger); });
  for (const Watch& watch : watches_.watches()) {
    unless_wrong([&] { return check_watch(watch, ledger); });
  }
  unless_wrong([&] {
    const std::string left = key_on_a_lease(ledger);
    return left.empty() ? left : "a key still exists after all leases have ended: " + left;
  });
  const KeyClients::Counts& keys = keys_.counts();
  const WatchClients::Counts& watches = watches_.counts();
  const LeaseClients::Counts& leases = leases_.counts();
  const LockClients::Counts& locks = locks_.counts();
  Verdict verdict{wrong,
                  {{"done", keys.done},
                   {"unknown", keys.unknown},
                   {"unknown, but took effect", operations.explained},
                   {"refused", keys.refused},
                   {"refused: the leader changed", keys.leader_changed},
                   {"transactions", keys.transactions},
                   {"transactions with false conditions", keys.lost_races},
                   {"reads of old revisions", keys.old_reads},
                   {"compactions", keys.compactions},
                   {"watch events", watches.events},
                   {"watches resumed", watches.resumed},
                   {"watches from old revisions", watches.from_the_past},
                   {"watches canceled by compactions", watches.canceled},
                   {"watch progress notifications", watches.progress},
                   {"watch fragments", watches.fragments},
                   {"slow watchers", watches.stalled},
                   {"leases granted", leases.granted},
                   {"leases kept alive", leases.kept_alive},
                   {"leases revoked", leases.revoked},
                   {"leases ended", operations.lease_ends.size()},
                   {"leases not found", leases.not_found},
                   {"locks acquired", locks.locked},
                   {"elections won by clients", locks.elected},
                   {"lock requests that waited", locks.waited},
                   {"lock requests canceled", locks.left},
                   {"lock requests expired", locks.expired},
                   {"locks released", locks.given_back},
                   {"values proclaimed", locks.proclaimed},
                   {"leaders observed", locks.observed},
                   {"hashes compared", ledger.compared()}}};
  add_lists_and_users_to(verdict);
  if (!users_.has_users() && watches.turned_away > 0 && verdict.wrong.empty()) {
    verdict.wrong = "a watch was denied, although authentication is disabled";
  }
  return verdict;
}

void Clients::add_lists_and_users_to(Verdict& verdict) const {
  const UserClients::Counts& users = users_.counts();
  const std::pair<std::string, std::size_t> counts[] = {
      {"later pages of lists", lists_.counts().later_pages},
      {"ranges counted", lists_.counts().counts},
      {"ranges streamed", lists_.counts().streams},
      {"reads overtaken by compactions", lists_.counts().overtaken},
      {"users signed in", users.signed_in},
      {"permissions granted", users.given},
      {"permissions revoked", users.taken},
      {"requests with permission", users.used},
      {"watch events with permission", users.shown},
      {"requests denied", users.denied},
      {"watches denied", watches_.counts().turned_away}};
  verdict.counts.insert(verdict.counts.end(), std::begin(counts), std::end(counts));
}

}  // namespace quorate::storesim
