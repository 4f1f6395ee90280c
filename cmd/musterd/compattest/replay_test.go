//go:build compat

package compattest

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var record = flag.Bool("record", false, "record the results of the latest release instead of replaying")

const (
	stepTimeout  = 2 * time.Minute
	pollTimeout  = 45 * time.Second
	pollInterval = 300 * time.Millisecond
)

func TestTranscripts(t *testing.T) {
	work, bin := os.Getenv(workVariable), cmp.Or(os.Getenv("MUSTER_BIN"), repository+"/bin")
	origin := os.Getenv(originVariable)
	if work == "" {
		output(t, "bash", "-ec", `fail() { echo "$*" >&2; exit 1; }; . testdata/packages.sh; packages curl jq openssh-client openssl postgresql slapd`)
		origin = strings.TrimSpace(output(t, "testdata/release/build.sh", latestRelease(t).commit))
	}
	if work == "" && *record {
		bin = origin
		recordExamples(t, latestRelease(t))
	}
	bin, err := filepath.Abs(bin)
	must(t, err)

	for _, file := range chapters(t) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			t.Run("new", func(t *testing.T) { testChapter(t, file, bin, "") })
			if !*record {
				t.Run("upgraded", func(t *testing.T) { testChapter(t, file, bin, origin) })
			}
		})
	}
}

// testChapter runs a chapter in a sandbox. If origin is not empty, the programs there create its clusters.
func testChapter(t *testing.T, file, bin, origin string) {
	work := os.Getenv(workVariable)
	if work == "" {
		rerunInSandbox(t, bin, origin)
		return
	}

	prepareSandbox(t, work)
	sh := newShell(t, work+"/run", bin, origin)
	startMocks(t, sh.dir)
	runChapter(t, sh, file)
}

func runChapter(t *testing.T, sh *shell, file string) {
	steps := readChapter(t, file)
	for _, s := range steps {
		var problems []string
		switch {
		case s.prompt == setup:
			if result := sh.run(t, s); !succeeded(result) {
				problems = []string{result}
			}
		case *record:
			problems = recordStep(t, sh, s)
		default:
			problems = replayStep(t, sh, s)
		}
		if problems != nil {
			t.Errorf("%s:%d: %s\n%s\n%s", filepath.Base(file), s.line, s.command, strings.Join(problems, "\n"), sh.uncompared)
			if s.prompt == setup {
				return
			}
		}
	}
	if *record {
		writeChapter(t, file, steps)
	}
}

func recordStep(t *testing.T, sh *shell, s *step) []string {
	result, previous := sh.run(t, s), ""
	for deadline := pollDeadline(t); s.prompt == polled && (result != previous || !succeeded(result) && !s.fails) && time.Now().Before(deadline); {
		time.Sleep(pollInterval)
		previous, result = result, sh.run(t, s)
	}
	s.result = result
	switch {
	case !succeeded(result) && !s.fails:
		return []string{`the step failed, and has no "fails:" line`, result}
	case s.prompt == polled && result != previous:
		return []string{"the result does not settle", previous, result}
	}
	return nil
}

func replayStep(t *testing.T, sh *shell, s *step) []string {
	for deadline := pollDeadline(t); ; time.Sleep(pollInterval) {
		if problems := s.check(sh.run(t, s), sh.upgraded); problems == nil || s.prompt != polled || time.Now().After(deadline) {
			return problems
		}
	}
}

// pollDeadline is short after a failure, because later steps often fail for the same reason.
func pollDeadline(t *testing.T) time.Time {
	if t.Failed() {
		return time.Now().Add(10 * pollInterval)
	}
	return time.Now().Add(pollTimeout)
}

type shell struct {
	dir        string
	env        []string
	upgraded   bool
	uncompared string // the last step's text for humans
}

func newShell(t *testing.T, dir, bin, origin string) *shell {
	root, err := filepath.Abs(repository)
	must(t, err)
	return &shell{dir: dir, upgraded: origin != "", env: []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"), "HOME=" + dir, "REPOSITORY=" + root, "TZ=UTC", "LC_ALL=C.UTF-8",
		originVariable + "=" + origin,
		"GOGC=off", "GOMEMLIMIT=300MiB", // saves a third of each command's CPU time
	}}
}

// printsProse matches a command line that ends with a muster command. Without --json, its output is for humans.
var printsProse = regexp.MustCompile(`\bmuster [^|;]*$`)

// run returns a step's exit code and masked output. The unmasked output of a recorded step stays in the file "last".
func (sh *shell) run(t *testing.T, s *step) string {
	ctx, cancel := context.WithTimeout(t.Context(), stepTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-c", `. "$REPOSITORY/testdata/transcripts/functions.sh"`+"\n"+s.command)
	var stdout, stderr strings.Builder
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = sh.dir, sh.env, &stdout, &stderr, stepTimeout/10
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	out := stdout.String()
	if s.prompt != setup {
		write(t, sh.dir+"/last", out)
	}
	sh.uncompared = stderr.String()
	if printsProse.MatchString(s.command) && !strings.Contains(s.command, "--json") {
		sh.uncompared, out = out+sh.uncompared, ""
	}
	return mask(fmt.Sprintf("exit %d\n%s", cmd.ProcessState.ExitCode(), strings.ReplaceAll(out, sh.dir, "~")), s.volatile)
}

var httpError = regexp.MustCompile(`(?m)^HTTP [45]`)

func succeeded(result string) bool {
	return strings.HasPrefix(result, "exit 0") && !httpError.MatchString(result)
}

// output runs a program in the repository's root.
func output(t *testing.T, program string, args ...string) string {
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = repository, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", cmd, err)
	}
	return string(out)
}
