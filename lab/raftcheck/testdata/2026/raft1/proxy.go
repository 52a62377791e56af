package raft

import (
	"course.test/labrpc"
	tester "course.test/tester1"
)

// A group runs the servers as the tester of 2026 does. It reaches them only by RPCs, and never calls Kill.
type group struct{ tester.ServerGrp }

func (g *group) start(network *labrpc.Network, i int, endnames []string) {
	g.StartServer(network, i, serverName(i), endnames)
}

func (g *group) stop(network *labrpc.Network, i int) {
	network.DeleteServer(serverName(i))
	g.StopServer(i)
}

func (g *group) propose(i, command int) { g.Call(i, "service.Start", &command, new(bool)) }
