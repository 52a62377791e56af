package main

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"path/filepath"
	"regexp"
	"strconv"
)

// This file contains all changes to Go's library. They apply only to the build of the tests, through
// `go test -overlay`. The build tag faketime gives the clock of Go's playground, which jumps to the
// next timer when all goroutines wait. The changes remove the other causes of differences between runs.

// The oldest and the newest minor version of Go 1 with which the changes were tested. A newer version
// must prove that it repeats a run.
var oldestTestedGo, newestTestedGo = 19, 27

// A patch prepends a statement to a function, or replaces the callee of its calls.
type patch struct {
	file, function string
	prepend        string
	callee, with   string
	from, until    int // the minor versions that need it, if not all
}

const seededRandom = "if gp := getg(); gp == gp.m.curg { return %s(nextRandom()) }"

var patches = []patch{
	// One thread runs the goroutines, and nothing preempts them.
	{file: "runtime/debug.go", function: "GOMAXPROCS", prepend: "n = 0"},
	{file: "runtime/proc.go", function: "main", callee: "newm", with: "func(func(), *p, int64) {}"},
	// Before each jump of the clock, the runtime would count all goroutines, which is slow. Instead, it
	// resets the scheduler's counter, which decides when a goroutine continues after Gosched, and which
	// the garbage collector advances by an unpredictable amount.
	{file: "runtime/proc.go", function: "checkdead", callee: "forEachG", with: "func(func(*g)) { grunning, allp[0].schedtick = 1, 1 }"},
	// The thread that waits for signals would keep the clock from jumping.
	{file: "os/signal/signal.go", function: "Notify", prepend: "return"},
	// Many students seed their generators with the time, so no two calls may return the same.
	{file: "runtime/time_fake.go", function: "time_now", prepend: "if !isCollecting { faketime += 101 }"},
	// The garbage collector must have no effect that a program could notice.
	{file: "sync/pool.go", function: "poolCleanup", prepend: "return"},
	{file: "runtime/mgcscavenge.go", function: "scavengerState.wake", prepend: "return"},
	// A test that fails reports its blocked goroutines, before it stops the servers.
	{file: "runtime/proc.go", function: "gopark", prepend: "getg().waitsince = faketime"},
	{file: "testing/testing.go", function: "common.Fail", prepend: "runtime.OnFailure()"},
	// The playground puts a binary header before all output.
	{file: "runtime/time_fake.go", function: "write", prepend: "return write1(fd, p, n)"},

	// The choices of select, the order of maps and the package math/rand depend only on the seed.
	{file: "runtime/rand.go", function: "rand", prepend: fmt.Sprintf(seededRandom, "uint64"), from: 22},
	{file: "runtime/rand.go", function: "bootstrapRand", prepend: "return 0x9e3779b97f4a7c15", from: 22},
	{file: "runtime/select.go", function: "selectgo", callee: "cheaprandn", with: "randn", from: 22},
	{file: "runtime/stubs.go", function: "fastrand", prepend: fmt.Sprintf(seededRandom, "uint32"), until: 21},
	{file: "runtime/stubs.go", function: "fastrand64", prepend: fmt.Sprintf(seededRandom, "uint64"), until: 21},
	{file: "runtime/alg.go", function: "alginit", callee: "getRandomData", with: "func([]byte) {}", until: 21},
	{file: "runtime/alg.go", function: "initAlgAES", callee: "getRandomData", with: "func([]byte) {}", until: 21},
}

// runtimeAdditions is appended to runtime/time_fake.go. lab/raftcheck/probe/probe_virtual.go uses it.
const runtimeAdditions = `
var randomState uint64

// nextRandom is SplitMix64.
func nextRandom() uint64 {
	randomState += 0x9e3779b97f4a7c15
	z := (randomState ^ randomState>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func StartVirtualRun(seed uint64, nanoseconds int64) {
	randomState = seed
	faketime += nanoseconds
}

func GoroutineID() uint64 { return uint64(getg().goid) }

func Labels() unsafe.Pointer { return getg().labels }

var OnFailure = func() {}

func EachWaitingGoroutine(visit func(id uint64, labels unsafe.Pointer, nanoseconds int64)) {
	forEachGRace(func(gp *g) {
		if readgstatus(gp) == _Gwaiting {
			visit(uint64(gp.goid), gp.labels, faketime-gp.waitsince)
		}
	})
}

// SleepUntilIdle returns when the clock has jumped only for the caller.
func SleepUntilIdle(nanoseconds int64) {
	for ; ; nanoseconds = 1000 {
		end := faketime + nanoseconds
		timeSleep(nanoseconds)
		if faketime == end && runqempty(allp[0]) && sched.runq.empty() {
			return
		}
	}
}

var isCollecting bool

func CollectGarbage() {
	isCollecting = true
	GC()
	isCollecting = false
}
`

var goVersion = regexp.MustCompile(`\bgo1\.(\d+)`)

// minorOf returns 26 for go1.26.3, and 0 for an unknown version.
func minorOf(version string) int {
	minor, _ := strconv.Atoi(submatch(goVersion, version, 1))
	return minor
}

// writeOverlay writes the changed files and their list into a folder, and returns the list's path.
func writeOverlay(goRoot, version, folder string) (string, error) {
	minor := minorOf(version)
	if minor < oldestTestedGo {
		return "", fmt.Errorf("virtual time needs Go 1.%d or later, and yours is %s", oldestTestedGo, version)
	}
	files := map[string]*source{}
	for _, change := range patches {
		if minor < change.from || change.until != 0 && minor > change.until {
			continue
		}
		if files[change.file] == nil {
			parsed, err := parseSource(filepath.Join(goRoot, "src", change.file))
			if err != nil {
				return "", err
			}
			files[change.file] = parsed
		}
		if !change.apply(files[change.file]) {
			return "", fmt.Errorf("the function %s in %s of your Go is not as expected", change.function, change.file)
		}
	}
	files["runtime/time_fake.go"].suffix = runtimeAdditions

	replacements := map[string]string{}
	for name, file := range files {
		replacements[file.path] = filepath.Join(folder, name)
		if err := writeFile(replacements[file.path], file.edited()); err != nil {
			return "", err
		}
	}
	list, _ := json.Marshal(map[string]any{"Replace": replacements}) // Texts cannot fail.
	path := filepath.Join(folder, "overlay.json")
	return path, writeFile(path, string(list))
}

// apply reports whether it has found the place.
func (p patch) apply(file *source) (isApplied bool) {
	function := file.function(p.function)
	if function == nil {
		return false
	}
	if p.prepend != "" {
		file.prepend(function.Body, p.prepend)
		return true
	}
	each(function, func(call *ast.CallExpr) {
		if identName(call.Fun) == p.callee {
			file.replace(call.Fun, p.with)
			isApplied = true
		}
	})
	return isApplied
}
