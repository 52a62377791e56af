package main

import (
	"errors"
	"fmt"
	"go/scanner"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// A framework is the course's code around a solution. It has had three forms.
type framework struct {
	years       string
	testerFiles []string // the course's files in the solution's folder, besides the tests
	hasDaemons  bool     // Each server is a process.
}

// Each framework is recognized by its files, so the one with more files comes first.
var frameworks = []framework{
	{"2026", []string{"server.go", "test.go", "proxy.go"}, true},
	{"2025", []string{"server.go", "test.go"}, false},
	{"2020 to 2024", []string{"config.go", "persister.go"}, false},
}

func (f framework) owns(file string) bool {
	for _, name := range f.testerFiles {
		if name == file {
			return true
		}
	}
	return strings.HasSuffix(file, "_test.go")
}

// A solution is the student's package.
type solution struct {
	framework
	root   string // the folder of go.mod; in 2020, which has no go.mod, the folder src
	folder string // of the package, relative to root
	course string // the folder that contains labrpc, relative to root
	module string // empty without go.mod
	tests  []string

	isService    bool // It belongs to another lab than Raft, such as the key-value server. It gets no trace.
	statesItself bool // The student has written the method TraceState.
}

const whereToStart = "start raftcheck in the directory of a lab's tests, such as src/raft1, src/kvraft1 or src/shardkv1"

// findSolution looks for the solution in a folder, and in the places where the course puts it.
func findSolution(start string) (*solution, error) {
	start, err := filepath.Abs(start)
	if err != nil {
		return nil, err
	}
	if course := courseOf(start); course != "" && course != start && !exists(filepath.Join(start, "raft.go")) {
		return readService(start, course)
	}
	for _, below := range []string{".", "raft1", "raft", "src/raft1", "src/raft"} {
		folder := filepath.Join(start, below)
		if exists(filepath.Join(folder, "raft.go")) {
			return readSolution(folder)
		}
	}
	return nil, fmt.Errorf("%s contains no raft.go; %s", start, whereToStart)
}

// courseOf returns the nearest folder that contains labrpc and this folder, or "".
func courseOf(folder string) string {
	for ; folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
		if exists(filepath.Join(folder, "labrpc")) {
			return folder
		}
	}
	return ""
}

func parseSolution(folder string) ([]*source, error) {
	sources, err := parseFolder(folder)
	var syntaxErrors scanner.ErrorList
	if errors.As(err, &syntaxErrors) {
		return nil, notCompiling(strings.TrimPrefix(syntaxErrors[0].Error(), folder+"/"))
	}
	return sources, err
}

func (sol *solution) locate(folder, course string) (err error) {
	sol.root, sol.module = moduleOf(course)
	if sol.course, err = filepath.Rel(sol.root, course); err == nil {
		sol.folder, err = filepath.Rel(sol.root, folder)
	}
	return err
}

func readService(folder, course string) (*solution, error) {
	sources, err := parseSolution(folder)
	if err != nil {
		return nil, err
	}
	sol := &solution{framework: frameworks[2], tests: testsOf(sources), isService: true}
	if len(sol.tests) == 0 {
		return nil, fmt.Errorf("%s contains no tests; %s", folder, whereToStart)
	}
	if exists(filepath.Join(course, "tester1", "sockrpc")) {
		sol.framework = frameworks[0]
	} else if exists(filepath.Join(course, "tester1")) {
		sol.framework = frameworks[1]
	}
	sol.testerFiles = []string{"config.go", "persister.go", "proxy.go", "test.go"}
	return sol, sol.locate(folder, course)
}

func readSolution(folder string) (*solution, error) {
	sources, err := parseSolution(folder)
	if err != nil {
		return nil, err
	}
	sol := &solution{framework: frameworkOf(folder), tests: testsOf(sources)}
	if _, make := findFunction(sources, "Make"); sol.years == "" || make == nil || len(sol.tests) == 0 {
		return nil, unknownFramework(folder + " lacks the course's tester, its tests or the function Make")
	}
	if file, _ := findFunction(sources, "Tracer.Handle"); file != nil {
		return nil, fmt.Errorf("%s traces your Raft by hand; remove this file and its calls, which raftcheck does not need", file.name())
	}
	_, method := findFunction(sources, "Raft.TraceState")
	sol.statesItself = method != nil
	return sol, sol.locate(folder, filepath.Dir(folder))
}

func frameworkOf(folder string) framework {
	for _, candidate := range frameworks {
		isComplete := true
		for _, name := range candidate.testerFiles {
			isComplete = isComplete && exists(filepath.Join(folder, name))
		}
		if isComplete {
			return candidate
		}
	}
	return framework{}
}

func testsOf(sources []*source) (tests []string) {
	for _, file := range sources {
		for _, function := range file.functions() {
			name := function.Name.Name
			if strings.HasSuffix(file.path, "_test.go") && function.Recv == nil && strings.HasPrefix(name, "Test") && name != "TestMain" {
				tests = append(tests, name)
			}
		}
	}
	return tests
}

var moduleLine = regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`)

// moduleOf returns the folder and the name of the module that contains the course.
func moduleOf(course string) (root, module string) {
	for root = course; root != filepath.Dir(root); root = filepath.Dir(root) {
		text, _ := os.ReadFile(filepath.Join(root, "go.mod"))
		if found := moduleLine.FindSubmatch(text); found != nil {
			return root, string(found[1])
		}
	}
	return course, ""
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func notCompiling(messages string) error {
	return fmt.Errorf("your solution does not compile:\n%s", strings.TrimSpace(messages))
}

func unknownFramework(reason string) error {
	return fmt.Errorf("unknown framework: %s.\nraftcheck knows the labs of MIT 6.824 / 6.5840 from 2020 to 2026. "+
		"For another program, trace by hand: docs/learning/raftcheck.md shows how", reason)
}
