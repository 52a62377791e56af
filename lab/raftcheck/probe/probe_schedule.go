// This file imitates a machine in virtual time, in which code takes no time at all. It varies the order
// of the goroutines, delays them like a real scheduler, and lets work take time.

package raft

import (
	"runtime"
	"sync"
	"time"
	"unsafe"
)

// The delays of an idle machine. Those of a busy one are up to 10 ms and 20 ms.
const (
	maxPause     = 100 * time.Microsecond
	minLatency   = 20 * time.Microsecond
	maxLatency   = 200 * time.Microsecond
	busySlowdown = 100
)

// The work of the servers delays the next requests. Otherwise, clients without pauses would send far
// more requests in a virtual second than a real machine can handle, and the test would never end.
const (
	timeOfRequest = 500 * time.Microsecond
	timeOfByte    = 50 * time.Nanosecond // that is sent or persisted
	maxBacklog    = 20 * time.Millisecond
)

var (
	pauseInterval int // One in this many operations on a mutex is followed or preceded by other goroutines.
	slowdown      = time.Duration(1)
	workEnd       time.Duration // when the machine has done all work so far
	digest        uint64
)

// chooseDelays makes some runs calm and others restless, because each kind finds other bugs.
func chooseDelays() {
	pauseInterval = []int{4, 16, 64}[random.Intn(3)]
	if settings.IsBusy {
		slowdown = busySlowdown
	}
}

func randomDelay(max time.Duration) time.Duration {
	return time.Duration(random.Int63n(int64(slowdown * max)))
}

const (
	maxFreeze      = 100 * time.Millisecond
	freezeInterval = 400 * time.Millisecond // at least
)

var nextFreeze time.Duration

// maybeFreeze pauses the whole process, as a loaded machine does. All timers that are due then fire together.
func maybeFreeze() {
	if isVirtual && settings.IsBusy && !isStarting && TraceClock() >= nextFreeze && random.Intn(16) == 0 {
		skipTime(time.Duration(random.Int63n(int64(maxFreeze))))
		nextFreeze = TraceClock() + freezeInterval
	}
}

func maybePause() {
	maybeFreeze()
	if !isVirtual || isStarting || random.Intn(pauseInterval) != 0 {
		return
	}
	if random.Intn(4) == 0 {
		time.Sleep(randomDelay(maxPause))
	} else {
		runtime.Gosched()
	}
}

// addWork returns how long the machine needs for the earlier work.
func addWork(work time.Duration) (backlog time.Duration) {
	now := TraceClock()
	if backlog = workEnd - now; backlog < 0 {
		backlog = 0
	} else if backlog > maxBacklog {
		backlog = maxBacklog
	}
	workEnd = now + backlog + work
	return backlog
}

// Persisting is called when a server saves its state.
func Persisting(parts ...[]byte) {
	for i := 0; isVirtual && i < len(parts); i++ {
		addWork(time.Duration(len(parts[i])) * timeOfByte)
	}
}

var checkerSteps int

// Checking is called in each step of the linearizability checker, whose timeout needs a running clock.
func Checking() {
	if !isVirtual {
		return
	}
	if checkerSteps++; checkerSteps%100 == 0 {
		time.Sleep(time.Millisecond)
	}
}

// delayRequest also lets the clock advance if a solution sends its next request after each reply.
func delayRequest(size int) {
	if !isVirtual {
		return
	}
	delay := addWork(timeOfRequest + time.Duration(size)*timeOfByte)
	if latency := randomDelay(maxLatency); delay < latency {
		delay = latency
	}
	time.Sleep(minLatency + delay + time.Duration(random.Int63n(int64(maxLatency))))
	digest = digest*31 + uint64(TraceClock())
}

// Mutex replaces each sync.Mutex of the solution. The main mutex of a server also traces its state.
type Mutex struct {
	tracer Tracer
	server *Server // only for the main mutex
}

// RWMutex replaces each sync.RWMutex.
type RWMutex = Mutex

func (m *Mutex) Lock() {
	maybePause()
	m.server.stopIfKilled()
	m.tracer.Lock()
	if isVirtual {
		hold := holding{mutex: m, since: TraceClock(), labels: labels()}
		runtime.Callers(2, hold.callers[:])
		holdings = append(holdings, hold)
	}
}

// A holding says where a mutex was locked that is still locked.
type holding struct {
	mutex   *Mutex
	since   time.Duration
	labels  unsafe.Pointer
	callers [2]uintptr // The first one may be sync.Cond.Wait.
}

var holdings []holding // only in virtual time, in which one goroutine runs at a time

func (m *Mutex) Unlock() {
	for i := len(holdings) - 1; i >= 0; i-- {
		if holdings[i].mutex == m {
			holdings = append(holdings[:i], holdings[i+1:]...)
			break
		}
	}
	m.tracer.Unlock()
	maybePause()
}

func (m *Mutex) RLock() {
	maybePause()
	m.server.stopIfKilled()
	m.tracer.RLock()
}

func (m *Mutex) RUnlock() {
	m.tracer.RUnlock()
	maybePause()
}

func (m *Mutex) TryLock() bool        { return m.tracer.TryLock() }
func (m *Mutex) TryRLock() bool       { return m.tracer.TryRLock() }
func (m *Mutex) RLocker() sync.Locker { return m.tracer.RLocker() }

// A Loop watches one execution of a loop that has at most a condition. The virtual clock advances
// only while all goroutines wait, so a loop that polls without waiting would stop it.
type Loop struct {
	rounds int
	since  time.Duration
	spins  bool
}

const (
	spinRounds = 10000                  // A loop spins if it has so many rounds
	spinPeriod = 200 * time.Millisecond // within this time.
	spinPause  = time.Millisecond
	// A loop with the main mutex probably searches the log, so it may have many more rounds.
	spinRoundsWithMutex = 100 * spinRounds
)

// Next begins a round. The argument is the Raft whose method contains the loop, or nil.
func (l *Loop) Next(raft interface{}) {
	if !isVirtual {
		return
	}
	stopIfInstanceEnded()
	if l.spins {
		serverOf(raft).stopIfKilled()
		time.Sleep(spinPause)
		return
	}
	if l.rounds%spinRounds == 0 {
		now := TraceClock()
		isFast := l.rounds > 0 && now-l.since < spinPeriod
		l.spins = isFast && (l.rounds >= spinRoundsWithMutex || !holdsMainMutex())
		l.since = now
		if l.spins && isFirstTime(traceCaller()) {
			writeNote(Note{Spins: traceCaller()})
		}
	}
	l.rounds++
}

func holdsMainMutex() (holds bool) {
	goroutine := traceGoroutine()
	running.Range(func(_, server interface{}) bool {
		tracer := server.(*Server).tracer
		holds = tracer.section.goroutine == goroutine || tracer.readers[goroutine] != ""
		return !holds
	})
	return holds
}
