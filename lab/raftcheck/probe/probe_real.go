//go:build !faketime
// +build !faketime

package raft

import "unsafe"

const isVirtual = false

func startClock()            {}
func noteBlockedGoroutines() {}
func labels() unsafe.Pointer { return nil }
