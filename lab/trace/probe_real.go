//go:build !faketime
// +build !faketime

package raft

const isVirtual = false

func startClock() {}
