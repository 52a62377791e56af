// These tests produce the traces for ../foreign.js, which compiles them with lab/raftcheck/probe/trace.go.
// This file has the virtual time, the network and the faults.

package raft

import (
	"flag"
	"math/rand"
	"sort"
	"sync"
	"testing"
	"time"
)

const ms = time.Millisecond

var nextSeed = flag.Int64("seed", 1, "the seed of the first test; each further test takes the next one")

type ApplyMsg struct {
	CommandValid, SnapshotValid bool
	CommandIndex, SnapshotIndex int
	Command                     interface{}
}

type server interface {
	propose(command int)
	Kill()
}

type task struct {
	at  time.Duration
	run func()
}

type world struct {
	t          *testing.T
	servers    []server
	boot       func(id int) server // starts a server with the persistent state of servers[id]
	concurrent bool                // tasks of the same 20 ms run in parallel
	running    sync.WaitGroup

	mu       sync.Mutex // protects the fields below
	random   *rand.Rand
	now      time.Duration
	tasks    []task
	cut      map[[2]int]bool
	lossy    bool
	commands map[int]interface{} // by index
	newest   map[int]interface{} // by server: the command that it has applied last
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, servers: make([]server, 3+*nextSeed%2*2), random: rand.New(rand.NewSource(*nextSeed)),
		commands: map[int]interface{}{}, newest: map[int]interface{}{}}
	*nextSeed++
	realClock := TraceClock
	TraceClock, traceProcess.lastTime = func() time.Duration { return w.now }, 0
	t.Cleanup(func() { TraceClock = realClock })
	return w
}

func (w *world) draw(limit int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.Intn(limit)
}

func (w *world) after(delay time.Duration, run func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.tasks = append(w.tasks, task{w.now + delay, run})
}

func (w *world) spawn(run func()) {
	w.running.Add(1)
	go func() {
		defer w.running.Done()
		run()
	}()
}

func (w *world) advance(duration time.Duration) {
	w.running.Wait()
	for end := w.now + duration; w.now < end && !w.t.Failed(); w.now += ms {
		if w.concurrent {
			w.now += 19 * ms
		}
		sort.SliceStable(w.tasks, func(a, b int) bool { return w.tasks[a].at < w.tasks[b].at })
		due := w.tasks[:sort.Search(len(w.tasks), func(i int) bool { return w.tasks[i].at > w.now })]
		w.tasks = w.tasks[len(due):]
		for _, each := range due {
			w.spawn(each.run)
			if !w.concurrent {
				w.running.Wait()
			}
		}
		w.running.Wait()
	}
}

func (w *world) connects(from, to int) bool {
	return !w.cut[[2]int{from, to}] && !(w.lossy && w.draw(10) == 0)
}

// transmit calls deliver after the delay of the network, unless the message gets lost.
func (w *world) transmit(from, to int, deliver func()) {
	delay := 2 + w.draw(8)
	if w.lossy && w.draw(3) == 0 {
		delay = w.draw(900)
	}
	if w.connects(from, to) {
		w.after(time.Duration(delay)*ms, deliver)
	}
}

func (w *world) apply(id int, msg ApplyMsg) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if other, found := w.commands[msg.CommandIndex]; found && other != msg.Command {
		w.t.Errorf("apply error: server %d has %v at index %d, not %v", id, msg.Command, msg.CommandIndex, other)
	}
	w.commands[msg.CommandIndex], w.newest[id] = msg.Command, msg.Command
}

func (w *world) isolate(id int) {
	for other := range w.servers {
		w.cut[[2]int{id, other}], w.cut[[2]int{other, id}] = true, true
	}
}

func (w *world) disturb() {
	a, b := w.draw(len(w.servers)), w.draw(len(w.servers))
	switch w.draw(7) {
	case 0, 1:
		w.cut = map[[2]int]bool{}
		w.isolate(a)
	case 2:
		w.isolate(a)
	case 3:
		w.cut = map[[2]int]bool{{a, b}: true, {b, a}: true}
	case 4:
		w.lossy = !w.lossy
	default:
		w.servers[a].Kill()
		w.servers[a] = w.boot(a)
	}
}

// run disturbs the cluster for 12 s. All servers except one must then apply a command within 4 s.
func (w *world) run() {
	w.cut, w.lossy = map[[2]int]bool{}, w.draw(2) == 0
	for id := range w.servers {
		w.servers[id] = w.boot(id)
		defer func(id int) { w.servers[id].Kill() }(id)
	}
	for command := 101; command <= 220 && !w.t.Failed(); command++ {
		if command%4 == 0 {
			w.disturb()
		}
		w.servers[w.draw(len(w.servers))].propose(command)
		w.advance(100 * ms)
	}
	w.cut, w.lossy = map[[2]int]bool{}, false
	w.isolate(0)
	for round := 0; round < 8 && !w.t.Failed(); round++ {
		for _, each := range w.servers {
			each.propose(999)
		}
		w.advance(500 * ms)
	}
	for id := 1; id < len(w.servers) && !w.t.Failed(); id++ {
		if w.newest[id] != 999 {
			w.t.Errorf("command 999 failed to reach agreement")
		}
	}
}
