// This file writes a trace of your Raft to the standard output. Quorate's timeline reads the trace,
// and names the first mistake. Copy the file into your package, and change these lines:
//
//	in the struct Raft:          mu Tracer // instead of sync.Mutex
//	in Make, after readPersist:  rf.mu.Start(me, func() TraceState { return TraceState{...} })
//	first in each RPC handler:   defer rf.mu.Handle("RequestVote", args, reply)()
//	for each RPC that you send:  ok := rf.mu.Call(rf.peers[i].Call, i, "Raft.RequestVote", args, reply)
//	before each send to applyCh: rf.mu.Apply(msg)
//	first in Kill:               rf.mu.Crash()
//
// Without the call of Start, a Tracer is only a mutex. In Quorate's documentation,
// learning/course.md has an example, and reference/formats/trace.md describes the output.
//
// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"path"
	"reflect"
	"regexp"
	"runtime"
	"sort"
	"strings"
	"sync"
	"time"
)

// TraceState is the state of a server, in the words of Figure 2. The first entry has the index 1.
type TraceState struct {
	Leader, Candidate bool
	CurrentTerm       int
	VotedFor          int // -1 if the server has not voted
	CommitIndex       int
	LastIncludedIndex int         // the last entry in the snapshot, or 0
	Log               interface{} // a slice of the entries after the snapshot, without a dummy entry
}

// Tracer is the mutex of a server. It writes the state whenever a critical section has changed it.
type Tracer struct {
	sync.RWMutex

	guard     sync.Mutex // protects the fields below
	readState func() TraceState
	server    int
	test      string
	crashedAt int64
	written   TraceState // without Log
	terms     []int      // the terms of the written log
	lastID    int
	requests  map[string]int // by goroutine: the request that it handles
	replies   map[string]int // by goroutine: the reply that it has got since its last Lock
	section   traceSection
}

// traceSection describes the current critical section. It is zero while the mutex is free.
type traceSection struct {
	since     int64
	where     string
	goroutine string
	id        int // the RPC that it handles, or 0
}

type traceFields map[string]interface{}

// Start begins the trace of a new or restarted server. The tracer calls readState with the mutex
// held. Requires: the persistent state has been read, and the server has no goroutines yet.
func (t *Tracer) Start(me int, readState func() TraceState) {
	t.guard.Lock()
	defer t.guard.Unlock()
	t.server, t.readState, t.test = me, readState, traceTestName()
	t.requests, t.replies = map[string]int{}, map[string]int{}
	fields, _ := t.takeState()
	t.write("start", traceNow(), fields)
}

// Crash ends the trace of this instance, even if its goroutines continue to run.
func (t *Tracer) Crash() {
	t.ifStarted(func() {
		if t.crashedAt == 0 {
			t.crashedAt = traceNow()
			t.write("crash", t.crashedAt, traceFields{"where": traceCaller()})
		}
	})
}

// Lock locks the mutex, and reports a state that has changed while the mutex was free.
func (t *Tracer) Lock() {
	t.RWMutex.Lock()
	t.ifStarted(func() {
		if fields, changed := t.takeState(); changed {
			fields["unlocked"] = true
			t.write("state", traceNow(), fields)
		}
		goroutine := traceGoroutine()
		id, isHandler := t.requests[goroutine]
		if !isHandler {
			id = t.replies[goroutine]
		}
		delete(t.replies, goroutine)
		t.section = traceSection{traceNow(), traceCaller(), goroutine, id}
	})
}

// Unlock writes the state if it has changed, and unlocks the mutex. The line gets the time of Lock,
// because goroutines that were started in between may have sent the new state already.
func (t *Tracer) Unlock() {
	t.ifStarted(func() {
		if fields, changed := t.takeState(); changed {
			if t.section.since == 0 { // The mutex was locked before Start, or by TryLock.
				t.section = traceSection{since: traceNow(), where: traceCaller()}
			}
			fields["until"], fields["where"] = traceNow(), t.section.where
			if t.section.id != 0 {
				fields["id"] = t.section.id
			}
			t.write("state", t.section.since, fields)
		}
		t.section = traceSection{}
	})
	t.RWMutex.Unlock()
}

// Call returns call(method, args, reply), and traces this RPC to the server `to`.
func (t *Tracer) Call(call func(string, interface{}, interface{}) bool, to int, method string,
	args, reply interface{}) bool {
	onReply := t.Send(to, method, args)
	ok := call(method, args, reply)
	if ok {
		onReply(reply)
	}
	return ok
}

// Send replaces Call in a program that does not wait for replies. It traces a request, and returns
// a function that traces the arrival of the reply.
func (t *Tracer) Send(to int, method string, args interface{}) func(reply interface{}) {
	var request traceFields
	t.ifStarted(func() {
		request = t.newRequest(method, args)
		request["to"] = to
		t.write("call", traceNow(), request)
	})
	return func(reply interface{}) {
		t.ifStarted(func() {
			t.replies[traceGoroutine()] = request["id"].(int)
			t.write("return", traceNow(), traceReply(request, reply))
		})
	}
}

// Handle traces the arrival of a request, and returns a function that traces the reply.
func (t *Tracer) Handle(method string, args, reply interface{}) func() {
	var request traceFields
	var goroutine string
	t.ifStarted(func() {
		request, goroutine = t.newRequest(method, args), traceGoroutine()
		request.copyNumbers(args, "from")
		t.requests[goroutine] = t.lastID
		if t.section.goroutine == goroutine {
			t.section.id = t.lastID
		} else if t.section.since != 0 {
			request["lockedBy"] = t.section.where
		}
		t.write("receive", traceNow(), request)
	})
	return func() {
		t.ifStarted(func() {
			delete(t.requests, goroutine)
			t.write("reply", traceNow(), traceReply(request, reply))
		})
	}
}

// Apply traces an ApplyMsg of the labs, which contains a command or a snapshot.
func (t *Tracer) Apply(msg interface{}) {
	t.ifStarted(func() {
		value, fields := reflect.ValueOf(msg), traceFields{"where": traceCaller()}
		if traceIsSet(value, "snapshotValid") {
			fields["index"], fields["snapshot"] = traceInt(traceRequire(value, "snapshotIndex")), true
		} else if traceRequire(value, "commandValid").Bool() {
			fields["index"] = traceInt(traceRequire(value, "commandIndex"))
			fields["command"] = traceCommand(value)
		} else {
			return
		}
		t.write("apply", traceNow(), fields)
	})
}

func (t *Tracer) ifStarted(action func()) {
	t.guard.Lock()
	defer t.guard.Unlock()
	if t.readState != nil {
		action()
	}
}

func (t *Tracer) write(kind string, micros int64, fields traceFields) {
	if t.crashedAt == 0 || micros <= t.crashedAt {
		text, _ := json.Marshal(fields) // Numbers, texts and booleans cannot fail.
		fmt.Printf(`{"raft":%q,"time":%d,"test":%q,"server":%d,%s`+"\n", kind, micros, t.test, t.server, text[1:])
	}
}

// takeState returns the state with the new part of the log, unless the previous call has returned it.
func (t *Tracer) takeState() (fields traceFields, changed bool) {
	state := t.readState()
	entries := reflect.ValueOf(state.Log)
	state.Log = nil
	terms := traceTerms(entries)
	shift, same := state.LastIncludedIndex-t.written.LastIncludedIndex, 0
	for shift >= 0 && same < len(terms) && same+shift < len(t.terms) && terms[same] == t.terms[same+shift] {
		same++
	}
	hasNewLog := t.terms == nil || shift != 0 || same < len(terms) || same < len(t.terms)
	if state == t.written && !hasNewLog {
		return nil, false
	}
	t.written, t.terms = state, terms
	fields = traceFields{"role": "follower", "currentTerm": state.CurrentTerm, "votedFor": state.VotedFor,
		"commitIndex": state.CommitIndex, "lastIncludedIndex": state.LastIncludedIndex}
	if state.Leader {
		fields["role"] = "leader"
	} else if state.Candidate {
		fields["role"] = "candidate"
	}
	if hasNewLog {
		added := []traceFields{}
		for i := same; i < len(terms); i++ {
			added = append(added, traceFields{"term": terms[i], "command": traceCommand(entries.Index(i))})
		}
		fields["firstIndex"], fields["log"] = state.LastIncludedIndex+same+1, added
	}
	return fields, true
}

func (t *Tracer) newRequest(method string, args interface{}) traceFields {
	t.lastID++
	value, name := reflect.ValueOf(args), strings.ToLower(method)
	fields := traceFields{"id": t.lastID, "term": traceInt(traceRequire(value, "term"))}
	switch {
	case strings.Contains(name, "prevote") || traceIsSet(value, "preVote"):
		fields["rpc"] = "PreVote"
	case strings.Contains(name, "vote"):
		fields["rpc"] = "RequestVote"
		fields.copyNumbers(args, "lastLogIndex", "lastLogTerm")
	case strings.Contains(name, "snapshot"):
		fields["rpc"] = "InstallSnapshot"
		fields.copyNumbers(args, "lastIncludedIndex")
	default:
		fields["rpc"] = "AppendEntries"
		fields.copyNumbers(args, "prevLogIndex", "prevLogTerm", "leaderCommit")
		if entries := traceField(value, "entries"); entries.Kind() == reflect.Slice {
			fields["entries"] = entries.Len()
		}
	}
	return fields
}

func traceReply(request traceFields, reply interface{}) traceFields {
	value := reflect.ValueOf(reply)
	fields := traceFields{"id": request["id"], "term": traceInt(traceRequire(value, "term"))}
	switch request["rpc"] {
	case "PreVote", "RequestVote":
		fields["voteGranted"] = traceRequire(value, "voteGranted").Bool()
	case "AppendEntries":
		fields["success"] = traceRequire(value, "success").Bool()
	}
	return fields
}

// ---- The fields of your structs

// The tracer finds a field by its name in the paper, or else by these patterns. It ignores the case.
var traceOtherNames = map[string]string{
	"term":              "(cur|current|leader|candidate|follower|reply|log|entry|command)Term",
	"from":              "(candidate|leader)(Id)?",
	"lastLogIndex":      "last(Log)?(Index|Idx)",
	"lastLogTerm":       "lastTerm",
	"prevLogIndex":      "prev?(Log)?(Index|Idx|Entry)",
	"prevLogTerm":       "prev?(Log)?Term",
	"entries":           "logs?|logEntries",
	"leaderCommit":      "(leader)?Commit(Index|Idx)",
	"lastIncludedIndex": "last(Included?|Log)?(Index|Idx)",
	"voteGranted":       ".*grant.*|success|ok",
	"success":           ".*succe.*|ok",
	"preVote":           "isPreVote",
	"command":           "cmd|data",
}

var traceFieldIndexes sync.Map

// traceFieldIndex returns the position of a field in a struct, or nil.
func traceFieldIndex(of reflect.Type, name string) []int {
	key := [2]interface{}{of, name}
	if index, found := traceFieldIndexes.Load(key); found {
		return index.([]int)
	}
	field, found := of.FieldByNameFunc(func(each string) bool { return strings.EqualFold(each, name) })
	if !found {
		field, _ = of.FieldByNameFunc(regexp.MustCompile("(?i)^(" + traceOtherNames[name] + ")$").MatchString)
	}
	traceFieldIndexes.Store(key, field.Index)
	return field.Index
}

func traceIndirect(value reflect.Value) reflect.Value {
	for value.Kind() == reflect.Ptr || value.Kind() == reflect.Interface {
		value = value.Elem()
	}
	return value
}

// traceField returns a field of a struct, or an invalid value.
func traceField(of reflect.Value, name string) reflect.Value {
	of = traceIndirect(of)
	if index := traceFieldIndex(of.Type(), name); index != nil {
		return of.FieldByIndex(index)
	}
	return reflect.Value{}
}

func traceRequire(of reflect.Value, name string) reflect.Value {
	field := traceField(of, name)
	if !field.IsValid() {
		panic(fmt.Sprintf("trace.go: %v has no field %q; add your name for it to traceOtherNames", of.Type(), name))
	}
	return field
}

func traceIsSet(of reflect.Value, name string) bool {
	field := traceField(of, name)
	return field.Kind() == reflect.Bool && field.Bool()
}

func traceInt(value reflect.Value) int {
	if value.Kind() >= reflect.Uint {
		return int(value.Uint())
	}
	return int(value.Int())
}

func (fields traceFields) copyNumbers(from interface{}, names ...string) {
	for _, name := range names {
		field := traceField(reflect.ValueOf(from), name)
		if field.Kind() >= reflect.Int && field.Kind() <= reflect.Uint64 {
			fields[name] = traceInt(field)
		}
	}
}

func traceTerms(entries reflect.Value) []int {
	if !entries.IsValid() || entries.Len() == 0 {
		return []int{}
	}
	first := traceIndirect(entries.Index(0))
	traceRequire(first, "term")
	terms, index := make([]int, entries.Len()), traceFieldIndex(first.Type(), "term")
	for i := range terms {
		terms[i] = traceInt(traceIndirect(entries.Index(i)).FieldByIndex(index))
	}
	return terms
}

// traceCommand returns the command in a struct as a short text. A long command ends with its hash.
func traceCommand(of reflect.Value) string {
	text := traceText(traceField(of, "command"))
	if len(text) <= 32 {
		return text
	}
	hash := fnv.New32a()
	hash.Write([]byte(text))
	return fmt.Sprintf("%.20s...%08x", text, hash.Sum32())
}

// traceText formats only what survives an RPC, so that all servers get the same text for a command.
func traceText(value reflect.Value) string {
	var parts []string
	switch value = traceIndirect(value); value.Kind() {
	case reflect.Invalid, reflect.Chan, reflect.Func:
	case reflect.Struct:
		for i := 0; i < value.NumField(); i++ {
			field, isExported := traceIndirect(value.Field(i)), value.Type().Field(i).PkgPath == ""
			if isExported && field.IsValid() && !field.IsZero() {
				parts = append(parts, strings.Fields(traceText(field))...)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := 0; i < value.Len(); i++ {
			parts = append(parts, traceText(value.Index(i)))
		}
	case reflect.Map:
		for _, key := range value.MapKeys() {
			parts = append(parts, traceText(key)+":"+traceText(value.MapIndex(key)))
		}
		sort.Strings(parts)
	default:
		return fmt.Sprint(value)
	}
	return strings.Join(parts, " ")
}

// ---- The time, the test and the caller

var traceBegin = time.Now()

// TraceClock returns the time. A test in virtual time replaces it.
var TraceClock = func() time.Duration { return time.Duration(traceBegin.UnixNano()) + time.Since(traceBegin) }

var traceProcess = struct {
	sync.Mutex
	lastTime int64
	lastTest string
	tests    map[string]string // by the goroutine of a test: its name in the trace
	runs     map[string]int    // by test function: how often it has run
}{tests: map[string]string{}, runs: map[string]int{}}

// traceNow returns the time in microseconds. Each call returns a later time than the previous one.
func traceNow() int64 {
	traceProcess.Lock()
	defer traceProcess.Unlock()
	traceProcess.lastTime++
	if now := int64(TraceClock() / time.Microsecond); now > traceProcess.lastTime {
		traceProcess.lastTime = now
	}
	return traceProcess.lastTime
}

var traceTestFunction = regexp.MustCompile(`\.(Test\w*)\S*\(.*\n.*\ntesting\.tRunner`)

// traceTestName returns a name such as "TestBackup", or "TestBackup #2" for its second run. On other
// goroutines than those of tests, it returns the previous name.
func traceTestName() string {
	process, goroutine, stack := &traceProcess, traceGoroutine(), make([]byte, 1<<16)
	process.Lock()
	defer process.Unlock()
	found := traceTestFunction.FindSubmatch(stack[:runtime.Stack(stack, false)])
	if found != nil && process.tests[goroutine] == "" {
		name := string(found[1])
		if process.runs[name]++; process.runs[name] > 1 {
			name = fmt.Sprintf("%s #%d", name, process.runs[name])
		}
		process.tests[goroutine] = name
	}
	if found != nil {
		process.lastTest = process.tests[goroutine]
	}
	return process.lastTest
}

// traceGoroutine returns the number of the calling goroutine.
func traceGoroutine() string {
	stack := make([]byte, 32)
	return strings.Fields(string(stack[:runtime.Stack(stack, false)]))[1]
}

// traceCaller returns the place in your code that has called the tracer, such as "ticker, raft.go:12".
func traceCaller() string {
	callers := make([]uintptr, 6)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	for {
		frame, more := frames.Next()
		if !more || !strings.Contains(frame.Function, "(*Tracer)") && !strings.HasPrefix(frame.Function, "sync.") {
			function := path.Ext(strings.Split(frame.Function, ".func")[0])
			return fmt.Sprintf("%s, %s:%d", strings.TrimPrefix(function, "."), path.Base(frame.File), frame.Line)
		}
	}
}
