//go:build sim

package simulation

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var (
	fromFlag   = flag.Uint64("from", 1, "the first seed")
	seedsFlag  = flag.Uint64("seeds", 3, "the number of seeds")
	scriptFlag = flag.String("script", "", "play this file instead of those in testdata")
	shrinkFlag = flag.String("shrink", "first", "what to shrink: the first failure, none, or the first failure of a named check")
	triesFlag  = flag.Int("tries", 1, "play each script with this many consecutive seeds")
	outFlag    = flag.String("out", os.TempDir(), "the directory for scripts and traces")
)

func load(t *testing.T, path string) Script {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	s, err := Parse(string(text))
	if err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	if len(s.Steps) == 0 {
		t.Fatalf("%s has no steps", path)
	}
	return s
}

func scriptFiles() []string {
	paths, _ := filepath.Glob("testdata/scripts/*.sim")
	return paths
}

func nameOf(path string) string { return strings.TrimSuffix(filepath.Base(path), ".sim") }

// TestScripts plays the regression tests.
func TestScripts(t *testing.T) {
	paths := scriptFiles()
	if *scriptFlag != "" {
		paths = []string{*scriptFlag}
	}
	for _, path := range paths {
		t.Run(nameOf(path), func(t *testing.T) {
			t.Parallel()
			s := load(t, path)
			o := play(t, s)
			for try := 1; try < *triesFlag && len(o.Violations) == 0; try++ {
				s.Seed++
				o = play(t, s)
			}
			if *scriptFlag != "" {
				fmt.Printf("%d steps in %v, skipped: %q; digest %s; trace in %s\n", len(s.Steps), o.Elapsed.Round(time.Second), o.Skipped, o.Digest, save(t, nameOf(path)+".trace", o.trace))
			}
			switch {
			case len(o.Violations) > 0:
				fail(t, nameOf(path), s, o)
			case len(s.Steps) < unshrunkSteps:
				checkApplied(t, path, o)
			}
		})
	}
}

// unshrunkSteps is the length of a whole seed's script. Which of its incidental steps apply changes with any timing.
const unshrunkSteps = 100

// checkApplied fails a script that passed without ever applying one of its verbs.
func checkApplied(t *testing.T, path string, o outcome) {
	for _, step := range o.Skipped {
		if step[0] != "heal" && o.Counts["step "+step[0]] == 0 {
			t.Errorf("%s: %q was skipped, like every other step with that verb: its user, node or state did not exist", path, step)
		}
	}
}

// TestSeeds plays random scripts.
func TestSeeds(t *testing.T) {
	if *seedsFlag == 0 {
		t.Fatal("the number of seeds must be at least 1")
	}
	total := tally{kinds: map[string]int{}, counts: map[string]int{}}
	var next atomic.Uint64
	t.Run("worker", func(t *testing.T) {
		for range *seedsFlag {
			t.Run("", func(t *testing.T) {
				t.Parallel()
				playSeed(t, *fromFlag+next.Add(1)-1, &total)
			})
		}
	})
	if total.print(); *seedsFlag >= 200 {
		checkKinds(t, total.kinds)
	}
}

func playSeed(t *testing.T, seed uint64, total *tally) {
	s := Generate(seed)
	o := play(t, s)
	total.add(o)

	if len(o.Violations) > 0 {
		fail(t, fmt.Sprint("seed-", seed), s, o)
		return
	}
	fmt.Printf("seed %d: passed (%d steps, %v, %.1f s of CPU, digest %s)\n", seed, len(o.Played.Steps), o.Elapsed.Round(time.Second), o.cpu.Seconds(), o.Digest)
}

func (r Result) comments() (text string) {
	for _, v := range r.Violations {
		text += fmt.Sprintf("# %s %s\n", v.Check, strings.ReplaceAll(v.Text, "\n", "\n# "))
	}
	return text
}

// shrunk is set by the only failure that is shrunk, which takes minutes.
var shrunk atomic.Bool

// fail saves a failing script, under comments that name the broken invariants.
func fail(t *testing.T, name string, s Script, o outcome) {
	t.Fail()
	report := func(name string) string {
		text := o.comments()
		fmt.Printf("FAIL %s: script %s, trace %s\n%s", name, save(t, name+".sim", []byte(text+s.String())), save(t, name+".trace", o.trace), text)
		return s.String()
	}
	report(name)
	broken := *shrinkFlag
	if broken == "first" {
		broken = o.Violations[0].Check
	}
	if !o.Broke(broken) || shrunk.Swap(true) {
		return
	}
	s = Shrink(s, func(candidate Script) (Script, bool) {
		tried := play(t, candidate)
		if tried.Broke(broken) {
			o = tried
			fmt.Printf("%s: %d steps still break %s\n", name, len(candidate.Steps), broken)
		}
		return tried.Played, tried.Broke(broken)
	})
	fmt.Print(report(name + "-short"))
}

func save(t *testing.T, name string, content []byte) string {
	path := filepath.Join(*outFlag, name)
	check(t, os.WriteFile(path, content, 0o644))
	return path
}

type tally struct {
	sync.Mutex
	cpu           time.Duration
	kinds, counts map[string]int
}

func (a *tally) add(o outcome) {
	a.Lock()
	defer a.Unlock()
	a.cpu += o.cpu
	for kind, n := range o.Kinds {
		a.kinds[kind] += n
	}
	for what, n := range o.Counts {
		a.counts[what] += n
	}
}

func (a *tally) print() {
	fmt.Printf("%d seeds, %.1f s of CPU per seed, %d entry kinds\n", *seedsFlag, a.cpu.Seconds()/float64(*seedsFlag), len(a.kinds))
	for _, what := range slices.Sorted(maps.Keys(a.counts)) {
		if !strings.HasPrefix(what, "step ") {
			fmt.Printf("%8d %s\n", a.counts[what], what)
		}
	}
}

// TestRunsRepeat fails if a Go release, a library or the product has added a source of nondeterminism.
func TestRunsRepeat(t *testing.T) {
	s := Generate(*fromFlag)
	if first, second := play(t, s), play(t, s); first.Digest != second.Digest || first.Digest == "" {
		t.Errorf("two runs differ: compare %s and %s", save(t, "first.trace", first.trace), save(t, "second.trace", second.trace))
	}
}
