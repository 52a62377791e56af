package raft

import (
	"testing"
	"time"
)

func TestFailAgree1(t *testing.T) {
	c := newCluster(t, false)
	c.network.Reliable(false)
	for i := 0; i < 6; i++ {
		c.setCutOff(i%servers, true)
		c.agree(100 + i)
		c.restart(i % servers)
		c.agree(200 + i)
	}
}

func TestSnapshotBasic1(t *testing.T) {
	c := newCluster(t, true)
	for i := 0; i < 20; i++ {
		c.agree(100 + i)
	}
}

func agreeWith(t *testing.T, planted string) {
	bug = planted
	newCluster(t, false).agree(7)
}

func TestPanic(t *testing.T)       { agreeWith(t, "panic") }
func TestDeadlock(t *testing.T)    { agreeWith(t, "deadlock") }
func TestNoUnlock(t *testing.T)    { agreeWith(t, "no unlock") }
func TestEndlessLoop(t *testing.T) { agreeWith(t, "endless loop") }
func TestNoCommit(t *testing.T)    { agreeWith(t, "no commit") }
func TestHang(t *testing.T)        { agreeWith(t, "hang") }
func TestPolling(t *testing.T)     { agreeWith(t, "polling") }

// TestStoppedClock spins in the tester's code, whose loops raftcheck does not pause.
func TestStoppedClock(t *testing.T) {
	for done := time.After(time.Millisecond); ; {
		select {
		case <-done:
			return
		default:
		}
	}
}
