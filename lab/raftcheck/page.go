package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sort"
	"strconv"
	"strings"

	"quorate/web"
)

// A pageRun is the trace of one run, as docs/reference/formats/trace.md describes it.
type pageRun struct {
	Name string `json:"name"`
	Gzip []byte `json:"gzip"`

	hasFailed bool
	places    map[string]bool // such as "raft.go:12"
}

func packRun(run *result) pageRun {
	var unsure []string
	for _, doubt := range run.doubts {
		unsure = append(unsure, doubt.Subject)
	}
	// Neither the encoding of these values nor a write into memory can fail.
	var packed bytes.Buffer
	writer, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed)
	lines := json.NewEncoder(writer)
	lines.Encode(struct {
		Raft    string   `json:"raft"`
		Time    int      `json:"time"`
		Test    string   `json:"test"`
		Seed    int64    `json:"seed"`
		Repeat  string   `json:"repeat"`
		Virtual bool     `json:"virtual"`
		Busy    bool     `json:"busy,omitempty"`
		Unsure  []string `json:"unsure,omitempty"`
	}{"run", 0, run.test, run.seed, repeatCommand(run, false), run.isVirtual, run.isVirtual && run.isBusy(), unsure})
	writer.Write(run.trace)
	lines.Encode(struct {
		Raft string `json:"raft"`
		verdict
	}{"end", run.verdict})
	writer.Close()
	places := map[string]bool{}
	end, _ := json.Marshal(run.verdict)
	addPlaces(places, run.trace)
	addPlaces(places, end)
	return pageRun{fmt.Sprintf("%s seed %d", run.test, run.seed), packed.Bytes(), run.hasFailed(), places}
}

// addPlaces finds each place such as "raft.go:12" in JSON. A regular expression would be too slow.
func addPlaces(places map[string]bool, text []byte) {
	for {
		at := bytes.Index(text, []byte(".go:"))
		if at < 0 {
			return
		}
		end := len(text) - len(bytes.TrimLeft(text[at+len(".go:"):], "0123456789"))
		if place := text[bytes.LastIndexAny(text[:at], ` "`)+1 : end]; !places[string(place)] {
			places[string(place)] = true
		}
		text = text[end:]
	}
}

// The page contains so many lines before and after each place, and not the whole solution.
const contextLines = 2

// excerptsOf returns the lines around the places of the runs, by file and line number.
func excerptsOf(runs []pageRun, sol *solution) map[string]map[int]string {
	excerpts, files := map[string]map[int]string{}, map[string][]string{}
	for _, run := range runs {
		for place := range run.places {
			file, number, _ := strings.Cut(place, ":")
			if files[file] == nil {
				text, _ := os.ReadFile(filepath.Join(sol.root, sol.folder, filepath.Base(file))) // It may be the tester's.
				files[file], excerpts[file] = strings.Split(string(text), "\n"), map[int]string{}
			}
			middle, _ := strconv.Atoi(number)
			for line := middle - contextLines; line <= middle+contextLines; line++ {
				if line >= 1 && line < len(files[file]) {
					excerpts[file][line] = strings.TrimRight(files[file][line-1], "\r")
				}
			}
		}
	}
	return excerpts
}

// savePage writes the timeline with the kept runs, and opens it.
func savePage(c *campaign, sol *solution, opts options) error {
	sort.SliceStable(c.kept, func(i, j int) bool { return c.kept[i].hasFailed && !c.kept[j].hasFailed })
	// Marshal escapes "<", so no text of the student can end the script.
	data, err := json.Marshal(map[string]any{
		"command": strings.Join(append([]string{"raftcheck"}, os.Args[1:]...), " "), "tests": c.tests, "outputs": c.kept,
		"code": excerptsOf(c.kept, sol)})
	if err != nil {
		return err
	}
	path, err := filepath.Abs(opts.html)
	if err == nil {
		page := web.Timeline + `<script type="application/json" id="run">` + string(data) + "</script>\n"
		err = os.WriteFile(path, []byte(page), 0o666)
	}
	if err != nil {
		return fmt.Errorf("the report cannot be saved: %w; name another file with -html", err)
	}
	if c.failed > 0 {
		screen.printf("This report explains the failures and lists other bugs: %s", path)
	} else {
		screen.printf("This report looks for bugs that the tests missed: %s", path)
	}
	if opts.open && screen.isTerminal {
		openInBrowser(path)
	}
	return nil
}

// openInBrowser ignores a failure, because the user has seen the path.
func openInBrowser(path string) {
	if runtime.GOOS == "darwin" {
		exec.Command("open", path).Start()
	} else if os.Getenv("DISPLAY") != "" || os.Getenv("WAYLAND_DISPLAY") != "" {
		exec.Command("xdg-open", path).Start()
	}
}
