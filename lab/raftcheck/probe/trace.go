// This file writes a trace of your Raft to the standard output. Quorate's timeline reads the trace,
// and names the first mistake. In the labs of the course, the command raftcheck does all this for
// you. To trace a program by hand, copy only this file into its package, and change these lines:
//
//	in the struct Raft:          mu Tracer // instead of sync.Mutex
//	in Make, after readPersist:  rf.mu.Start(me, func() TraceState { return TraceState{...} })
//	first in each RPC handler:   defer rf.mu.Handle("RequestVote", args, reply)()
//	for each RPC that you send:  ok := rf.mu.Call(rf.peers[i].Call, i, "Raft.RequestVote", args, reply)
//	before each send to applyCh: rf.mu.Apply(msg)
//	first in Kill:               rf.mu.Crash() // only if there is a Kill
//
// Without the call of Start, a Tracer is only a mutex. In Quorate's documentation,
// learning/raftcheck.md has an example, and reference/formats/trace.md describes the output.
//
// SPDX-License-Identifier: Apache-2.0

package raft

import (
	"encoding/json"
	"fmt"
	"hash/fnv"
	"os"
	"path"
	"reflect"
	"regexp"
	"runtime"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"
)

// TraceState is the state of a server, in the words of Figure 2. The first entry has the index 1.
type TraceState struct {
	Leader, Candidate bool
	CurrentTerm       int
	VotedFor          int // -1 if the server has not voted
	CommitIndex       int
	LastIncludedIndex int         // the last entry in the snapshot, or 0
	Log               interface{} // a slice of the entries after the snapshot, without a dummy entry

	// These are optional. The page shows them, but proves nothing with them.
	LastApplied           int
	NextIndex, MatchIndex []int
}

// Tracer is the mutex of a server. It writes the state whenever a critical section has changed it.
type Tracer struct {
	sync.RWMutex

	guard     sync.Mutex // protects the fields below
	readState func() TraceState
	server    int
	test      string
	crashedAt int64
	written   TraceState        // without Log
	terms     []int             // the terms of the written log
	buffer    []int             // saves an allocation in each critical section
	requests  map[string]int    // by goroutine: the request that it handles
	replies   map[string]int    // by goroutine: the reply that it has got since its last Lock
	readers   map[string]string // by goroutine: the place of its RLock
	section   traceSection
	locks     int   // how often the mutex was locked
	waiting   int32 // the goroutines that wait for the mutex; atomic, and not protected by guard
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
	t.start(me, traceTestName(), readState)
}

func (t *Tracer) start(me int, test string, readState func() TraceState) {
	t.guard.Lock()
	defer t.guard.Unlock()
	t.server, t.readState, t.test = me, readState, test
	t.requests, t.replies, t.readers = map[string]int{}, map[string]int{}, map[string]string{}
	fields, _ := t.takeState(true)
	t.write("start", traceNow(), fields)
	go t.watchMutex()
}

// Crash ends the trace of this instance, except for the requests that its goroutines still send.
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
	atomic.AddInt32(&t.waiting, 1)
	t.RWMutex.Lock()
	atomic.AddInt32(&t.waiting, -1)
	t.ifStarted(func() {
		t.locks++
		t.writeUnlockedChange()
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
		if fields, changed := t.takeState(true); changed {
			if t.section.since == 0 { // The mutex was locked before Start, or by TryLock.
				t.section = traceSection{since: traceNow(), where: traceCaller()}
			}
			fields["until"], fields["where"] = traceNow(), t.section.where
			if t.section.id != 0 {
				fields["id"] = t.section.id
			}
			if traceCallSite().isPanicking {
				fields["partial"] = true
			}
			t.write("state", t.section.since, fields)
		}
		t.section = traceSection{}
	})
	t.RWMutex.Unlock()
}

// RLock locks the mutex for reading.
func (t *Tracer) RLock() {
	atomic.AddInt32(&t.waiting, 1)
	t.RWMutex.RLock()
	atomic.AddInt32(&t.waiting, -1)
	t.ifStarted(func() {
		t.locks++
		t.readers[traceGoroutine()] = traceCaller()
	})
}

// RUnlock undoes RLock.
func (t *Tracer) RUnlock() {
	t.ifStarted(func() { delete(t.readers, traceGoroutine()) })
	t.RWMutex.RUnlock()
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
		request = traceRequest(method, args)
		request["to"], request["where"] = to, traceSender()
		if t.crashedAt != 0 {
			request["killed"] = true
		}
		t.write("call", traceNow(), request)
	})
	return func(reply interface{}) {
		t.ifStarted(func() {
			if request == nil { // The request was sent before Start.
				return
			}
			t.replies[traceGoroutine()] = request["id"].(int)
			t.write("return", traceNow(), traceReply(request, reply))
		})
	}
}

// Handle traces the arrival of a request, and returns a function that traces the reply.
func (t *Tracer) Handle(method string, args, reply interface{}) func() {
	return t.handle(method, args, reply, traceFields{"where": traceCaller()})
}

func (t *Tracer) handle(method string, args, reply interface{}, known traceFields) func() {
	var request traceFields
	var goroutine string
	t.ifStarted(func() {
		request, goroutine = traceRequest(method, args), traceGoroutine()
		request.copyNumbers(args, "from")
		for name, value := range known {
			request[name] = value
		}
		t.requests[goroutine] = request["id"].(int)
		if t.section.goroutine == goroutine {
			t.section.id = request["id"].(int)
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
		if fields := traceApplied(msg); fields != nil {
			fields["where"] = traceCaller()
			t.write("apply", traceNow(), fields)
		}
	})
}

func (t *Tracer) ifStarted(action func()) {
	t.guard.Lock()
	defer t.guard.Unlock()
	if t.readState != nil {
		action()
	}
}

// traceOutput returns the file for the trace.
var traceOutput = func() *os.File { return os.Stdout }

func (t *Tracer) write(kind string, micros int64, fields traceFields) {
	if t.crashedAt == 0 || micros <= t.crashedAt || kind == "call" {
		fields["server"] = t.server
		if t.test != "" {
			fields["test"] = t.test
		}
		traceWrite(kind, micros, fields)
	}
}

func traceWrite(kind string, micros int64, fields traceFields) {
	text, _ := json.Marshal(fields) // Numbers, texts and booleans cannot fail.
	fmt.Fprintf(traceOutput(), `{"raft":"%s","time":%d,%s`+"\n", kind, micros, text[1:])
}

func (t *Tracer) writeUnlockedChange() {
	if fields, changed := t.takeState(false); changed {
		fields["unlocked"] = true
		t.write("state", traceNow(), fields)
	}
}

// takeState returns the state with the new part of the log, unless the previous call has returned it.
// A change of nextIndex or matchIndex counts only if withProgress is set.
func (t *Tracer) takeState(withProgress bool) (fields traceFields, changed bool) {
	state, old := t.readState(), t.written
	entries := reflect.ValueOf(state.Log)
	t.buffer = traceTerms(entries, t.buffer[:0])
	terms, shift, same := t.buffer, state.LastIncludedIndex-old.LastIncludedIndex, 0
	for shift >= 0 && same < len(terms) && same+shift < len(t.terms) && terms[same] == t.terms[same+shift] {
		same++
	}
	hasNewLog := t.terms == nil || shift != 0 || same < len(terms) || same < len(t.terms)
	hasProgress := withProgress && state.Leader &&
		!(traceEqual(state.NextIndex, old.NextIndex) && traceEqual(state.MatchIndex, old.MatchIndex))
	if !hasNewLog && !hasProgress && state.Leader == old.Leader && state.Candidate == old.Candidate &&
		state.CurrentTerm == old.CurrentTerm && state.VotedFor == old.VotedFor && state.CommitIndex == old.CommitIndex {
		return nil, false
	}
	state.Log = nil
	state.NextIndex, state.MatchIndex = append([]int{}, state.NextIndex...), append([]int{}, state.MatchIndex...)
	t.written, fields = state, traceStateFields(state)
	if hasNewLog {
		t.terms = append([]int{}, terms...)
		added := []traceFields{}
		for i := same; i < len(terms); i++ {
			added = append(added, traceFields{"term": terms[i], "command": traceCommand(entries.Index(i))})
		}
		fields["firstIndex"], fields["log"] = state.LastIncludedIndex+same+1, added
	}
	return fields, true
}

func traceEqual(a, b []int) bool {
	for i := 0; i < len(a) && i < len(b); i++ {
		if a[i] != b[i] {
			return false
		}
	}
	return len(a) == len(b)
}

// ---- The fields of the lines

// traceHasLastApplied is 1 if TraceState.LastApplied is in use, so that its value 0 counts, too.
var traceHasLastApplied int32

func traceStateFields(state TraceState) traceFields {
	fields := traceFields{"role": "follower", "currentTerm": state.CurrentTerm, "votedFor": state.VotedFor,
		"commitIndex": state.CommitIndex, "lastIncludedIndex": state.LastIncludedIndex}
	if state.Leader {
		fields["role"] = "leader"
	} else if state.Candidate {
		fields["role"] = "candidate"
	}
	if state.LastApplied > 0 {
		atomic.StoreInt32(&traceHasLastApplied, 1)
	}
	if atomic.LoadInt32(&traceHasLastApplied) != 0 {
		fields["lastApplied"] = state.LastApplied
	}
	if state.Leader && len(state.NextIndex) > 0 {
		fields["nextIndex"] = state.NextIndex
	}
	if state.Leader && len(state.MatchIndex) > 0 {
		fields["matchIndex"] = state.MatchIndex
	}
	return fields
}

// traceApplied returns nil if the ApplyMsg has neither a command nor a snapshot.
func traceApplied(msg interface{}) traceFields {
	value := reflect.ValueOf(msg)
	if traceIsSet(value, "snapshotValid") {
		return traceFields{"index": traceInt(traceRequire(value, "snapshotIndex")), "snapshot": true}
	}
	if traceRequireBool(value, "commandValid") {
		return traceFields{"index": traceInt(traceRequire(value, "commandIndex")), "command": traceCommand(value)}
	}
	return nil
}

// The ids are unique in the process, because a killed server may still send after its restart.
var traceLastID int64

func traceRequest(method string, args interface{}) traceFields {
	value, name := reflect.ValueOf(args), strings.ToLower(method)
	fields := traceFields{"id": int(atomic.AddInt64(&traceLastID, 1)), "term": traceInt(traceRequire(value, "term"))}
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
		fields["voteGranted"] = traceRequireBool(value, "voteGranted")
	case "AppendEntries":
		fields["success"] = traceRequireBool(value, "success")
	}
	if numbers := traceOtherNumbers(traceIndirect(value)); len(numbers) > 0 {
		fields["numbers"] = numbers
	}
	return fields
}

// traceOtherNumbers returns the numbers and booleans that a reply has beyond Figure 2, except zeros.
func traceOtherNumbers(reply reflect.Value) traceFields {
	numbers := traceFields{}
	if reply.Kind() != reflect.Struct {
		return numbers
	}
	for i := 0; i < reply.NumField(); i++ {
		if field := reply.Field(i); traceIsTrue(field) {
			numbers[reply.Type().Field(i).Name] = true
		} else if traceInt(field) != 0 {
			numbers[reply.Type().Field(i).Name] = traceInt(field)
		}
	}
	for _, name := range []string{"term", "success", "voteGranted"} {
		if index := traceFieldIndex(reply.Type(), name); index != nil {
			delete(numbers, reply.Type().FieldByIndex(index).Name)
		}
	}
	return numbers
}

// ---- The fields of your structs

// The tracer finds a field by its name in the paper, or else by the first of these patterns that
// matches exactly one field. It ignores the case.
var traceOtherNames = map[string][]string{
	"term": {"(cur|curr|current|leaders?|candidate|follower|peer|my|reply|log|entry|command|election)_?Term|term(Num|Number|Id|Received)",
		"t[erm]{2,4}|te.m|ter."},
	"from":              {"(candidate|leader)_?(Id|Index|Idx)?"},
	"lastLogIndex":      {"last_?(Log)?_?(Index|Idx)", ".*last.*(Index|Idx)"},
	"lastLogTerm":       {"last_?(Log_)?Term", ".*last.*Term"},
	"prevLogIndex":      {"pre(v|vious)?_?(Log)?_?(Index|Idx|Entry)", ".*(prev|preced).*(Index|Idx)|(Index|Idx).*before.*"},
	"prevLogTerm":       {"pre(v|vious)?_?(Log)?_?Term", ".*(prev|preced).*Term|Term.*before.*"},
	"entries":           {"logs?|(log_?)?Entr(y|ys|ies)", ".*(log|entr).*"},
	"leaderCommit":      {"(leaders?)?_?Commit(ted)?_?(Index|Idx|Id)?", ".*commit.*(Index|Idx)"},
	"lastIncludedIndex": {"(last_?(Included?|Log|Snapshot)?|snapshot(Last)?)_?(Index|Idx)"},
	"voteGranted":       {".*grant.*|success|ok|voted?|agreed?|accept(ed)?"},
	"success":           {".*succ.*|ok|accept(ed)?"},
	"preVote":           {"isPreVote"},
	"command":           {"cmd|data|value|op|content|.*command"},
}

var traceFieldIndexes sync.Map

// traceFieldIndex returns the position of a field in a struct, or nil.
func traceFieldIndex(of reflect.Type, name string) []int {
	key := [2]interface{}{of, name}
	if index, found := traceFieldIndexes.Load(key); found {
		return index.([]int)
	}
	var field reflect.StructField
	for _, pattern := range append([]string{name}, traceOtherNames[name]...) {
		if matches := regexp.MustCompile("(?i)^(" + pattern + ")$").MatchString; field.Index == nil {
			field, _ = of.FieldByNameFunc(func(each string) bool {
				candidate, isUnique := of.FieldByName(each)
				return matches(each) && isUnique && (name != "entries" || candidate.Type.Kind() == reflect.Slice)
			})
		}
	}
	if field.Index == nil && name == "command" { // It is usually the only field that can hold any type.
		field, _ = of.FieldByNameFunc(func(each string) bool {
			candidate, isUnique := of.FieldByName(each)
			return isUnique && candidate.Type.Kind() == reflect.Interface
		})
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
	if of.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	if index := traceFieldIndex(of.Type(), name); index != nil {
		return of.FieldByIndex(index)
	}
	return reflect.Value{}
}

// traceMissing reports a struct that lacks a necessary field.
var traceMissing = func(of reflect.Type, name, kind string) {
	panic(fmt.Sprintf("trace.go: %v has no %s field %q; add your name for it to traceOtherNames", of, kind, name))
}

func traceRequire(of reflect.Value, name string) reflect.Value {
	field := traceField(of, name)
	if !traceIsInt(field) {
		traceMissing(of.Type(), name, "integer")
	}
	return field
}

// traceRequireBool accepts no integer, because 0 means success in some programs, and failure in others.
func traceRequireBool(of reflect.Value, name string) bool {
	field := traceField(of, name)
	if field.Kind() != reflect.Bool {
		traceMissing(of.Type(), name, "bool")
	}
	return traceIsTrue(field)
}

func traceIsSet(of reflect.Value, name string) bool { return traceIsTrue(traceField(of, name)) }

func traceIsTrue(value reflect.Value) bool { return value.Kind() == reflect.Bool && value.Bool() }

func traceIsInt(value reflect.Value) bool {
	return value.Kind() >= reflect.Int && value.Kind() <= reflect.Uint64
}

// traceInt returns 0 for a value that is no integer.
func traceInt(value reflect.Value) int {
	switch {
	case !traceIsInt(value):
		return 0
	case value.Kind() >= reflect.Uint:
		return int(value.Uint())
	}
	return int(value.Int())
}

func (fields traceFields) copyNumbers(from interface{}, names ...string) {
	for _, name := range names {
		if field := traceField(reflect.ValueOf(from), name); traceIsInt(field) {
			fields[name] = traceInt(field)
		}
	}
}

// traceTerms appends the terms of a slice of entries.
func traceTerms(entries reflect.Value, terms []int) []int {
	if !entries.IsValid() || entries.Len() == 0 {
		return terms
	}
	first, length := entries.Index(0), entries.Len()
	term := traceRequire(first, "term")
	if first.Kind() == reflect.Struct && term.Kind() == reflect.Int && term.UnsafeAddr()-first.UnsafeAddr() < first.Type().Size() {
		// Each critical section reads the whole log, so reflection would take most of a test's time.
		address, size := unsafe.Pointer(term.UnsafeAddr()), first.Type().Size()
		for i := 0; i < length; i++ {
			terms = append(terms, *(*int)(unsafe.Pointer(uintptr(address) + uintptr(i)*size)))
		}
		return terms
	}
	var index []int
	for i := 0; i < length; i++ {
		entry := traceIndirect(entries.Index(i))
		if index == nil && entry.IsValid() {
			index = traceFieldIndex(entry.Type(), "term")
		}
		if index == nil || !entry.IsValid() {
			terms = append(terms, 0)
		} else {
			terms = append(terms, traceInt(entry.FieldByIndex(index)))
		}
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

// ---- Deadlocks

// watchMutex ends the process if goroutines wait for the mutex, and none has got it for ten seconds.
// A holder that waits for an RPC gets longer, because the labs delay a lost request by up to seven.
func (t *Tracer) watchMutex() {
	for locks, seconds, isRunning := 0, 0, true; isRunning; {
		time.Sleep(time.Second)
		t.ifStarted(func() {
			isRunning = t.crashedAt == 0
			if seconds++; t.locks != locks || atomic.LoadInt32(&t.waiting) == 0 {
				locks, seconds = t.locks, 0
			}
			if !isRunning || seconds != 10 && seconds != 60 {
				return
			}
			if fields, isInRPC := t.describeDeadlock(seconds); !isInRPC || seconds == 60 {
				t.write("end", traceNow(), fields)
				os.Exit(1)
			}
		})
	}
}

func (t *Tracer) describeDeadlock(seconds int) (fields traceFields, isInRPC bool) {
	holder := t.section
	for goroutine, where := range t.readers {
		if holder.since == 0 && where > holder.where {
			holder.goroutine, holder.where = goroutine, where
		}
	}
	fields = traceFields{"kind": "deadlock", "where": holder.where, "blocked": "returned",
		"failure": fmt.Sprintf("n%d has held its mutex for %d s", t.server, seconds)}
	if holder.since != 0 {
		fields["since"] = holder.since
	}
	dump, waiting, isListed := make([]byte, 64<<20), []string{}, map[string]bool{}
	for _, stack := range strings.Split(string(dump[:runtime.Stack(dump, true)]), "\n\n") {
		header, frames := traceStackHeader.FindStringSubmatch(stack), TraceFrames(stack, traceFolders)
		if header == nil || len(frames) == 0 {
			continue
		}
		if header[1] == holder.goroutine {
			fields["blocked"], fields["stack"] = header[2], strings.Join(frames, "\n")
			if header[2] == "runnable" || strings.Contains(stack, "(*Loop).") {
				fields["blocked"] = "running"
			}
			isInRPC = strings.Contains(stack, "(*ClientEnd).Call(")
		} else if traceStackInLock.MatchString(stack) && !isListed[frames[0]] {
			waiting, isListed[frames[0]] = append(waiting, frames[0]), true
		}
	}
	sort.Strings(waiting)
	fields["waiting"] = waiting
	return fields, isInRPC
}

var (
	traceStackHeader = regexp.MustCompile(`^goroutine (\d+) \[([^,\]]+)`)
	traceStackInLock = regexp.MustCompile(`\(\*Tracer\)\.R?Lock\(`)
	traceStackFrame  = regexp.MustCompile(`(?m)^ *(\S+)\(.*\)\n\s+(.+\.go):(\d+)`)
)

// TraceFrames returns the frames of a printed stack whose code is in these folders, innermost first.
func TraceFrames(stack string, folders []string) []string {
	var frames []string
	for _, found := range traceStackFrame.FindAllStringSubmatch(stack, -1) {
		if traceIsOwnCode(found[2], folders) {
			frames = append(frames, tracePlace(found[1], found[2], found[3], folders))
		}
	}
	return frames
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
var traceGoroutine = func() string {
	stack := make([]byte, 32)
	return strings.Fields(string(stack[:runtime.Stack(stack, false)]))[1]
}

// traceFolders contain your code.
var traceFolders = func() []string {
	_, file, _, _ := runtime.Caller(0)
	return []string{path.Dir(file)}
}()

func traceIsOwnCode(file string, folders []string) bool {
	for _, folder := range folders {
		if strings.HasPrefix(file, folder+"/") {
			return path.Base(file) != "trace.go"
		}
	}
	return false
}

// tracePlace returns a text such as "ticker, raft.go:12". It names the folder if there are several.
func tracePlace(function, file string, line interface{}, folders []string) string {
	function, name := path.Ext(traceClosureSuffix.ReplaceAllString(function, "")), path.Base(file)
	if len(folders) > 1 {
		name = path.Join(path.Base(path.Dir(file)), name)
	}
	return fmt.Sprintf("%s, %s:%v", strings.TrimPrefix(function, "."), name, line)
}

var traceClosureSuffix = regexp.MustCompile(`(\.(func|gowrap|deferwrap)?\d+|\[\.\.\.\])+$`)

// traceSite is the place in your code that has called the tracer.
type traceSite struct {
	where       string
	caller      string // of the function at where
	isPanicking bool   // the call is a deferred one, and a panic has interrupted the function
}

var traceSites sync.Map // by the program counters of a stack

func traceCaller() string { return traceCallSite().where }

// traceSender also names the caller of a helper such as sendAppendEntries, which says little by itself.
func traceSender() string {
	site := traceCallSite()
	if site.caller != "" && strings.HasPrefix(strings.ToLower(site.where), "send") {
		return site.where + " ← " + site.caller
	}
	return site.where
}

func traceCallSite() (site traceSite) {
	var callers [12]uintptr
	count := runtime.Callers(3, callers[:])
	if known, found := traceSites.Load(callers); found {
		return known.(traceSite)
	}
	frames := runtime.CallersFrames(append([]uintptr{}, callers[:count]...))
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		site.isPanicking = site.isPanicking || frame.Function == "runtime.gopanic"
		if site.caller != "" || !traceIsOwnCode(frame.File, traceFolders) {
			continue
		}
		if place := tracePlace(frame.Function, frame.File, frame.Line, traceFolders); site.where == "" {
			site.where = place
		} else {
			site.caller = place
		}
	}
	traceSites.Store(callers, site)
	return site
}
