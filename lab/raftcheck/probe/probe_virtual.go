//go:build faketime
// +build faketime

// This file needs the changes to Go's runtime in lab/raftcheck/overlay.go.

package raft

import (
	cryptorand "crypto/rand"
	"math/rand"
	"os"
	"runtime"
	"sort"
	"strconv"
	"strings"
	"time"
	"unsafe"
)

const isVirtual = true

// startClock derives all that a program could use as a source of randomness from the seed.
func startClock() {
	runtime.StartVirtualRun(random.Uint64(), random.Int63n(int64(1000*time.Hour)))
	runtime.MemProfileRate = 0
	rand.Seed(random.Int63())
	cryptorand.Reader = rand.New(rand.NewSource(random.Int63()))
	traceGoroutine = func() string { return strconv.FormatUint(runtime.GoroutineID(), 10) }
	runtime.OnFailure = noteBlockedGoroutines
	chooseDelays()
	go keepHouse()
}

func skipTime(length time.Duration) { runtime.StartVirtualRun(random.Uint64(), int64(length)) }

func labels() unsafe.Pointer { return runtime.Labels() }

const (
	housekeepingInterval = 100 * time.Millisecond
	minGarbageBytes      = 128 << 20
	trialTime            = 2 * time.Second
)

// keepHouse reports the progress, and collects garbage. The automatic collector is off, because it
// would reorder goroutines at unpredictable moments. This one runs only while all goroutines wait, and
// the run continues in the same way whether it has collected or not.
func keepHouse() {
	var memory runtime.MemStats
	for round, limit := 1, uint64(minGarbageBytes); ; round++ {
		runtime.SleepUntilIdle(int64(housekeepingInterval))
		if runtime.ReadMemStats(&memory); memory.HeapAlloc > limit {
			runtime.CollectGarbage()
			runtime.ReadMemStats(&memory)
			limit = minGarbageBytes + 2*memory.HeapAlloc
		}
		runtime.SleepUntilIdle(1)
		runtime.StartVirtualRun(random.Uint64(), 0) // The collector has drawn random numbers.
		if round%10 == 0 {
			writeNote(Note{Time: traceNow(), Digest: digest})
		}
		if settings.IsTrial && TraceClock() > trialTime {
			os.Exit(0)
		}
		if TraceClock() > TestTimeout-time.Second {
			noteBlockedGoroutines()
		}
	}
}

// A goroutine counts as blocked after this time, in which a correct server has done all that it can.
const blockedTime = 2 * time.Second

// noteBlockedGoroutines reports where the goroutines of running servers wait, at the first failure.
func noteBlockedGoroutines() {
	if !isFirstTime("failure") {
		return
	}
	type wait struct {
		owner *instance
		time  time.Duration
	}
	waits := map[string]wait{}
	runtime.EachWaitingGoroutine(func(id uint64, labels unsafe.Pointer, nanoseconds int64) {
		waits[strconv.FormatUint(id, 10)] = wait{instanceOf(labels), time.Duration(nanoseconds)}
	})
	all := longHoldings()
	dump := make([]byte, 16<<20)
	for _, stack := range strings.Split(string(dump[:runtime.Stack(dump, true)]), "\n\n") {
		header, frames := traceStackHeader.FindStringSubmatch(stack), TraceFrames(stack, traceFolders)
		if header == nil || len(frames) == 0 || header[2] == "sleep" || strings.Contains(stack, "(*ClientEnd).Call(") {
			continue
		}
		if each := waits[header[1]]; each.time >= blockedTime && (each.owner == nil || !each.owner.hasEnded) {
			state := header[2]
			if strings.Contains(stack, "Mutex).Lock(") || strings.Contains(stack, "Mutex).RLock(") || traceStackInLock.MatchString(stack) {
				state = AwaitsMutex
			}
			all = addBlocked(all, Blocked{Where: frames[0], State: state, Seconds: int(each.time.Seconds())}, each.owner)
		}
	}
	sort.SliceStable(all, func(i, j int) bool { return all[i].Where < all[j].Where })
	writeNote(Note{Time: traceNow(), Digest: digest, Blocked: all})
}

// longHoldings returns the places at which running servers have locked a mutex long ago.
func longHoldings() (all []Blocked) {
	for _, hold := range holdings {
		owner, held := instanceOf(hold.labels), TraceClock()-hold.since
		frames := runtime.CallersFrames(hold.callers[:])
		for more := held >= blockedTime && (owner == nil || !owner.hasEnded); more; {
			var frame runtime.Frame
			if frame, more = frames.Next(); traceIsOwnCode(frame.File, traceFolders) {
				where := tracePlace(frame.Function, frame.File, frame.Line, traceFolders)
				all = addBlocked(all, Blocked{Where: where, State: HoldsMutex, Seconds: int(held.Seconds())}, owner)
				break
			}
		}
	}
	return all
}

// addBlocked adds a goroutine to those at the same place.
func addBlocked(all []Blocked, one Blocked, owner *instance) []Blocked {
	i := 0
	for i < len(all) && (all[i].Where != one.Where || all[i].State != one.State) {
		i++
	}
	if i == len(all) {
		all = append(all, one)
	} else if one.Seconds > all[i].Seconds {
		all[i].Seconds = one.Seconds
	}
	if owner != nil && isFirstTime([3]string{one.Where, one.State, owner.name}) {
		all[i].Servers = append(all[i].Servers, owner.name)
		sort.Strings(all[i].Servers)
	}
	return all
}
