// Package absence decides what contacts are told about a user who is away: the absence that the user or the help desk has
// set, else the calendar's out-of-office period, else the web chat's status message. Packages presence and composed
// deliver it, and decide who may see it.
//
// Invariants: an absence ends without a log entry; a deputy's JID is not shown once it has another holder, or across
// an ethical wall; nothing replies automatically.
//
// Scenario tests are in cmd/internal/scenarios/absence_test.go.
package absence

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/presence/choices"
	"muster/feature/presence/endtime"
	records "muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Notice is what is said about an absent user. The zero Notice says nothing. Peer clusters receive it as JSON.
type Notice struct {
	Text     string    `json:"text"`
	Until    time.Time `json:"until,omitzero"`
	Deputy   string    `json:"deputy,omitempty"`   // bare JID
	Declared bool      `json:"declared,omitempty"` // it was set as an absence
}

// Children returns the notice as child elements of a presence. The status has all of it, for other vendors' clients.
func (n Notice) Children() []byte {
	if n.Text == "" {
		return nil
	}

	b := stanza.NewBuilder("").TextElement("status", "", n.status()).Raw(endtime.Element(n.Until))
	if n.Declared {
		b.Open("absence", endtime.Namespace, "deputy", n.Deputy, "back", n.day(time.DateOnly)).Text(n.Text)
	}
	return b.Bytes()
}

// day formats the day of the return, which is the same in all time zones; "" unless the notice ends at its author's midnight.
func (n Notice) day(layout string) string {
	if hour, minute, _ := n.Until.Clock(); n.Until.IsZero() || hour != 0 || minute != 0 {
		return ""
	}
	return n.Until.Format(layout)
}

func (n Notice) status() string {
	var details []string
	if day := n.day("2 January 2006"); day != "" {
		details = append(details, "until "+day)
	} else if !n.Until.IsZero() {
		details = append(details, "until "+n.Until.Format("2 January 2006 15:04 -07:00"))
	}
	if n.Deputy != "" {
		details = append(details, "deputy: "+n.Deputy)
	}

	if !n.Declared || len(details) == 0 {
		return n.Text
	}
	return n.Text + " (" + strings.Join(details, ", ") + ")"
}

// Calendar knows out-of-office periods. It calls Feature.Changed when one begins or ends.
type Calendar interface {
	// OutOfOffice returns the notice of a user's current period, or the zero one.
	OutOfOffice(u jid.JID) Notice
}

// Derived has the accounts whose presence derives from that of other users, as a duty's does. It calls Feature.Changed
// when a notice may have changed.
type Derived interface {
	// Notice returns an account's notice while those users are offline; false if the account is not derived.
	Notice(account jid.JID) (Notice, bool)
}

// Feature follows absences.
type Feature struct {
	router   *router.Router
	choices  choices.Store
	calendar Calendar
	derived  Derived
	watchers []func(jid.JID)

	mu      sync.RWMutex
	cached  map[jid.JID]*stored // nil value: the user has no items. A login reads it for every contact
	stopped bool
}

// stored is a user's items, and the timer for their next end.
type stored struct {
	absence choices.Absence
	status  choices.Message
	timer   *time.Timer
}

// New returns the feature.
func New(store choices.Store) *Feature {
	return &Feature{choices: store, cached: map[jid.JID]*stored{}}
}

// UseCalendar connects the feature to calendars. Call it before the router starts.
func (f *Feature) UseCalendar(c Calendar) { f.calendar = c }

// UseDerived connects the feature to the derived accounts. Call it before the router starts.
func (f *Feature) UseDerived(d Derived) { f.derived = d }

// Watch registers fn to be told, on every node, of users whose notice may have changed. fn must not block. Call Watch
// before the router starts.
func (f *Feature) Watch(fn func(user jid.JID)) { f.watchers = append(f.watchers, fn) }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	f.choices.Watch(reg, f.reread)

	reg.OnReload(func() {
		for _, u := range f.forgetAll(false) {
			f.reread(u)
		}
	})
	reg.OnWalls(func(router.WallChange) { f.router.Background(f.wallsChanged) })
	reg.OnStop(func(context.Context) { f.forgetAll(true) })
	return nil
}

// Of returns what contacts are told while a local user is offline.
func (f *Feature) Of(u jid.JID) Notice {
	if notice, derived := f.derived.Notice(u); derived {
		return notice
	}
	if declared := f.Declared(u); declared.Text != "" {
		return declared
	}
	if period := f.calendar.OutOfOffice(u); period.Text != "" {
		return period
	}

	s := f.load(u)
	if s == nil || s.status.Text == "" || !s.status.Lasts(time.Now()) {
		return Notice{}
	}
	if !f.router.Live().Bool(endtime.Published) {
		return Notice{Text: s.status.Text}
	}
	return Notice{Text: s.status.Text, Until: s.status.Until}
}

// Declared returns the absence that is set for a local user. It also applies while the user is online.
func (f *Feature) Declared(u jid.JID) Notice {
	s := f.load(u)
	if s == nil || s.absence.Text == "" || !s.absence.Lasts(time.Now()) {
		return Notice{}
	}

	notice := Notice{Text: s.absence.Text, Until: s.absence.Until, Deputy: f.deputy(s.absence), Declared: true}
	if f.mayCrossWall(u, notice.Deputy) {
		notice.Deputy = ""
	}
	return notice
}

// mayCrossWall reports whether a user can have watchers whom an ethical wall separates from the deputy. All watchers get
// the same presence, so it then names the deputy to none.
func (f *Feature) mayCrossWall(u jid.JID, deputy string) bool {
	walls := f.router.Walls()
	other, err := jid.Parse(deputy)
	return err == nil && walls != nil && walls.Covers(other) && walls.Sides(other) != walls.Sides(u)
}

// wallsChanged repeats the notices that have a deputy.
func (f *Feature) wallsChanged() {
	for _, u := range f.Absent() {
		if s := f.load(u); s != nil && !s.absence.Deputy.IsZero() {
			f.Changed(u)
		}
	}
}

// deputy returns the present JID of the user who was named; "" if that user is deleted.
func (f *Feature) deputy(a choices.Absence) string {
	if a.Deputy.IsZero() {
		return ""
	}

	deputy, err := jid.Parse(records.PresentName(f.router.State(), a.Deputy.String(), a.Published))
	if account, local := user.Get(f.router.State(), deputy.String()); err != nil || local && !account.ExistedAt(a.Published) || !f.router.IsMeshUser(deputy) {
		return ""
	}
	return deputy.String()
}

// ChangedSince reports whether an absence or a status message of a user was set, cleared or ended after a time.
// A derived account's notice may always have changed.
func (f *Feature) ChangedSince(u jid.JID, since time.Time) bool {
	if _, derived := f.derived.Notice(u); derived {
		return true
	}

	s, now := f.load(u), time.Now()
	changed := func(m choices.Message) bool { return m.Published.After(since) || m.Until.After(since) && !m.Lasts(now) }
	return s != nil && (changed(s.absence.Message) || changed(s.status))
}

// Absent returns the users with a declared absence about whom this node has been asked.
func (f *Feature) Absent() (all []jid.JID) {
	f.mu.RLock()
	defer f.mu.RUnlock()
	for u, s := range f.cached { // order: each by itself
		if s != nil && s.absence.Text != "" {
			all = append(all, u)
		}
	}
	return all
}

// Changed tells the watchers that a user's notice may have changed.
func (f *Feature) Changed(u jid.JID) {
	for _, fn := range f.watchers {
		fn(u)
	}
}

// load returns a user's items, or nil. From then on, their ends are reported.
func (f *Feature) load(u jid.JID) *stored {
	f.mu.RLock()
	s, ok := f.cached[u]
	f.mu.RUnlock()
	if ok {
		return s
	}

	f.mu.Lock() // held while reading, so that reread cannot come between the read and the cache
	defer f.mu.Unlock()
	if s, ok = f.cached[u]; ok || f.stopped || !f.router.IsUser(u) {
		return s
	}

	absence, status := f.choices.AbsenceOf(f.router.State(), u), f.choices.StatusOf(f.router.State(), u)
	if !absence.Published.IsZero() || !status.Published.IsZero() {
		s = &stored{absence: absence, status: status.Message}
		s.watchEnds(func() { f.router.Background(func() { f.reread(u) }) })
	}
	f.cached[u] = s
	return s
}

func (s *stored) watchEnds(ended func()) {
	now := time.Now()
	coming := slices.DeleteFunc([]time.Time{s.absence.Until, s.status.Until}, func(end time.Time) bool { return !end.After(now) })
	if len(coming) > 0 {
		s.timer = time.AfterFunc(slices.MinFunc(coming, time.Time.Compare).Sub(now), ended)
	}
}

func (s *stored) stop() {
	if s != nil && s.timer != nil {
		s.timer.Stop()
	}
}

func (f *Feature) reread(u jid.JID) {
	f.refresh(u)
	f.Changed(u)
}

func (f *Feature) refresh(u jid.JID) {
	f.mu.Lock()
	f.cached[u].stop()
	delete(f.cached, u)
	f.mu.Unlock()

	f.load(u)
}

// forgetAll empties the cache, and returns the users who had items.
func (f *Feature) forgetAll(stop bool) []jid.JID {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := f.cached
	f.cached, f.stopped = map[jid.JID]*stored{}, f.stopped || stop

	maps.DeleteFunc(all, func(_ jid.JID, s *stored) bool {
		s.stop()
		return s == nil
	})
	return slices.Collect(maps.Keys(all))
}
