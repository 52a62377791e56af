package main

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	probe "quorate/lab/raftcheck/probe"
)

// These tests show elections, replication and snapshots. Their names have hardly changed since 2020.
var samplingTests = regexp.MustCompile(`^Test(ReElection|FailAgree|Rejoin|SnapshotBasic|SnapshotInstall)\d`)

func (sol *solution) samplingTests() []string {
	if tests := matching(sol.tests, samplingTests); len(tests) > 0 {
		return tests
	}
	return first(sol.tests, 5)
}

// learnLayout guesses the layout from sample runs, and prints it. The sample runs do not depend on the
// flags, so that a seed gives the same trace in each campaign.
func (r *runner) learnLayout(ctx context.Context, workers int) error {
	if r.space.statesItself {
		screen.printf("Your method TraceState describes your state.")
		return nil
	}
	var jobs []job
	for _, test := range r.space.samplingTests() {
		jobs = append(jobs, job{test: test, seed: 1, sampling: true})
	}
	if r.virtual == nil {
		workers = len(jobs) // The tests mostly wait.
	}
	var all samples
	screen.showProgress("Comparing your fields with your messages")
	if err := r.runAll(ctx, jobs, workers, func(run *result) { all = append(all, run.samples...) }); err != nil {
		return err
	}
	if ctx.Err() != nil {
		return errInterrupted
	}
	r.layout, r.doubts = guessLayout(all)
	printLayout(r.layout)
	return nil
}

func printLayout(layout probe.Layout) {
	var lines []string
	add := func(name, path, remark string) {
		if path != "" {
			lines = append(lines, fmt.Sprintf("  %-9s %s%s", name, expression(path), remark))
		}
	}
	add("term", layout.Term, "")
	add("vote", layout.Vote, "")
	add("role", layout.Role, fmt.Sprintf(" (leader: %s, candidate: %s)", layout.Leader, layout.Candidate))
	add("log", layout.Log, map[int]string{1: " (begins with a dummy entry)"}[layout.Dummies])
	add("commit", layout.Commit, "")
	add("snapshot", layout.Snapshot, map[int]string{-1: " - 1"}[layout.SnapshotOffset])
	if len(lines) > 0 {
		screen.printf("Your messages confirm these fields:\n%s", strings.Join(lines, "\n"))
	}
}

// expression returns a path as Go code.
func expression(path string) string { return "rf." + strings.ReplaceAll(path, ".0.", "[0].") }

// printDoubts says which rules the page omits, and shows the file that settles the doubts.
func printDoubts(doubts []probe.Doubt, layout probe.Layout) {
	if len(doubts) == 0 {
		return
	}
	lines, names, needsState := "", "", false
	for _, doubt := range doubts {
		lines += fmt.Sprintf("  %-9s %s\n", doubt.Subject, doubt.Reason)
		if doubt.Field != "" {
			names += fmt.Sprintf("  func init() { TraceName(%q, \"YourField\") }\n", doubt.Field)
		} else {
			needsState = true
		}
	}
	code := names
	if needsState {
		code += stateMethod(layout)
	}
	screen.printf("\nraftcheck is unsure of these parts of your Raft, so the report omits the rules about them:\n%s"+
		"If you have written these parts, save this as raftcheck.go, with your own names. Only raftcheck compiles it.\n\n"+
		"  //go:build %s\n\n  package raft\n\n%s", lines, studentTag, strings.TrimRight(code, "\n"))
}

func stateMethod(layout probe.Layout) string {
	or := func(path, usual string) string {
		if path == "" {
			return "rf." + usual
		}
		return expression(path)
	}
	role, leader, candidate := or(layout.Role, "role"), "Leader", "Candidate"
	if _, err := strconv.Atoi(layout.Leader); err == nil {
		leader, candidate = layout.Leader, layout.Candidate
	}
	snapshot := or(layout.Snapshot, "lastIncludedIndex") + map[int]string{-1: " - 1"}[layout.SnapshotOffset]
	log := or(layout.Log, "log")
	if layout.Log == "" || layout.Dummies == 1 {
		log += "[1:]"
	}
	return fmt.Sprintf(`  func (rf *Raft) TraceState() TraceState { // Do not lock.
      return TraceState{Leader: %s == %s, Candidate: %s == %s,
          CurrentTerm: %s, VotedFor: %s, // -1 without a vote
          CommitIndex: %s, LastIncludedIndex: %s, // 0 without a snapshot
          Log: %s} // the entries after the snapshot, without a dummy
  }`, role, leader, role, candidate, or(layout.Term, "currentTerm"), or(layout.Vote, "votedFor"),
		or(layout.Commit, "commitIndex"), snapshot, log)
}
