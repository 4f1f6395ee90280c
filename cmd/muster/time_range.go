package main

import (
	"strings"
	"time"

	"muster/internal/format/timetext"
)

// timeRange reads an operation's --since and --until in a time zone, and records the result.
type timeRange struct {
	zone   *time.Location
	bounds []string
	notUTC bool
}

// resolve returns a bound in the form that the node reads.
func (r *timeRange) resolve(text string, end bool) string {
	if t, ok := timetext.Parse(text, r.zone, end); ok {
		word := "from "
		if end {
			word = "before "
		}
		_, offset := t.In(r.zone).Zone()
		r.bounds, r.notUTC = append(r.bounds, word+timetext.Format(t)), r.notUTC || offset != 0
	}
	return timetext.Resolve(text, r.zone, end)
}

// notice returns a line that states the range, unless the zone is UTC. The REST API and release 1.5.0 read the same
// text in UTC, so they cover other hours.
func (r *timeRange) notice() string {
	if !r.notUTC {
		return ""
	}
	return "Time range: " + strings.Join(r.bounds, " to ") + "\n"
}
