// Package kvraft stands for the later labs. Its server starts a Raft, but only counts requests.
package kvraft

import (
	"sync"

	"course.test/labrpc"
	"course.test/raft"
)

type Server struct {
	mu      sync.Mutex
	count   int
	waiters []chan bool
}

func StartServer(peers []*labrpc.ClientEnd) *Server {
	raft.Make(peers, 0, &raft.Persister{}, make(chan raft.ApplyMsg))
	return &Server{waiters: []chan bool{make(chan bool)}}
}

func (s *Server) Count(_ *int, count *int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.count++
	*count = s.count
}

func (s *Server) Notify(waiter *int, _ *int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiters[*waiter] <- true
}
