//go:build !faketime
// +build !faketime

package raft

import (
	"time"
	"unsafe"
)

const isVirtual = false

func startClock()            {}
func noteBlockedGoroutines() {}
func skipTime(time.Duration) {}
func labels() unsafe.Pointer { return nil }
