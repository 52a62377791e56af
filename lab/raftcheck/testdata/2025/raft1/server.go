package raft

import (
	"sync/atomic"

	"course.test/labrpc"
)

type Persister struct{ atomic.Value }

// A group runs the servers as the tester of 2025 does, which knows them only by an interface.
type group [servers]struct {
	raft interface {
		Start(command int)
		Kill()
	}
	persister *Persister
}

func (g *group) start(network *labrpc.Network, i int, endnames []string) {
	persister, applyCh := &Persister{}, make(chan ApplyMsg)
	if g[i].persister != nil {
		persister.Store(g[i].persister.Load())
	}
	g[i].persister = persister
	g[i].raft = Make(network.LookupEnds(endnames), i, persister, applyCh)
	go applier(i, g[i].raft.(*Raft), applyCh)
	network.AddServer(serverName(i), labrpc.ServerOf(g[i].raft))
}

func applier(server int, rf *Raft, applyCh chan ApplyMsg) {
	for m := range applyCh {
		onApply(server, rf, m)
	}
}

func (g *group) stop(network *labrpc.Network, i int) {
	network.DeleteServer(serverName(i))
	g[i].raft.Kill()
}

func (g *group) propose(i, command int) { g[i].raft.Start(command) }
