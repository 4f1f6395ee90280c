package composed

import (
	"iter"
	"time"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/presence/absence"
	"muster/internal/jid"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Duty is the kind of a derived account's input.
const Duty Kind = "duty"

// Derived has the accounts whose only input derives from the presence of other users, as a duty's does. It calls
// Feature.Changed when an input may have changed.
type Derived interface {
	Accounts() iter.Seq[jid.JID]
	// Input returns the published input of an account; false if it is not derived.
	Input(account jid.JID) (Input, bool)
	// InputFor returns an account's input for a watcher, if it differs from the published one.
	InputFor(account, watcher jid.JID) (_ Input, differs bool)
}

// UseDerived connects the feature to the derived accounts. Call it before the router starts.
func (f *Feature) UseDerived(d Derived) { f.derived = d }

// StateFor returns a user's state as a watcher may see it; false if the user has no presence. A zero watcher is a stranger.
func (f *Feature) StateFor(u, watcher jid.JID) (State, bool) {
	if !f.has(u) {
		return Offline, false
	}

	rows, account := reach.Visible(f.router, u, watcher)
	return f.Compose(f.inputsOf(u, rows, account)).State, true
}

// Label returns a state's name for users.
func Label(s State) string { return labels[s] }

// DerivedFor implements presence.Derived.
func (f *Feature) DerivedFor(account, watcher jid.JID) ([]presencestore.Row, absence.Notice, bool) {
	in, differs := f.derived.InputFor(account, watcher)
	if !differs || in.State == Offline {
		return nil, absence.Notice{Text: in.Note, Until: in.Until}, differs
	}

	p := stanza.WithInner(stanza.KindPresence, "", "", account.WithResource(Resource), jid.JID{}, f.children(composeDerived(&in), absence.Notice{}))
	return []presencestore.Row{{User: account, Resource: Resource, Priority: priority, Since: time.Now(), Presence: p.AppendTo(nil)}}, absence.Notice{}, true
}

func composeDerived(in *Input) Presence {
	now := Presence{State: in.State, Note: in.Note, Until: in.Until, Why: textPresenceOfDuty.Text()}
	if in.State != Offline {
		now.By = in
	}
	return now
}
