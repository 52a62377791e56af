// Package raft is a small Raft for the tests of raftcheck. Its fields have unusual names. It has no
// InstallSnapshot, so the tests take snapshots only while all servers are connected.
package raft

import (
	"log"
	"math/rand"
	"sync"
	"time"

	"course.test/labrpc"
)

// The tests set this before they start the servers.
var bug string

type ApplyMsg struct {
	CommandValid bool
	Command      interface{}
	CommandIndex int
}

type Entry struct{ Term, Command int }

type Durable struct {
	Epoch, Voted int
	Entries      []Entry // begins with the entry at the index Cut
	Cut          int
}

type Raft struct {
	sync.Mutex
	peers     []*labrpc.ClientEnd
	me        int
	persister *Persister
	disk      Durable
	mode      string
	decided   int
	applied   int
	nextIndex []int
	match     []int
	deadline  time.Time
	isKilled  bool
}

type VoteArgs struct{ Term, CandidateID, LastLogIndex, LastLogTerm int }

type AppendArgs struct {
	Term, PrevLogIndex, PrevLogTerm, LeaderCommit int
	Entries                                       []Entry
}

type Reply struct {
	Term, Hint int
	Success    bool
}

func Make(peers []*labrpc.ClientEnd, me int, persister *Persister, applyCh chan ApplyMsg) *Raft {
	rf := &Raft{peers: peers, me: me, persister: persister, mode: "follower"}
	if saved, ok := persister.Load().([]byte); ok {
		labrpc.Decode(saved, &rf.disk)
	} else {
		rf.disk = Durable{Voted: -1, Entries: []Entry{{}}}
	}
	rf.decided, rf.applied = rf.disk.Cut, rf.disk.Cut
	rf.resetTimer()
	rf.persist()
	go rf.tick(applyCh)
	return rf
}

func (rf *Raft) persist()           { rf.persister.Store(labrpc.Encode(rf.disk)) }
func (rf *Raft) last() int          { return rf.disk.Cut + len(rf.disk.Entries) - 1 }
func (rf *Raft) at(index int) Entry { return rf.disk.Entries[index-rf.disk.Cut] }

func (rf *Raft) resetTimer() {
	rf.deadline = time.Now().Add(time.Duration(300+rand.Intn(300)) * time.Millisecond)
}

func (rf *Raft) observe(term int) {
	if term > rf.disk.Epoch {
		rf.disk.Epoch, rf.disk.Voted, rf.mode = term, -1, "follower"
		rf.persist()
	}
}

func (rf *Raft) Kill() {
	rf.Lock()
	defer rf.Unlock()
	rf.isKilled = true
}

func (rf *Raft) Start(command int) {
	if bug == "hang" {
		select {} // at: hang
	}
	rf.Lock()
	defer rf.Unlock()
	if rf.mode == "leader" {
		rf.disk.Entries = append(rf.disk.Entries, Entry{rf.disk.Epoch, command})
		rf.persist()
	}
}

func (rf *Raft) Snapshot(index int) {
	rf.Lock()
	defer rf.Unlock()
	rf.disk.Entries, rf.disk.Cut = rf.disk.Entries[index-rf.disk.Cut:], index
	rf.persist()
}

func (rf *Raft) tick(applyCh chan ApplyMsg) {
	for {
		if bug != "polling" {
			time.Sleep(20 * time.Millisecond)
		}
		rf.Lock()
		if rf.isKilled {
			rf.Unlock()
			return
		}
		if time.Now().After(rf.deadline) {
			rf.onTimeout()
		}
		var messages []ApplyMsg
		for ; rf.applied < rf.decided; rf.applied++ {
			messages = append(messages, ApplyMsg{true, rf.at(rf.applied + 1).Command, rf.applied + 1})
		}
		rf.Unlock()
		for _, message := range messages {
			applyCh <- message
		}
	}
}

func (rf *Raft) onTimeout() {
	if rf.mode == "leader" {
		rf.deadline = time.Now().Add(50 * time.Millisecond)
	} else if rf.hasLostTimer() {
		return
	} else {
		rf.campaign()
	}
	// The order of a map must depend only on the seed.
	others := map[int]bool{(rf.me + 1) % 3: true, (rf.me + 2) % 3: true}
	for peer := range others {
		if rf.mode == "candidate" {
			go rf.askForVote(peer, VoteArgs{rf.disk.Epoch, rf.me, rf.last(), rf.at(rf.last()).Term})
		} else if previous := rf.nextIndex[peer] - 1; previous >= rf.disk.Cut {
			entries := append([]Entry{}, rf.disk.Entries[previous+1-rf.disk.Cut:]...)
			go rf.replicate(peer, AppendArgs{rf.disk.Epoch, previous, rf.at(previous).Term, rf.decided, entries})
		}
	}
}

// askForVote needs only one vote, because there are three servers.
func (rf *Raft) askForVote(peer int, args VoteArgs) {
	rf.callWrongly(rf.peers[peer], args)
	var reply Reply
	if !rf.peers[peer].Call("Raft.RequestVote", &args, &reply) {
		return
	}
	rf.Lock()
	defer rf.Unlock()
	rf.observe(reply.Term)
	if reply.Success && rf.mode == "candidate" && rf.disk.Epoch == args.Term {
		next := rf.last() + 1
		rf.mode, rf.nextIndex, rf.match, rf.deadline = "leader", []int{next, next, next}, make([]int, 3), time.Now()
		if bug == "old timer" {
			go rf.fireOldTimer()
		}
	}
}

// fireOldTimer is the election timer of the candidate that has become the leader.
func (rf *Raft) fireOldTimer() {
	time.Sleep(100 * time.Millisecond)
	rf.Lock()
	defer rf.Unlock()
	rf.campaign()
}

func (rf *Raft) campaign() {
	rf.observe(rf.disk.Epoch + 1)
	rf.mode, rf.disk.Voted = "candidate", rf.me
	rf.resetTimer()
	rf.persist()
}

func (rf *Raft) callWrongly(peer *labrpc.ClientEnd, args VoteArgs) {
	switch bug {
	case "wrong name":
		peer.Call("Raft.requestVote", &args, &Reply{}) // at: wrong name
	case "no pointer":
		peer.Call("Raft.RequestVote", VoteArgs{}, &Reply{}) // at: no pointer
	case "wrong arguments":
		peer.Call("Raft.RequestVote", &struct{ Term string }{}, &Reply{}) // at: wrong arguments
	case "wrong reply":
		peer.Call("Raft.RequestVote", &args, &struct{ Term string }{}) // at: wrong reply
	case "exit":
		log.Println("labgob error: lower-case field term")
		log.Println("warning: term changed even though there were no failures")
		log.Fatalf("gave up in term %d", args.Term) // at: exit
	}
}

// hasLostTimer reports whether the server has once led, and has not started its timer again.
func (rf *Raft) hasLostTimer() bool { return bug == "blocked channel" && rf.nextIndex != nil }

func (rf *Raft) wakeTimer() {
	if rf.hasLostTimer() {
		make(chan bool) <- true // at: blocked channel
	}
}

func (rf *Raft) RequestVote(args *VoteArgs, reply *Reply) {
	defer rf.wakeTimer()
	rf.Lock()
	defer rf.Unlock()
	rf.observe(args.Term)
	lastTerm := rf.at(rf.last()).Term
	isUpToDate := args.LastLogTerm > lastTerm || args.LastLogTerm == lastTerm && args.LastLogIndex >= rf.last()
	reply.Term, reply.Success = rf.disk.Epoch, args.Term == rf.disk.Epoch && rf.disk.Voted < 0 && isUpToDate
	if reply.Success {
		rf.disk.Voted = args.CandidateID
		rf.resetTimer()
		rf.persist()
	}
}

func (rf *Raft) replicate(peer int, args AppendArgs) {
	var reply Reply
	if !rf.peers[peer].Call("Raft.AppendEntries", &args, &reply) {
		return
	}
	rf.Lock() // at: lock
	if rf.misbehave(args) {
		return
	}
	if bug == "late reply" && rf.mode != "leader" {
		return
	}
	defer rf.Unlock()
	if bug == "wrong term" {
		reply.Term = args.Term
	}
	rf.observe(reply.Term)
	if rf.mode != "leader" || rf.disk.Epoch != args.Term {
		return
	}
	if end := args.PrevLogIndex + len(args.Entries); !reply.Success {
		rf.nextIndex[peer] = reply.Hint
	} else if end > rf.match[peer] {
		rf.match[peer], rf.nextIndex[peer] = end, end+1
		if end > rf.decided && rf.at(end).Term == args.Term && bug != "no commit" {
			rf.decided = end
		}
	}
}

// misbehave reports whether its caller must forget to unlock.
func (rf *Raft) misbehave(args AppendArgs) bool {
	if bug == "panic" {
		rf.nextIndex[0] = rf.match[args.Term+5] // at: panic
	}
	if bug == "deadlock" {
		make(chan bool) <- true // at: deadlock
	}
	for bug == "endless loop" { // at: endless loop
	}
	return bug == "no unlock"
}

func (rf *Raft) AppendEntries(args *AppendArgs, reply *Reply) {
	rf.Lock()
	defer rf.Unlock()
	rf.observe(args.Term)
	reply.Term, reply.Hint = rf.disk.Epoch, rf.decided+1
	if args.Term < rf.disk.Epoch && bug != "old term" {
		return
	}
	rf.mode = "follower"
	rf.resetTimer()
	if args.PrevLogIndex < rf.disk.Cut || args.PrevLogIndex > rf.last() || rf.at(args.PrevLogIndex).Term != args.PrevLogTerm {
		return
	}
	index := args.PrevLogIndex
	for _, entry := range args.Entries {
		if index++; index > rf.last() || rf.at(index).Term != entry.Term {
			rf.disk.Entries = append(rf.disk.Entries[:index-rf.disk.Cut], entry)
		}
	}
	if args.LeaderCommit < index {
		index = args.LeaderCommit
	}
	if index > rf.decided {
		rf.decided = index
	}
	reply.Success = true
	rf.persist()
}
