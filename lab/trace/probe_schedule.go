// This file varies the order of the goroutines in virtual time, in which code takes no time at all.
// All delays are as short as those of a real scheduler on an idle machine.

package raft

import (
	"runtime"
	"sync"
	"time"
)

const (
	maxPause   = 100 * time.Microsecond
	minLatency = 20 * time.Microsecond
	maxLatency = 200 * time.Microsecond
)

// One in this many operations on a mutex is followed or preceded by other goroutines.
var pauseInterval int

// chooseDelays makes some runs calm and others restless, because each kind finds other bugs.
func chooseDelays() {
	pauseInterval = []int{4, 16, 64}[random.Intn(3)]
}

func maybePause() {
	if !isVirtual || isStarting || random.Intn(pauseInterval) != 0 {
		return
	}
	if random.Intn(4) == 0 {
		time.Sleep(time.Duration(random.Int63n(int64(maxPause))))
	} else {
		runtime.Gosched()
	}
}

// delayRequest also lets the clock advance if a solution sends its next request after each reply.
func delayRequest() {
	if isVirtual {
		time.Sleep(minLatency + time.Duration(random.Int63n(int64(maxLatency-minLatency))))
	}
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
}

func (m *Mutex) Unlock() {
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
