package raft

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"course.test/labrpc"
)

const servers = 3

// A cluster is the tester. Only its method apply runs on other goroutines than the test's.
type cluster struct {
	t              *testing.T
	network        *labrpc.Network
	rafts          [servers]*Raft
	persisters     [servers]*Persister
	starts         [servers]int
	isCutOff       [servers]bool
	takesSnapshots bool
	applied        sync.Map // by server and command
}

func newCluster(t *testing.T, takesSnapshots bool) *cluster {
	c := &cluster{t: t, network: labrpc.MakeNetwork(), takesSnapshots: takesSnapshots}
	for i := range c.rafts {
		c.restart(i)
	}
	return c
}

func (c *cluster) endname(from, to int) string { return fmt.Sprint(from, c.starts[from], to) }

func (c *cluster) setCutOff(server int, isCutOff bool) {
	c.isCutOff[server] = isCutOff
	for other := range c.rafts {
		c.network.Enable(c.endname(server, other), !isCutOff && !c.isCutOff[other])
		c.network.Enable(c.endname(other, server), !isCutOff && !c.isCutOff[other])
	}
}

func (c *cluster) restart(i int) {
	persister := &Persister{}
	if c.rafts[i] != nil {
		c.setCutOff(i, true)
		c.network.DeleteServer(i)
		c.rafts[i].Kill()
		persister.Store(c.persisters[i].Load())
	}
	c.persisters[i] = persister
	c.starts[i]++
	var ends []*labrpc.ClientEnd
	for to := range c.rafts {
		ends = append(ends, c.network.MakeEnd(c.endname(i, to), to))
	}
	applyCh := make(chan ApplyMsg)
	rf := Make(ends, i, persister, applyCh)
	c.rafts[i] = rf
	go c.apply(i, rf, applyCh)
	c.network.AddServer(i, rf)
	c.setCutOff(i, false)
}

func (c *cluster) apply(server int, rf *Raft, applyCh chan ApplyMsg) {
	for m := range applyCh {
		c.applied.Store([2]interface{}{server, m.Command}, true)
		if c.takesSnapshots && m.CommandIndex%5 == 0 {
			rf.Snapshot(m.CommandIndex)
		}
	}
}

// agree waits until all connected servers have applied a command.
func (c *cluster) agree(command int) {
	for try := 0; try < 20; try++ {
		for _, rf := range c.rafts {
			rf.Start(command)
		}
		time.Sleep(300 * time.Millisecond)
		isAgreed := true
		for i := range c.rafts {
			_, isApplied := c.applied.Load([2]interface{}{i, command})
			isAgreed = isAgreed && (isApplied || c.isCutOff[i])
		}
		if isAgreed {
			return
		}
	}
	c.t.Fatalf("no agreement on %d", command)
}
