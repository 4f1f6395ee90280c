// Package freebusy defines calendar free/busy data: the periods in which a user is busy, without subject, location or
// attendees.
//
// Callers: edges/calendar fetches the data, and feature/presence/calendar derives presence from it; neither may import the
// other. Invariants: a Span ends after it begins; everything except Server is pure.
package freebusy

import (
	"context"
	"iter"
	"slices"
	"time"

	"muster/internal/operation"
	"muster/internal/outside"
)

// Status is how busy somebody is.
type Status string

// The statuses, in the words of settings.
const (
	Free      Status = "free"
	Tentative Status = "tentative"
	Busy      Status = "busy"
	Away      Status = "out-of-office"
	Elsewhere Status = "working-elsewhere"
	Unknown   Status = "unknown"
)

// Span is a time with one status, from Start up to End.
type Span struct {
	Start, End time.Time
	Status     Status

	Stated time.Time // of a period that is shown: its end without the delay that spreads the load; zero: not known
}

// Answer is what a server says of one mailbox.
type Answer struct {
	Spans []Span // in any order; they may overlap
	Err   error  // nil, one that matches ErrNobody or ErrRefused, or what is wrong for the moment
}

// reason is why a server has no answer about one mailbox, which lasts.
type reason string

// Error implements error.
func (r reason) Error() string { return string(r) }

// What servers say of single mailboxes.
const (
	ErrNobody  = reason("the server has no such mailbox")
	ErrRefused = reason("the service account may not read this user's free/busy data")
)

// Limits are a server's limits on requests. Both are at least 1.
type Limits struct {
	Batch      int // mailboxes per request
	Concurrent int // requests in flight
}

// Server is what knows calendars. It is safe for concurrent use.
type Server interface {
	// Settings returns what decides who is asked, and as whom, as a text that changes with it; "" if nobody is.
	Settings() string
	// System returns the failure policy under which Read runs.
	System() *outside.System
	// Limits returns how Read may be called.
	Limits() Limits
	// Read returns what is known of mailboxes in that time, an answer for each, in their order. An error is about all of them:
	// its class is outside.Refused if the server rejects this request, which may be because of one mailbox.
	Read(ctx context.Context, mailboxes []string, from, to time.Time) ([]Answer, error)
	// Examine goes the way of a question step by step, to the first that fails; without a mailbox it ends before that.
	Examine(ctx context.Context, mailbox string) []operation.Step
}

// Teller is a Server that may tell by itself whose calendar has changed.
type Teller interface {
	// Told returns how many mailboxes one call of Tell may be about; 0: this server tells nothing.
	Told() int
	// Tell calls changed with mailboxes to read again: with all of which the server will tell, when it begins to, and then at
	// each change. It returns when ctx is over, with nil when the server has ended it as usual, and else with what is wrong, as Read does.
	Tell(ctx context.Context, mailboxes []string, changed func(mailboxes []string)) error
}

// Merge returns the times in which one of the statuses counts, in order and without overlaps; those that touch are one.
func Merge(spans []Span, counts func(Status) bool) []Span {
	var all []Span
	for _, s := range spans {
		if counts(s.Status) && s.End.After(s.Start) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b Span) int { return a.Start.Compare(b.Start) })
	out := all[:0]
	for _, s := range all {
		if last := len(out) - 1; last >= 0 && !s.Start.After(out[last].End) {
			if s.End.After(out[last].End) {
				out[last].End = s.End
			}
			continue
		}
		out = append(out, s)
	}
	return out
}

// Timeline is Merge with two statuses: Away for time out of office, and Busy for the remaining time that counts.
func Timeline(spans []Span, counts func(Status) bool) (out []Span) {
	absences := Merge(spans, func(s Status) bool { return s == Away && counts(s) })
	meeting := func(from, to time.Time) {
		if to.After(from) {
			out = append(out, Span{Start: from, End: to, Status: Busy})
		}
	}
	for _, s := range Merge(spans, counts) {
		for ; len(absences) > 0 && absences[0].Start.Before(s.End); absences = absences[1:] {
			meeting(s.Start, absences[0].Start)
			out, s.Start = append(out, absences[0]), absences[0].End
		}
		meeting(s.Start, s.End)
	}
	return out
}

// Joined yields the spans of a Timeline. Those of one status that follow each other within a gap are one.
func Joined(spans []Span, gap time.Duration) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		for rest := spans; len(rest) > 0; {
			s := rest[0]
			for rest = rest[1:]; len(rest) > 0 && rest[0].Status == s.Status && rest[0].Start.Sub(s.End) <= gap; rest = rest[1:] {
				s.End = rest[0].End
			}
			if !yield(s) {
				return
			}
		}
	}
}

// At returns the span in which a time is, of spans that Merge returned.
func At(spans []Span, t time.Time) (Span, bool) {
	for _, s := range spans {
		if !t.Before(s.Start) && t.Before(s.End) {
			return s, true
		}
	}
	return Span{}, false
}

// SecretName is the name of the calendar server's password among the cluster's secrets.
const SecretName = "calendar.password"
