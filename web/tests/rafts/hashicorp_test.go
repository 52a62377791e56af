//go:build others

// Traces HashiCorp's Raft, which has its own goroutines and timers. It has no single mutex, so its
// storage and an observer copy each change into a state that the tracer can read.

package raft

import (
	"io"
	"reflect"
	"strconv"
	"sync/atomic"
	"testing"
	"unsafe"

	hashicorp "github.com/hashicorp/raft"
)

// hashicorpServer is the storage, the transport and the state machine of a node.
type hashicorpServer struct {
	*hashicorp.InmemStore
	*hashicorp.InmemTransport
	hashicorp.FSM // The test takes no snapshots.

	me       int
	node     *hashicorp.Raft
	requests chan hashicorp.RPC
	isKilled atomic.Bool
	mu       Tracer
	state    TraceState
	log      []*hashicorp.Log
}

func addressOf(id int) hashicorp.ServerAddress { return hashicorp.ServerAddress(strconv.Itoa(id)) }
func idOf(address string) int                  { return int(address[0] - '0') }

func TestHashicorp(t *testing.T) {
	servers := make([]*hashicorpServer, 5)
	for id := range servers {
		servers[id] = bootHashicorp(id, len(servers), nil)
	}
	elected := make(chan hashicorp.Observation, 1)
	isolated := -1
	for round := 0; round < 8; round++ {
		for _, s := range servers {
			s.node.RegisterObserver(hashicorp.NewObserver(elected, false, nil))
			s.DisconnectAll()
			for _, peer := range servers {
				if s.me != isolated && peer.me != isolated {
					s.Connect(addressOf(peer.me), peer.InmemTransport)
				}
			}
		}
		for isolated = proposeToAll(servers, round); isolated < 0; isolated = proposeToAll(servers, round) {
			<-elected
		}
		if id := round % len(servers); round%2 == 1 {
			servers[id].kill()
			servers[id] = bootHashicorp(id, len(servers), servers[id])
		}
	}
	for _, s := range servers {
		s.kill()
	}
}

// proposeToAll returns the server that has committed the command, or -1.
func proposeToAll(servers []*hashicorpServer, command int) int {
	for _, s := range servers {
		if s.node.Apply([]byte{byte(command), byte(s.me)}, 0).Error() == nil {
			return s.me
		}
	}
	return -1
}

func bootHashicorp(me, count int, old *hashicorpServer) *hashicorpServer {
	s := &hashicorpServer{InmemStore: hashicorp.NewInmemStore(), me: me, requests: make(chan hashicorp.RPC)}
	_, s.InmemTransport = hashicorp.NewInmemTransport(addressOf(me))
	config, snapshots := hashicorp.DefaultConfig(), hashicorp.NewInmemSnapshotStore()
	config.LocalID, config.LogOutput = hashicorp.ServerID(addressOf(me)), io.Discard
	config.HeartbeatTimeout, config.ElectionTimeout, config.LeaderLeaseTimeout = 200*ms, 200*ms, 200*ms
	if old == nil {
		var members []hashicorp.Server
		for id := 0; id < count; id++ {
			members = append(members, hashicorp.Server{ID: hashicorp.ServerID(addressOf(id)), Address: addressOf(id)})
		}
		must(hashicorp.BootstrapCluster(config, s, s, snapshots, s, hashicorp.Configuration{Servers: members}))
	} else {
		s.InmemStore, s.log = old.InmemStore, old.log
		s.state = TraceState{CurrentTerm: old.state.CurrentTerm, VotedFor: old.state.VotedFor}
	}
	s.mu.Start(me, func() TraceState {
		s.state.Log = s.log
		return s.state
	})
	node, err := hashicorp.NewRaft(config, s, s, s, snapshots, s)
	must(err)
	s.change(func() { s.node = node })
	node.RegisterObserver(hashicorp.NewObserver(nil, false, func(observation *hashicorp.Observation) bool {
		if role, found := observation.Data.(hashicorp.RaftState); found {
			s.change(func() { s.state.Leader, s.state.Candidate = role == hashicorp.Leader, role == hashicorp.Candidate })
		}
		return false
	}))
	go s.serve()
	return s
}

func (s *hashicorpServer) kill() {
	must(s.node.Shutdown().Error())
	s.isKilled.Store(true)
	s.mu.Crash()
}

// change copies the commit index, which the library does not report, and then changes the state.
func (s *hashicorpServer) change(action func()) {
	s.mu.Lock()
	if s.node != nil {
		field := reflect.ValueOf(s.node).Elem().FieldByName("commitIndex")
		s.state.CommitIndex = int(atomic.LoadUint64((*uint64)(unsafe.Pointer(field.UnsafeAddr()))))
	}
	s.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	action()
}

func (s *hashicorpServer) Apply(entry *hashicorp.Log) interface{} {
	s.change(func() { s.mu.Apply(ApplyMsg{CommandValid: true, CommandIndex: int(entry.Index), Command: entry.Data}) })
	return nil
}

// ---- The storage

func (s *hashicorpServer) SetUint64(key []byte, value uint64) error {
	s.change(func() {
		if string(key) == "CurrentTerm" && int(value) != s.state.CurrentTerm {
			s.state.CurrentTerm, s.state.VotedFor = int(value), -1
		}
	})
	return s.InmemStore.SetUint64(key, value)
}

func (s *hashicorpServer) Set(key, candidate []byte) error {
	s.change(func() { s.state.VotedFor = idOf(string(candidate)) })
	return s.InmemStore.Set(key, candidate)
}

func (s *hashicorpServer) StoreLog(entry *hashicorp.Log) error {
	return s.StoreLogs([]*hashicorp.Log{entry})
}

func (s *hashicorpServer) StoreLogs(entries []*hashicorp.Log) error {
	s.change(func() { s.log = append(s.log, entries...) })
	return s.InmemStore.StoreLogs(entries)
}

func (s *hashicorpServer) DeleteRange(first, last uint64) error {
	s.change(func() { s.log = s.log[:first-1] })
	return s.InmemStore.DeleteRange(first, last)
}

// ---- The transport

func (s *hashicorpServer) Consumer() <-chan hashicorp.RPC { return s.requests }

func (s *hashicorpServer) serve() {
	for rpc := range s.InmemTransport.Consumer() {
		var answer hashicorp.RPCResponse
		method, args, answers := "AppendEntries", rpc.Command, make(chan hashicorp.RPCResponse, 1)
		if vote, found := args.(*hashicorp.RequestVoteRequest); found {
			method, args = "RequestVote", request{Term: int(vote.Term), From: idOf(string(vote.Candidate)),
				LastLogIndex: int(vote.LastLogIndex), LastLogTerm: int(vote.LastLogTerm)}
		}
		traceReply := s.mu.Handle(method, args, &answer.Response)
		s.requests <- hashicorp.RPC{Command: rpc.Command, RespChan: answers}
		answer = <-answers
		traceReply()
		if s.isKilled.Load() {
			return // As in the labs, the reply of a killed server gets lost.
		}
		go func(caller chan<- hashicorp.RPCResponse) { caller <- answer }(rpc.RespChan)
	}
}

func (s *hashicorpServer) AppendEntriesPipeline(hashicorp.ServerID, hashicorp.ServerAddress) (hashicorp.AppendPipeline, error) {
	return nil, hashicorp.ErrPipelineReplicationNotSupported
}

func (s *hashicorpServer) AppendEntries(id hashicorp.ServerID, to hashicorp.ServerAddress,
	args *hashicorp.AppendEntriesRequest, reply *hashicorp.AppendEntriesResponse) error {
	sent := *args // The library reuses args after a timeout.
	traceReturn := s.mu.Send(idOf(string(to)), "AppendEntries", args)
	err := s.InmemTransport.AppendEntries(id, to, &sent, reply)
	if err == nil {
		traceReturn(reply)
	}
	return err
}

func (s *hashicorpServer) RequestVote(id hashicorp.ServerID, to hashicorp.ServerAddress,
	args *hashicorp.RequestVoteRequest, reply *hashicorp.RequestVoteResponse) error {
	traceReturn := s.mu.Send(idOf(string(to)), "RequestVote", args)
	err := s.InmemTransport.RequestVote(id, to, args, reply)
	if err == nil {
		traceReturn(reply)
	}
	return err
}
