package composed

import (
	"context"
	"slices"
	"strings"

	"muster/feature/presence/absence"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/sip/pidf"
	"muster/router"
	"muster/router/presencestore"
)

// A user's own cluster composes the presence and decides what each watcher sees. Other clusters only pass it on.

// View is what one watcher may see of a user.
type View struct {
	Authorized bool           `json:"authorized"`         // the watcher may hold a subscription
	Document   *pidf.Document `json:"document,omitempty"` // nil: offline
	Absence    absence.Notice `json:"absence,omitzero"`
}

// Peers has the presence of users on peer clusters.
type Peers interface {
	// View answers from memory, and starts to follow the user. Changed reports each change.
	View(user, watcher jid.JID) View
	// Await waits a limited time until the views of users are known.
	Await(ctx context.Context, watcher jid.JID, users []jid.JID)
}

// UsePeers connects the feature to peer clusters. Call it before the router starts.
func (f *Feature) UsePeers(p Peers) { f.peers = p }

// OnPeer reports whether a JID is a user of a peer cluster.
func (f *Feature) OnPeer(u jid.JID) bool {
	return f.peers != nil && f.router.IsPeer(u) && f.router.IsMeshUser(u)
}

// ViewOf returns what a watcher may see of a local user. A zero watcher is a stranger.
func (f *Feature) ViewOf(u, watcher jid.JID) View {
	if account, _ := user.Get(f.router.State(), u.String()); !account.Presence {
		return View{}
	}

	v := View{Authorized: !watcher.IsZero() && f.Authorized(u, watcher), Document: f.Concealed(u, watcher)}
	if v.Document == nil {
		inputs := f.Inputs(u)
		v.Document, v.Absence = f.document(u, inputs), f.noticeWith(u, f.Compose(inputs))
	} else if v.Authorized && StateShown(v.Document) == Offline && f.router.May(watcher, router.SeeAbsence, u) {
		v.Absence = f.absences.Of(u)
		if _, own, differs := f.DerivedFor(u, watcher); differs {
			v.Absence = own
		}
	}
	return v
}

// PeerView returns what a watcher may see of a peer's user, under this cluster's walls too. The document is never nil.
func (f *Feature) PeerView(u, watcher jid.JID) View {
	v := f.peers.View(u, watcher.Bare())
	if v.Document == nil || !f.router.May(u, router.Route, watcher) {
		v.Document, v.Absence = f.document(u, nil), absence.Notice{}
		return v
	}
	own := *v.Document // callers set the entity
	v.Document = &own
	return v
}

// Await waits a limited time for the presence of those users who are on peer clusters.
func (f *Feature) Await(ctx context.Context, watcher jid.JID, users ...jid.JID) {
	if far := slices.DeleteFunc(slices.Clone(users), func(u jid.JID) bool { return !f.OnPeer(u) }); len(far) > 0 {
		f.peers.Await(ctx, watcher.Bare(), far)
	}
}

// Watched reports whether a user has SIP subscriptions, or API clients that follow it by name.
func (f *Feature) Watched(u jid.JID) bool {
	return f.readers.names(u) || f.isWanted(u) || slices.ContainsFunc(f.router.Soft().Heads(u), isSubscription)
}

func isSubscription(row presencestore.Row) bool {
	return strings.HasPrefix(row.Resource, "watch/") // edges/sip writes these rows
}
