//go:build compat

package compattest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	repository  = "../../.."
	transcripts = repository + "/testdata/transcripts"
)

// The prompts that start a step.
const (
	setup  = "+" // must succeed; nothing is recorded
	once   = "$"
	polled = "~" // reads state that settles in the background
)

// A step is one shell command of a chapter, with the result that the latest release gave.
type step struct {
	line            int
	source          []string // the step's lines without its result and its changes
	prompt, command string
	volatile        []string
	fails           bool
	changes         []change
	result          string // empty if none is recorded
}

// A change allows the values at and below a path to differ from the recorded ones.
type change struct {
	path   string
	action string // words from the entry under "Action required" in the changelog
}

type release struct{ name, commit string }

// latestRelease returns the last row of docs/releases.md.
func latestRelease(t *testing.T) release {
	rows := regexp.MustCompile(`(?m)^\| \d+ \| (\w+) \| ([\d.]+) \|`).FindAllStringSubmatch(read(t, repository+"/docs/releases.md"), -1)
	if rows == nil {
		t.Fatal("docs/releases.md lists no release")
	}
	last := rows[len(rows)-1]
	return release{last[2], last[1]}
}

func chapters(t *testing.T) []string {
	files, err := filepath.Glob(transcripts + "/chapters/*.txt")
	if len(files) == 0 {
		t.Fatal("no chapters:", err)
	}
	return files
}

func readChapter(t *testing.T, file string) (steps []*step) {
	var s *step
	var before []string
	for i, line := range lines(read(t, file)) {
		word, rest, _ := strings.Cut(strings.TrimLeft(line, " "), " ")
		paths, action, _ := strings.Cut(rest, ": ")
		switch {
		case word == "" || word == "#":
			before = append(before, line)
		case word == setup || word == once || word == polled:
			s = &step{line: i + 1, source: append(before, line), prompt: word, command: rest}
			steps, before = append(steps, s), nil
		case s == nil:
			t.Fatalf("%s:%d: expected a step", file, i+1)
		case word == "=":
			s.result = rest
		case word == "|" && s.result != "":
			s.result += "\n" + rest
		case word == "volatile":
			s.volatile = append(s.volatile, strings.Fields(paths)...)
			s.source = append(s.source, line)
		case word == "fails:" && rest != "":
			s.fails = true
			s.source = append(s.source, line)
		case word == "changed" && action != "":
			for path := range strings.FieldsSeq(paths) {
				s.changes = append(s.changes, change{path, action})
			}
		default:
			t.Fatalf("%s:%d: invalid line %q", file, i+1, line)
		}
	}
	return steps
}

// writeChapter stores new results. It drops the changes, which referred to the previous ones.
func writeChapter(t *testing.T, file string, steps []*step) {
	var b strings.Builder
	for _, s := range steps {
		fmt.Fprintln(&b, strings.Join(s.source, "\n"))
		if s.result != "" {
			fmt.Fprintf(&b, "  = %s\n", strings.ReplaceAll(s.result, "\n", "\n  | "))
		}
	}
	write(t, file, b.String())
}

func lines(text string) []string { return strings.Split(strings.TrimRight(text, "\n"), "\n") }

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	must(t, err)
	return string(b)
}

func write(t *testing.T, file, text string) {
	t.Helper()
	must(t, os.WriteFile(file, []byte(text), 0o600))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
