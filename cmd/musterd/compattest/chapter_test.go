//go:build compat

package compattest

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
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

// A step is one shell command of a chapter, with the result that each release gave.
type step struct {
	line            int
	source          []string // the step's lines without its results
	prompt, command string
	since           string // the first release that runs the step
	volatile        []string
	fails           bool
	accepted        []acceptance
	results         map[string]string // by release
}

// An acceptance allows the values at and below a path to differ from those that a release gave.
type acceptance struct {
	release, path string
	reworded      bool // the value is a sentence for humans, and only its wording may differ
}

type release struct{ name, commit string }

// releases returns the rows of docs/releases.md from 1.5.0 on, oldest first.
func releases(t *testing.T) (all []release) {
	rows := regexp.MustCompile(`(?m)^\| \d+ \| (\w+) \| ([\d.]+) \|`)
	for _, row := range rows.FindAllStringSubmatch(read(t, repository+"/docs/releases.md"), -1) {
		if row[2] == "1.5.0" || all != nil {
			all = append(all, release{row[2], row[1]})
		}
	}
	if all == nil {
		t.Fatal("docs/releases.md does not list 1.5.0")
	}
	return all
}

// releaseIndex returns a release's position in all.
func releaseIndex(t *testing.T, all []release, name string) int {
	i := slices.IndexFunc(all, func(r release) bool { return r.name == name })
	if i < 0 {
		t.Fatalf("docs/releases.md does not list release %s", name)
	}
	return i
}

func chapters(t *testing.T) []string {
	files, err := filepath.Glob(transcripts + "/chapters/*.txt")
	if len(files) == 0 {
		t.Fatal("no chapters:", err)
	}
	return files
}

func readChapter(t *testing.T, file string) (steps []*step) {
	all := releases(t)
	since := all[0].name
	var s *step
	var before, recorded []string
	for i, line := range lines(read(t, file)) {
		word, rest, _ := strings.Cut(strings.TrimLeft(line, " "), " ")
		head, tail, _ := strings.Cut(rest, ": ")
		names := strings.Fields(head)
		switch {
		case word == "" || word == "#":
			before = append(before, line)
			continue
		case word == "since" && releaseIndex(t, all, rest) > releaseIndex(t, all, since):
			before, since = append(before, line), rest
			continue
		case word == setup || word == once || word == polled:
			s = &step{line: i + 1, source: before, prompt: word, command: rest, since: since, results: map[string]string{}}
			steps, before, recorded = append(steps, s), nil, nil
		case s == nil:
			t.Fatalf("%s:%d: expected a step", file, i+1)
		case word == "=":
			recorded = names
			for _, name := range recorded {
				releaseIndex(t, all, name)
				s.results[name] = tail
			}
			continue
		case word == "|" && recorded != nil:
			for _, name := range recorded {
				s.results[name] += "\n" + rest
			}
			continue
		case word == "volatile":
			s.volatile = append(s.volatile, names...)
		case word == "fails:" && rest != "":
			s.fails = true
		case len(names) > 1 && (word == "corrected" && tail != "" ||
			names[0] != all[len(all)-1].name && word == "superseded" && tail != "" || word == "reworded"):
			for _, path := range names[1:] {
				s.accepted = append(s.accepted, acceptance{names[0], path, word == "reworded"})
			}
		default:
			t.Fatalf("%s:%d: invalid line %q", file, i+1, line)
		}
		s.source = append(s.source, line)
	}
	return steps
}

// writeChapter stores a result once for all consecutive releases that gave it.
func writeChapter(t *testing.T, file string, steps []*step) {
	var b strings.Builder
	all := releases(t)
	for _, s := range steps {
		fmt.Fprintln(&b, strings.Join(s.source, "\n"))
		var names []string
		for i, r := range all {
			result, ok := s.results[r.name]
			if !ok {
				continue
			}
			if names = append(names, r.name); i+1 == len(all) || s.results[all[i+1].name] != result {
				fmt.Fprintf(&b, "  = %s: %s\n", strings.Join(names, " "), strings.ReplaceAll(result, "\n", "\n  | "))
				names = nil
			}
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
