// This file contains the functions that the edited tester, labrpc and solution call.

package raft

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

// A Server is one instance of the student's Raft, from Make until its crash.
type Server struct {
	me       int
	raft     reflect.Value
	tracer   *Tracer
	isKilled int32 // atomic

	mu          sync.Mutex // protects the fields below
	isStarted   bool
	isConnected bool
	early       []traceFields  // what the tester has applied during Make
	senders     map[int]string // by index: the place that last offered it to applyCh
	snapshot    int            // the highest index that the tester has put into a snapshot
}

// A link is the ClientEnd with which one server calls another.
type link struct {
	from *Server
	to   int
}

var (
	running    sync.Map // *Server by its number
	byRaft     sync.Map // *Server by *Raft
	byChannel  sync.Map // *Server by the address of its applyCh
	links      sync.Map // link by the name of the ClientEnd
	isStarting bool     // The tester is in Make. Only for virtual time.
)

func serverOf(raft interface{}) *Server {
	found, _ := byRaft.Load(raft)
	server, _ := found.(*Server)
	return server
}

func serverOfChannel(channel interface{}) *Server {
	found, _ := byChannel.Load(reflect.ValueOf(channel).Pointer())
	server, _ := found.(*Server)
	return server
}

// BeforeMake precedes the tester's call of Make.
func BeforeMake(me int, applyCh interface{}) {
	byChannel.Store(reflect.ValueOf(applyCh).Pointer(), &Server{me: me, senders: map[int]string{}})
	if isVirtual {
		isStarting = true
	}
}

// AfterMake starts the trace of a server.
func AfterMake(raft, peers, applyCh interface{}) {
	if isVirtual {
		isStarting = false
	}
	s := serverOfChannel(applyCh)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.raft = reflect.ValueOf(raft)
	mutex := mainMutex(s.raft)
	s.tracer, mutex.server = &mutex.tracer, s
	s.tracer.start(s.me, "", stateReader(s.raft))
	s.isStarted = true
	for _, fields := range s.early {
		s.write("apply", fields)
	}
	running.Store(s.me, s)
	byRaft.Store(raft, s)
	for ends, i := reflect.ValueOf(peers), 0; i < ends.Len(); i++ {
		links.Store(fmt.Sprint(ends.Index(i).Elem().FieldByName("endname")), link{s, i})
	}
	s.sample(Sample{Event: "start"})
}

var lastNumber = regexp.MustCompile(`\d+$`)

// Crashed is called when the tester removes a server, such as 2 or "server-0-2", from the network.
func Crashed(name interface{}) {
	endInstance(name)
	me, _ := strconv.Atoi(lastNumber.FindString(fmt.Sprint(name)))
	if found, ok := running.Load(me); ok {
		found.(*Server).tracer.Crash()
		atomic.StoreInt32(&found.(*Server).isKilled, 1)
	}
}

// stopIfKilled blocks for ever if the course would have killed the server's process.
func (s *Server) stopIfKilled() {
	if settings.Daemons && s != nil && atomic.LoadInt32(&s.isKilled) != 0 {
		select {}
	}
}

// Enabled is called when the tester enables or disables a ClientEnd. A server's link to itself shows
// whether the server is connected.
func Enabled(endname interface{}, isEnabled bool) {
	found, _ := links.Load(endname)
	if end, ok := found.(link); ok && end.to == end.from.me {
		s := end.from
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.isConnected != isEnabled {
			s.isConnected = isEnabled
			kind := map[bool]string{true: "connect", false: "disconnect"}[isEnabled]
			traceWrite(kind, traceNow(), traceFields{"server": s.me})
		}
	}
}

var network = traceFields{"reliable": true, "reordering": false}

// NetworkChanged is called when the tester sets "reliable" or "reordering".
func NetworkChanged(property string, value bool) {
	if network[property] != value {
		network[property] = value
		traceWrite("network", traceNow(), network)
	}
}

// Call wraps ClientEnd.Call.
func Call(endname interface{}, call func(string, interface{}, interface{}) bool, method string, args, reply interface{}) bool {
	found, _ := links.Load(endname)
	end, ok := found.(link)
	maybePause()
	stopIfInstanceEnded()
	if !ok {
		return call(method, args, reply)
	}
	s := end.from
	s.stopIfKilled()
	s.noticeUnlockedChange()
	s.sampleRequest(method, args)
	ok = s.tracer.Call(call, end.to, method, args, reply)
	s.stopIfKilled()
	return ok
}

// Handle precedes the call of an RPC handler, and returns a function that must follow it.
func Handle(endname interface{}, receiver reflect.Value, method reflect.Method, args, reply reflect.Value, size int) func() {
	enterInstance(receiver)
	delayRequest(size)
	found, _ := links.Load(endname)
	end, ok := found.(link)
	s := serverOf(receiver.Interface())
	if !ok || s == nil {
		return func() {}
	}
	s.stopIfKilled()
	s.noticeUnlockedChange()
	known := traceFields{"from": end.from.me, "where": placeOf(method)}
	onReply := s.tracer.handle(method.Name, args.Interface(), reply.Interface(), known)
	return func() {
		s.noticeUnlockedChange()
		s.sampleReply(end.from.me, method.Name, args.Interface(), reply.Interface())
		onReply()
	}
}

var handlerPlaces sync.Map

func placeOf(method reflect.Method) interface{} {
	place, found := handlerPlaces.Load(method.Name)
	if !found {
		function := runtime.FuncForPC(method.Func.Pointer())
		file, line := function.FileLine(function.Entry())
		place = tracePlace(function.Name(), file, line, traceFolders)
		handlerPlaces.Store(method.Name, place)
	}
	return place
}

// Sending precedes a send to a channel that may be applyCh. The message is nil if it is not known yet.
func Sending(channel, msg interface{}) {
	if s := serverOfChannel(channel); s != nil {
		index := -1
		if msg != nil {
			index, _ = traceApplied(msg)["index"].(int) // A message that is not valid gets 0.
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.senders[index] = traceCaller()
	}
}

// Applied is called when the tester has received a message from applyCh.
func Applied(applyCh, msg interface{}) {
	s, fields := serverOfChannel(applyCh), traceApplied(msg)
	if s == nil || fields == nil {
		return
	}
	s.stopIfKilled()
	s.mu.Lock()
	defer s.mu.Unlock()
	index := fields["index"].(int)
	if where := s.senders[index]; where != "" {
		fields["where"] = where
	} else if where := s.senders[-1]; where != "" {
		fields["where"] = where
	}
	delete(s.senders, index)
	if !s.isStarted {
		s.early = append(s.early, fields)
		return
	}
	s.noticeUnlockedChange()
	s.write("apply", fields)
	if command, isCommand := fields["command"].(string); isCommand {
		s.sample(Sample{Event: "apply", Index: index, Snapshot: s.snapshot, command: command})
		s.checkPosition(index, command)
	} else {
		s.snapshot = 0 // The server may not have installed this snapshot yet.
	}
}

// Snapshotting is called first in the solution's method Snapshot.
func Snapshotting(raft interface{}, index int) {
	if s := serverOf(raft); s != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.snapshot = index
		if settings.Layout.Log != "" && !settings.Layout.SawSnapshots {
			doubt(Doubt{Subject: "log", Reason: "the sample runs have failed before their first snapshot"})
		}
	}
}

// NotePanic is deferred in the methods of Raft. It notes the server of a panic, and its last state.
func NotePanic(raft interface{}) {
	cause := recover()
	if cause == nil {
		return
	}
	if s := serverOf(raft); s != nil && isFirstTime("panic in "+traceGoroutine()) {
		s.stopIfKilled()
		writeNote(Note{Panicked: &s.me})
		s.tracer.ifStarted(func() {
			fields, changed := s.tracer.takeState(true)
			if !changed {
				fields = traceStateFields(s.tracer.readState())
			}
			fields["partial"] = true
			s.tracer.write("state", traceNow(), fields)
		})
	}
	panic(cause)
}

// Fatal replaces log.Fatal in the tester, because many solutions discard the output of the package log,
// or send it to a file. It prints the message as the testers since 2025 do.
func Fatal(values ...interface{}) { exit(fmt.Sprint(values...)) }

// Fatalf replaces log.Fatalf.
func Fatalf(format string, values ...interface{}) { exit(fmt.Sprintf(format, values...)) }

func exit(message string) {
	noteBlockedGoroutines()
	_, file, line, _ := runtime.Caller(2)
	fmt.Printf("\nFatal: %s\n        %s:%d\n", strings.TrimSpace(message), file, line)
	os.Exit(1)
}

func (s *Server) write(kind string, fields traceFields) {
	s.tracer.ifStarted(func() { s.tracer.write(kind, traceNow(), fields) })
}

// noticeUnlockedChange traces a solution that changes its state without the main mutex. In real time,
// other goroutines could change the state while the probe reads it.
func (s *Server) noticeUnlockedChange() {
	if isVirtual && s.tracer.section.since == 0 {
		s.tracer.ifStarted(s.tracer.writeUnlockedChange)
	}
}
