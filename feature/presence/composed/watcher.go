package composed

import (
	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/sip/pidf"
	"muster/router"
)

// Composed presence as one watcher may see it, under walls, privacy lists and invisibility.

// Shows reports whether a watcher may see all of a user's presence now.
func (f *Feature) Shows(u, watcher jid.JID) bool { return f.router.May(watcher, router.SeePresence, u) }

// Authorized reports whether a watcher may hold a subscription to a user: see reach.Authorized.
func (f *Feature) Authorized(u, watcher jid.JID) bool {
	if f.OnPeer(u) {
		return f.peers.View(u, watcher.Bare()).Authorized
	}
	return reach.Authorized(f.router, u, watcher)
}

// Ignores reports whether a watcher's own blocklist or default privacy list keeps out a user's presence, or a wall does.
func (f *Feature) Ignores(watcher, u jid.JID) bool {
	rules := reach.Load(f.router.State(), watcher)
	return rules.Check(f.router, 0, u, blocking.PresenceIn) != router.NoBarrier
}

// Concealed returns the document for a watcher who may not see all of a user's presence; nil for any other watcher.
// A zero watcher is a stranger.
func (f *Feature) Concealed(u, watcher jid.JID) *pidf.Document {
	if f.OnPeer(u) {
		return f.PeerView(u, watcher).Document
	}
	rows, account := reach.Visible(f.router, u, watcher)
	if in, differs := f.derived.InputFor(u, watcher); account && differs {
		return f.document(u, []Input{in})
	}
	if account {
		return nil
	}
	return f.document(u, f.inputsOf(u, rows, false))
}

// ChildrenFor returns the child elements of a user's XMPP presence as a watcher may see it, and whether it is available.
func (f *Feature) ChildrenFor(u, watcher jid.JID) (inner []byte, available, authorized bool) {
	view := f.ViewOf
	if f.OnPeer(u) {
		view = f.PeerView
	}
	v := view(u, watcher)
	switch {
	case !v.Authorized:
		return nil, false, false
	case StateShown(v.Document) == Offline:
		return v.Absence.Children(), false, true
	}
	return f.children(presenceIn(v.Document), v.Absence), true, true
}

// presenceIn returns the composed presence of a document from Document or Concealed.
func presenceIn(d *pidf.Document) Presence {
	return Presence{State: StateShown(d), Note: d.Note, Until: d.Until}
}

func (f *Feature) rulesChanged(c fsm.Change) {
	if u, err := blocking.Owner(c); err == nil {
		f.lookIfWatched(u)
	}
}

func (f *Feature) lookIfWatched(u jid.JID) {
	if f.router.Soft().Online(u) || f.isWanted(u) || len(f.readers.of(u)) > 0 {
		f.look(u)
	}
}

// wallsChanged looks at the users on either side of the walls that have changed.
func (f *Feature) wallsChanged(change router.WallChange) {
	for domain := range change.Domains { // order: any one decides
		if f.router.IsLocalDomain(domain) {
			f.lookAtWatched()
			return
		}
	}

	go f.router.Guard("composed", func() {
		for u := range change.Members { // order: each by itself
			if !f.stopped.Load() && user.Exists(f.router.State(), u.String()) {
				f.lookIfWatched(u)
			}
		}
	})
}

// lookAtWatched follows a change that may affect any pair of users.
func (f *Feature) lookAtWatched() {
	go f.router.Guard("composed", func() {
		user.ScanWithDuties(f.router.State(), "", "", func(one user.User) bool {
			if u, err := jid.Parse(one.Name); err == nil {
				f.lookIfWatched(u)
			}
			return !f.stopped.Load()
		})
	})
}
