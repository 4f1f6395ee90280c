package simulation

import (
	"fmt"
	"slices"
	"time"
)

const invisibleList = "<query xmlns='jabber:iq:privacy'><list name='invisible'><item action='deny' order='1'><presence-out/></item></list></query>"

// visibility is a session's exceptions from its subscriptions.
type visibility struct {
	invisible   bool
	unconfirmed bool      // the server may not have applied that
	toggled     time.Time // when the client last asked for it
	directed    []directedPresence
}

// directedPresence is a status that was sent to one bare JID (RFC 6121 section 4.6).
type directedPresence struct {
	status, to string
	sent       time.Time
	first      int // the oldest version in force then
}

// invisible activates or deactivates a privacy list that denies outbound presence (XEP-0126).
func (w *world) invisible(args []string) bool {
	d := w.online(args[0], args[1])
	if d != nil {
		d.setInvisible(args[2] == "yes")
	}
	return d != nil
}

func (d *device) setInvisible(on bool) {
	requests := []string{"<query xmlns='jabber:iq:privacy'><active/></query>"}
	if on {
		requests = []string{invisibleList, "<query xmlns='jabber:iq:privacy'><active name='invisible'/></query>"}
	}

	s := d.session
	s.invisible, s.unconfirmed, s.toggled = on, true, time.Now()
	for _, request := range requests {
		if d.session != s || !d.setAll("", request) {
			return
		}
	}
	s.unconfirmed = false
}

// direct sends directed presence.
func (w *world) direct(args []string) bool {
	d := w.online(args[0], args[1])
	if d == nil || args[0] == args[2] {
		return false
	}

	p := directedPresence{d.newStatus(), userJID(args[2]), time.Now(), w.oldest}
	if !d.session.invisible || d.session.unconfirmed {
		d.session.directed = append(d.session.directed, p)
	}
	d.send(fmt.Sprintf("<presence to='%s'><status>%s</status></presence>", p.to, p.status), nil)
	return true
}

// directedTo reports whether the session has directed a status to a device's account.
func (s *session) directedTo(d *device, status string) bool {
	return slices.ContainsFunc(s.directed, func(p directedPresence) bool { return p.status == status && d.account.had(p.to) })
}

// owesDirected reports whether a device must show the session because of directed presence. That is transient, so a
// fault can lose it in transit, and later only between clusters (messages.md). A wall, a block, invisibility or the end of a
// subscription withdraws it.
func (s *session) owesDirected(d *device) bool {
	w, a, b := d.w, s.device.account, d.account
	return slices.ContainsFunc(s.directed, func(p directedPresence) bool {
		arrived := p.to == userJID(d.name) && p.sent.Sub(d.session.hosts[0].from) > localLag && w.calmAround(p.sent, p.sent)
		known := !w.versions[p.first:].any(s.revokedBy) && !w.versions[p.first:].any(d.session.revokedBy)
		lost := s.cluster != d.session.cluster && w.troubles.since(p.sent)
		withdrawn := s.toggled.After(p.sent) || w.rosterGroupChangedSince(a, p.sent) ||
			w.versions[p.first:].any(func(f facts) bool { return f.walled(a, b) || f.blocks(a, b) || f.blocks(b, a) })
		return arrived && known && !lost && !withdrawn
	})
}
