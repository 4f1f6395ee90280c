package pubsub

import (
	"slices"
	"time"

	blockstate "muster/feature/contacts/blocking/state"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/feature/messaging/pubsub/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/stanza"
)

// isContact reports whether the owner lets somebody see its presence.
func isContact(r fsm.Reader, owner, who jid.JID) bool {
	_, ok := contact(r, owner, who)
	return ok
}

func contact(r fsm.Reader, owner, who jid.JID) (rosterstate.Item, bool) {
	item, _ := rosterstate.Get(r, owner, who)
	return item, item.Sub.HasFrom() && showsPresence(r, owner) && !blocks(r, owner, who)
}

func showsPresence(r fsm.Reader, owner jid.JID) bool {
	u, ok := user.Summarize(r, owner.String())
	return ok && u.Presence
}

func blocks(r fsm.Reader, owner, who jid.JID) bool {
	return blockstate.Any(r, owner) && blockstate.Blocked(blockstate.List(r, owner), who)
}

// refusalFor says why somebody may not read a node; nil: may (XEP-0060 section 4.5).
func refusalFor(r fsm.Reader, owner jid.JID, n state.Node, who jid.JID) *stanza.Error {
	if who == owner {
		return nil
	}
	return refusalOf(r, owner, n, state.GetPerson(r, owner, n.Name, who))
}

// refusalOf is refusalFor with what the node lists of the reader. A service node uses the roster of its creator.
func refusalOf(r fsm.Reader, owner jid.JID, n state.Node, listed state.Person) *stanza.Error {
	outcast := isOutcast(r, owner, n, listed)
	if n.Service {
		owner = n.Creator
	}
	switch model := n.Config.Get(state.AccessModel); {
	case n.Private():
		return special(stanza.NotAllowed, "only the owner may read this node", "closed-node")
	case outcast:
		return stanza.NewError(stanza.Forbidden, "you may not read this node")
	case isMember(listed), model == "open":
		return nil
	case model == "presence":
		if !isContact(r, owner, listed.JID) {
			return special(stanza.NotAuthorized, "this node requires a presence subscription to its owner", "presence-subscription-required")
		}
	case model == "roster":
		if item, ok := contact(r, owner, listed.JID); !ok || !shares(item.Groups, n.Config[state.Groups]) {
			return special(stanza.NotAuthorized, "this node is restricted to certain roster groups", "not-in-roster-group")
		}
	case model == "authorize":
		if len(running(listed)) == 0 {
			return special(stanza.NotAuthorized, "the node's owner has not approved your subscription", "not-subscribed")
		}
	default:
		return special(stanza.NotAllowed, "you are not on this node's access list", "closed-node")
	}
	return nil
}

// isOutcast reports whether a node bans a JID: itself, or its domain unless the JID has an affiliation of its own.
func isOutcast(r fsm.Reader, holder jid.JID, n state.Node, listed state.Person) bool {
	if listed.Affiliation == "none" && !listed.JID.IsDomain() {
		listed = state.GetPerson(r, holder, n.Name, jid.JID{Domain: listed.JID.Domain})
	}
	return listed.Affiliation == "outcast"
}

// MayRead reports whether somebody may read a node of owner that exists.
func MayRead(r fsm.Reader, owner jid.JID, node string, who jid.JID) bool {
	n, ok := state.GetNode(r, owner, node)
	return ok && refusalFor(r, owner, n, who) == nil
}

func shares(have, allowed []string) bool {
	return slices.ContainsFunc(have, func(g string) bool { return slices.Contains(allowed, g) })
}

// contactsWho tells which of those who see the owner's presence may read a node; nil: none of them.
func contactsWho(r fsm.Reader, owner jid.JID, n state.Node, listed bool) func(*rosterstate.Item) bool {
	switch model := n.Config.Get(state.AccessModel); {
	case state.Private(n.Name):
	case listed:
		return func(item *rosterstate.Item) bool { return refusalFor(r, owner, n, item.Contact) == nil }
	case model == "open", model == "presence":
		return func(*rosterstate.Item) bool { return true }
	case model == "roster":
		return func(item *rosterstate.Item) bool { return shares(item.Groups, n.Config[state.Groups]) }
	}
	return nil // only who is listed
}

// running returns the subscriptions of a person that are granted and not over.
func running(p state.Person) []state.Subscription {
	now := time.Now()
	return slices.DeleteFunc(p.Subscriptions, func(s state.Subscription) bool { return s.Pending || s.Over(now) })
}

// watcher is somebody who may be told of changes of a node.
type watcher struct {
	jid        jid.JID // bare
	contact    bool    // sees the owner's presence: told if its clients' capabilities say so
	subscribed []state.Subscription
	capsTold   bool // the clients that ask by their capabilities have the notification already
}

// watchers returns who is to be told of changes of a node, its owner first.
func watchers(r fsm.Reader, owner jid.JID, n state.Node) []watcher {
	all := []watcher{{jid: owner, contact: true}}
	if !n.Config.Is(state.Notifications) {
		return nil
	}
	listed := state.Listed(r, owner, n.Name)
	if reads := contactsWho(r, owner, n, len(listed) > 0); reads != nil && showsPresence(r, owner) {
		blocked := blockstate.List(r, owner)
		for _, item := range rosterstate.Items(r, owner) {
			if item.Sub.HasFrom() && !blockstate.Blocked(blocked, item.Contact) && reads(&item) {
				all = append(all, watcher{jid: item.Contact, contact: true})
			}
		}
	}
	for _, p := range listed {
		subscribed := running(p)
		if len(subscribed) == 0 || blocks(r, owner, p.JID) || refusalFor(r, owner, n, p.JID) != nil {
			continue
		}
		if i := slices.IndexFunc(all, func(w watcher) bool { return w.jid == p.JID }); i >= 0 {
			all[i].subscribed = subscribed
		} else {
			all = append(all, watcher{jid: p.JID, subscribed: subscribed})
		}
	}
	return all
}
