// Package following lets a user add a visible user group to the roster, where it stays current (docs/xmpp.md).
//
// Callers: the roster and presence features add ContactsOf to what they send.
//
// Invariants: following changes nobody else's roster; it gives a member's presence only while presence.auto_approve
// would; it shows no member whom the user's search hides.
//
// Scenario tests are in cmd/internal/scenarios/departments_test.go.
package following

import (
	"context"
	"slices"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/following/state"
	"muster/feature/contacts/visible"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Feature serves the requests to follow a group.
type Feature struct {
	r       *router.Router
	visible *visible.Groups
}

// New returns the feature.
func New(groups *visible.Groups) *Feature { return &Feature{visible: groups} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	reg.HandleIQ(router.Account, visible.NS, "groups", own(stanza.TypeGet, f.list))
	reg.HandleIQ(router.Account, visible.NS, "follow", own(stanza.TypeSet, f.follow))
	reg.HandleIQ(router.Account, visible.NS, "unfollow", own(stanza.TypeSet, unfollow))
	reg.Schedule(router.Job{Name: "followed-groups", Tables: append(visible.Tables(), groups.Followed), Step: f.updateAccess})

	Watch(reg, listChanged)
	reg.Watch(groups.Members, func(ch fsm.Change) {
		id, name, changesRights := groups.DecodeMember(ch)
		if _, shown := f.visible.ByPublicID(groups.PublicID(id)); shown && changesRights {
			f.r.ActiveBackground(jid.MustParse(name), listChanged)
		}
	})
	return nil
}

// own restricts a handler to one type of request from the account's own clients.
func own(typ string, handle func(c *router.Ctx, iq *stanza.Packet, publicID string)) func(*router.Ctx, *stanza.Packet) {
	return func(c *router.Ctx, iq *stanza.Packet) {
		payload, _ := iq.Payload()
		switch {
		case !c.Own(): // as for a user who does not exist
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.ServiceUnavailable, "")))
		case iq.Type != typ:
			c.Reply(iq.ErrorReply(stanza.NewError(stanza.BadRequest, "this request must be of type "+typ)))
		default:
			handle(c, iq, iq.Element(payload).Attr("id"))
		}
	}
}

// access returns what the followers of a group may get now.
func (f *Feature) access(id string) groups.Access {
	switch _, shown := f.visible.ByPublicID(groups.PublicID(id)); {
	case !shown:
		return groups.NoAccess
	case reach.AutoApprove.Get(f.r.State(), 0):
		return groups.NamesAndPresence
	}
	return groups.NamesOnly
}

// updateAccess applies a change of the settings, walls, holds or roles to the followed groups.
func (f *Feature) updateAccess(ctx context.Context) (more bool, err error) {
	for _, id := range slices.Collect(groups.Followed.Keys(f.r.State())) {
		view, followed := groups.ViewOf(f.r.State(), id)
		if due := f.access(view.ID); followed && due != view.Access {
			if err := f.r.Propose(ctx, state.AccessEntry(view.ID, due)); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

func (f *Feature) follow(c *router.Ctx, iq *stanza.Packet, publicID string) {
	g, ok := f.visible.ByPublicID(publicID)
	if !ok || !visible.HasMemberFor(f.r, g.ID, c.User()) {
		c.Reply(iq.ErrorReply(visible.NotFound()))
		return
	}
	c.ProposeReply(iq, state.FollowEntry(c.User(), g.ID, f.access(g.ID)))
}

func unfollow(c *router.Ctx, iq *stanza.Packet, publicID string) {
	for _, v := range groups.FollowedBy(c.State(), c.User().String()) {
		if groups.PublicID(v.ID) == publicID {
			c.ProposeReply(iq, state.UnfollowEntry(c.User(), v.ID))
			return
		}
	}
	c.Reply(iq.Result(nil))
}

// listedKey is the key of session data: true from a request for the list until the next notice.
type listedKey struct{}

// list answers with the user's visible groups, and has the session told when they may have changed.
func (f *Feature) list(c *router.Ctx, iq *stanza.Packet, _ string) {
	c.Session.SetData(listedKey{}, true)
	b, name := stanza.NewBuilder("").Open("groups", visible.NS), c.User().String()

	for _, v := range groups.FollowedBy(c.State(), name) {
		if v.Access != groups.NoAccess {
			b.Leaf("followed", "", "id", groups.PublicID(v.ID), "name", v.Name, "oversized", visible.Flag(v.Oversized))
		}
	}

	if len(f.visible.All()) > 0 {
		ids := slices.DeleteFunc(groups.Of(c.State(), name), func(id string) bool { return !groups.Grants(c.State(), id, name) })
		for _, id := range ids {
			if g, shown := f.visible.ByPublicID(groups.PublicID(id)); shown {
				b.Leaf("member", "", "id", g.PublicID, "name", g.Name)
			}
		}
	}
	c.Reply(iq.Result(b.Bytes()))
}

// listChanged tells each session once that the list which it has requested may be outdated.
func listChanged(c *router.Ctx) {
	for _, at := range c.Sessions() {
		if at.Data(listedKey{}) == true {
			at.SetData(listedKey{}, false)
			notice := stanza.NewBuilder("").Leaf("changed", visible.NS).Bytes()
			c.Deliver(at, stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", c.User(), at.JID, notice))
		}
	}
}
