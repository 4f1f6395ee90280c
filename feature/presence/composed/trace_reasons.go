package composed

import (
	"muster/feature/contacts/blocking/reach"
	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/contacts/following"
	rosterstate "muster/feature/contacts/roster/state"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/router"
)

var (
	textPartitioned = phrase.New("presence.partitioned",
		"This node is partitioned, so the result can be out of date. Use another node.")
	textRemoteWatcher = phrase.New("presence.remote-watcher",
		"The watcher is on another server. This is what that server is sent; the watcher's own rules are "+
			"unknown.")
	textWatcherOffline = phrase.New("presence.watcher-offline",
		"The watcher has no available XMPP client. This is what one would be sent at login.")
	textConnectionLost = phrase.New("presence.connection-lost",
		"The contact's client %s has lost its connection. Its last presence is sent until the session is resumed or expires.")
	textRemoteContact = phrase.New("presence.remote-contact",
		"another server decides who sees the presence of %s, so trace it there")
	textSameUser   = phrase.New("presence.same-user", "the watcher and the contact are the same user")
	textNotForXMPP = phrase.New("presence.not-for-xmpp",
		"the contact has no XMPP client online, and an idle phone alone is not sent to XMPP clients")
	textClientsDiffer = phrase.New("presence.clients-differ",
		"the contact's clients disagree, and the watcher's client chooses which of them to display. The "+
			"composed presence is %s")
	textNoPresence = phrase.New("presence.disabled",
		"the contact's account is disabled or has presence turned off")
	textPolicy = phrase.New("presence.policy",
		"a policy restricts this presence; an administrator or a compliance officer can see which one")
	textWall          = phrase.New("presence.wall", "an ethical wall separates the two users")
	textContactBlocks = phrase.New("presence.contact-blocks", "the contact blocks the watcher")
	textWatcherBlocks = phrase.New("presence.watcher-blocks", "the watcher blocks the contact")
	textContactList   = phrase.New("presence.contact-list",
		"the contact is invisible to the watcher because of a privacy list, on some or all clients")
	textWatcherList = phrase.New("presence.watcher-list",
		"a privacy list of the watcher rejects the contact's presence")
	textPending = phrase.New("presence.pending",
		"the contact has not answered the watcher's subscription request; ask the contact to approve it")
	textUnsubscribed = phrase.New("presence.unsubscribed",
		"the watcher has no presence subscription to the contact; ask the watcher to add the contact, or "+
			"to request it again")
)

// policy says which rule keeps some or all of the contact's presence from a session; "" if none does.
func (t tracer) policy(client jid.JID, active uint64) string {
	if !t.has(t.contact) {
		return textNoPresence.Text()
	}

	r := t.router
	own, theirs := reach.Load(r.State(), client), reach.Load(r.State(), t.contact)
	rows := r.PresenceStore().Rows(t.contact)
	_, visible := theirs.Visible(r, rows, client)

	inbound := own.Check(r, active, t.contact, blocking.PresenceIn)
	for _, row := range rows { // a rule can name one resource
		if inbound == router.NoBarrier {
			inbound = own.Check(r, active, t.contact.WithResource(row.Resource), blocking.PresenceIn)
		}
	}

	switch {
	case visible && inbound == router.NoBarrier:
		return ""
	case !t.seesPolicy:
		return textPolicy.Text()
	case inbound == router.Wall:
		return textWall.Text()
	case inbound == router.Blocklist:
		return textWatcherBlocks.Text()
	case inbound == router.PrivacyList:
		return textWatcherList.Text()
	case blocking.Blocked(theirs.Blocked, client):
		return textContactBlocks.Text()
	}
	return textContactList.Text()
}

// subscription says what the watcher's subscription to the contact lacks; "" if both rosters have it.
func (t tracer) subscription(watcher jid.JID) string {
	theirs, _ := rosterstate.Get(t.router.State(), t.contact, watcher)
	own, _ := rosterstate.Get(t.router.State(), watcher, t.contact)
	listed := own.Sub.HasTo() || !t.router.IsLocal(watcher)

	switch {
	case listed && theirs.Sub.HasFrom(), following.Watches(t.router.State(), watcher, t.contact):
		return ""
	case theirs.PendingIn:
		return textPending.Text()
	}
	return textUnsubscribed.Text()
}
