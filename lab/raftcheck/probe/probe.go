// This file connects the probe to the command: it reads the settings of a run, and writes notes.

package raft

import (
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"reflect"
	"regexp"
	"sync"
	"time"
)

// SettingsVariable is the environment variable that contains the Settings as JSON.
const SettingsVariable = "RAFTCHECK_SETTINGS"

// TestTimeout ends a test that hangs. The course fails each test that takes more than two minutes.
const TestTimeout = 3 * time.Minute

// Settings describe one run of one test.
type Settings struct {
	Seed      int64
	TraceFile string
	IsBusy    bool     // The run imitates a busy machine.
	IsTrial   bool     // The run ends early, because it only shows whether this Go repeats a run.
	Folders   []string // those of the solution, as they appear in stacks
	Layout    Layout
	Sampling  bool // The probe writes Samples, from which the command guesses the Layout.
	Daemons   bool // The course runs each server as a process, so a crash stops all its goroutines.
}

// NotePrefix begins each line of the trace file that contains a Note.
const NotePrefix = "note "

// A Note is for the command, not for the page. Most of its fields are empty.
type Note struct {
	Sample   *Sample   `json:",omitempty"`
	Doubt    *Doubt    `json:",omitempty"`
	Spins    string    `json:",omitempty"`     // the place of a loop that never waits
	Time     int64     `json:"time,omitempty"` // shows that the virtual clock advances
	Panicked *int      `json:",omitempty"`     // the server in which a panic has begun
	Digest   uint64    `json:",omitempty"`     // of the times of all requests so far
	Blocked  []Blocked `json:",omitempty"`     // when the test fails
}

// These states of Blocked are not Go's.
const HoldsMutex, AwaitsMutex = "holds the mutex", "waits for a mutex"

// Blocked describes the goroutines that have long waited at one place.
type Blocked struct {
	Where   string   `json:"where"`
	State   string   `json:"state"` // Go's word for it, such as "chan send"
	Servers []string `json:"servers,omitempty"`
	Seconds int      `json:"seconds"` // the longest wait
}

// A Doubt says that a part of the trace may be wrong, so that the page must not use it.
type Doubt struct {
	Subject string // "term", "role", "vote", "commit", "log" or "messages"
	Reason  string
	Field   string // for "messages": the paper's name of the missing field
}

var (
	settings Settings
	random   *rand.Rand // only for virtual time, in which one goroutine runs at a time
	noted    sync.Map
)

func init() {
	text := os.Getenv(SettingsVariable)
	if text == "" {
		return
	}
	if err := json.Unmarshal([]byte(text), &settings); err != nil {
		panic(err)
	}
	file, err := os.Create(settings.TraceFile)
	if err != nil {
		panic(err)
	}
	random = rand.New(rand.NewSource(settings.Seed))
	startClock()
	begin := time.Now()
	TraceClock = func() time.Duration { return time.Since(begin) }
	traceOutput = func() *os.File { return file }
	traceFolders = settings.Folders
	if settings.Layout.LastApplied != "" {
		traceHasLastApplied = 1
	}
	traceMissing = func(of reflect.Type, name, kind string) {
		doubt(Doubt{"messages", fmt.Sprintf("%v has no %s field for %q", of, kind, name), name})
	}
}

// TraceName tells the probe the student's name for a field of the messages.
func TraceName(inPaper, inSolution string) {
	traceOtherNames[inPaper] = append([]string{regexp.QuoteMeta(inSolution)}, traceOtherNames[inPaper]...)
}

func writeNote(note Note) {
	text, _ := json.Marshal(note) // Numbers, texts and booleans cannot fail.
	fmt.Fprintf(traceOutput(), "%s%s\n", NotePrefix, text)
}

func isFirstTime(key interface{}) bool {
	_, isRepeated := noted.LoadOrStore(key, true)
	return !isRepeated
}

func doubt(about Doubt) {
	if isFirstTime(about) {
		writeNote(Note{Doubt: &about})
	}
}
