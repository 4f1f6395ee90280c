// Package simulation plays scripts of user actions, administration and faults on real nodes, and compares what clients
// and administrators see with a model of accounts. docs/simulation.md describes the scripts and the invariants.
//
// Callers: its own tests, which play each script in a new process. It requires the runtime of package overlay, in
// which goroutines switch only when they block, so it has no locks.
package simulation

import (
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing/synctest"
	"time"
)

// Violation is a broken invariant.
type Violation struct {
	Check string // the invariant and the check that found it, such as "loss.archive"
	Text  string
}

// Result is the outcome of a script.
type Result struct {
	Violations []Violation    // the first of each check; a script ends with the step that finds one
	Played     Script         // the script up to that step, without the steps that did not apply
	Skipped    []Step         // the steps that did not apply
	Kinds      map[string]int // committed log entries, by kind
	Counts     map[string]int // how often checks ran and documented exceptions applied
	Digest     string         // of the trace
	Elapsed    time.Duration  // virtual time
}

// epoch is the true time at which every run starts.
var epoch = time.Date(2027, time.March, 1, 9, 0, 0, 0, time.UTC)

// stepPause separates two steps. The verb "after" makes steps overlap.
const stepPause = 60 * time.Millisecond

// stepLimit ends a run in which a step hangs, in virtual time.
const stepLimit = 20 * time.Minute

// world is one run.
type world struct {
	*datacenter
	model
	disruption
	featureState
	result  Result
	trace   *trace
	serial  int
	choices map[string]int // see balance

	main, peer *cluster // peer may be nil
	devices    []*device
	sessions   []*session          // all that accounts have had
	senders    map[string]*session // by status
	scheduled  int                 // steps of the verb "after" that have not ended

	configFile *configFile
	export     *export
	backup     *backup
	repository repository
	uploads    []*upload
	commands   int // operations called so far
	register   register
}

// Play runs a script and passes the result to done, which must end the process: the nodes are still running. Call
// it in a testing/synctest bubble, after nodetest.WithoutDNS and with an empty working directory.
func Play(script Script, unit Unit, traceTo io.Writer, done func(Result)) {
	time.Sleep(time.Until(epoch))
	w := &world{model: newModel(), choices: map[string]int{}, senders: map[string]*session{},
		result: Result{Played: script, Kinds: map[string]int{}, Counts: map[string]int{}}}
	w.result.Played.Steps = nil
	w.trace = newTrace(w, traceTo)
	slog.SetDefault(slog.New(w.trace))
	w.datacenter = newDatacenter(script.Seed, unit, slog.Default())
	go collectGarbage()
	w.install(script)
	for _, step := range script.Steps {
		if w.failed() {
			break
		}
		if w.play(step) || w.failed() {
			w.result.Played.Steps = append(w.result.Played.Steps, step)
			time.Sleep(stepPause)
		}
		w.judgeSightings()
	}
	if !w.failed() {
		w.play(Step{"audit"})
	}
	w.result.Digest, w.result.Elapsed = w.trace.digest(), time.Since(epoch)
	done(w.result)
}

// collectGarbage runs the collector only while no goroutine can run, so that it cannot change their order.
func collectGarbage() {
	for {
		time.Sleep(10 * time.Second)
		synctest.Wait()
		runtime.GC()
	}
}

// play reports whether the step applied.
func (w *world) play(step Step) bool {
	defer time.AfterFunc(stepLimit, func() { panic(fmt.Sprintf("the step %q has not ended after %v", step, stepLimit)) }).Stop()
	w.observe()
	w.notef("step: %s", step)
	applied := verbNamed(step[0]).play(w, step[1:])
	if applied {
		w.count("step " + step[0])
	} else {
		w.notef("skipped: %s", step)
		w.result.Skipped = append(w.result.Skipped, step)
	}
	return applied
}

func (w *world) violate(check, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	w.notef("VIOLATION %s: %s", check, text)
	if !w.result.Broke(check) {
		w.result.Violations = append(w.result.Violations, Violation{check, fmt.Sprintf("at %s: %s", clock(time.Now()), text)})
	}
}

// Broke reports whether a check failed.
func (r Result) Broke(check string) bool {
	return slices.ContainsFunc(r.Violations, func(v Violation) bool { return v.Check == check })
}

func (w *world) failed() bool { return len(w.result.Violations) > 0 }

func (w *world) count(what string) { w.result.Counts[what]++ }

// unique returns a name that no earlier call has returned.
func (w *world) unique(prefix string) string {
	w.serial++
	return fmt.Sprint(prefix, w.serial)
}

// await reports whether done returns true within the timeout.
func await(timeout time.Duration, done func() bool) bool {
	end := time.Now().Add(timeout)
	for pause := time.Millisecond; !done(); pause = min(2*pause, 200*time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
		time.Sleep(pause)
	}
	return true
}

// pick returns a random element, or the zero value if there is none.
func pick[T any](from []T) (chosen T) {
	if len(from) > 0 {
		chosen = from[rand.IntN(len(from))]
	}
	return chosen
}

func filter[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(one T) bool { return !keep(one) })
}

func userJID(name string) string { return name + "@" + imDomain }

func bare(jid string) string {
	jid, _, _ = strings.Cut(jid, "/")
	return jid
}

// input is the JSON input of an operation.
type input = map[string]any
