// This file collects the evidence for and against a Layout.

package raft

import (
	"fmt"
	"reflect"
	"strconv"
	"sync"
)

// A Sample pairs what a message reveals about a server with the values of all its fields.
type Sample struct {
	// Event is "start", "campaign" (it sends RequestVote), "lead" (it sends AppendEntries),
	// "grant" (it has granted a vote), "follow" (it has accepted AppendEntries) or "apply".
	Event    string
	Server   int
	Term     int  // of the message
	From     int  // the candidate of "grant"
	Commit   int  // the leaderCommit of "lead", or -1
	Index    int  // the index of the applied entry, or of the last entry that "lead" sends, or 0
	Snapshot int  // for "apply": the index of the last snapshot, or 0 if it is unknown
	IsLocked bool // A critical section is under way, and may not have updated all fields yet.

	Values map[string]string    // by path: each number, text and boolean
	Logs   map[string]LogSample // by path
	Lists  []string             // the paths of the slices of integers

	command string // of the entry at Index
}

// A LogSample describes a slice that may be the log.
type LogSample struct {
	Length    int
	Positions []int // where the command of Sample.Index is
}

const maxSamplesOfEvent = 300

var samples = struct {
	sync.Mutex
	count map[string]int
}{count: map[string]int{}}

func (s *Server) sampleRequest(method string, args interface{}) {
	if !settings.Sampling {
		return
	}
	request := traceRequest(method, args)
	sample := Sample{Term: request["term"].(int), Commit: -1}
	switch request["rpc"] {
	case "RequestVote":
		sample.Event = "campaign"
	case "AppendEntries":
		sample.Event = "lead"
		if commit, ok := request["leaderCommit"].(int); ok {
			sample.Commit = commit
		}
		count, _ := request["entries"].(int)
		if previous, ok := request["prevLogIndex"].(int); ok && count > 0 {
			sample.Index = previous + count
			sample.command = traceCommand(traceField(reflect.ValueOf(args), "entries").Index(count - 1))
		}
	default:
		return
	}
	s.sample(sample)
}

func (s *Server) sampleReply(from int, method string, args, reply interface{}) {
	if !settings.Sampling {
		return
	}
	request := traceRequest(method, args)
	result := traceReply(request, reply)
	if result["voteGranted"] == true && request["rpc"] == "RequestVote" {
		s.sample(Sample{Event: "grant", Term: request["term"].(int), From: from})
	} else if result["success"] == true {
		s.sample(Sample{Event: "follow", Term: request["term"].(int)})
	}
}

func (s *Server) sample(sample Sample) {
	if !settings.Sampling || s.tracer.hasCrashed() {
		return
	}
	samples.Lock()
	defer samples.Unlock()
	kind := fmt.Sprint(sample.Event, sample.Index > 0)
	if samples.count[kind]++; samples.count[kind] > maxSamplesOfEvent {
		return
	}
	defer func() { _ = recover() }() // In real time, a slice can shrink while the probe reads it.
	sample.Server, sample.Values, sample.Logs = s.me, map[string]string{}, map[string]LogSample{}
	s.tracer.ifStarted(func() { sample.IsLocked = s.tracer.section.since != 0 })
	visitFields(s.raft, func(path string, value reflect.Value) {
		if isLog(value) {
			sample.Logs[path] = LogSample{value.Len(), positionsOf(sample.command, value)}
		} else if value.Kind() == reflect.Slice && traceIsInt(reflect.Zero(value.Type().Elem())) {
			sample.Lists = append(sample.Lists, path)
		} else if text := scalarText(value); text != "" {
			sample.Values[path] = text
		}
	})
	writeNote(Note{Sample: &sample})
}

func (t *Tracer) hasCrashed() (hasCrashed bool) {
	t.ifStarted(func() { hasCrashed = t.crashedAt != 0 })
	return hasCrashed
}

// scalarText returns the name of the type for a struct, because each role may have its own type.
func scalarText(value reflect.Value) string {
	switch {
	case traceIsInt(value):
		return strconv.Itoa(traceInt(value))
	case value.Kind() == reflect.Bool:
		return strconv.FormatBool(value.Bool())
	case value.Kind() == reflect.String:
		return `"` + value.String() + `"`
	case value.Kind() == reflect.Struct:
		return value.Type().Name()
	}
	return ""
}

func positionsOf(command string, entries reflect.Value) (positions []int) {
	for i := 0; command != "" && entries.IsValid() && i < entries.Len(); i++ {
		if traceCommand(entries.Index(i)) == command {
			positions = append(positions, i)
		}
	}
	return positions
}

// checkPosition doubts the layout if the log has an applied command only at other indexes. Either the
// layout or the solution is wrong then, and the probe cannot tell which.
func (s *Server) checkPosition(index int, command string) {
	if !isVirtual || s.tracer.section.since != 0 || s.tracer.hasCrashed() {
		return
	}
	state := s.tracer.readState()
	entries, position := reflect.ValueOf(state.Log), index-state.LastIncludedIndex-1
	if !entries.IsValid() || position >= 0 && position < entries.Len() && traceCommand(entries.Index(position)) == command {
		return
	}
	// The tester repeats some commands, so one that is in the snapshot can also be in the log.
	if position >= 0 && len(positionsOf(command, entries)) > 0 {
		doubt(Doubt{Subject: "log", Reason: "an applied command was at another index of the log"})
	}
}
