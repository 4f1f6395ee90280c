// Package overlay is the simulation's interface to its edited Go runtime. With the edits in ./generate, a run in a
// testing/synctest bubble repeats exactly, and each simulated machine has its own wall clock.
//
// Callers: package simulation. Only its test binary is built with the overlay (.ci/sim).
package overlay

import "time"

// The edited runtime initializes these variables.
var (
	swapClock func(clock uintptr) (previous uintptr)
	offsets   *[1 << 10]time.Duration
	delays    *[1 << 10]time.Duration
)

// Environment holds the variables without which a run does not repeat.
var Environment = []string{"GOMAXPROCS=1", "GOGC=off", "GODEBUG=memprofilerate=0,asyncpreemptoff=1", "TZ=UTC"}

// Active reports whether this binary has the edited runtime.
func Active() bool { return swapClock != nil }

// Clock numbers a wall clock. Clock 0 shows the true time.
type Clock uintptr

// Current returns the calling goroutine's clock.
func Current() Clock {
	c := swapClock(0)
	swapClock(c)
	return Clock(c)
}

// Run calls fn with time.Now on this clock. The goroutines and timers that fn starts inherit it.
func (c Clock) Run(fn func()) {
	defer swapClock(swapClock(uintptr(c)))
	fn()
}

// Set makes the clock wrong by offset. Monotonic time does not change.
func (c Clock) Set(offset time.Duration) { offsets[c] = offset }

// Delay makes the timers that are set on this clock fire late, by a random time up to most.
func (c Clock) Delay(most time.Duration) { delays[c] = most }
