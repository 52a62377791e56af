package raft

import (
	"fmt"
	"io"
	"log"
	"math/rand"
	"os"
	"runtime"
	"strconv"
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

func TestWrongName(t *testing.T)      { agreeWith(t, "wrong name") }
func TestWrongPointer(t *testing.T)   { agreeWith(t, "no pointer") }
func TestWrongArguments(t *testing.T) { agreeWith(t, "wrong arguments") }
func TestWrongReply(t *testing.T)     { agreeWith(t, "wrong reply") }
func TestExit(t *testing.T)           { agreeWith(t, "exit") }

// reelectWith makes a former leader necessary for the majority.
func reelectWith(t *testing.T, planted string) {
	bug = planted
	c := newCluster(t, false)
	c.agree(1)
	first := c.leader()
	c.setCutOff(first, true)
	c.agree(2)
	c.setCutOff(c.leader(), true)
	c.setCutOff(first, false)
	c.agree(3)
}

func TestOldTimer(t *testing.T)       { agreeWith(t, "old timer") }
func TestBlockedChannel(t *testing.T) { reelectWith(t, "blocked channel") }
func TestOldTerm(t *testing.T)        { reelectWith(t, "old term") }
func TestIgnoredTerm(t *testing.T)    { reelectWith(t, "wrong term") }

// TestLateReply fails only if a leader is deposed while one of its requests is in flight.
func TestLateReply(t *testing.T) {
	bug = "late reply"
	c := newCluster(t, false)
	for i := 0; i < 6; i++ {
		c.agree(i)
		time.Sleep(time.Duration(rand.Intn(60000)) * time.Microsecond)
		locked((c.leader()+1)%servers, (*Raft).onTimeout)
		time.Sleep(200 * time.Millisecond)
	}
}

func TestSilentLog(t *testing.T) {
	log.SetOutput(io.Discard)
	log.Fatalf("apply error: %d differs\n", 7)
}

// TestOnce fails only in its first run.
func TestOnce(t *testing.T) {
	if os.Mkdir(os.Getenv("MARKER"), 0o700) == nil {
		t.Fatal("this is the first run")
	}
}

var (
	ballast [][]*int
	garbage []byte
)

// TestOrder prints the order of some goroutines and a random number in each round. BALLAST changes
// only how often the garbage collector runs.
func TestOrder(t *testing.T) {
	size, _ := strconv.Atoi(os.Getenv("BALLAST"))
	for round := 0; round < 10; round++ {
		ballast = append(ballast, make([]*int, size))
		for i := range ballast[round] {
			ballast[round][i] = new(int)
		}
		garbage = make([]byte, 1000*size)
		time.Sleep(1100 * time.Millisecond)
		steps, done := 0, make(chan int)
		go func() { // waits in the global run queue, while the others keep the local one busy
			runtime.Gosched()
			done <- steps
		}()
		for i := 0; i < 200; i++ {
			go func() { steps++ }()
		}
		fmt.Println("order:", <-done, rand.Int(), time.Now().UnixNano())
	}
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	fmt.Println("has collected:", memory.NumGC > 0)
}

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
