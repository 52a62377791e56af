package main

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// A display prints messages above one line of progress.
type display struct {
	mu           sync.Mutex
	isTerminal   bool
	lastProgress time.Time
}

var screen = &display{isTerminal: isTerminal(os.Stdout), lastProgress: time.Now()}

const eraseLine = "\r\x1b[K"

func isTerminal(file *os.File) bool {
	info, err := file.Stat()
	null, _ := os.Stat(os.DevNull)
	return err == nil && info.Mode()&os.ModeCharDevice != 0 && !os.SameFile(info, null)
}

func (d *display) printf(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isTerminal {
		fmt.Print(eraseLine)
	}
	fmt.Printf(format+"\n", args...)
}

// showProgress writes into a file only twice a minute.
func (d *display) showProgress(text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.isTerminal {
		fmt.Print(eraseLine, text, " ")
	} else if time.Since(d.lastProgress) > 30*time.Second {
		d.lastProgress = time.Now()
		fmt.Println(text)
	}
}

const maxPrintedFrames, maxPrintedGoroutines = 6, 10

func printFailure(run *result, withRace, isRepeatable bool) {
	heading := fmt.Sprintf("FAIL %s, seed %d", run.test, run.seed)
	if run.isVirtual {
		heading += map[bool]string{true: ", on a busy machine", false: ", on an idle machine"}[run.isBusy()]
	}
	if run.Time > 0 {
		heading += fmt.Sprintf(", after %.1f s", float64(run.Time)/1e6)
	}
	lines := append([]string{heading}, describe(run.verdict)...)
	if run.isVirtual && !isRepeatable {
		lines = append(lines, "a second run with this seed has differed; perhaps "+ownRandomness)
	}
	label := map[bool]string{true: "repeat", false: "try again"}[isRepeatable]
	lines = append(lines, label+": "+repeatCommand(run, withRace))
	screen.printf("\n%s", strings.Join(lines, "\n  "))
}

func describe(v verdict) (lines []string) {
	failure := fmt.Sprintf("%.300s", v.Failure)
	switch {
	case v.Kind == "deadlock":
		lines = append(lines, "deadlock: "+failure, "locked in "+v.Where)
		switch v.Blocked {
		case "returned":
			lines = append(lines, "the holder has returned without Unlock")
		case "running":
			lines = append(lines, "the holder is in an endless loop")
		default:
			lines = append(lines, "the holder is blocked ("+v.Blocked+")")
		}
	case v.Server != nil:
		lines = append(lines, fmt.Sprintf("n%d: %s", *v.Server, failure))
	default:
		lines = append(lines, failure)
	}
	if v.Stack != "" {
		for _, frame := range first(strings.Split(v.Stack, "\n"), maxPrintedFrames) {
			lines = append(lines, "  in "+frame)
		}
	} else if v.Where != "" && v.Kind != "deadlock" {
		lines = append(lines, "  in "+v.Where)
	}
	if len(v.Waiting) > 0 {
		lines = append(lines, "waiting for the mutex: "+strings.Join(first(v.Waiting, maxPrintedFrames), "; "))
	}
	if len(v.Goroutines) > 0 {
		lines = append(lines, "blocked goroutines (those that only wait for work are normal):")
	}
	for _, blocked := range first(v.Goroutines, maxPrintedGoroutines) {
		line := fmt.Sprintf("  %s: %s for %d s", blocked.Where, blocked.State, blocked.Seconds)
		if len(blocked.Servers) > 0 {
			line += ", on " + strings.Join(first(blocked.Servers, 5), " ")
		}
		lines = append(lines, line)
	}
	return lines
}

func repeatCommand(run *result, withRace bool) string {
	command := fmt.Sprintf("raftcheck -run %s -seed %d", run.test, run.seed)
	if withRace {
		return command + " -race"
	} else if !run.isVirtual {
		return command + " -real"
	}
	return command
}

func printSummary(c *campaign) {
	printDoubts(c.doubts, c.layout)
	screen.printf("")
	for _, test := range c.tests {
		if test.Failed > 0 {
			seeds := strings.Trim(fmt.Sprint(first(test.failedSeeds, 5)), "[]")
			if test.Failed > 5 {
				seeds += " ..."
			}
			screen.printf("  %-36s %d of %d failed, seeds: %s", test.Name, test.Failed, test.Runs, seeds)
		}
	}
	outcome := fmt.Sprintf("%d of %s failed.", c.failed, count(c.runs, "run"))
	if c.failed == 0 {
		outcome = count(c.runs, "run") + " passed."
	}
	if c.testTime > 0 {
		outcome += fmt.Sprintf(" %.0f s of tests took %.1f s.", c.testTime.Seconds(), c.elapsed.Seconds())
	}
	screen.printf("%s", outcome)
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
