package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	probe "quorate/lab/trace"
)

// A runner builds the tests, and runs them in virtual time if it can.
type runner struct {
	space  *workspace
	race   bool
	layout probe.Layout
	doubts []probe.Doubt // about the layout; they apply to all runs

	mu        sync.Mutex // protects the fields below
	program   string
	isVirtual bool
}

// The build tag of the file in which a student describes the state.
const studentTag = "raftcheck"

func newRunner(ctx context.Context, space *workspace, opts options) (*runner, error) {
	settings, err := space.goCommand(ctx, "env", "GOROOT", "GOVERSION")
	if errors.Is(err, exec.ErrNotFound) {
		return nil, errors.New("the command go is not in your PATH; install Go, which builds your solution")
	} else if err != nil {
		return nil, err
	}
	goRoot, version, _ := strings.Cut(strings.TrimSpace(settings), "\n")
	screen.printf("Building %s (the course of %s) with %s.", space.folder, space.years, version)

	r := &runner{space: space, race: opts.race}
	if opts.race {
		screen.printf("The race detector needs real time, and a trace would hide races. No run can be repeated exactly.")
		return r, r.buildWithRace(ctx)
	}
	if err := space.instrument(); err != nil {
		return nil, err
	}
	if opts.real {
		return r, r.useRealTime(ctx, "")
	}
	overlay, err := writeOverlay(goRoot, version, filepath.Join(space.temporary, "overlay"))
	if err == nil {
		r.program, err = space.buildTests(ctx, "virtual.test", "-overlay", overlay, "-tags", "faketime,"+studentTag)
	}
	if r.isVirtual = err == nil; !r.isVirtual {
		return r, r.useRealTime(ctx, err.Error())
	}
	return r, nil
}

// explainBuildError compiles the solution without the probe, whose calls could confuse the student.
func explainBuildError(ctx context.Context, sol *solution, withProbe error) error {
	plain, err := newWorkspace(sol, false)
	if err != nil {
		return err
	}
	defer plain.remove()
	if _, err := plain.buildTests(ctx, "plain.test"); err != nil {
		return compileError(err)
	}
	return fmt.Errorf("the tests compile with `go test`, but not with raftcheck. Unless the cause is in your raftcheck.go, "+
		"this is a bug of raftcheck:\n%w", withProbe)
}

func compileError(err error) error {
	if errors.Is(err, errInterrupted) {
		return err
	}
	if strings.HasPrefix(err.Error(), "go: ") {
		return fmt.Errorf("Go cannot prepare your module; check that `go test` works in it:\n%w", err)
	}
	var lines []string
	for _, line := range strings.Split(err.Error(), "\n") {
		if !strings.HasPrefix(line, "#") && !strings.HasPrefix(line, "FAIL") {
			lines = append(lines, line)
		}
	}
	return notCompiling(strings.Join(lines, "\n"))
}

func (r *runner) buildWithRace(ctx context.Context) (err error) {
	if r.program, err = r.space.buildTests(ctx, "race.test", "-race"); err == nil && r.space.hasDaemons {
		daemon := r.space.path(r.space.sibling("main"), "raft1d")
		_, err = r.space.goCommand(ctx, "build", "-race", "-o", daemon, daemon+".go")
	}
	if err != nil && strings.Contains(err.Error(), "cgo") {
		return fmt.Errorf("your Go cannot use -race: %w", err)
	} else if err != nil {
		return compileError(err)
	}
	return nil
}

// useRealTime applies to all later runs. Requires: r.mu is held, or no run has begun.
func (r *runner) useRealTime(ctx context.Context, reason string) error {
	program, err := r.space.buildTests(ctx, "real.test", "-tags", studentTag)
	if err != nil {
		return explainBuildError(ctx, r.space.solution, err)
	}
	r.program, r.isVirtual = program, false
	if reason != "" {
		screen.printf("No virtual time: %s.", reason)
	}
	screen.printf("The tests run in real time, so they are slow, and no run can be repeated exactly.")
	return nil
}

func (r *runner) current() (program string, isVirtual bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.program, r.isVirtual
}

// run runs a test once. If the virtual clock stops, it runs the test again in real time.
func (r *runner) run(ctx context.Context, job job) (*result, error) {
	outcome, err := r.runProcess(ctx, job)
	var stopped *clockStopped
	if !errors.As(err, &stopped) {
		return outcome, err
	}
	r.mu.Lock()
	if err = nil; r.isVirtual {
		err = r.useRealTime(ctx, stopped.Error())
	}
	r.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return r.runProcess(ctx, job)
}

// runAll passes the result of each job to collect, in the order of the jobs. After an interrupt, it
// returns early and without an error.
func (r *runner) runAll(ctx context.Context, jobs []job, workers int, collect func(*result)) error {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()

	type outcome struct {
		*result
		err error
	}
	// The capacity limits the results that wait in memory for an earlier, slower run.
	pending, slots := make(chan chan outcome, 16*workers), make(chan struct{}, workers)
	running.Add(1)
	go func() {
		defer running.Done()
		defer close(pending)
		for _, next := range jobs {
			done := make(chan outcome, 1)
			select {
			case pending <- done:
			case <-ctx.Done():
				return
			}
			slots <- struct{}{}
			running.Add(1)
			go func(next job) {
				defer running.Done()
				result, err := r.run(ctx, next)
				<-slots
				done <- outcome{result, err}
			}(next)
		}
	}()
	for done := range pending {
		if next := <-done; next.err == nil {
			collect(next.result)
		} else if ctx.Err() == nil {
			return next.err
		}
	}
	return nil
}
