package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	probe "quorate/lab/raftcheck/probe"
)

const (
	// No run may take longer in real time, even if Go's own timeout fails.
	processTimeout = probe.TestTimeout + time.Minute
	// A run spins if its virtual clock advances by less than minProgress in spinSeconds of real time.
	minProgress, spinSeconds = 100 * time.Millisecond, 10
	// A run may write so much trace or output, and the command reads this much of the output's end.
	maxFileBytes, maxOutputBytes = 1 << 30, 16 << 20
)

// A job asks for one run of one test.
type job struct {
	test       string
	seed       int64
	sampling   bool
	showOutput bool
	isTrial    bool
}

// These tests assume an idle machine. They limit the number of messages or the time of a request, or
// they fail if a harmless election makes the tester repeat a command.
var testsOfLimits = regexp.MustCompile(`Count|Bytes|Speed|Progress|Basic4A|Concurrent4A`)

// isBusy reports whether the run imitates a busy machine, which finds other bugs than an idle one.
func (j job) isBusy() bool { return j.seed%2 == 0 && !testsOfLimits.MatchString(j.test) }

type result struct {
	job
	verdict
	isVirtual bool
	trace     []byte // without notes
	digest    uint64 // of the times of the requests
	output    string // only with showOutput
	samples   []probe.Sample
	doubts    []probe.Doubt
	spins     []string
	warnings  []string // of labgob and the tester
}

// labgob and the tester only print these lines, although they show real bugs.
var courseWarning = regexp.MustCompile(`labgob (error|warning): .*|warning: term changed even though there were no failures`)

// clockStopped is the error of a run whose virtual time does not advance.
type clockStopped struct{ where string }

func (e *clockStopped) Error() string {
	if e.where == "" {
		return "a goroutine spins or waits for the operating system, which stops the virtual clock, or the machine is overloaded"
	}
	return "a goroutine spins in " + e.where + ", which stops the virtual clock, or the machine is overloaded"
}

func (r *runner) runProcess(ctx context.Context, build *build, job job) (*result, error) {
	folder, err := os.MkdirTemp(r.space.temporary, "run-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	output, err := os.Create(filepath.Join(folder, "output"))
	if err != nil {
		return nil, err
	}
	defer output.Close()

	isVirtual := build == r.virtual
	settings := probe.Settings{Seed: job.seed, IsBusy: job.isBusy(), TraceFile: filepath.Join(folder, "trace"), Layout: r.layout,
		Sampling: job.sampling, IsTrial: job.isTrial, Daemons: r.space.hasDaemons}
	for _, own := range r.space.ownFolders() {
		settings.Folders = append(settings.Folders, r.space.importPath(own))
	}
	command := exec.Command(build.program, "-test.run=^"+job.test+"$", "-test.timeout="+probe.TestTimeout.String())
	command.Dir, command.Env = build.space.path(r.space.folder), environment(settings, isVirtual)
	command.Stdout, command.Stderr = output, output
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // The group includes the daemons of 2026.
	if err := command.Start(); err != nil {
		return nil, err
	}
	limit := supervise(ctx, command, isVirtual, settings.TraceFile, output.Name())
	if ctx.Err() != nil {
		return nil, errInterrupted
	}

	text := string(tail(output.Name(), maxOutputBytes))
	if limit == limitOfSpinning {
		return nil, &clockStopped{spinningPlace(text, settings.Folders)}
	}
	outcome := &result{job: job, isVirtual: isVirtual, doubts: append([]probe.Doubt{}, r.doubts...)}
	outcome.verdict = verdictOf(text, command.ProcessState, limit, settings.Folders)
	outcome.warnings = courseWarning.FindAllString(text, 5)
	if job.showOutput {
		outcome.output = text
	}
	trace, _ := os.ReadFile(settings.TraceFile) // With -race, there is none.
	outcome.addTrace(trace)
	return outcome, nil
}

func environment(settings probe.Settings, isVirtual bool) []string {
	encoded, _ := json.Marshal(settings) // Numbers, texts and booleans cannot fail.
	// VIS_ENABLE keeps the testers since 2025 from saving their own page for each failure.
	variables := append(os.Environ(), probe.SettingsVariable+"="+string(encoded), "VIS_ENABLE=never", "GOTRACEBACK=single")
	if isVirtual { // The limit lets the collector run if the clock stands still.
		variables = append(variables, "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=2GiB")
	}
	return variables
}

// The reasons for which the command ends a process.
const (
	limitOfSpinning = "the virtual clock has stopped"
	limitOfTime     = "the test has not ended after 4 minutes"
	limitOfSize     = "the test has printed more than 1 GiB"
)

// supervise waits for a process, and returns the limit at which it had to end it, or "".
func supervise(ctx context.Context, command *exec.Cmd, isVirtual bool, traceFile, outputFile string) (limit string) {
	exited := make(chan error, 1)
	go func() { exited <- command.Wait() }()
	defer syscall.Kill(-command.Process.Pid, syscall.SIGKILL)
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	// The loop counts ticks instead of reading a clock, so that a laptop may sleep during a run.
	for seconds, lastProgress, virtualTime := 1, 0, int64(0); ; seconds++ {
		select {
		case <-exited:
			return limit
		case <-ctx.Done():
			return ""
		case <-ticker.C:
		}
		if now := lastTime(tail(traceFile, 4096)); now > virtualTime+minProgress.Microseconds() {
			virtualTime, lastProgress = now, seconds
		}
		switch {
		case limit != "":
			command.Process.Kill()
			continue
		case isVirtual && (seconds-lastProgress >= spinSeconds || seconds >= int(processTimeout.Seconds())):
			limit = limitOfSpinning
		case seconds >= int(processTimeout.Seconds()):
			limit = limitOfTime
		case sizeOf(traceFile) > maxFileBytes || sizeOf(outputFile) > maxFileBytes:
			limit = limitOfSize
		default:
			continue
		}
		command.Process.Signal(syscall.SIGQUIT) // Go prints its stacks, and exits.
	}
}

func sizeOf(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// tail returns the end of a file, or nothing if it cannot be read.
func tail(path string, maxBytes int64) []byte {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	if size := sizeOf(path); size > maxBytes {
		file.Seek(size-maxBytes, io.SeekStart)
	}
	text, _ := io.ReadAll(io.LimitReader(file, maxBytes))
	return text
}

// lastTime returns the last field `time` in a part of a trace, in microseconds.
func lastTime(trace []byte) int64 {
	const field = `"time":`
	start := bytes.LastIndex(trace, []byte(field))
	if start < 0 {
		return 0
	}
	digits, _, _ := bytes.Cut(trace[start+len(field):], []byte(","))
	micros, _ := strconv.ParseInt(strings.TrimRight(string(digits), "}\n"), 10, 64)
	return micros
}

// addTrace separates the notes and the report of a deadlock from the lines for the page.
func (r *result) addTrace(text []byte) {
	r.trace = make([]byte, 0, len(text))
	for {
		line, rest, isComplete := bytes.Cut(text, []byte("\n"))
		if text = rest; !isComplete {
			return
		}
		switch {
		case bytes.HasPrefix(line, []byte(probe.NotePrefix)):
			var note probe.Note
			if json.Unmarshal(line[len(probe.NotePrefix):], &note) == nil {
				r.addNote(note)
			}
		case bytes.HasPrefix(line, []byte(`{"raft":"end"`)):
			r.verdict = verdict{}
			if err := json.Unmarshal(line, &r.verdict); err != nil {
				r.verdict = verdict{Kind: "deadlock", Failure: fmt.Sprint("a deadlock with a damaged report: ", err)}
			}
		default:
			r.trace = append(append(r.trace, line...), '\n')
			r.advanceTo(lastTime(line))
		}
	}
}

func (r *result) advanceTo(micros int64) {
	if micros > r.Time {
		r.Time = micros
	}
}

func (r *result) addNote(note probe.Note) {
	switch {
	case note.Sample != nil:
		r.samples = append(r.samples, *note.Sample)
	case note.Doubt != nil:
		r.doubts = append(r.doubts, *note.Doubt)
	case note.Spins != "":
		r.spins = append(r.spins, note.Spins)
	case note.Panicked != nil && r.Kind == "panic":
		r.Server = note.Panicked
	case note.Time > 0:
		r.advanceTo(note.Time)
		r.digest, r.Goroutines = note.Digest, append(r.Goroutines, note.Blocked...)
	}
}
