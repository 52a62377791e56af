package raft

import "sync/atomic"

// A Persister keeps a []byte across a restart.
type Persister struct{ atomic.Value }
