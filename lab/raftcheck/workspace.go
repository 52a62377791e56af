package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"sort"
	"strings"
)

// A workspace is a temporary copy of the solution and of the packages that it imports. The tests also
// run there, because some solutions write files.
type workspace struct {
	*solution
	temporary string
	packages  map[string][]*source // by folder, relative to the module's root
}

// The name of the module that a solution of 2020 gets.
const defaultModule = "course"

// Larger files in the solution's folder are probably logs, which no test needs.
const maxCopiedBytes = 1 << 20

func newWorkspace(sol *solution) (*workspace, error) {
	temporary, err := os.MkdirTemp("", "raftcheck-")
	if err != nil {
		return nil, err
	}
	w := &workspace{solution: sol, temporary: temporary, packages: map[string][]*source{}}
	if err := w.fill(); err != nil {
		w.remove()
		return nil, err
	}
	return w, nil
}

func (w *workspace) remove() { os.RemoveAll(w.temporary) }

// path returns a path in the copy of the module. The tester of 2026 needs the name src.
func (w *workspace) path(names ...string) string {
	return filepath.Join(w.temporary, "src", filepath.Join(names...))
}

// importPath returns the name of a package, which is also its folder in stacks.
func (w *workspace) importPath(folder string) string {
	if w.module == "" {
		return path.Join(defaultModule, folder)
	}
	return path.Join(w.module, folder)
}

// sibling returns the folder of one of the course's packages, such as labrpc.
func (w *workspace) sibling(name string) string { return path.Join(w.course, name) }

var coursePackages = regexp.MustCompile(`(^|/)(labrpc|labgob|tester1|kvtest1|models1?|porcupine|raftapi)(/|$)`)

// ownFolders returns the packages that contain the student's code.
func (w *workspace) ownFolders() (folders []string) {
	if !w.isService {
		return []string{w.folder}
	}
	for folder := range w.packages {
		if !coursePackages.MatchString(folder) {
			folders = append(folders, folder)
		}
	}
	sort.Strings(folders)
	return folders
}

func (w *workspace) fill() error {
	if err := w.copyPackage(w.folder); err != nil {
		return err
	}
	if w.module == "" {
		if err := writeFile(w.path("go.mod"), "module "+defaultModule+"\n\ngo 1.18\n"); err != nil {
			return err
		}
	}
	if err := w.copyFiles(".", "go.mod", "go.sum"); err != nil {
		return err
	}
	return w.saveEdits()
}

// copyPackage copies a package, and those of the module that it imports. It parses the copies.
func (w *workspace) copyPackage(folder string) error {
	entries, err := os.ReadDir(filepath.Join(w.root, folder))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if folder == w.folder || !strings.HasSuffix(entry.Name(), "_test.go") {
			if err := w.copyFiles(folder, entry.Name()); err != nil {
				return err
			}
		}
	}
	if w.packages[folder], err = parseFolder(w.path(folder)); err != nil {
		return notCompiling(strings.ReplaceAll(err.Error(), w.path()+"/", ""))
	}
	for _, file := range w.packages[folder] {
		for _, spec := range file.Imports {
			imported := w.folderOfImport(folder, importPath(spec))
			if imported == "" {
				continue
			}
			if importPath(spec) != w.importPath(imported) {
				file.replace(spec.Path, fmt.Sprintf("%q", w.importPath(imported)))
			}
			if _, isCopied := w.packages[imported]; !isCopied {
				if err := w.copyPackage(imported); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// folderOfImport returns "" for a package that is not the student's or the course's.
func (w *workspace) folderOfImport(importer, imported string) (folder string) {
	switch {
	case strings.HasPrefix(imported, "."):
		folder = path.Join(importer, imported)
	case w.module != "" && strings.HasPrefix(imported, w.module+"/"):
		folder = strings.TrimPrefix(imported, w.module+"/")
	case path.Base(imported) == "labrpc" || path.Base(imported) == "labgob": // anywhere in GOPATH
		folder = w.sibling(path.Base(imported))
	}
	if !exists(filepath.Join(w.root, folder)) || strings.HasPrefix(folder, "..") {
		return ""
	}
	return folder
}

// copyFiles skips files that do not exist.
func (w *workspace) copyFiles(folder string, names ...string) error {
	for _, name := range names {
		original := filepath.Join(w.root, folder, name)
		info, err := os.Stat(original)
		if err != nil || !info.Mode().IsRegular() || info.Size() > maxCopiedBytes {
			continue
		}
		text, err := os.ReadFile(original)
		if err != nil {
			return err
		}
		if err := writeFile(w.path(folder, name), string(text)); err != nil {
			return err
		}
	}
	return nil
}

func (w *workspace) saveEdits() error {
	for _, sources := range w.packages {
		for _, file := range sources {
			if file.isEdited() {
				if err := writeFile(file.path, file.edited()); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func writeFile(path, text string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o666)
}

// goCommand runs the student's Go in the copy of the package. The error contains its messages.
func (w *workspace) goCommand(ctx context.Context, args ...string) (string, error) {
	command := exec.CommandContext(ctx, "go", args...)
	command.Dir = w.path(w.folder)
	command.Env = append(os.Environ(), "GO111MODULE=on", "GOFLAGS=-mod=mod -trimpath", "GOWORK=off")
	var messages strings.Builder
	command.Stderr = &messages
	output, err := command.Output()
	if ctx.Err() != nil {
		return "", errInterrupted
	}
	if err != nil && messages.Len() > 0 {
		err = fmt.Errorf("%s", strings.TrimSpace(messages.String()))
	}
	return string(output), err
}

// buildTests returns the path of the program that contains the tests.
func (w *workspace) buildTests(ctx context.Context, name string, flags ...string) (string, error) {
	program := filepath.Join(w.temporary, name)
	_, err := w.goCommand(ctx, append([]string{"test", "-c", "-vet=off", "-o", program}, flags...)...)
	return program, err
}

// buildPlain builds the tests and the servers of 2026 as the course does. Requires: no probe was added.
func (w *workspace) buildPlain(ctx context.Context, flags ...string) (string, error) {
	program, err := w.buildTests(ctx, "plain.test", flags...)
	for _, daemon := range w.daemons() {
		if err == nil {
			err = w.copyFiles(w.sibling("main"), daemon.program+".go")
		}
		if output := w.path(w.sibling("main"), daemon.program); err == nil {
			_, err = w.goCommand(ctx, append(append([]string{"build", "-o", output}, flags...), output+".go")...)
		}
	}
	return program, err
}
