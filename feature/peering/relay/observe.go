package relay

import (
	"bytes"
	"strings"

	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
	"muster/router/stanza"
)

const (
	// nsSnapshot marks the end of the answer to a probe, and lists the available resources. It never reaches a client.
	nsSnapshot = "urn:muster:peering:0"

	resyncID = "peer-resync" // of the probes of a resynchronization, and of their answers
	verifyID = "peer-verify" // of the pings that verify occupants (XEP-0410)

	// RPCs to a user. The request is a room's JID with the resource of a client.
	askJoined rpc.Actor[string, rpc.Flag] = "relay.joined" // is the client still in the room
	askLeft   rpc.Actor[string, rpc.None] = "relay.left"   // the client is no longer in the room
)

// observe sees each transient inbound stanza in its sender's actor, and reports whether it goes no further.
func (f *Feature) observe(c *router.Ctx, p *stanza.Packet) bool {
	switch {
	case f.walled(c, p), f.wallBounce(p):
		return true
	case p.Kind == stanza.KindMessage:
		id := c.Transfer()
		return id.Time == 0 && id.ID != 0 && f.repeated(c, p, id.ID)
	case p.Kind == stanza.KindIQ && p.ID != verifyID, !f.r.IsPeer(p.From), !f.r.IsLocal(p.To):
		return false
	case f.r.IsPeerService(p.From):
		return f.fromRoom(c, p)
	case p.Kind == stanza.KindIQ:
		return false
	case p.Type == stanza.TypeProbe && p.Has(nsSnapshot, "snapshot"):
		f.takeSnapshot(c, p)
		return true
	case p.Type == stanza.TypeProbe:
		return f.answerProbe(c, p)
	case p.Type == "" || p.Type == stanza.TypeUnavailable:
		return f.note(c, p) && p.ID == resyncID
	}
	return false
}

// answerProbe sends a subscriber all of a user's presence, followed by the list of the resources. It answers on the node
// that also sends this watcher the changes, so that an answer never follows a newer change.
func (f *Feature) answerProbe(c *router.Ctx, probe *stanza.Packet) bool {
	if !probe.From.IsBare() || !probe.To.IsBare() {
		return false
	}
	all, subscribed := f.presence.Current(probe.To, probe.From)
	list := stanza.NewBuilder("").Open("snapshot", nsSnapshot)
	for _, p := range all {
		if probe.ID == resyncID {
			p.ID = resyncID
		}
		f.queue.Send(c, p)
		if p.Type == "" {
			list.Leaf("resource", "", "name", p.From.Resource)
		}
	}
	f.queue.Send(c, stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", probe.To, probe.From, list.Bytes()))
	return subscribed // else the user's actor answers for directed presence
}

// takeSnapshot withdraws the resources that ended while their unavailable presence was lost.
func (f *Feature) takeSnapshot(c *router.Ctx, p *stanza.Packet) {
	child, _ := p.Child(nsSnapshot, "snapshot")
	var available []string
	for _, e := range p.Element(child).All(nsSnapshot, "resource") {
		available = append(available, e.Attr("name"))
	}

	f.hide(c, p.To, available)
	f.presence.ShowOnly(c, p.To, available) // a session that was between home nodes may have missed an earlier withdrawal
}

// fromRoom follows which local clients are in a peer's room.
func (f *Feature) fromRoom(c *router.Ctx, p *stanza.Packet) bool {
	switch {
	case p.Kind == stanza.KindIQ && p.IsRequest():
		return false
	case p.Kind == stanza.KindIQ:
		failure, _ := p.Child(stanza.NSClient, "error")
		if p.Element(failure).Find(stanza.NSStanzas, string(stanza.NotAcceptable)) != nil {
			f.hide(c, p.To, nil)
		}
		return true
	case p.Type == stanza.TypeProbe:
		f.verifyOccupant(c, p)
		return true
	case (p.Type == "" || p.Type == stanza.TypeUnavailable) && isSelfPresence(p):
		f.note(c, p)
	}
	return false
}

func isSelfPresence(p *stanza.Packet) bool {
	x, ok := p.Child(stanza.NSMUCUser, "x")
	return ok && bytes.Contains(p.ChildBytes(x), []byte(`"110"`)) && p.Element(x).HasMUCStatus("110")
}

// repeated reports whether an occupant has a room's message already: a room repeats what it is unsure of after a failover.
func (f *Feature) repeated(c *router.Ctx, p *stanza.Packet, number uint64) bool {
	seats := f.shownBy(c).to[p.To]
	if len(seats) == 0 || p.Has(stanza.NSDelay, "delay") {
		return false
	}
	had := number <= seats[0].heard
	seats[0].heard = max(seats[0].heard, number)
	return had
}

// verifyOccupant answers a room's probe: a client that has gone, or was told that it left, leaves the room.
func (f *Feature) verifyOccupant(c *router.Ctx, probe *stanza.Packet) {
	leave := stanza.WithInner(stanza.KindPresence, stanza.TypeUnavailable, "", probe.To, probe.From, nil)
	if len(f.shownBy(c).to[probe.To]) == 0 || !f.r.IsUser(probe.To.Bare()) {
		f.queue.Send(c, leave)
		return
	}
	c.Call(probe.To, askJoined, c.User().String()+"/"+probe.To.Resource, func(c *router.Ctx, joined rpc.Flag, err error) {
		if err == nil && !joined {
			f.queue.Send(c, leave)
		}
	})
}

// joined reports whether a client has sent its presence to a room, or may yet resume.
func (f *Feature) joined(c *router.Ctx, request string) (rpc.Flag, error) {
	room, name, _ := strings.Cut(request, "/")
	_, in := f.r.PresenceStore().Row(c.User(), name)
	if at := c.SessionByResource(name); at != nil {
		in = false
		at.Attrs(router.DirectedAttr+room+"/", func(string, string) { in = true })
	}
	return rpc.Flag(in), nil
}

// markLeft records in a client's session that it has left the room of c's actor. The session is what verifyOccupant
// relies on: this actor's record can be out of date after its node has failed.
func (f *Feature) markLeft(c *router.Ctx, client jid.JID) {
	c.Call(client, askLeft, c.User().String()+"/"+client.Resource, func(*router.Ctx, rpc.None, error) {}) // on failure this actor's record remains
}

func (f *Feature) left(c *router.Ctx, request string) (rpc.None, error) {
	if j, err := jid.Parse(request); err == nil {
		if at := c.SessionByResource(j.Resource); at != nil {
			f.presence.LeftRoom(c, at, j.Bare())
		}
	}
	return rpc.None{}, nil
}

// selfPing is the request with which a room confirms that a client is an occupant.
func selfPing(room jid.JID, nick string, client jid.JID) *stanza.Packet {
	return stanza.WithInner(stanza.KindIQ, stanza.TypeGet, verifyID, client, room.WithResource(nick), stanza.NewBuilder("").Leaf("ping", stanza.NSPing).Bytes())
}
