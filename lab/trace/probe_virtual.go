//go:build faketime
// +build faketime

// This file needs the changes to Go's runtime in lab/raftcheck/overlay.go.

package raft

import (
	cryptorand "crypto/rand"
	"math/rand"
	"runtime"
	"strconv"
	"time"
)

const isVirtual = true

// startClock derives all that a program could use as a source of randomness from the seed.
func startClock() {
	runtime.StartVirtualRun(random.Uint64(), random.Int63n(int64(1000*time.Hour)))
	runtime.MemProfileRate = 0
	rand.Seed(random.Int63())
	cryptorand.Reader = rand.New(rand.NewSource(random.Int63()))
	traceGoroutine = func() string { return strconv.FormatUint(runtime.GoroutineID(), 10) }
	chooseDelays()

	// The automatic collector is off, because it would reorder goroutines at unpredictable moments.
	go func() {
		for {
			time.Sleep(time.Second)
			writeNote(Note{Time: traceNow()})
			runtime.GC()
		}
	}()
}
