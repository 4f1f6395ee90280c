// Package calendar derives "in a meeting" and "out of office" from users' calendars. edges/calendar queries the calendar server,
// and feature/presence/composed merges the result with other presence sources.
//
// One node polls, and another takes over if it fails. The node reads mailboxes in rotating batches and caches the busy
// periods of the next hours, so meetings start and end on time regardless of when the server responds.
//
// Invariants: meeting details are never requested; an error for one mailbox does not affect others; the server's
// requests to back off are honored; stale data is ignored; messaging never waits for calendar work.
//
// Scenario tests are in feature/presence/calendar/testdata and cmd/internal/scenarios/calendar_test.go.
package calendar

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/presence/calendar/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/freebusy"
	"muster/internal/operation"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

// SecretName is where the sealed password stands among the cluster's secrets.
const SecretName = freebusy.SecretName

var (
	setInterval = config.Duration("calendar.interval", 5*time.Minute, 10*time.Second, 24*time.Hour, config.Cluster,
		"Interval at which each user's calendar is polled for new or changed meetings.")
	setKeep = config.Duration("calendar.keep", 4*time.Hour, time.Minute, 24*time.Hour, config.Cluster,
		"Time for which cached calendar data stays valid while the calendar server is unavailable.")
	setSpread = config.Duration("calendar.spread", 10*time.Second, 0, time.Minute, config.Cluster,
		"Maximum per-user delay of meeting presence changes, which spreads the load when many meetings start together. 0: no delay.")
	setMeans = config.String("calendar.meeting", "busy out-of-office", checkMeans, config.Cluster,
		"Free/busy states that affect presence: any of busy, tentative and working-elsewhere (shown as in a meeting) and out-of-office.").List(config.Spaces)
	setMailbox = config.String("calendar.mailbox", "", checkMailbox, config.Cluster,
		"Template for the email address of the mailbox that holds a user's calendar. {user} and {domain} are taken from the JID: {user}@corp.example.com. Empty: the user's email address, or else the JID.")
)

// checkMeans says what is wrong with a list of entries.
func checkMeans(text string) error {
	for word := range strings.FieldsSeq(text) {
		if !slices.Contains(meanings, freebusy.Status(word)) {
			return errMeans
		}
	}
	return nil
}

var meanings = []freebusy.Status{freebusy.Busy, freebusy.Away, freebusy.Tentative, freebusy.Elsewhere}

func checkMailbox(text string) error {
	if text != "" && (!strings.Contains(text, "{user}") || !state.ValidMailbox(strings.NewReplacer("{user}", "u", "{domain}", "example.com").Replace(text))) {
		return errMailbox
	}
	return nil
}

// Presence shows that a user is in a meeting (freebusy.Busy) or out of office (freebusy.Away).
type Presence interface {
	// Meet sets a user's current calendar period; the zero one clears it.
	Meet(ctx context.Context, u jid.JID, period freebusy.Span) error
	// Meeting returns that period while it lasts, or else the zero one.
	Meeting(u jid.JID) freebusy.Span
}

// Feature follows calendars.
type Feature struct {
	router   *router.Router
	presence Presence
	vault    router.Secrets
	server   freebusy.Server // nil: this node knows no calendars

	wake   jobs.Signal // settings or people changed
	secret atomic.Bool // a password was set, perhaps the same one for an account that was locked

	mu    sync.Mutex
	watch *watch // while this node reads
}

var (
	_ router.Stateful    = (*Feature)(nil)
	_ health.Reporter    = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
)

// New returns the feature.
func New(p Presence) *Feature { return &Feature{presence: p, wake: jobs.NewSignal()} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// UseCalendars gives the feature the server that knows calendars, before the router starts.
func (f *Feature) UseCalendars(s freebusy.Server) { f.server = s }

// CalendarPassword returns what muster secret set calendar set; "" for nothing.
func (f *Feature) CalendarPassword() (string, error) {
	return f.vault.Open(SecretName)
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.vault = reg.Env().Secrets
	f.router = reg.Router()
	reg.Schedule(router.Job{Name: "calendar", Run: f.follow, Wake: f.wake, Tables: []fsm.AnyTable{user.Table, state.Table, config.SettingTable}, OwnAlarm: true})
	reg.OnCallNode(askWatch, f.answerWatch)
	reg.Watch(cluster.SecretTable, func(c fsm.Change) {
		if cluster.SecretTable.KeyOf(c) == SecretName {
			f.secret.Store(true)
			f.wake.Send()
		}
	})
	return nil
}

// mailbox returns the address of a user's mailbox; "" if the calendar is not to be looked at.
func (f *Feature) mailbox(u user.User) string { return f.mailboxWith(f.router.Live(), u) }

func (f *Feature) mailboxWith(live *config.Live, u user.User) string {
	p := state.Of(f.router.State(), u.Name)
	who, err := jid.Parse(u.Name)
	if err != nil || p.Off || !u.Presence {
		return ""
	}
	pattern := live.String(setMailbox)
	switch {
	case p.Mailbox != "":
		return p.Mailbox
	case pattern == "" && u.LoginEmail() != "":
		return u.LoginEmail()
	}
	return mailboxOf(cmp.Or(pattern, "{user}@{domain}"), who)
}

// mailboxOf fills in a mailbox template. A user name that is an email address itself (XEP-0106) is its own mailbox.
func mailboxOf(pattern string, who jid.JID) string {
	name := jid.Unescape(who.Local)
	if state.ValidMailbox(name) {
		return name
	}
	return strings.NewReplacer("{user}", name, "{domain}", who.Domain).Replace(pattern)
}
