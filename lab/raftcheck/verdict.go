package main

import (
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"

	probe "quorate/lab/raftcheck/probe"
)

// A verdict says how a run has ended. It is also the last line of its trace.
type verdict struct {
	Time    int64  `json:"time"`
	Kind    string `json:"kind,omitempty"` // "test", "panic", "deadlock", "hang" or "race"; empty if it has passed
	Failure string `json:"failure,omitempty"`
	Server  *int   `json:"server,omitempty"`
	Where   string `json:"where,omitempty"`
	Stack   string `json:"stack,omitempty"` // one frame in each line, innermost first

	// Only a deadlock has these. Its Where is the holder's Lock, and its Stack is the holder's.
	Since   int64    `json:"since,omitempty"`
	Blocked string   `json:"blocked,omitempty"`
	Waiting []string `json:"waiting,omitempty"`

	Goroutines []probe.Blocked `json:"goroutines,omitempty"` // those that had long been blocked at the failure
}

func (v verdict) hasFailed() bool { return v.Kind != "" }

var (
	// The first line that matches tells why the test has failed. The tester of 2025 prints "Fatal:".
	firstFailure = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE|Fatal: )|--- FAIL: .*\n\s+\S+\.go:\d+: `)
	testMessage  = regexp.MustCompile(`(?m)^\s+(\S+\.go:\d+): (.*)`)
	testFrame    = regexp.MustCompile(`(?m)^\s+\S*/([^/\s]+\.go:\d+)$`)
	logPrefix    = regexp.MustCompile(`^[\d/]+ [\d:.]+ `)
	panicSuffix  = regexp.MustCompile(` \[recovered.*`)
)

// verdictOf reads the output of a test. The folders are those of the solution in stacks.
func verdictOf(output string, process *os.ProcessState, limit string, folders []string) verdict {
	if limit != "" {
		return hang(limit, output, folders)
	}
	// This warning of the tester ends without a line break.
	output = strings.ReplaceAll(output, "there were no failures", "there were no failures\n")
	found := firstFailure.FindStringIndex(output)
	if process.Success() && !strings.Contains(output, "WARNING: DATA RACE") { // A daemon's race fails no test.
		return verdict{}
	}
	if found == nil {
		return verdictOfExit(output, process)
	}
	text := output[found[0]:]
	line, _, _ := strings.Cut(text, "\n")
	switch {
	case strings.HasPrefix(line, "panic: test timed out"):
		return hang("the test has not ended after 3 minutes", text, folders)
	case strings.HasPrefix(line, "Fatal: "):
		return verdict{Kind: "test", Failure: strings.TrimPrefix(line, "Fatal: "), Where: submatch(testFrame, text, 1)}
	case strings.HasPrefix(line, "--- FAIL"):
		return verdict{Kind: "test", Failure: submatch(testMessage, text, 2), Where: submatch(testMessage, text, 1)}
	case strings.HasPrefix(line, "WARNING"):
		return race(text, folders)
	}
	return withStack(verdict{Kind: "panic", Failure: panicSuffix.ReplaceAllString(line, "")}, stackWith(text, "goroutine "), folders)
}

// verdictOfExit explains an exit without a known message, such as log.Fatal in a run with -race.
func verdictOfExit(output string, process *os.ProcessState) verdict {
	lines := strings.Split(strings.TrimSpace(output), "\n")
	last := logPrefix.ReplaceAllString(lines[len(lines)-1], "")
	if start := strings.LastIndex(output, "apply error: "); start >= 0 {
		last, _, _ = strings.Cut(output[start:], "\n")
	} else if process.ExitCode() < 0 || last == "" {
		last = "the test's process has ended with " + process.String()
	}
	return verdict{Kind: "test", Failure: last}
}

func hang(failure, stacks string, folders []string) verdict {
	return withStack(verdict{Kind: "hang", Failure: failure}, stackWith(stacks, "testing.tRunner(", ".Test"), folders)
}

// race names the two accesses, which are the first two paragraphs of Go's report.
func race(report string, folders []string) verdict {
	var places []string
	for _, access := range first(strings.Split(report, "\n\n"), 2) {
		places = append(places, first(probe.TraceFrames(access, folders), 1)...)
	}
	return verdict{Kind: "race", Failure: "data race", Where: strings.Join(places, " and ")}
}

func withStack(v verdict, stack string, folders []string) verdict {
	for _, frame := range probe.TraceFrames(stack, folders) {
		if v.Where == "" {
			v.Where, v.Stack = frame, frame
		} else {
			v.Stack += "\n" + frame
		}
	}
	return v
}

// spinningPlace finds the running goroutine in the stacks that Go prints after SIGQUIT.
func spinningPlace(output string, folders []string) string {
	return withStack(verdict{}, stackWith(output, "[running"), folders).Where
}

// stackWith returns the first stack of a goroutine that contains all the texts, or "".
func stackWith(output string, texts ...string) string {
	for _, stack := range strings.Split(output, "\n\n") {
		matches := strings.HasPrefix(stack, "goroutine ")
		for _, text := range texts {
			matches = matches && strings.Contains(stack, text)
		}
		if matches {
			return stack
		}
	}
	return ""
}

func submatch(pattern *regexp.Regexp, text string, group int) string {
	if found := pattern.FindStringSubmatch(text); found != nil {
		return found[group]
	}
	return ""
}

// sortGoroutines omits those of the tester. It begins with mutexes and sends, which should never block.
func (v *verdict) sortGoroutines(sol *solution) {
	var holders, suspicious, others []probe.Blocked
	for _, each := range v.Goroutines {
		_, place, _ := strings.Cut(each.Where, ", ")
		file, _, _ := strings.Cut(path.Base(place), ":")
		for i, name := range each.Servers {
			if _, err := strconv.Atoi(name); err == nil || !sol.isService {
				each.Servers[i] = "n" + name[strings.LastIndex(name, "-")+1:]
			}
		}
		switch {
		case sol.owns(file):
		case each.State == probe.HoldsMutex:
			holders = append(holders, each)
		case each.State == probe.AwaitsMutex || strings.HasPrefix(each.State, "chan send"):
			suspicious = append(suspicious, each)
		default:
			others = append(others, each)
		}
	}
	v.Goroutines = append(append(holders, suspicious...), others...)
}

// signature is the same for failures that probably have the same cause.
func (v verdict) signature() [3]string {
	if len(v.Goroutines) > 0 && v.Goroutines[0].State == probe.HoldsMutex {
		return [3]string{v.Kind, v.Where, v.Goroutines[0].Where}
	}
	return [3]string{v.Kind, v.Where}
}
