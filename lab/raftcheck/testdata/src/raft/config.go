package raft

import (
	"testing"

	"course.test/labrpc"
)

// A group runs the servers as the testers of 2020 to 2024 do.
type group [servers]*Raft

func serverName(i int) interface{} { return i }

func (g *group) start(network *labrpc.Network, i int, endnames []string) {
	persister, applyCh := &Persister{}, make(chan ApplyMsg)
	if g[i] != nil {
		persister.Store(g[i].persister.Load())
	}
	rf := Make(network.LookupEnds(endnames), i, persister, applyCh)
	g[i] = rf
	go func() {
		for m := range applyCh {
			onApply(i, rf, m)
		}
	}()
	network.AddServer(serverName(i), labrpc.ServerOf(rf))
}

func (g *group) stop(network *labrpc.Network, i int) {
	network.DeleteServer(serverName(i))
	g[i].Kill()
}

func (g *group) propose(i, command int) { g[i].Start(command) }

func fail(t *testing.T, message string) { t.Fatal(message) }
