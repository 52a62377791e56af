package main

import (
	"os"
	"regexp"
	"strings"

	probe "quorate/lab/trace"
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
}

func (v verdict) hasFailed() bool { return v.Kind != "" }

var (
	// The first line that matches tells why the test has failed. The tester of 2025 prints "Fatal:".
	firstFailure = regexp.MustCompile(`(?m)^(panic: |fatal error: |WARNING: DATA RACE|Fatal: |--- FAIL: .*\n\s+\S+\.go:\d+: )`)
	testMessage  = regexp.MustCompile(`(?m)^\s+(\S+\.go:\d+): (.*)`)
	testFrame    = regexp.MustCompile(`(?m)^\s+\S*/([^/\s]+\.go:\d+)$`)
	logPrefix    = regexp.MustCompile(`^[\d/]+ [\d:.]+ `)
	panicSuffix  = regexp.MustCompile(` \[recovered.*`)
)

// verdictOf reads the output of a test. The folder is that of the solution in stacks.
func verdictOf(output string, process *os.ProcessState, limit, folder string) verdict {
	if limit != "" {
		return hang(limit, output, folder)
	}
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
		return hang("the test has not ended after 3 minutes", text, folder)
	case strings.HasPrefix(line, "Fatal: "):
		return verdict{Kind: "test", Failure: strings.TrimPrefix(line, "Fatal: "), Where: submatch(testFrame, text, 1)}
	case strings.HasPrefix(line, "--- FAIL"):
		return verdict{Kind: "test", Failure: submatch(testMessage, text, 2), Where: submatch(testMessage, text, 1)}
	case strings.HasPrefix(line, "WARNING"):
		return race(text, folder)
	}
	return withStack(verdict{Kind: "panic", Failure: panicSuffix.ReplaceAllString(line, "")}, stackWith(text, "goroutine "), folder)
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

func hang(failure, stacks, folder string) verdict {
	return withStack(verdict{Kind: "hang", Failure: failure}, stackWith(stacks, "testing.tRunner(", folder+"."), folder)
}

// race names the two accesses, which are the first two paragraphs of Go's report.
func race(report, folder string) verdict {
	var places []string
	for _, access := range first(strings.Split(report, "\n\n"), 2) {
		places = append(places, first(probe.TraceFrames(access, folder), 1)...)
	}
	return verdict{Kind: "race", Failure: "data race", Where: strings.Join(places, " and ")}
}

func withStack(v verdict, stack, folder string) verdict {
	for _, frame := range probe.TraceFrames(stack, folder) {
		if v.Where == "" {
			v.Where, v.Stack = frame, frame
		} else {
			v.Stack += "\n" + frame
		}
	}
	return v
}

// spinningPlace finds the running goroutine in the stacks that Go prints after SIGQUIT.
func spinningPlace(output, folder string) string {
	return withStack(verdict{}, stackWith(output, "[running"), folder).Where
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
