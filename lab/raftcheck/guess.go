package main

import (
	"fmt"
	"regexp"
	"sort"
	"strconv"
	"strings"

	probe "quorate/lab/raftcheck/probe"
)

// This file finds the fields of the student's state. A field must agree with the messages. Its name
// decides only among several that agree. The shares are below 1, because a message may have been built
// before the last change of the state, and because the solution may have bugs.

type samples []probe.Sample

var (
	termName     = regexp.MustCompile(`(?i)(^|\.)(cur|curr|current|my)?_?term(\.v)?$`)
	voteName     = regexp.MustCompile(`(?i)(^|\.)voted?_?for(\.v)?$`)
	roleName     = regexp.MustCompile(`(?i)(role|state|status|identity|type)(\.v)?$`)
	commitName   = regexp.MustCompile(`(?i)(^|\.)(last)?commit(ted|ed)?_?(index|idx|id)?(\.v)?$`)
	logName      = regexp.MustCompile(`(?i)(^|\.)(logs?|(log)?entries)$`)
	snapshotName = regexp.MustCompile(`(?i)includ|snap|\.0\.|base|offset|start|first`)
	appliedName  = regexp.MustCompile(`(?i)(^|\.)last_?applied(index)?(\.v)?$`)
	notCommit    = regexp.MustCompile(`(?i)appl`)
)

// guessLayout returns the confirmed fields, and a doubt for each of the others.
func guessLayout(all samples) (layout probe.Layout, doubts []probe.Doubt) {
	layout.Term = guessTerm(all)
	layout.Vote = guessVote(all)
	layout.Commit = guessCommit(all)
	guessRole(all, &layout)
	misplaced := guessLog(all, &layout)
	if len(all) > 0 {
		layout.LastApplied = firstMatch(all.paths(), appliedName)
		lists := all[len(all)-1].Lists
		layout.NextIndex = firstMatch(lists, regexp.MustCompile(`(?i)next_?(index|idx|indices)`))
		layout.MatchIndex = firstMatch(lists, regexp.MustCompile(`(?i)match(ed)?_?(index|idx|indices)`))
	}
	for _, field := range []struct{ subject, path string }{
		{"term", layout.Term}, {"vote", layout.Vote}, {"role", layout.Role}, {"log", layout.Log}, {"commit", layout.Commit},
	} {
		if field.path == "" {
			reason := "the messages confirm no field" + map[string]string{"log": misplaced}[field.subject]
			doubts = append(doubts, probe.Doubt{Subject: field.subject, Reason: reason})
		}
	}
	return layout, doubts
}

func guessTerm(all samples) string {
	messages := all.of("campaign", "lead", "grant", "follow")
	return choose(all.paths(), termName, func(path string) bool {
		return messages.share(func(s probe.Sample) bool { return s.Values[path] == strconv.Itoa(s.Term) }) >= 0.8 &&
			all.firstStart().Values[path] != ""
	})
}

func guessVote(all samples) string {
	return choose(all.paths(), voteName, func(path string) bool {
		// The check of the name excludes a field for the leader, and one that is 0 by chance.
		return strings.Contains(strings.ToLower(path), "vote") &&
			all.of("grant").share(func(s probe.Sample) bool { return s.Values[path] == strconv.Itoa(s.From) }) >= 0.9 &&
			all.of("campaign").share(func(s probe.Sample) bool { return s.Values[path] == strconv.Itoa(s.Server) }) >= 0.5
	})
}

func guessCommit(all samples) string {
	requests := all.of("lead").where(func(s probe.Sample) bool { return s.Commit >= 0 })
	if later := requests.where(func(s probe.Sample) bool { return s.Commit > 0 }); len(later) > 0 {
		requests = later
	}
	applies := all.of("apply").where(func(s probe.Sample) bool { return !s.IsLocked })
	return choose(all.paths(), commitName, func(path string) bool {
		isConfirmed := requests.share(func(s probe.Sample) bool { return s.Values[path] == strconv.Itoa(s.Commit) }) >= 0.7
		if len(applies) == 0 {
			isConfirmed = isConfirmed && commitName.MatchString(path)
		} else {
			isConfirmed = isConfirmed && applies.share(func(s probe.Sample) bool { return number(s, path) >= s.Index }) >= 0.9
		}
		return isConfirmed && all.firstStart().Values[path] == "0" && !notCommit.MatchString(path)
	})
}

func guessRole(all samples, layout *probe.Layout) {
	leading, campaigning, following := all.of("lead"), all.of("campaign"), all.of("follow")
	layout.Role = choose(all.paths(), roleName, func(path string) bool {
		leader, ofLeaders := leading.usualValue(path)
		candidate, ofCandidates := campaigning.usualValue(path)
		follower := all.firstStart().Values[path]
		return ofLeaders >= 0.7 && ofCandidates >= 0.6 && leader != candidate && leader != follower && candidate != follower &&
			following.share(func(s probe.Sample) bool { return s.Values[path] == leader }) <= 0.3 // Part A may never set Success.
	})
	if layout.Role != "" {
		layout.Leader, _ = leading.usualValue(layout.Role)
		layout.Candidate, _ = campaigning.usualValue(layout.Role)
	}
}

// guessLog finds the log and the snapshot together, because each entry's index depends on both. If
// nothing fits, it describes an entry that contradicts the best guess, because this may be a bug.
func guessLog(all samples, layout *probe.Layout) (misplaced string) {
	fewest := len(all) + 1
	layouts := map[string]probe.Layout{}
	var paths []string
	for path := range all.firstStart().Logs {
		paths = append(paths, path)
	}
	sort.Strings(paths)
	if path := unusedLog(all, paths); path != "" {
		layout.Log, layout.Dummies = path, all.firstStart().Logs[path].Length
		return ""
	}
	path := choose(paths, logName, func(path string) (fits bool) {
		for _, candidate := range snapshotCandidates(all, *layout) {
			candidate.Log, candidate.Dummies = path, all.firstStart().Logs[path].Length
			for candidate.LaterDummies = 0; candidate.LaterDummies <= 1 && candidate.Dummies <= 1; candidate.LaterDummies++ {
				fits, wrong := placesEntries(all, candidate)
				if fits {
					layouts[path] = candidate
					return true
				} else if len(wrong) > 0 && len(wrong) < fewest {
					fewest, misplaced = len(wrong), wrong[0]
				}
			}
		}
		return false
	})
	if path != "" {
		*layout = layouts[path]
	}
	return misplaced
}

// unusedLog returns the log of a solution of part A, which has no entries that could confirm it.
func unusedLog(all samples, paths []string) string {
	return choose(matching(paths, logName), logName, func(path string) bool {
		dummies := all.firstStart().Logs[path].Length
		return dummies <= 1 && all.share(func(s probe.Sample) bool { return s.Logs[path].Length == dummies }) == 1
	})
}

// snapshotCandidates returns a layout for each field that follows the index of the snapshot, the most
// likely first. The last layout has no snapshot, which fits if the solution has never taken one.
func snapshotCandidates(all samples, base probe.Layout) (candidates []probe.Layout) {
	later := all.of("apply").where(func(s probe.Sample) bool { return s.Snapshot > 0 })
	base.SawSnapshots = len(later) > 0
	for _, path := range all.paths() {
		for _, offset := range []int{0, -1} {
			if offset != 0 && strings.Contains(path, ".0.") {
				continue // A log without a dummy can be empty, and then says nothing about the snapshot.
			}
			// Some solutions take a snapshot later, in a goroutine. placesEntries rejects chance matches.
			if later.share(func(s probe.Sample) bool { return number(s, path)+offset == s.Snapshot }) > 0 &&
				number(all.firstStart(), path)+offset <= 0 {
				candidate := base
				candidate.Snapshot, candidate.SnapshotOffset = path, offset
				candidates = append(candidates, candidate)
			}
		}
	}
	rank := func(i int) int {
		if strings.Contains(candidates[i].Snapshot, ".0.") {
			return 0 // The index in the first entry cannot disagree with the log.
		} else if snapshotName.MatchString(candidates[i].Snapshot) {
			return 1
		}
		return 2
	}
	sort.SliceStable(candidates, func(i, j int) bool { return rank(i) < rank(j) })
	return append(candidates, base)
}

// placesEntries reports whether a layout gives the entries the indexes with which they are sent and
// applied. It judges the samples before and after the first snapshot separately, and describes those
// that do not fit.
func placesEntries(all samples, layout probe.Layout) (fits bool, wrong []string) {
	var total, right [2]int
	for _, s := range all {
		phase, firstIndex := 0, 1-layout.Dummies
		if included := number(s, layout.Snapshot) + layout.SnapshotOffset; layout.Snapshot != "" && included > 0 {
			phase, firstIndex = 1, included+1-layout.LaterDummies
		}
		if positions := s.Logs[layout.Log].Positions; len(positions) == 1 {
			total[phase]++
			if firstIndex+positions[0] == s.Index {
				right[phase]++
			} else {
				use := map[bool]string{true: "applied", false: "sent as the last entry of an AppendEntries"}[s.Event == "apply"]
				wrong = append(wrong, fmt.Sprintf("; for example, %s[%d] of n%d should have the index %d, but was %s with the index %d",
					expression(layout.Log), positions[0], s.Server, firstIndex+positions[0], use, s.Index))
			}
		}
	}
	return total[0] > 0 && right[0]*100 >= total[0]*97 && right[1]*100 >= total[1]*97 && (layout.Snapshot == "" || total[1] > 0), wrong
}

// choose returns the only path that fits, or the only fitting one with a usual name, or else "".
func choose(paths []string, usualName *regexp.Regexp, fits func(path string) bool) string {
	var fitting []string
	for _, path := range paths {
		if fits(path) {
			fitting = append(fitting, path)
		}
	}
	if len(fitting) > 1 {
		fitting = matching(fitting, usualName)
	}
	if len(fitting) != 1 {
		return ""
	}
	return fitting[0]
}

func firstMatch(paths []string, name *regexp.Regexp) string {
	return strings.Join(first(matching(paths, name), 1), "")
}

// number returns -1 for a field that is missing or no number.
func number(s probe.Sample, path string) int {
	value, err := strconv.Atoi(s.Values[path])
	if err != nil {
		return -1
	}
	return value
}

func (all samples) paths() (paths []string) {
	isListed := map[string]bool{}
	for _, s := range all {
		for path := range s.Values {
			if !isListed[path] {
				paths, isListed[path] = append(paths, path), true
			}
		}
	}
	sort.Strings(paths)
	return paths
}

func (all samples) where(keep func(probe.Sample) bool) (kept samples) {
	for _, s := range all {
		if keep(s) {
			kept = append(kept, s)
		}
	}
	return kept
}

func (all samples) of(events ...string) (kept samples) {
	for _, event := range events {
		kept = append(kept, all.where(func(s probe.Sample) bool { return s.Event == event })...)
	}
	return kept
}

// firstStart returns the state of a new server.
func (all samples) firstStart() probe.Sample {
	for _, s := range all {
		if s.Event == "start" {
			return s
		}
	}
	return probe.Sample{}
}

// share returns the part of the samples for which something holds, or 0 if there are none.
func (all samples) share(holds func(probe.Sample) bool) float64 {
	if len(all) == 0 {
		return 0
	}
	return float64(len(all.where(holds))) / float64(len(all))
}

// usualValue returns the most common value of a field, and its share.
func (all samples) usualValue(path string) (usual string, share float64) {
	counts := map[string]int{}
	for _, s := range all {
		if counts[s.Values[path]]++; counts[s.Values[path]] > counts[usual] {
			usual = s.Values[path]
		}
	}
	return usual, all.share(func(s probe.Sample) bool { return s.Values[path] == usual })
}
