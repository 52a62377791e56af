package main

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	probe "quorate/lab/raftcheck/probe"
)

// The tests start this program again as the command.
func TestMain(m *testing.M) {
	if os.Getenv("BE_RAFTCHECK") != "" {
		if os.Getenv("GO_IS_NEW") != "" {
			newestTestedGo = 0
		}
		main()
		return
	}
	os.Exit(m.Run())
}

// copyCourse returns a copy of the folder src, with replacements in raft.go.
func copyCourse(t *testing.T, replacements ...string) string {
	src := filepath.Join(t.TempDir(), "src")
	must(t, exec.Command("cp", "-R", "testdata/src", src).Run())
	replaceIn(t, src+"/raft/raft.go", replacements...)
	return src
}

// copyCourseOf returns a copy of the folder src in the framework of 2025 or 2026.
func copyCourseOf(t *testing.T, year string) string {
	src := copyCourse(t)
	must(t, os.Rename(src+"/raft", src+"/raft1"))
	must(t, os.Remove(src+"/raft1/config.go"))
	must(t, os.Remove(src+"/raft1/persister.go"))
	must(t, exec.Command("cp", "-R", "testdata/2025/.", src).Run())
	if year == "2026" {
		must(t, exec.Command("cp", "-R", "testdata/2026/.", src).Run())
		replaceIn(t, src+"/labrpc/labrpc.go", "reflect.New(req.argsType)", "reflect.New(method.Type.In(1))")
	}
	return src
}

// copyLaterLab returns the folder of a lab that imports the Raft, whose tester must then compile without tests.
func copyLaterLab(t *testing.T) string {
	src := copyCourse(t)
	must(t, os.Remove(src+"/raft/config.go"))
	return src + "/kvraft"
}

func replaceIn(t *testing.T, path string, replacements ...string) {
	must(t, writeFile(path, strings.NewReplacer(replacements...).Replace(read(t, path))))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// raftcheck runs the command, and checks its exit code and parts of its output.
func raftcheck(t *testing.T, folder, flags string, exitCode int, parts ...string) string {
	t.Helper()
	self, err := os.Executable()
	must(t, err)
	command := exec.Command(self, strings.Fields(flags)...)
	command.Dir, command.Env = folder, append(os.Environ(), "BE_RAFTCHECK=1", "CGO_ENABLED=0")
	output, _ := command.CombinedOutput()
	if command.ProcessState.ExitCode() != exitCode {
		t.Fatalf("raftcheck %s: %v instead of exit code %d:\n%s", flags, command.ProcessState, exitCode, output)
	}
	expect(t, string(output), parts...)
	return string(output)
}

func expect(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%.4000s", part, text)
		}
	}
}

// tracesOf returns the runs in the saved page, by their names.
func tracesOf(t *testing.T, folder string) map[string]string {
	page := read(t, folder+"/raftcheck.html")
	var data struct{ Outputs []pageRun }
	must(t, json.NewDecoder(strings.NewReader(page[strings.LastIndex(page, `id="run">`)+len(`id="run">`):])).Decode(&data))
	traces := map[string]string{}
	for _, run := range data.Outputs {
		reader, err := gzip.NewReader(bytes.NewReader(run.Gzip))
		must(t, err)
		text, err := io.ReadAll(reader)
		must(t, err)
		traces[run.Name] = string(text)
	}
	return traces
}

// place returns the line of raft.go that has the comment "at: <mark>".
func place(t *testing.T, function, mark string) string {
	before, _, _ := strings.Cut(read(t, "testdata/src/raft/raft.go"), "// at: "+mark+"\n")
	return fmt.Sprintf("%s, raft.go:%d", function, strings.Count(before, "\n")+1)
}

func TestACorrectRaftPassesAndEachSeedRepeatsItsTrace(t *testing.T) {
	src := copyCourse(t)
	output := raftcheck(t, src, "-run Agree|Snapshot -seeds 5", 0, "in virtual time", "10 runs passed", "term      rf.disk.Epoch",
		"vote      rf.disk.Voted", `rf.mode (leader: "leader", candidate: "candidate")`, "log       rf.disk.Entries (begins with a dummy",
		"commit    rf.decided", "snapshot  rf.disk.Cut")
	if strings.Contains(output, "unsure") {
		t.Error(output)
	}
	traces := tracesOf(t, src)
	trace := traces["TestFailAgree1 seed 3"]
	expect(t, trace, `"raft":"disconnect"`, `"raft":"crash"`, `"reliable":false`, `"nextIndex":[`, `"numbers":{"Hint":`, `"where":"tick, raft.go:`)
	expect(t, traces["TestSnapshotBasic1 seed 1"], `"lastIncludedIndex":15`)
	if other := traces["TestFailAgree1 seed 4"]; other[strings.Index(other, "\n"):] == trace[strings.Index(trace, "\n"):] {
		t.Error("two seeds have the same trace")
	}
	raftcheck(t, src, "-run Agree|Snapshot -seed 3 -jobs 1", 0)
	for name, repeated := range tracesOf(t, src) {
		if repeated != traces[name] {
			t.Errorf("%s has another trace in its second run", name)
		}
	}
	must(t, os.Remove(src+"/raftcheck.html"))
	if changes, err := exec.Command("diff", "-r", "testdata/src", src).CombinedOutput(); err != nil {
		t.Errorf("the student's files have changed: %s", changes)
	}
}

func TestEachKindOfFailureNamesItsLine(t *testing.T) {
	src := copyCourse(t)
	raftcheck(t, src, "-run Panic|Deadlock|NoCommit|Hang|Polling -seeds 1", 1, "4 of 5 runs failed",
		": panic: runtime error: index out of range", "in "+place(t, "misbehave", "panic"), "repeat: raftcheck -run TestPanic -seed 1",
		"locked in "+place(t, "replicate", "lock"), "the holder is blocked (chan send)", "in "+place(t, "misbehave", "deadlock"),
		"no agreement on 7\n    in config.go:", "has not ended after 3 minutes\n    in "+place(t, "Start", "hang"),
		"spins without waiting")
	expect(t, tracesOf(t, src)["TestPanic seed 1"], `"partial":true`, `"kind":"panic"`)
	raftcheck(t, src, "-run NoUnlock|EndlessLoop -seed 1", 1, "has returned without Unlock",
		"in an endless loop\n    in "+place(t, "misbehave", "endless loop"))
}

func TestABusyMachineFindsARaceThatAnIdleOneMostlyMisses(t *testing.T) {
	src := copyCourse(t)
	output := raftcheck(t, src, "-run LateReply -seeds 20", 1, "locked in "+place(t, "replicate", "lock"))
	passed := map[bool]int{} // The page has all passed runs, but only some failed ones.
	for _, trace := range tracesOf(t, src) {
		if !strings.Contains(trace, `"kind":"deadlock"`) {
			passed[strings.Contains(trace, `"busy":true`)]++
		}
	}
	if busy, idle := 10-passed[true], 10-passed[false]; busy < 5 || busy < 2*idle {
		t.Errorf("%d busy and %d idle runs have failed:\n%s", busy, idle, output)
	}
}

func TestAFailureListsTheBlockedGoroutines(t *testing.T) {
	raftcheck(t, copyCourse(t), "-run BlockedChannel -seed 2", 1, "seed 2, on a busy machine",
		"\n    "+place(t, "wakeTimer", "blocked channel")+": chan send for ", " s, on n")
}

func TestAFailureThatDoesNotRepeatIsReported(t *testing.T) {
	t.Setenv("MARKER", t.TempDir()+"/marker")
	raftcheck(t, copyCourse(t), "-run Once -seeds 1", 1, "a second run with this seed has differed", "try again: ")
}

func TestANewGoMustRepeatARun(t *testing.T) {
	t.Setenv("GO_IS_NEW", "1")
	raftcheck(t, copyCourse(t), "-run Agree -seeds 1", 0, "in virtual time")
	skipIfShort(t)
	// The sleep depends on the process, so no two runs are equal.
	src := copyCourse(t, `"sync"`, `"os"; "sync"`, "20 * time.Millisecond", "20*time.Millisecond + time.Duration(os.Getpid()%1000)*time.Microsecond")
	raftcheck(t, src, "-run Exit -seeds 1", 1, "is too new for raftcheck", "The tests run in real time")
}

func TestTheTimeoutOfTheLinearizabilityCheckExpires(t *testing.T) {
	raftcheck(t, copyLaterLab(t), "-run Checker -seed 1", 0, "the check has timed out")
}

func TestALaterLabGetsSeedsPanicsAndBlockedGoroutines(t *testing.T) {
	lab := copyLaterLab(t)
	raftcheck(t, lab, "-run Blocked|Panic -seeds 1", 1, "in virtual time", "repeat: raftcheck -run TestBlocked -seed 1",
		"Notify, kvraft/server.go:32: chan send for 5 s, on n0", "Count, kvraft/server.go:23: waits for a mutex for 4 s, on n0",
		"normal):\n    Notify, kvraft/server.go:30: holds the mutex for 5 s, on n0",
		"index out of range [1] with length 1\n    in Notify, kvraft/server.go:32")
	requests := func(seed string) string {
		return regexp.MustCompile(`requests: \d+`).FindString(raftcheck(t, lab, "-run Busy -seed "+seed, 0, "requests: "))
	}
	if first := requests("1"); first != requests("1") || first == requests("2") {
		t.Errorf("the seed does not decide the number of %s", first)
	}
}

func TestAFailureInLabrpcNamesTheLineOfTheCall(t *testing.T) {
	in := func(mark string) string { return "\n    in " + place(t, "callWrongly", mark) }
	raftcheck(t, copyCourse(t), "-run Wrong|Exit -seeds 1", 1, "5 of 5 runs failed",
		`the RPC "Raft.requestVote" has no handler`, "[Raft.AppendEntries Raft.RequestVote]"+in("wrong name"),
		"passes raft.VoteArgs, but its handler takes *raft.VoteArgs"+in("no pointer"), in("wrong arguments"), in("wrong reply"),
		"gave up in term 1"+in("exit"), "TestExit printed: labgob error: lower-case field term",
		"TestExit printed: warning: term changed")
}

func TestTheFrameworksOf2025And2026Work(t *testing.T) {
	// In 2026, labrpc takes the arguments with or without a pointer.
	for year, failures := range map[string]int{"2025": 3, "2026": 2} {
		src := copyCourseOf(t, year)
		output := raftcheck(t, src, "-run Agree|Snapshot|NoCommit|WrongPointer|WrongArguments -seeds 1", 1,
			"(the course of "+year+")", "in virtual time", "snapshot  rf.disk.Cut", fmt.Sprint(failures, " of 5 runs failed"),
			"no agreement on 7\n    in cluster_test.go:", "in "+place(t, "callWrongly", "wrong arguments"))
		if strings.Contains(output, "unsure") {
			t.Error(output)
		}
		trace := tracesOf(t, src)["TestFailAgree1 seed 1"]
		expect(t, trace, `"raft":"apply"`, `"raft":"receive"`, `"raft":"disconnect"`)
		if crashes := strings.Count(trace, `"raft":"crash"`); crashes != 6 {
			t.Errorf("the trace of %s has %d crashes instead of 6", year, crashes)
		}
		if year == "2026" && strings.Contains(trace, `"killed":true`) {
			t.Error("a server has sent a request after the end of its process")
		}
	}
}

func TestTheGarbageCollectorDoesNotChangeARun(t *testing.T) {
	src := copyCourse(t)
	orderWith := func(ballast, hasCollected string) string {
		t.Setenv("BALLAST", ballast)
		output := raftcheck(t, src, "-run Order -seed 1", 0, "order:", "has collected: "+hasCollected)
		return strings.Join(regexp.MustCompile(`order: .*`).FindAllString(output, -1), ", ")
	}
	if light, heavy := orderWith("0", "false"), orderWith("100000", "true"); light != heavy {
		t.Errorf("the order depends on the heap:\n%s\n%s", light, heavy)
	}
}

func TestUnusualNamesAndPlacesAreUnderstood(t *testing.T) {
	src := copyCourse(t, "PrevLogIndex", "IndexBeforeNewEntries", "PrevLogTerm", "TermBeforeNewEntries", "Entries", "NewEntries",
		"LeaderCommit", "HighestCommittedIndex", "rf.disk.Voted = args.CandidateID", "rf.disk.VotedFor, rf.lastVoter = args.CandidateID, args.CandidateID",
		"rf.mode, rf.disk.Voted = \"candidate\", rf.me", "rf.mode, rf.disk.VotedFor, rf.lastVoter = \"candidate\", rf.me, rf.me",
		"Voted", "VotedFor", "isKilled  bool", "isKilled bool; lastVoter int", "Snapshot(index", "cut(index",
		"Term, Command int }", "Term int; Payload interface{} }", "+ 1).Command", "+ 1).Payload")
	replaceIn(t, src+"/raft/persister.go", "atomic.Value }", "atomic.Value }\nfunc (rf *Raft) Snapshot(index int) { rf.cut(index) }")
	if output := raftcheck(t, src, "-run Agree -seeds 1", 0, "vote      rf.disk.VotedFor", "snapshot  rf.disk.Cut"); strings.Contains(output, "unsure") {
		t.Error(output)
	}
	expect(t, tracesOf(t, src)["TestFailAgree1 seed 1"], `"prevLogIndex":1`, `"prevLogTerm":`, `"entries":1`, `"leaderCommit":1`)
}

// skipIfShort keeps CI from compiling Go's library a second time, without the overlay.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("the test builds for real time")
	}
}

func TestAStoppedClockLeadsToRealTime(t *testing.T) {
	skipIfShort(t)
	raftcheck(t, copyCourse(t), "-run StoppedClock -seeds 1", 0, "TestStoppedClock runs in real time", "a goroutine spins", "1 run passed")
	raftcheck(t, copyLaterLab(t), "-run Memory|Busy -seeds 2", 0, "TestMemory runs in real time", "3 runs passed")
}

func TestAFieldThatTheMessagesContradictIsNotUsed(t *testing.T) {
	// The messages count entries from 1, but the tester gets other indexes.
	src := copyCourse(t, "Command, rf.applied + 1}", "Command, rf.applied + 1001}", "Success", "Fine")
	raftcheck(t, src, "-run Agree -seeds 1", 0, "is unsure", "log       the messages confirm no field", "func (rf *Raft) TraceState()",
		`TraceName("success", "YourField")`, "role      rf.mode")
	header, _, _ := strings.Cut(tracesOf(t, src)["TestFailAgree1 seed 1"], "\n")
	expect(t, header, `"unsure":[`, `"log"`, `"commit"`, `"messages"`)
}

// Without a confirmed log, the page would not explain failed elections.
func TestTheLogOfPartANeedsNoEntries(t *testing.T) {
	src := copyCourse(t, "rf.disk.Entries = append(rf.disk.Entries, Entry{rf.disk.Epoch, command})", "")
	raftcheck(t, src, "-run FailAgree -seeds 1", 1)
	header, _, _ := strings.Cut(tracesOf(t, src)["TestFailAgree1 seed 1"], "\n")
	if header == "" || strings.Contains(header, `"log"`) {
		t.Errorf("the log is in doubt: %s", header)
	}
}

// The page would take each vote for a refusal, and prove that each leader lacks a majority.
func TestAnIntegerIsNotTakenForABool(t *testing.T) {
	src := copyCourse(t, "Success    bool", "Success bool; VoteGranted int")
	raftcheck(t, src, "-run Agree -seeds 1", 0, `has no bool field for "voteGranted"`)
	header, _, _ := strings.Cut(tracesOf(t, src)["TestFailAgree1 seed 1"], "\n")
	expect(t, header, `"messages"`)
}

func TestTheTestersFailureIsShownIfTheSolutionDiscardsItsLog(t *testing.T) {
	raftcheck(t, copyCourse(t), "-run SilentLog -seeds 1", 1, "\n  apply error: 7 differs\n    in raft_test.go:")
}

func TestAClosedTerminalEndsTheRunsAndRemovesTheCopy(t *testing.T) {
	// If the tests run under nohup, the command must not inherit that the signal is ignored.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGHUP)
	defer signal.Reset(syscall.SIGHUP)
	self, err := os.Executable()
	must(t, err)
	command, temporary := exec.Command(self, "-run", "Agree", "-seeds", "100000"), t.TempDir()
	command.Dir, command.Env = copyCourse(t), append(os.Environ(), "BE_RAFTCHECK=1", "CGO_ENABLED=0", "TMPDIR="+temporary)
	output, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), "Running") {
			must(t, command.Process.Signal(syscall.SIGHUP))
		}
	}
	command.Wait()
	if left, _ := os.ReadDir(temporary); len(left) > 0 || command.ProcessState.ExitCode() != 2 {
		t.Errorf("the command has ended with %v, and has left %v", command.ProcessState, left)
	}
}

func TestTheProposedMethodUsesWhatIsConfirmed(t *testing.T) {
	layout := probe.Layout{Role: "state", Leader: "2", Candidate: "1", Log: "entries", Snapshot: "offset", SnapshotOffset: -1}
	expect(t, stateMethod(layout), "Leader: rf.state == 2, Candidate: rf.state == 1,", "rf.offset - 1,", "Log: rf.entries}")
}

func TestASnapshotThatIsTakenLateIsFound(t *testing.T) {
	apply := func(index, cut int) probe.Sample {
		return probe.Sample{Event: "apply", Index: index, Snapshot: 9, Values: map[string]string{"cut": fmt.Sprint(cut), "by chance": fmt.Sprint(index - 1)},
			Logs: map[string]probe.LogSample{"log": {Positions: []int{index - cut}}}}
	}
	start := probe.Sample{Event: "start", Values: map[string]string{"cut": "0", "by chance": "0"}, Logs: map[string]probe.LogSample{"log": {Length: 1}}}
	var layout probe.Layout
	if guessLog(samples{start, apply(10, 0), apply(11, 0), apply(12, 0), apply(13, 9)}, &layout); layout.Snapshot != "cut" {
		t.Errorf("the layout is %+v", layout)
	}
}

func TestTheStudentCanSettleDoubtsInASolutionWithoutAModule(t *testing.T) {
	src := copyCourse(t, "Success", "Fine", "course.test/labrpc", "in/gopath/src/labrpc")
	must(t, os.Remove(src+"/go.mod"))
	replaceIn(t, src+"/raft/config.go", "course.test/", "../")
	replaceIn(t, src+"/raft/cluster_test.go", "course.test/", "../")
	must(t, writeFile(src+"/raft/raftcheck.go", `//go:build raftcheck

package raft

func init() { TraceName("success", "Fine"); TraceName("voteGranted", "Fine") }
func (rf *Raft) TraceState() TraceState { return TraceState{CurrentTerm: 77} }
`))
	if output := raftcheck(t, src, "-run Agree -seeds 1", 0, "Your method TraceState"); strings.Contains(output, "unsure") {
		t.Error(output)
	}
	expect(t, tracesOf(t, src)["TestFailAgree1 seed 1"], `"currentTerm":77`, `"success":true`)
}

func TestEachMistakeOfTheUserGetsOneMessage(t *testing.T) {
	raftcheck(t, t.TempDir(), "", 2, "contains no raft.go")
	raftcheck(t, copyCourse(t), "-run 9Z", 2, "no test matches")
	raftcheck(t, copyCourse(t, "func Make(", "func Make(("), "", 2, "does not compile:\nraft.go:")
	src := copyCourse(t)
	must(t, os.Remove(src+"/raft/config.go"))
	raftcheck(t, src, "", 2, "unknown framework")
	if _, err := writeOverlay("", "go1.18.2", t.TempDir()); err == nil || !strings.Contains(err.Error(), "yours is go1.18.2") {
		t.Errorf("an old Go gets %v", err)
	}
}

func TestTheCompilersMessagesDoNotMentionTheProbe(t *testing.T) {
	skipIfShort(t)
	output := raftcheck(t, copyCourse(t, "rf.isKilled = true", "rf.isKilled = unknown"), "", 2, "does not compile:\n./raft.go:", "undefined: unknown")
	if strings.Count(output, "raftcheck") != 1 {
		t.Error(output)
	}
}

func TestANameAloneConfirmsNoField(t *testing.T) {
	all := samples{{Event: "start", Values: map[string]string{"currentTerm": "0", "epoch": "0"}}}
	for term := 1; term < 5; term++ {
		all = append(all, probe.Sample{Event: "lead", Term: term, Values: map[string]string{"currentTerm": "1", "epoch": fmt.Sprint(term)}})
	}
	if layout, doubts := guessLayout(all); layout.Term != "epoch" || len(doubts) != 4 {
		t.Errorf("the layout is %+v, and the doubts are %v", layout, doubts)
	}
}

func TestALogWithoutADummyDoesNotGiveTheIndexOfTheSnapshot(t *testing.T) {
	all := samples{{Event: "start"}, {Event: "apply", Snapshot: 9, Values: map[string]string{"log.0.Index": "10", "cut": "9"}}}
	if candidates := snapshotCandidates(all, probe.Layout{}); len(candidates) != 2 || candidates[0].Snapshot != "cut" {
		t.Errorf("the candidates are %+v", candidates)
	}
}
