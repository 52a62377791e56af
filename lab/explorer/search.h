// Search: visits all states that a world can reach, breadth first. So it finds a shortest path to a
// violation.
//
// The search does not depend on Raft. A world is a copyable value that lists its possible moves,
// makes a move, and returns a fingerprint of its state. Worlds with equal fingerprints must have
// the same future and list the same moves in the same order. So the search can store a state as its
// parent and the index of a move, which takes 16 bytes with the fingerprint.
//
// The search keeps the worlds of states that it has not expanded yet, up to a limit. It rebuilds
// all other worlds by repeating the moves from the first state. Successive states have most of
// these moves in common, so the search repeats them only once.
#pragma once

#include <algorithm>
#include <atomic>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "lab/explorer/fingerprint_set.h"

namespace quorate::sim {

template <class World>
concept Explorable = std::copyable<World> &&
                     requires(const World& world, World& mutable_world,
                              std::vector<typename World::Move>& moves, const World::Move& move) {
                       world.moves(moves);  // appends all possible moves
                       {
                         mutable_world.make(move)
                       } -> std::same_as<bool>;  // returns false if the move is impossible
                       { world.fingerprint() } -> std::same_as<std::uint64_t>;
                       { world.violation() } -> std::same_as<std::optional<std::string>>;
                     };

struct SearchLimits {
  std::uint64_t states = 1'000'000'000;  // the search stops after this number of states
  std::size_t kept_worlds = 400'000;  // the maximum number of worlds in memory; others are rebuilt
};

// The progress of a search. Another thread may read it, and stop the search.
struct SearchHeartbeat {
  std::atomic<std::uint64_t> states{0};
  std::atomic<std::uint64_t> transitions{0};
  std::atomic<std::uint64_t> frontier{0};  // states that are not expanded yet
  std::atomic<std::uint32_t> depth{0};
  std::atomic<bool> stop{false};  // set by the other thread to stop the search
};

template <class Move>
struct Explored {
  std::uint64_t states = 0;       // distinct states, including the first one
  std::uint64_t transitions = 0;  // moves made
  std::uint32_t depth = 0;        // the number of moves to the most distant state
  std::uint64_t widest = 0;       // the greatest number of states at one depth
  bool exhausted = false;         // all reachable states were visited
  std::optional<std::string> violation;
  std::vector<Move> path;  // the moves from the first state to the violation
};

template <Explorable World>
class Search {
 public:
  using Move = World::Move;

  explicit Search(World root, SearchLimits limits = {}, SearchHeartbeat* heartbeat = nullptr)
      : root_(std::move(root)), limits_(limits), heartbeat_(heartbeat) {}

  Explored<Move> run() {
    origins_.push_back({});
    seen_.insert(root_.fingerprint());
    explored_.violation = root_.violation();
    std::vector<Open> level;
    level.push_back({0, std::make_unique<World>(root_)});
    while (!level.empty() && !explored_.violation && !cut()) {
      level = expand_level(std::move(level));
      explored_.depth += level.empty() ? 0 : 1;
      explored_.widest = std::max<std::uint64_t>(explored_.widest, level.size());
    }
    explored_.exhausted = level.empty() && !explored_.violation && !cut();
    explored_.states = origins_.size();
    report(0);
    return std::move(explored_);
  }

 private:
  // The parent of a state, and the index of the parent's move that leads to it.
  struct Origin {
    std::uint32_t parent = 0;
    std::uint32_t choice = 0;
  };
  struct Open {
    std::uint32_t state = 0;
    std::unique_ptr<World> world;  // null: the search must rebuild it
  };
  struct RebuiltWorld {
    std::uint32_t state = 0;
    World world;
  };

  std::vector<Open> expand_level(std::vector<Open> level) {
    std::vector<Open> next;
    std::size_t left = level.size();
    for (Open& open : level) {
      if (cut() || explored_.violation) {
        break;
      }
      report(--left + next.size());
      if (open.world) {
        --kept_;
        expand(open.state, *open.world, next);
        open.world.reset();
      } else {
        expand(open.state, rebuilt(open.state), next);
      }
    }
    return next;
  }

  void expand(std::uint32_t state, const World& world, std::vector<Open>& next) {
    moves_.clear();
    world.moves(moves_);
    for (std::uint32_t choice = 0; choice < moves_.size(); ++choice) {
      World child = world;
      if (!child.make(moves_[choice])) {
        continue;
      }
      ++explored_.transitions;
      explored_.violation = child.violation();
      if (explored_.violation) {
        explored_.path = path_to(state);
        explored_.path.push_back(moves_[choice]);
        return;
      }
      if (!seen_.insert(child.fingerprint())) {
        continue;
      }
      const auto number = static_cast<std::uint32_t>(origins_.size());
      origins_.push_back({state, choice});
      const bool keep = std::cmp_less(kept_, limits_.kept_worlds);
      kept_ += keep ? 1 : 0;
      next.push_back({number, keep ? std::make_unique<World>(std::move(child)) : nullptr});
    }
  }

  [[nodiscard]] bool cut() const {
    return origins_.size() >= limits_.states ||
           (heartbeat_ != nullptr && heartbeat_->stop.load(std::memory_order_relaxed));
  }

  void report(std::uint64_t frontier) {
    if (heartbeat_ != nullptr) {
      heartbeat_->states.store(origins_.size(), std::memory_order_relaxed);
      heartbeat_->transitions.store(explored_.transitions, std::memory_order_relaxed);
      heartbeat_->frontier.store(frontier, std::memory_order_relaxed);
      heartbeat_->depth.store(explored_.depth, std::memory_order_relaxed);
    }
  }

  // Returns the states on the path from the first state to this one, without the first state.
  [[nodiscard]] std::vector<std::uint32_t> lineage(std::uint32_t state) const {
    std::vector<std::uint32_t> states;
    for (; state != 0; state = origins_[state].parent) {
      states.push_back(state);
    }
    std::reverse(states.begin(), states.end());
    return states;
  }

  // Rebuilds the world of a state. Keeps all worlds on the path to it in `trail_`, so that the next
  // call can begin at one of them.
  const World& rebuilt(std::uint32_t state) {
    const std::vector<std::uint32_t> line = lineage(state);
    if (trail_.empty()) {
      trail_.push_back({0, root_});
    }
    std::size_t shared = 0;
    while (shared < line.size() && shared + 1 < trail_.size() &&
           trail_[shared + 1].state == line[shared]) {
      ++shared;
    }
    trail_.erase(trail_.begin() + static_cast<std::ptrdiff_t>(shared) + 1, trail_.end());
    for (std::size_t i = shared; i < line.size(); ++i) {
      World world = trail_.back().world;
      QUORATE_ASSERT(world.make(move_into(line[i], world)));
      trail_.push_back({line[i], std::move(world)});
    }
    return trail_.back().world;
  }

  // Returns the move that leads from the state of `parent` to `state`.
  Move move_into(std::uint32_t state, const World& parent) const {
    std::vector<Move> moves;
    parent.moves(moves);
    QUORATE_ASSERT(origins_[state].choice < moves.size());
    return moves[origins_[state].choice];
  }

  std::vector<Move> path_to(std::uint32_t state) const {
    std::vector<Move> path;
    World world = root_;
    for (const std::uint32_t step : lineage(state)) {
      path.push_back(move_into(step, world));
      QUORATE_ASSERT(world.make(path.back()));
    }
    return path;
  }

  World root_;
  SearchLimits limits_;
  SearchHeartbeat* heartbeat_;
  std::vector<Origin> origins_;  // the origin of each state, in the order of discovery
  FingerprintSet seen_;
  std::vector<Move> moves_;
  std::vector<RebuiltWorld> trail_;
  std::ptrdiff_t kept_ = 1;  // the first world
  Explored<Move> explored_;
};

template <Explorable World>
Explored<typename World::Move> explore(World root, SearchLimits limits = {},
                                       SearchHeartbeat* heartbeat = nullptr) {
  return Search<World>{std::move(root), limits, heartbeat}.run();
}

}  // namespace quorate::sim
