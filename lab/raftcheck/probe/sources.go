// Package raft traces a student's Raft. The file trace.go works alone, for tracing by hand, and is
// the reason for the package's name. The other files are the probe: lab/raftcheck copies them into
// the course's module, and inserts calls of their exported functions into a copy of the solution.
// They must compile in a module of Go 1.15, so they use neither generics nor `any`.
package raft

import "embed"

// Sources contains the files that raftcheck copies.
//
//go:embed trace.go probe*.go
var Sources embed.FS
