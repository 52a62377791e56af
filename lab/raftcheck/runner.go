package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	probe "quorate/lab/raftcheck/probe"
)

// A runner builds the tests, and runs each in virtual time if it can.
type runner struct {
	space   *workspace
	race    bool
	layout  probe.Layout
	doubts  []probe.Doubt // about the layout; they apply to all runs
	virtual *build        // nil if all tests run in real time

	mu         sync.Mutex      // protects the fields below
	real       *build          // nil until a test needs it
	inRealTime map[string]bool // by test
}

// A build is a program that contains the tests, and the workspace in which it runs.
type build struct {
	program string
	space   *workspace
}

// These tests measure the memory of a process, which would include that of the probe and of all servers.
var memoryTests = regexp.MustCompile(`^TestMem`)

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

	r := &runner{space: space, race: opts.race, inRealTime: map[string]bool{}}
	if opts.race {
		screen.printf("The race detector needs real time, and a trace would hide races. No run can be repeated exactly.")
		return r, r.buildWithRace(ctx)
	}
	if err := space.instrument(); err != nil {
		return r, err
	}
	if !opts.real {
		if err = r.buildVirtual(ctx, goRoot, version); err == nil {
			return r, nil
		}
	}
	r.virtual = nil
	if err := r.buildReal(ctx); err != nil {
		return r, err
	}
	if err != nil {
		screen.printf("No virtual time: %s.", err)
	}
	screen.printf("The tests run in real time, so they are slow, and no run can be repeated exactly.")
	return r, nil
}

// close removes the second workspace, if there is one.
func (r *runner) close() {
	if r != nil && r.real != nil && r.real.space != r.space {
		r.real.space.remove()
	}
}

func (r *runner) buildVirtual(ctx context.Context, goRoot, version string) error {
	overlay, err := writeOverlay(goRoot, version, filepath.Join(r.space.temporary, "overlay"))
	if err != nil {
		return err
	}
	program, err := r.space.buildTests(ctx, "virtual.test", "-overlay", overlay, "-tags", "faketime,"+studentTag)
	if r.virtual = (&build{program, r.space}); err != nil || minorOf(version) <= newestTestedGo {
		return err
	}
	screen.showProgress("Checking that your version of Go repeats a run")
	sample := job{test: r.space.samplingTests()[0], seed: 1, isTrial: true}
	run, err := r.runProcess(ctx, r.virtual, sample)
	if err == nil && !r.repeats(ctx, run) {
		return fmt.Errorf("two runs of %s have differed; either %s is too new for raftcheck, or %s", sample.test, version, ownRandomness)
	}
	return err
}

const ownRandomness = "your code uses files, other processes, or maps with pointers as keys"

// repeats runs a test again with the same seed, and reports whether the same has happened.
func (r *runner) repeats(ctx context.Context, run *result) bool {
	again, err := r.runProcess(ctx, r.virtual, run.job)
	return ctx.Err() != nil || err == nil && again.digest == run.digest && bytes.Equal(again.trace, run.trace) &&
		again.Kind == run.Kind && again.Where == run.Where
}

// explainBuildError compiles the solution without the probe, whose calls could confuse the student.
func explainBuildError(ctx context.Context, sol *solution, withProbe error) error {
	plain, err := newWorkspace(sol)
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

func (r *runner) buildWithRace(ctx context.Context) error {
	program, err := r.space.buildPlain(ctx, "-race")
	r.real = &build{program, r.space}
	if err != nil && strings.Contains(err.Error(), "cgo") {
		return fmt.Errorf("your Go cannot use -race: %w", err)
	} else if err != nil {
		return compileError(err)
	}
	return nil
}

// buildReal builds the tests for real time. Only the Raft lab needs the probe there, for its trace.
// Requires: r.mu is held, or no run has begun.
func (r *runner) buildReal(ctx context.Context) error {
	if !r.space.isService {
		program, err := r.space.buildTests(ctx, "real.test", "-tags", studentTag)
		if err != nil {
			return explainBuildError(ctx, r.space.solution, err)
		}
		r.real = &build{program, r.space}
		return nil
	}
	plain, err := newWorkspace(r.space.solution)
	if err != nil {
		return err
	}
	program, err := plain.buildPlain(ctx)
	if err != nil {
		plain.remove()
		return compileError(err)
	}
	r.real = &build{program, plain}
	return nil
}

// buildFor returns the build with which a test runs.
func (r *runner) buildFor(ctx context.Context, test string) (_ *build, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.virtual != nil && !r.inRealTime[test] {
		return r.virtual, nil
	}
	if r.real == nil {
		err = r.buildReal(ctx)
	}
	return r.real, err
}

// useRealTime applies to all later runs of a test.
func (r *runner) useRealTime(test, reason string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.virtual != nil && !r.inRealTime[test] {
		r.inRealTime[test] = true
		screen.printf("%s runs in real time, and cannot be repeated exactly: %s.", test, reason)
	}
}

// run runs a test once. If the virtual clock stops, it runs the test again in real time.
func (r *runner) run(ctx context.Context, job job) (*result, error) {
	if memoryTests.MatchString(job.test) {
		r.useRealTime(job.test, "it measures memory")
	}
	build, err := r.buildFor(ctx, job.test)
	if err != nil {
		return nil, err
	}
	outcome, err := r.runProcess(ctx, build, job)
	if stopped := (*clockStopped)(nil); errors.As(err, &stopped) {
		r.useRealTime(job.test, stopped.Error())
		return r.run(ctx, job)
	}
	return outcome, err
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
