// A small Raft with switchable mistakes. It is no solution of the course: it runs only on the
// callbacks of world_test.go, encodes nothing, and its snapshots have no data.

package raft

import (
	"flag"
	"testing"
	"time"
)

var mistake = flag.String("mistake", "", "the mistake that all servers make")

func makes(name string) bool { return *mistake == name }

const (
	Follower = iota
	Candidate
	Leader
)

type entry struct{ Term, Command int }

// request has the arguments of all three RPCs.
type request struct {
	Term, From, LastLogIndex, LastLogTerm   int
	PrevLogIndex, PrevLogTerm, LeaderCommit int
	LastIncludedIndex                       int
	Entries                                 []entry
}

type response struct {
	Term, Hint int
	Success    bool
}

type Raft struct {
	mu Tracer // instead of sync.Mutex

	w                                           *world
	me, role, currentTerm, votedFor             int
	log                                         []entry // log[0] stands for the snapshot
	lastIncludedIndex, commitIndex, lastApplied int
	next, match                                 map[int]int
	votes, answers, timer                       int
	calledAt                                    map[int]time.Duration // by peer: the request without a reply
	stuck                                       bool                  // the mutex will never be free
}

func TestSmall(t *testing.T) { runSmall(newWorld(t)) }

// The goroutines of this test interleave differently in each run.
func TestConcurrent(t *testing.T) {
	w := newWorld(t)
	w.concurrent = true
	runSmall(w)
}

func runSmall(w *world) {
	w.boot = func(me int) server { return boot(w, me) }
	w.run()
}

func boot(w *world, me int) *Raft {
	rf := &Raft{w: w, me: me, votedFor: -1, log: []entry{{}}, calledAt: map[int]time.Duration{}}
	if old, found := w.servers[me].(*Raft); found {
		rf.restore(old)
	}
	rf.mu.Start(me, func() TraceState {
		return TraceState{Leader: rf.role == Leader, Candidate: rf.role == Candidate,
			CurrentTerm: rf.currentTerm, VotedFor: rf.votedFor, CommitIndex: rf.commitIndex,
			Log: rf.log[1:], LastIncludedIndex: rf.lastIncludedIndex}
	})
	rf.resetTimer()
	return rf
}

func (rf *Raft) restore(old *Raft) {
	if !makes("term-not-persisted") {
		rf.currentTerm = old.currentTerm
	}
	if !makes("vote-not-persisted") {
		rf.votedFor = old.votedFor
	}
	rf.log = append([]entry{}, old.log...)
	if makes("log-not-persisted") {
		rf.log = rf.log[:1]
	}
	index := old.lastIncludedIndex
	rf.lastIncludedIndex, rf.commitIndex, rf.lastApplied = index, index, index
}

// Kill leaves the timers running, as many solutions of the course do.
func (rf *Raft) Kill() { rf.mu.Crash() }

func (rf *Raft) isCurrent() bool          { return rf.w.servers[rf.me] == rf }
func (rf *Raft) last() int                { return rf.lastIncludedIndex + len(rf.log) - 1 }
func (rf *Raft) at(index int) entry       { return rf.log[index-rf.lastIncludedIndex] }
func (rf *Raft) keepUpTo(index int)       { rf.log = rf.log[:index-rf.lastIncludedIndex+1] }
func (rf *Raft) isMajority(some int) bool { return 2*some > len(rf.w.servers) }

func smaller(a, b int) int {
	if a < b {
		return a
	}
	return b
}

// ---- RPCs

func (rf *Raft) call(to int, method string, args request, onReply func(int, request, response)) {
	w, reply := rf.w, &response{}
	args.Term, args.From = rf.currentTerm, rf.me
	if to == rf.me {
		return
	}
	if w.concurrent { // The request can arrive while its sender still holds the mutex.
		call := func(string, interface{}, interface{}) bool {
			return rf.isCurrent() && w.connects(rf.me, to) && w.servers[to].(*Raft).serve(method, &args, reply)
		}
		w.spawn(func() {
			if rf.mu.Call(call, to, method, &args, reply) {
				onReply(to, args, *reply)
			}
		})
		return
	}
	traceReturn := rf.mu.Send(to, method, &args)
	w.transmit(rf.me, to, func() {
		if rf.isCurrent() && w.servers[to].(*Raft).serve(method, &args, reply) {
			w.transmit(to, rf.me, func() {
				if traceReturn(reply); !rf.stuck {
					onReply(to, args, *reply)
				}
			})
		}
	})
}

func (rf *Raft) serve(method string, args *request, reply *response) bool {
	switch {
	case rf.stuck:
		rf.mu.Handle(method, args, reply)
	case method == "RequestVote":
		rf.RequestVote(args, reply)
	case method == "AppendEntries":
		rf.AppendEntries(args, reply)
	default:
		rf.InstallSnapshot(args, reply)
	}
	return !rf.stuck
}

func (rf *Raft) observe(term int) {
	if term > rf.currentTerm {
		if rf.role == Leader && !makes("no-timer-after-leading") {
			rf.resetTimer()
		}
		if rf.role, rf.currentTerm = Follower, term; !makes("vote-kept-into-the-next-term") {
			rf.votedFor = -1
		}
	}
}

// ---- Elections

func (rf *Raft) resetTimer() {
	rf.timer++
	timer, timeout := rf.timer, time.Duration(300+rf.w.draw(300))*ms
	if makes("timeouts-all-alike") {
		timeout = 400 * ms
	}
	rf.w.after(timeout, func() { rf.onTimeout(timer) })
}

func (rf *Raft) onTimeout(timer int) {
	if rf.stuck {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if timer != rf.timer || rf.role == Leader && !makes("stale-timer-acts-in-the-next-role") ||
		rf.role == Candidate && makes("candidates-wait-for-each-other") {
		return
	}
	rf.role, rf.currentTerm, rf.votedFor, rf.votes, rf.answers = Candidate, rf.currentTerm+1, rf.me, 1, 1
	rf.resetTimer()
	for peer := range rf.w.servers {
		rf.call(peer, "RequestVote", request{LastLogIndex: rf.last(), LastLogTerm: rf.at(rf.last()).Term}, rf.onVote)
	}
}

func (rf *Raft) RequestVote(args *request, reply *response) {
	defer rf.mu.Handle("RequestVote", args, reply)()
	rf.mu.Lock()
	defer rf.mu.Unlock()
	reply.Term = rf.currentTerm // Replying with the previous term is common, and harmless.
	lastTerm := rf.at(rf.last()).Term
	isUpToDate := args.LastLogTerm > lastTerm || args.LastLogTerm == lastTerm && args.LastLogIndex >= rf.last()
	if makes("vote-by-commit-index") {
		isUpToDate = args.LastLogIndex >= rf.commitIndex
	}
	if makes("equal-log-refused") {
		isUpToDate = args.LastLogTerm > lastTerm || args.LastLogIndex > rf.last() || rf.last() == 0
	}
	if isUpToDate || !makes("refused-vote-keeps-the-term") {
		rf.observe(args.Term)
	}
	isFree := rf.votedFor == -1 || rf.votedFor == args.From
	if args.Term == rf.currentTerm && isFree && (isUpToDate || makes("vote-without-log-check")) {
		rf.votedFor, reply.Success = args.From, true
	}
	if reply.Success || makes("timer-reset-by-a-refused-vote") {
		rf.resetTimer()
	}
}

func (rf *Raft) onVote(_ int, args request, reply response) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	rf.observe(reply.Term)
	if rf.role != Candidate || args.Term != rf.currentTerm && !makes("late-votes-counted") {
		return
	}
	if rf.answers++; reply.Success {
		rf.votes++
	}
	if rf.isMajority(rf.votes) && (rf.answers == len(rf.w.servers) || !makes("election-waits-for-every-answer")) {
		rf.role, rf.next, rf.match = Leader, map[int]int{}, map[int]int{}
		for peer := range rf.w.servers {
			rf.next[peer] = rf.last() + 1
		}
		rf.w.after(0, func() { rf.heartbeat(args.Term) })
	}
}

// ---- The leader

func (rf *Raft) propose(command int) {
	if rf.stuck {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	if rf.role == Leader {
		if makes("leader-deletes-entries") && rf.at(rf.last()).Term < rf.currentTerm {
			rf.keepUpTo(rf.commitIndex)
		}
		rf.log = append(rf.log, entry{rf.currentTerm, command})
		rf.broadcast(true)
	}
}

func (rf *Raft) heartbeat(term int) {
	if rf.stuck {
		return
	}
	rf.mu.Lock()
	defer rf.mu.Unlock()
	interval := 100 * ms
	if makes("heartbeats-too-rare") {
		interval = 700 * ms
	}
	if rf.role == Leader && (rf.currentTerm == term || makes("late-votes-counted")) {
		rf.broadcast(false)
		rf.w.after(interval, func() { rf.heartbeat(term) })
	} else if makes("role-not-checked-again") {
		rf.broadcast(false)
	}
}

func (rf *Raft) broadcast(isProposal bool) {
	for peer := range rf.w.servers {
		if at, found := rf.calledAt[peer]; found && rf.w.now < at+3000*ms && makes("heartbeat-waits-for-the-reply") {
			continue
		}
		rf.calledAt[peer] = rf.w.now
		prev, base := smaller(rf.next[peer]-1, rf.last()), rf.lastIncludedIndex
		if prev < base {
			args := request{LastIncludedIndex: base, PrevLogIndex: base, PrevLogTerm: rf.log[0].Term}
			rf.call(peer, "InstallSnapshot", args, rf.onAppended)
			continue
		}
		entries := append([]entry{}, rf.log[prev-base+1:smaller(prev+2, rf.last())-base+1]...)
		if makes("heartbeats-without-entries") && !isProposal {
			entries = nil
		}
		args := request{PrevLogIndex: prev, PrevLogTerm: rf.at(prev).Term, Entries: entries, LeaderCommit: rf.commitIndex}
		rf.call(peer, "AppendEntries", args, rf.onAppended)
	}
}

func (rf *Raft) onAppended(peer int, args request, reply response) {
	rf.mu.Lock()
	if makes("return-without-unlock") && rf.role != Leader {
		rf.stuck = true
		return
	}
	defer rf.mu.Unlock()
	delete(rf.calledAt, peer)
	if !makes("answers-terms-not-compared") {
		rf.observe(reply.Term)
	}
	if rf.role != Leader || args.Term != rf.currentTerm {
		return
	}
	if args.LastIncludedIndex > 0 && makes("snapshot-reply-ignored") {
		return
	}
	match := args.PrevLogIndex + len(args.Entries)
	if makes("match-from-the-current-log") {
		match = rf.last()
	}
	if !reply.Success {
		if !makes("next-index-not-lowered") {
			rf.next[peer] = reply.Hint + 1
		}
		return
	}
	if rf.next[peer] = match + 1; match > rf.match[peer] {
		rf.match[peer] = match
	}
	copies := 1
	if makes("own-copy-not-counted") {
		copies = 0
	}
	for _, each := range rf.match {
		if each >= match {
			copies++
		}
	}
	if rf.isMajority(copies) && match > rf.commitIndex && match <= rf.last() &&
		(rf.at(match).Term == rf.currentTerm || makes("older-terms-committed-by-counting")) {
		rf.commit(match)
	}
}

// ---- Followers

// follow returns whether the server accepts the sender of a request as its leader.
func (rf *Raft) follow(args *request, reply *response) bool {
	rf.observe(args.Term)
	reply.Term, reply.Hint = rf.currentTerm, rf.commitIndex
	if args.Term < rf.currentTerm && !makes("lower-term-acted-upon") ||
		rf.role == Candidate && makes("candidate-deaf-to-the-winner") {
		return false
	}
	if rf.role == Candidate && makes("vote-reset-within-a-term") {
		rf.votedFor = -1
	}
	if rf.role = Follower; !makes("timer-not-reset-by-the-leader") {
		rf.resetTimer()
	}
	return true
}

func (rf *Raft) AppendEntries(args *request, reply *response) {
	rf.mu.Lock()
	defer rf.mu.Unlock()
	defer rf.mu.Handle("AppendEntries", args, reply)() // The tracer also accepts this order.
	index := args.PrevLogIndex
	if !rf.follow(args, reply) {
		return
	}
	if len(args.Entries) == 0 && makes("heartbeats-not-checked") {
		rf.commit(smaller(args.LeaderCommit, rf.last()))
		reply.Success = true
		return
	}
	if index == rf.lastIncludedIndex && index > 0 && makes("end-of-the-snapshot-rejected") {
		return
	}
	if index < rf.lastIncludedIndex || index > rf.last() ||
		rf.at(index).Term != args.PrevLogTerm && !makes("previous-term-not-compared") {
		return
	}
	for _, each := range args.Entries {
		if index++; index > rf.last() || rf.at(index).Term != each.Term {
			rf.keepUpTo(index - 1)
			rf.log = append(rf.log, each)
		}
	}
	if makes("old-append-erases-a-suffix") {
		rf.keepUpTo(index)
	}
	if makes("commit-past-the-append") {
		index = rf.last()
	}
	if len(args.Entries) > 0 || !makes("heartbeats-do-not-commit") {
		rf.commit(smaller(args.LeaderCommit, index))
	}
	reply.Success = true
}

func (rf *Raft) InstallSnapshot(args *request, reply *response) {
	defer rf.mu.Handle("InstallSnapshot", args, reply)()
	rf.mu.Lock()
	defer rf.mu.Unlock()
	index := args.LastIncludedIndex
	if reply.Success = rf.follow(args, reply); !reply.Success {
		return
	}
	if index > rf.last() || index > rf.commitIndex && rf.at(index).Term != args.PrevLogTerm {
		rf.log = []entry{{Term: args.PrevLogTerm}}
		rf.lastIncludedIndex, rf.commitIndex, rf.lastApplied = index, index, index
		rf.mu.Apply(ApplyMsg{SnapshotValid: true, SnapshotIndex: index})
	} else if makes("stale-snapshot-taken") {
		rf.mu.Apply(ApplyMsg{SnapshotValid: true, SnapshotIndex: index})
	}
}

func (rf *Raft) commit(index int) {
	if index <= rf.commitIndex {
		return
	}
	if rf.commitIndex = index; makes("followers-do-not-apply") && rf.role != Leader {
		return
	}
	if makes("entries-skipped") {
		rf.lastApplied = index - 1
	}
	for rf.lastApplied < index {
		rf.lastApplied++
		msg := ApplyMsg{CommandValid: true, CommandIndex: rf.lastApplied, Command: rf.at(rf.lastApplied).Command}
		if makes("wrong-entry-applied") {
			msg.Command = rf.at(index).Command
		}
		rf.mu.Apply(msg)
		if rf.isCurrent() {
			rf.w.apply(rf.me, msg)
		}
	}
	if index >= rf.lastIncludedIndex+10 {
		rf.log, rf.lastIncludedIndex = rf.log[index-2-rf.lastIncludedIndex:], index-2
	}
}
