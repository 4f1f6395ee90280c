package composed

import (
	"slices"
	"sync"
	"sync/atomic"

	"muster/feature/contacts/blocking/reach"
	duties "muster/feature/identity/duties/state"
	groups "muster/feature/identity/groups/state"
	"muster/feature/presence/absence"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// A duty has one input: its most available holder, as a stranger would see her. All watchers get the same presence. No
// ethical wall lies between them and a holder, because a duty is behind the walls of its members.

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

// dutyInput returns the input of a duty; false for any other JID.
func (f *Feature) dutyInput(duty jid.JID) (Input, bool) {
	holders, isDuty := f.duties.get().byDuty[duty]
	if len(holders) == 0 {
		return Input{Kind: Duty, State: Offline, Note: textVacant}, isDuty
	}

	best := holderInput(holders[0], Offline)
	for _, h := range holders {
		if !f.has(h.JID) {
			continue
		}
		rows, account := reach.Visible(f.router, h.JID, jid.JID{})
		state := f.Compose(f.inputsOf(h.JID, rows, account)).State
		if slices.Index(byAvailability, state) < slices.Index(byAvailability, best.State) {
			best = holderInput(h, state)
		}
	}
	return best, true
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
	holders, isDuty := f.duties.get().byDuty[duty]
	if len(holders) == 0 {
		return absence.Notice{Text: textVacant}, isDuty
	}

	in := holderInput(holders[0], Offline)
	return absence.Notice{Text: in.Note, Until: in.Until}, true
}
