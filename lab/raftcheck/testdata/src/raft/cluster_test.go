package raft

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"course.test/labrpc"
)

const servers = 3

// A cluster is the part of the tester that is the same in all years. Each year has its own type group,
// which starts and stops the servers. Only the appliers run on other goroutines than the test's.
type cluster struct {
	group
	t        *testing.T
	network  *labrpc.Network
	starts   [servers]int
	isCutOff [servers]bool
}

var (
	takesSnapshots bool
	applied        sync.Map // by server and command
	rafts          sync.Map // by server
)

func newCluster(t *testing.T, withSnapshots bool) *cluster {
	takesSnapshots = withSnapshots
	c := &cluster{t: t, network: labrpc.MakeNetwork()}
	for i := 0; i < servers; i++ {
		c.restart(i)
	}
	return c
}

func (c *cluster) endname(from, to int) string { return fmt.Sprint(from, c.starts[from], to) }

func (c *cluster) setCutOff(server int, isCutOff bool) {
	c.isCutOff[server] = isCutOff
	for other := 0; other < servers; other++ {
		c.network.Enable(c.endname(server, other), !isCutOff && !c.isCutOff[other])
		c.network.Enable(c.endname(other, server), !isCutOff && !c.isCutOff[other])
	}
}

func (c *cluster) restart(i int) {
	if c.starts[i] > 0 {
		c.setCutOff(i, true)
		c.stop(c.network, i)
	}
	c.starts[i]++
	var endnames []string
	for to := 0; to < servers; to++ {
		endnames = append(endnames, c.endname(i, to))
		c.network.MakeEnd(endnames[to], serverName(to))
	}
	c.start(c.network, i, endnames)
	c.setCutOff(i, false)
}

func onApply(server int, rf *Raft, m ApplyMsg) {
	rafts.Store(server, rf)
	applied.Store([2]interface{}{server, m.Command}, true)
	if takesSnapshots && m.CommandIndex%5 == 0 {
		rf.Snapshot(m.CommandIndex)
	}
}

// agree waits until all connected servers have applied a command.
func (c *cluster) agree(command int) {
	for try := 0; try < 20; try++ {
		for i := 0; i < servers; i++ {
			c.propose(i, command)
		}
		time.Sleep(300 * time.Millisecond)
		isAgreed := true
		for i := 0; i < servers; i++ {
			_, isApplied := applied.Load([2]interface{}{i, command})
			isAgreed = isAgreed && (isApplied || c.isCutOff[i])
		}
		if isAgreed {
			return
		}
	}
	fail(c.t, fmt.Sprint("no agreement on ", command))
}

// locked calls a function with the mutex of a server. Requires: the server has applied a command.
func locked(server int, action func(rf *Raft)) {
	found, _ := rafts.Load(server)
	rf := found.(*Raft)
	rf.Lock()
	defer rf.Unlock()
	action(rf)
}

func (c *cluster) leader() (leader int) {
	for i := 0; i < servers; i++ {
		locked(i, func(rf *Raft) {
			if rf.mode == "leader" && !c.isCutOff[i] {
				leader = i
			}
		})
	}
	return leader
}
