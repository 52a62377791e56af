// Command raftcheck runs the tests of MIT 6.824 / 6.5840 with many seeds in virtual time, and
// explains their failures. docs/learning/raftcheck.md describes its use.
//
// The command works in these steps, and changes none of the student's files:
//
//	solution.go    finds the solution and the year of its framework
//	workspace.go   copies them, and builds the tests
//	instrument.go  inserts calls of the probe (lab/raftcheck/probe) into the copy
//	daemons.go     moves the servers of 2026 into the tester's process
//	overlay.go     gives Go's runtime a virtual clock, and seeds its choices
//	guess.go       finds the fields of the student's state, from a few sample runs
//	campaign.go    runs each test with each seed, in a process of its own (run.go, verdict.go)
//	report.go      prints the results, and page.go saves the timeline
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"syscall"
)

const usage = `usage: raftcheck [flags]

Runs the tests of a lab of MIT 6.824 / 6.5840 (2020 to 2026) with many seeds in virtual time: Raft, the
key-value servers, the replicated state machine, or the sharded store. Even seeds imitate a busy machine.
Start it in the folder of the lab's tests. It changes none of your files.

  raftcheck                              all tests, 10 seeds each
  raftcheck -run 3C -seeds 100           the tests of one part, more often
  raftcheck -run TestBackup3B -seed 7    one run again, with all its output

The exit code is 0 if all runs pass, 1 if one fails, and 2 if the tests cannot run.

`

const defaultSeeds = 10

type options struct {
	tests      *regexp.Regexp
	seeds      int   // 0 for the default
	seed       int64 // 0 unless the user repeats a run
	jobs       int
	race, real bool
	html       string
	open       bool
}

func main() {
	// An interrupt ends the runs, so that the command can still report and remove its files. The tests
	// have their own process groups, so they would also survive a closed terminal or pipe.
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGPIPE}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(context.Background(), signals...)
	defer stop()
	passed := false
	opts, err := parseFlags()
	if err == nil {
		passed, err = check(ctx, opts)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "raftcheck:", err)
		os.Exit(2)
	}
	if !passed {
		os.Exit(1)
	}
}

func parseFlags() (opts options, err error) {
	pattern := flag.String("run", "", "run only the tests that match this `regexp`")
	flag.IntVar(&opts.seeds, "seeds", 0, "run each test with the seeds 1 to `n` (default 10, in real time 1)")
	flag.Int64Var(&opts.seed, "seed", 0, "run each test only with this `seed`, and show its output")
	flag.IntVar(&opts.jobs, "jobs", runtime.NumCPU(), "the `number` of runs at the same time")
	flag.BoolVar(&opts.race, "race", false, "use Go's race detector, in real time and without a trace")
	flag.BoolVar(&opts.real, "real", false, "run in real time")
	flag.StringVar(&opts.html, "html", "raftcheck.html", "save the HTML report in this `file`")
	flag.BoolVar(&opts.open, "open", true, "open the report in a browser if the output is a terminal")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() > 0 {
		return opts, fmt.Errorf("%q is not a flag; to select tests, write -run %[1]s", flag.Arg(0))
	}
	if opts.seeds < 0 || opts.seed < 0 || opts.jobs < 1 {
		return opts, errors.New("-seeds, -seed and -jobs need a number of at least 1")
	}
	if opts.tests, err = regexp.Compile(*pattern); err != nil {
		return opts, fmt.Errorf("-run: %w", err)
	}
	return opts, nil
}

// check runs the selected tests, and reports whether all runs have passed.
func check(ctx context.Context, opts options) (passed bool, err error) {
	sol, err := findSolution(".")
	if err != nil {
		return false, err
	}
	tests := matching(sol.tests, opts.tests)
	if len(tests) == 0 {
		return false, fmt.Errorf("no test matches -run %s; the first tests are %v", opts.tests, first(sol.tests, 3))
	}
	space, err := newWorkspace(sol)
	if err != nil {
		return false, err
	}
	defer space.remove()
	run, err := newRunner(ctx, space, opts)
	defer run.close()
	if err != nil {
		return false, err
	}
	hasTrace := !opts.race && !sol.isService
	if hasTrace {
		if err := run.learnLayout(ctx, opts.jobs); err != nil {
			return false, err
		}
	}
	results, err := runCampaign(ctx, run, tests, opts)
	if err != nil {
		return false, err
	}
	printSummary(results)
	if hasTrace && len(results.kept) > 0 {
		if err := savePage(results, sol, opts); err != nil {
			return false, err
		}
	}
	if results.failed == 0 && ctx.Err() != nil {
		return false, errInterrupted
	}
	return results.failed == 0, nil
}

var errInterrupted = errors.New("interrupted")

func matching(names []string, pattern *regexp.Regexp) (found []string) {
	for _, name := range names {
		if pattern.MatchString(name) {
			found = append(found, name)
		}
	}
	return found
}

func first[T any](items []T, count int) []T {
	if len(items) > count {
		return items[:count]
	}
	return items
}
