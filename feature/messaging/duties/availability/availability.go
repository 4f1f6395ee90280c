// Package availability derives the presence of a duty from that of its holders. Composed presence and absences ask it.
//
// A duty has one input: its most available holder, as the watcher may see that holder. A stranger's view is published.
// The watchers whom a holder's blocklist or privacy lists treat otherwise get their own.
package availability

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	duties "muster/feature/messaging/duties/state"
	"muster/feature/presence"
	"muster/feature/presence/absence"
	"muster/feature/presence/composed"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

const textVacant = "Nobody is on duty"

// byAvailability lists the states, the most available first.
var byAvailability = []composed.State{composed.Available, composed.Busy, composed.OnThePhone, composed.InAMeeting,
	composed.Away, composed.OutOfOffice, composed.DoNotDisturb, composed.Offline}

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

// Feature implements composed.Derived and absence.Derived.
type Feature struct {
	router   *router.Router
	composed *composed.Feature
	absences *absence.Feature
	delivery *presence.Feature

	duties    dutyIndex
	selective map[jid.JID]bool // the last result of isSelective; only follow uses it
}

// New returns the feature, and connects it to the given ones.
func New(presences *composed.Feature, absences *absence.Feature, delivery *presence.Feature) *Feature {
	f := &Feature{composed: presences, absences: absences, delivery: delivery, selective: map[jid.JID]bool{}}
	presences.UseDerived(f)
	presences.Watch(f.follow, f.isOnDuty)
	absences.UseDerived(f)
	return f
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	f.duties.load(f.router.State())
	reload := func() {
		for _, duty := range f.duties.load(f.router.State()) {
			f.absences.Changed(duty)
		}
	}

	reg.OnReload(reload)
	reg.Watch(duties.Duties, func(fsm.Change) { reload() })
	reg.Watch(groups.Groups, func(c fsm.Change) { // a holder was renamed or deleted
		if groups.IsHolders(groups.Groups.KeyOf(c)) {
			reload()
		}
	})
	reg.Watch(user.Table, func(c fsm.Change) {
		if u, err := jid.Parse(user.Table.KeyOf(c)); err == nil && f.isOnDuty(u) {
			reload()
			f.composed.Changed(u)
		}
	})
	return nil
}

// follow passes a change of a holder's presence on to the duties, and one of a duty's to the watchers with their own view.
// Composed presence calls it for one user at a time.
func (f *Feature) follow(u jid.JID) {
	for _, duty := range f.duties.get().heldBy[u] {
		f.composed.Changed(duty)
	}

	was, is := f.selective[u], f.isSelective(u)
	if was || is {
		f.selective[u] = is
		f.delivery.DerivedChanged(u)
	}
}

// Accounts implements composed.Derived.
func (f *Feature) Accounts() iter.Seq[jid.JID] { return maps.Keys(f.duties.get().byDuty) }

// Input implements composed.Derived.
func (f *Feature) Input(duty jid.JID) (composed.Input, bool) { return f.dutyInput(duty, jid.JID{}) }

func (f *Feature) isOnDuty(u jid.JID) bool { return len(f.duties.get().heldBy[u]) > 0 }

// dutyInput returns the input of a duty for a watcher, who is a stranger if zero; false for any other JID.
func (f *Feature) dutyInput(duty, watcher jid.JID) (composed.Input, bool) {
	best, isDuty := f.offlineInput(duty, watcher)
	for _, h := range f.duties.get().byDuty[duty] {
		if !f.router.May(watcher, router.SeeHolder, h.JID) {
			continue
		}
		viewer := watcher
		if watcher.Bare() == h.JID { // an invisible holder must not take the duty for available
			viewer = jid.JID{}
		}
		state, hasPresence := f.composed.StateFor(h.JID, viewer)
		if hasPresence && slices.Index(byAvailability, state) < slices.Index(byAvailability, best.State) {
			best = holderInput(h, state)
		}
	}
	return best, isDuty
}

// offlineInput is dutyInput while all holders are offline.
func (f *Feature) offlineInput(duty, watcher jid.JID) (composed.Input, bool) {
	holders, isDuty := f.duties.get().byDuty[duty]
	if len(holders) == 0 {
		return composed.Input{Kind: composed.Duty, State: composed.Offline, Note: textVacant}, isDuty
	}

	for _, h := range holders {
		if f.router.May(watcher, router.SeeHolder, h.JID) {
			return holderInput(h, composed.Offline), true
		}
	}
	return holderInput(duties.Holder{Name: duties.Unnamed}, composed.Offline), true
}

// isSelective reports whether a holder of a duty may show watchers different presence. It is false for any other JID.
func (f *Feature) isSelective(duty jid.JID) bool {
	return slices.ContainsFunc(f.duties.get().byDuty[duty], func(h duties.Holder) bool {
		rules := reach.Load(f.router.State(), h.JID)
		return len(rules.Blocked) > 0 || reach.Denies(rules.InForce(0), blocking.PresenceOut) || reach.HasConcealedSession(f.router.PresenceStore().Rows(h.JID))
	})
}

// InputFor implements composed.Derived.
func (f *Feature) InputFor(duty, watcher jid.JID) (_ composed.Input, differs bool) {
	if !f.isSelective(duty) {
		return composed.Input{}, false
	}

	own, _ := f.dutyInput(duty, watcher)
	published, _ := f.Input(duty)
	return own, own != published
}

// holderInput repeats the end of the shift in the note, for other vendors' clients. The web chat translates that form.
func holderInput(h duties.Holder, state composed.State) composed.Input {
	note := composed.Label(state) + ": " + h.Name
	if !h.Until.IsZero() {
		note += " (until " + h.Until.Local().Format("2 January 15:04 MST") + ")"
	}
	return composed.Input{Kind: composed.Duty, Name: h.Name, State: state, Note: note, Until: h.Until}
}

// Notice implements absence.Derived.
func (f *Feature) Notice(duty jid.JID) (absence.Notice, bool) {
	in, isDuty := f.offlineInput(duty, jid.JID{})
	if !isDuty {
		return absence.Notice{}, false
	}
	return absence.Notice{Text: in.Note, Until: in.Until}, true
}
