// This file reads the state of a Raft by reflection.

package raft

import (
	"reflect"
	"strings"
	"unsafe"
)

// A Layout says where a solution keeps its state. Each text is a path of fields, such as "log.entries"
// or "log.0.Index". It is empty if the field is unknown.
type Layout struct {
	Term, Vote, Commit string

	Role              string
	Leader, Candidate string // values of Role, as text

	Log            string
	Snapshot       string
	SnapshotOffset int  // lastIncludedIndex is the value of Snapshot plus this.
	Dummies        int  // The log begins with this many unused entries while there is no snapshot,
	LaterDummies   int  // and with this many after the first snapshot.
	SawSnapshots   bool // The tester has taken snapshots in the sample runs.

	LastApplied, NextIndex, MatchIndex string
}

// A solution can implement this interface instead of relying on guesses.
type statesItself interface{ TraceState() TraceState }

func stateReader(raft reflect.Value) func() TraceState {
	if own, ok := raft.Interface().(statesItself); ok {
		return own.TraceState
	}
	layout := settings.Layout
	at := func(path string) func() reflect.Value { return pathReader(raft, path) }
	term, vote, commit, role := at(layout.Term), at(layout.Vote), at(layout.Commit), at(layout.Role)
	log, snapshot := at(layout.Log), at(layout.Snapshot)
	lastApplied, nextIndex, matchIndex := at(layout.LastApplied), at(layout.NextIndex), at(layout.MatchIndex)
	return func() TraceState {
		state := TraceState{CurrentTerm: traceInt(term()), VotedFor: -1, CommitIndex: traceInt(commit()),
			LastApplied: traceInt(lastApplied())}
		if value := vote(); traceIsInt(value) && traceInt(value) >= 0 && traceInt(value) < 100 {
			state.VotedFor = traceInt(value)
		}
		if value := role(); value.IsValid() {
			text := scalarText(value)
			state.Leader, state.Candidate = text == layout.Leader, text == layout.Candidate
		}
		if state.Leader {
			state.NextIndex, state.MatchIndex = integers(nextIndex()), integers(matchIndex())
		}
		dummies, included := layout.Dummies, snapshot()
		if index := traceInt(included) + layout.SnapshotOffset; included.IsValid() && index > 0 {
			state.LastIncludedIndex, dummies = index, layout.LaterDummies
		}
		if entries := log(); entries.IsValid() && entries.Len() > dummies {
			state.Log = entries.Slice(dummies, entries.Len()).Interface()
		}
		return state
	}
}

// pathReader returns a function that reads a field. Its result is invalid if the field does not exist.
func pathReader(raft reflect.Value, path string) func() reflect.Value {
	if path == "" {
		return func() reflect.Value { return reflect.Value{} }
	}
	names := strings.Split(path, ".")
	indexes := make([][]int, len(names)) // Finding a field by its name is slow.
	return func() reflect.Value {
		value := traceIndirect(raft)
		for i, name := range names {
			if value.Kind() == reflect.Slice && value.Len() > 0 {
				value = traceIndirect(value.Index(0))
				continue
			}
			if value.Kind() != reflect.Struct {
				return reflect.Value{}
			}
			if indexes[i] == nil {
				field, _ := value.Type().FieldByName(name)
				indexes[i] = field.Index
			}
			value = traceIndirect(exported(value.FieldByIndex(indexes[i])))
		}
		return value
	}
}

// exported lifts the restrictions of reflection on an unexported field.
func exported(field reflect.Value) reflect.Value {
	if field.CanInterface() || !field.CanAddr() || traceIsInt(field) {
		return field
	}
	return reflect.NewAt(field.Type(), unsafe.Pointer(field.UnsafeAddr())).Elem()
}

func integers(slice reflect.Value) []int {
	if slice.Kind() != reflect.Slice {
		return nil
	}
	result := make([]int, slice.Len())
	for i := range result {
		result[i] = traceInt(slice.Index(i))
	}
	return result
}

// visitFields calls visit with the path and the value of each field of a Raft, down to a small depth.
// It enters the first entry of a log, and no type of another package, except those of sync/atomic.
func visitFields(raft reflect.Value, visit func(path string, value reflect.Value)) {
	own := traceIndirect(raft).Type().PkgPath()
	var enter func(prefix string, value reflect.Value)
	enter = func(prefix string, value reflect.Value) {
		for i := 0; i < value.NumField(); i++ {
			path, field := prefix+value.Type().Field(i).Name, traceIndirect(exported(value.Field(i)))
			if !field.IsValid() || field.Type() == raft.Type().Elem() {
				continue
			}
			visit(path, field)
			if isLog(field) && field.Len() > 0 {
				path, field = path+".0", traceIndirect(field.Index(0))
			}
			if field.Kind() != reflect.Struct || strings.Count(path, ".") >= 3 {
				continue
			}
			isInterface := value.Field(i).Kind() == reflect.Interface
			if from := field.Type().PkgPath(); !isInterface && (strings.HasPrefix(from+"/", own+"/") || from == "sync/atomic") {
				enter(path+".", field)
			}
		}
	}
	enter("", traceIndirect(raft))
}

// isLog reports whether a value is a slice of structs that have a term.
func isLog(value reflect.Value) bool {
	if value.Kind() != reflect.Slice {
		return false
	}
	entry := value.Type().Elem()
	if entry.Kind() == reflect.Ptr {
		entry = entry.Elem()
	}
	return entry.Kind() == reflect.Struct && traceFieldIndex(entry, "term") != nil
}

// mainMutex returns the field mu, or else the first mutex, or else a mutex that the solution never locks.
func mainMutex(raft reflect.Value) *Mutex {
	var found *Mutex
	visitFields(raft, func(path string, value reflect.Value) {
		if value.Type() == reflect.TypeOf(found).Elem() && value.CanAddr() && (found == nil || path == "mu") {
			found = (*Mutex)(unsafe.Pointer(value.UnsafeAddr()))
		}
	})
	if found == nil {
		return &Mutex{}
	}
	return found
}
