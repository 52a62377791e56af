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
	module string // empty without go.mod
	tests  []string

	statesItself bool // The student has written the method TraceState.
}

const whereToStart = "start raftcheck in the folder of your raft.go, which is src/raft or src/raft1"

// findSolution looks for the solution in a folder, and in the places where the course puts it.
func findSolution(start string) (*solution, error) {
	start, err := filepath.Abs(start)
	if err != nil {
		return nil, err
	}
	for _, below := range []string{".", "raft1", "raft", "src/raft1", "src/raft"} {
		folder := filepath.Join(start, below)
		if exists(filepath.Join(folder, "raft.go")) {
			return readSolution(folder)
		}
	}
	return nil, fmt.Errorf("%s contains no raft.go; %s", start, whereToStart)
}

func readSolution(folder string) (*solution, error) {
	sources, err := parseFolder(folder)
	var syntaxErrors scanner.ErrorList
	if errors.As(err, &syntaxErrors) {
		return nil, notCompiling(strings.TrimPrefix(syntaxErrors[0].Error(), folder+"/"))
	} else if err != nil {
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
	sol.root, sol.module = moduleOf(folder)
	sol.folder, err = filepath.Rel(sol.root, folder)
	return sol, err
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

// moduleOf returns the folder and the name of the module that contains the solution and labrpc.
func moduleOf(folder string) (root, module string) {
	for root = filepath.Dir(folder); root != filepath.Dir(root); root = filepath.Dir(root) {
		text, _ := os.ReadFile(filepath.Join(root, "go.mod"))
		if found := moduleLine.FindSubmatch(text); found != nil {
			return root, string(found[1])
		}
	}
	return filepath.Dir(folder), ""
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
		"For another program, trace by hand: docs/learning/course.md shows how", reason)
}
