package main

import (
	"context"
	"fmt"
	"time"

	probe "quorate/lab/raftcheck/probe"
)

// A campaign contains the results of all runs.
type campaign struct {
	tests        []*testResults
	runs, failed int
	testTime     time.Duration // the sum over all runs, by their own clocks
	elapsed      time.Duration
	layout       probe.Layout
	doubts       []probe.Doubt

	kept        []pageRun
	passedBytes int // the size of the traces of the passed runs in kept
}

type testResults struct {
	Name   string `json:"name"`
	Runs   int    `json:"runs"`
	Failed int    `json:"failed"`

	failedSeeds []int64
}

const (
	keptFailuresOfTest = 3
	// The page checks passed runs too. It needs a few seconds for so many bytes.
	keptPassedBytes = 60 << 20
)

func runCampaign(ctx context.Context, r *runner, tests []string, opts options) (*campaign, error) {
	isVirtual := r.virtual != nil
	jobs := planJobs(tests, opts, isVirtual)
	screen.printf("Running %s with %s%s.", count(len(tests), "test"), count(int(jobs[len(jobs)-1].seed-jobs[0].seed+1), "seed"),
		map[bool]string{true: " in virtual time"}[isVirtual])

	c, begin := &campaign{layout: r.layout}, time.Now()
	byName := map[string]*testResults{}
	for _, name := range tests {
		byName[name] = &testResults{Name: name}
		c.tests = append(c.tests, byName[name])
	}
	isReported := map[any]bool{}
	isNew := func(key any) bool {
		defer func() { isReported[key] = true }()
		return !isReported[key]
	}
	err := r.runAll(ctx, jobs, opts.jobs, func(run *result) {
		run.sortGoroutines(r.space.solution)
		c.add(run, byName[run.test])
		if run.showOutput {
			screen.printf("\n%s", run.output)
		}
		for _, doubt := range run.doubts {
			if isNew(doubt) {
				c.doubts = append(c.doubts, doubt)
			}
		}
		for _, place := range run.spins {
			if isNew(place) {
				screen.printf("The loop in %s spins without waiting. raftcheck pauses it for 1 ms in each round.", place)
			}
		}
		for _, warning := range run.warnings {
			if isNew(warning) {
				screen.printf("%s printed: %s", run.test, warning)
			}
		}
		// Many tests fail in the same way, and the summary lists them all.
		if run.hasFailed() && (isNew(run.signature()) || run.showOutput) {
			printFailure(run, opts.race, run.isVirtual && r.repeats(ctx, run))
		}
		screen.showProgress(fmt.Sprintf("%d of %d runs, %d failed", c.runs, len(jobs), c.failed))
	})
	c.elapsed = time.Since(begin)
	return c, err
}

// planJobs runs all tests with the first seed before the next, so that failures appear early.
func planJobs(tests []string, opts options, isVirtual bool) (jobs []job) {
	firstSeed, lastSeed := int64(1), int64(1)
	switch {
	case opts.seed != 0:
		firstSeed, lastSeed = opts.seed, opts.seed
	case opts.seeds != 0:
		lastSeed = int64(opts.seeds)
	case isVirtual:
		lastSeed = defaultSeeds
	}
	for seed := firstSeed; seed <= lastSeed; seed++ {
		for _, test := range tests {
			if seed == firstSeed || !memoryTests.MatchString(test) { // They are slow, and no seed changes them.
				jobs = append(jobs, job{test: test, seed: seed, showOutput: opts.seed != 0})
			}
		}
	}
	return jobs
}

func (c *campaign) add(run *result, test *testResults) {
	c.runs++
	test.Runs++
	c.testTime += time.Duration(run.Time) * time.Microsecond
	if run.hasFailed() {
		c.failed++
		test.Failed++
		test.failedSeeds = append(test.failedSeeds, run.seed)
		if test.Failed <= keptFailuresOfTest {
			c.kept = append(c.kept, packRun(run))
		}
	} else if c.passedBytes < keptPassedBytes {
		c.passedBytes += len(run.trace)
		c.kept = append(c.kept, packRun(run))
	}
}
