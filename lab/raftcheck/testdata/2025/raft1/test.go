package raft

import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"testing"
)

// The testers since 2025 wait for a signal, which would stop the virtual clock.
func init() { signal.Notify(make(chan os.Signal, 1), os.Interrupt) }

func serverName(i int) string { return fmt.Sprint("server-0-", i) }

// fail prints its message and its place itself.
func fail(t *testing.T, message string) {
	_, file, line, _ := runtime.Caller(1)
	fmt.Printf("Fatal: %s\n        %s:%d\n", message, file, line)
	t.FailNow()
}
