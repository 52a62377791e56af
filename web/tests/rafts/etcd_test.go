//go:build others

// Traces etcd's Raft in virtual time, with and without PreVote and CheckQuorum.

package raft

import (
	"io"
	"log"
	"math"
	"strconv"
	"testing"

	etcd "go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

var etcdMethods = map[pb.MessageType]string{pb.MsgPreVote: "PreVote", pb.MsgVote: "RequestVote",
	pb.MsgApp: "AppendEntries", pb.MsgHeartbeat: "AppendEntries", pb.MsgSnap: "InstallSnapshot"}

// etcdServer has the id me+1 in etcd.
type etcdServer struct {
	mu      Tracer
	w       *world
	me      int
	node    *etcd.RawNode
	storage etcdStorage
}

type etcdStorage struct {
	*etcd.MemoryStorage
	members pb.ConfState
}

func (s etcdStorage) InitialState() (pb.HardState, pb.ConfState, error) {
	state, _, err := s.MemoryStorage.InitialState()
	return state, s.members, err
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}

func TestEtcd(t *testing.T) {
	w := newWorld(t)
	isCareful := w.draw(2) == 0
	w.boot = func(me int) server {
		s := &etcdServer{w: w, me: me, storage: etcdStorage{MemoryStorage: etcd.NewMemoryStorage()}}
		for id := range w.servers {
			s.storage.members.Voters = append(s.storage.members.Voters, uint64(id+1))
		}
		if old, found := w.servers[me].(*etcdServer); found {
			s.storage = old.storage
		}
		var err error
		s.node, err = etcd.NewRawNode(&etcd.Config{ID: uint64(me + 1), ElectionTick: 30, HeartbeatTick: 8,
			Storage: s.storage, MaxSizePerMsg: 40, MaxInflightMsgs: 8, PreVote: isCareful, CheckQuorum: isCareful,
			DisableProposalForwarding: true, Logger: &etcd.DefaultLogger{Logger: log.New(io.Discard, "", 0)}})
		must(err)
		s.mu.Start(me, s.state)
		w.after(0, s.tick)
		return s
	}
	w.run()
}

func (s *etcdServer) state() TraceState {
	status := s.node.BasicStatus()
	first, _ := s.storage.FirstIndex()
	last, _ := s.storage.LastIndex()
	entries, _ := s.storage.Entries(first, last+1, math.MaxUint64)
	return TraceState{Leader: status.RaftState == etcd.StateLeader, Candidate: status.RaftState == etcd.StateCandidate,
		CurrentTerm: int(status.Term), VotedFor: int(status.Vote) - 1, CommitIndex: int(status.Commit),
		Log: entries, LastIncludedIndex: int(first) - 1}
}

func (s *etcdServer) Kill() { s.mu.Crash() }

func (s *etcdServer) propose(command int) {
	s.step(func() { s.node.Propose([]byte(strconv.Itoa(command))) })
}

func (s *etcdServer) tick() {
	if s.w.servers[s.me] == s {
		s.step(s.node.Tick)
		s.w.after(10*ms, s.tick)
	}
}

// step runs an action of the node, and saves, applies and sends its results. It returns the reply, if any.
func (s *etcdServer) step(action func()) (reply pb.Message) {
	if s.w.servers[s.me] != s {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for action(); s.node.HasReady(); {
		ready := s.node.Ready()
		if !etcd.IsEmptySnap(ready.Snapshot) {
			must(s.storage.ApplySnapshot(ready.Snapshot))
			s.mu.Apply(ApplyMsg{SnapshotValid: true, SnapshotIndex: int(ready.Snapshot.Metadata.Index)})
		}
		if !etcd.IsEmptyHardState(ready.HardState) {
			must(s.storage.SetHardState(ready.HardState))
		}
		must(s.storage.Append(ready.Entries))
		s.node.Advance(ready)
		for _, each := range ready.CommittedEntries {
			s.apply(each)
		}
		for _, message := range ready.Messages {
			if etcdMethods[message.Type] == "" {
				reply = message
			} else {
				s.send(message)
			}
		}
	}
	return reply
}

func (s *etcdServer) apply(entry pb.Entry) {
	if command, err := strconv.Atoi(string(entry.Data)); err == nil {
		msg := ApplyMsg{CommandValid: true, CommandIndex: int(entry.Index), Command: command}
		s.mu.Apply(msg)
		s.w.apply(s.me, msg)
	}
	if entry.Index%10 == 0 {
		_, err := s.storage.CreateSnapshot(entry.Index-2, &s.storage.members, nil)
		if err != etcd.ErrSnapOutOfDate {
			must(s.storage.Compact(entry.Index - 2))
		}
	}
}

func (s *etcdServer) send(m pb.Message) {
	to, method, reply := int(m.To)-1, etcdMethods[m.Type], &response{}
	args := request{Term: int(m.Term), From: s.me, LastLogIndex: int(m.Index), LastLogTerm: int(m.LogTerm),
		PrevLogIndex: int(m.Index), PrevLogTerm: int(m.LogTerm), LeaderCommit: int(m.Commit),
		LastIncludedIndex: int(m.Snapshot.Metadata.Index), Entries: make([]entry, len(m.Entries))}
	traceReturn := s.mu.Send(to, method, args)
	if m.Type == pb.MsgSnap {
		s.w.after(100*ms, func() { s.step(func() { s.node.ReportSnapshot(m.To, etcd.SnapshotFailure) }) })
	}
	s.w.transmit(s.me, to, func() {
		peer := s.w.servers[to].(*etcdServer)
		traceReply := peer.mu.Handle(method, args, reply)
		answer := peer.step(func() { must(peer.node.Step(m)) })
		if answer.To == 0 {
			return // etcd ignores some requests.
		}
		*reply = response{Term: int(answer.Term), Success: !answer.Reject && answer.Term == m.Term}
		traceReply()
		s.w.transmit(to, s.me, func() {
			traceReturn(reply)
			s.step(func() { must(s.node.Step(answer)) })
		})
	})
}
