package composed

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	duties "muster/feature/identity/duties/state"
	groups "muster/feature/identity/groups/state"
	"muster/feature/presence/absence"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// A duty has one input: its most available holder, as the watcher may see her. A stranger's view is published, and
// DutyFor has that of the watchers whom a holder's blocklist or privacy lists treat otherwise.

// Duty is the kind of a duty's input.
const Duty Kind = "duty"

const textVacant = "Nobody is on duty"

// byAvailability lists the states, the most available first.
var byAvailability = []State{Available, Busy, OnThePhone, InAMeeting, Away, OutOfOffice, DoNotDisturb, Offline}

// dutyIndex has the holders of all duties in memory, because every login and every change of presence asks for them.
type dutyIndex struct {
	loading sync.Mutex
	current atomic.Pointer[dutyHolders]
}

type dutyHolders struct {
	byDuty map[jid.JID][]duties.Holder
	heldBy map[jid.JID][]jid.JID
}

func (x *dutyIndex) get() dutyHolders {
	if all := x.current.Load(); all != nil {
		return *all
	}
	return dutyHolders{}
}

// load reads the holders, and returns the duties that have changed.
func (x *dutyIndex) load(r fsm.Reader) (changed []jid.JID) {
	x.loading.Lock()
	defer x.loading.Unlock()

	before, next := x.get(), dutyHolders{map[jid.JID][]duties.Holder{}, map[jid.JID][]jid.JID{}}
	for _, d := range duties.All(r) {
		holders := d.Holders(r)
		next.byDuty[d.JID] = holders
		for _, h := range holders {
			next.heldBy[h.JID] = append(next.heldBy[h.JID], d.JID)
		}
		if had, known := before.byDuty[d.JID]; !known || !slices.Equal(had, holders) {
			changed = append(changed, d.JID)
		}
	}
	for duty := range before.byDuty { // order: each by itself
		if _, exists := next.byDuty[duty]; !exists {
			changed = append(changed, duty)
		}
	}

	x.current.Store(&next)
	return changed
}

func (f *Feature) watchDuties(reg *router.Registry) {
	f.duties.load(f.router.State())
	reload := func() {
		for _, duty := range f.duties.load(f.router.State()) {
			f.absences.Changed(duty)
		}
	}

	reg.OnReload(reload)
	reg.Watch(duties.Duties, func(fsm.Change) { reload() })
	reg.Watch(groups.Groups, func(c fsm.Change) { // a holder was renamed or deleted
		if groups.IsHolders(string(c.Key)) {
			reload()
		}
	})
	reg.Watch(user.Table, func(c fsm.Change) {
		if u, err := jid.Parse(string(c.Key)); err == nil && f.isOnDuty(u) {
			reload()
			f.look(u)
		}
	})
}

func (f *Feature) isOnDuty(u jid.JID) bool { return len(f.duties.get().heldBy[u]) > 0 }

// dutyInput returns the input of a duty for a watcher, who is a stranger if zero; false for any other JID.
func (f *Feature) dutyInput(duty, watcher jid.JID) (Input, bool) {
	best, isDuty := f.offlineInput(duty, watcher)
	for _, h := range f.duties.get().byDuty[duty] {
		if !f.has(h.JID) || !f.router.May(watcher, router.SeeHolder, h.JID) {
			continue
		}
		viewer := watcher
		if watcher.Bare() == h.JID { // an invisible holder must not take the duty for available
			viewer = jid.JID{}
		}
		rows, account := reach.Visible(f.router, h.JID, viewer)
		state := f.Compose(f.inputsOf(h.JID, rows, account)).State
		if slices.Index(byAvailability, state) < slices.Index(byAvailability, best.State) {
			best = holderInput(h, state)
		}
	}
	return best, isDuty
}

// offlineInput is dutyInput while all holders are offline.
func (f *Feature) offlineInput(duty, watcher jid.JID) (Input, bool) {
	holders, isDuty := f.duties.get().byDuty[duty]
	if len(holders) == 0 {
		return Input{Kind: Duty, State: Offline, Note: textVacant}, isDuty
	}

	for _, h := range holders {
		if f.router.May(watcher, router.SeeHolder, h.JID) {
			return holderInput(h, Offline), true
		}
	}
	return holderInput(duties.Holder{Name: duties.Unnamed}, Offline), true
}

// isSelective reports whether a holder of a duty may show watchers different presence. It is false for any other JID.
func (f *Feature) isSelective(duty jid.JID) bool {
	return slices.ContainsFunc(f.duties.get().byDuty[duty], func(h duties.Holder) bool {
		rules := reach.Load(f.router.State(), h.JID)
		return len(rules.Blocked) > 0 || reach.Denies(rules.InForce(0), blocking.PresenceOut) || reach.HasConcealedSession(f.router.PresenceStore().Rows(h.JID))
	})
}

// ownDutyInput returns a duty's input for a watcher, if it differs from a stranger's.
func (f *Feature) ownDutyInput(duty, watcher jid.JID) (_ Input, differs bool) {
	if !f.isSelective(duty) {
		return Input{}, false
	}

	own, _ := f.dutyInput(duty, watcher)
	published, _ := f.dutyInput(duty, jid.JID{})
	return own, own != published
}

// DutyFor implements presence.Duties.
func (f *Feature) DutyFor(duty, watcher jid.JID) ([]presencestore.Row, absence.Notice, bool) {
	in, differs := f.ownDutyInput(duty, watcher)
	if !differs || in.State == Offline {
		return nil, absence.Notice{Text: in.Note, Until: in.Until}, differs
	}

	p := stanza.WithInner(stanza.KindPresence, "", "", duty.WithResource(Resource), jid.JID{}, f.children(composeDuty(&in), absence.Notice{}))
	return []presencestore.Row{{User: duty, Resource: Resource, Priority: priority, Since: time.Now(), Presence: p.AppendTo(nil)}}, absence.Notice{}, true
}

// WatchDuties implements presence.Duties.
func (f *Feature) WatchDuties(fn func(duty jid.JID)) {
	selective := map[jid.JID]bool{} // only work calls the watchers
	f.watchers = append(f.watchers, func(u jid.JID) {
		was, is := selective[u], f.isSelective(u)
		if was || is {
			selective[u] = is
			fn(u)
		}
	})
}

// holderInput repeats the end of the shift in the note, for other vendors' clients. The web chat translates that form.
func holderInput(h duties.Holder, state State) Input {
	note := labels[state] + ": " + h.Name
	if !h.Until.IsZero() {
		note += " (until " + h.Until.Local().Format("2 January 15:04 MST") + ")"
	}
	return Input{Kind: Duty, Name: h.Name, State: state, Note: note, Until: h.Until}
}

func composeDuty(in *Input) Presence {
	now := Presence{State: in.State, Note: in.Note, Until: in.Until, Why: textPresenceOfDuty.Text()}
	if in.State != Offline {
		now.By = in
	}
	return now
}

// OfflineDuty implements absence.Duties.
func (f *Feature) OfflineDuty(duty jid.JID) (absence.Notice, bool) {
	in, isDuty := f.offlineInput(duty, jid.JID{})
	if !isDuty {
		return absence.Notice{}, false
	}
	return absence.Notice{Text: in.Note, Until: in.Until}, true
}
