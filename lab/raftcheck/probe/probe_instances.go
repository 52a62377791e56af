// This file finds out which server a goroutine belongs to. The goroutines of a server carry its
// profiler labels, which new goroutines inherit. Only virtual time can read them.

package raft

import (
	"context"
	"fmt"
	"reflect"
	"runtime/pprof"
	"sync"
)

// An instance is a server of any lab, from its start until the tester removes it from the network.
type instance struct {
	labels   context.Context
	name     string
	hasEnded bool
}

// The instances by their labels, their names, their labrpc.Server, and the receivers of their RPCs.
var instances sync.Map

func instanceOf(key interface{}) *instance {
	found, _ := instances.Load(key)
	result, _ := found.(*instance)
	return result
}

// Starting is called first in Make. The goroutines that the caller now starts belong to a new server.
func Starting() {
	if isVirtual {
		started := &instance{labels: pprof.WithLabels(context.Background(), pprof.Labels())}
		pprof.SetGoroutineLabels(started.labels)
		instances.Store(labels(), started)
	}
}

// Serving is called when the tester adds the receiver of RPCs to a labrpc.Server.
func Serving(server interface{}, receiver reflect.Value) {
	if started := instanceOf(labels()); started != nil {
		instances.Store(server, started)
		instances.Store(receiver.Interface(), started)
	}
}

// Added is called when the tester adds a labrpc.Server to the network, which completes its start.
func Added(name, server interface{}) {
	if started := instanceOf(server); started != nil {
		started.name = fmt.Sprint(name)
		instances.Store(started.name, started)
		pprof.SetGoroutineLabels(context.Background())
	}
}

func endInstance(name interface{}) {
	if ended := instanceOf(fmt.Sprint(name)); ended != nil {
		ended.hasEnded = true
	}
}

// enterInstance assigns the goroutine of an RPC handler to its server.
func enterInstance(receiver reflect.Value) {
	if owner := instanceOf(receiver.Interface()); owner != nil {
		pprof.SetGoroutineLabels(owner.labels)
	}
}

// stopIfInstanceEnded blocks for ever if the course would have killed the caller's process.
func stopIfInstanceEnded() {
	if !settings.Daemons {
		return
	}
	if owner := instanceOf(labels()); owner != nil && owner.hasEnded {
		select {}
	}
}
