package push

import (
	"cmp"
	"math"
	"sync"
	"sync/atomic"

	"muster/feature/messaging/mention"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/push/state"
	"muster/feature/messaging/push/web"
	rooms "muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Room messages wake two kinds of clients: those that are in the room and sleep, which hear of it where the message is
// delivered; and those that are gone, if their user belongs to the room, which hear of it where the log's changes come by.

var forRooms = config.Enum("push.rooms", "groups", []string{"none", "mentions", "groups", "all"}, config.Cluster,
	"Group chat messages that trigger a push notification. mentions: those that mention the user. groups: also all messages in members-only rooms. all: every message.")

// followed remembers who is to be looked at for a message to somebody, or to a room: without it each message would cost a look at
// the services of its reader, or at all members.
type followed struct {
	changes atomic.Uint64 // of services and of who belongs to rooms

	mu  sync.Mutex
	as  uint64 // of changes
	who map[jid.JID]web.Members
}

// maxFollowed bounds what is remembered.
const maxFollowed = 50_000

func (f *followed) changed(fsm.Change) { f.changes.Add(1) }

// member is a user with an affiliation in a room.
type member struct {
	jid  jid.JID
	nick string // reserved in the room
}

// roomMessage is a persisted message of a room. Peer clusters receive the exported fields as JSON.
type roomMessage struct {
	Author      string // real bare JID
	MembersOnly bool
	Password    bool // the room requires one

	p        *stanza.Packet
	number   uint64 // 0 in a peer's room
	mentions *mention.Message
}

// forAbsent returns the message as absent members may see it: they may not know the room's password.
func (m roomMessage) forAbsent() *stanza.Packet {
	if m.Password {
		return m.p.Without(func(ch *stanza.Child) bool { return ch.Local == "body" })
	}
	return m.p
}

// of returns the members of a room who have a push registration or are on a peer cluster.
func (f *followed) of(r fsm.Reader, room jid.JID, onPeer func(jid.JID) bool) web.Members {
	return f.remembered(room, func() web.Members {
		all := web.Members{}
		for _, p := range rooms.Everybody(r, room, math.MaxInt) {
			who, err := jid.Parse(p.JID)
			if err == nil && who.Local != "" && p.Affiliation >= rooms.Member && (len(state.List(r, who))+len(state.Browsers(r, who)) > 0 || onPeer(who)) {
				all[who] = p.Nick
			}
		}
		return all
	})
}

// wakeable reports whether a user has a client that can be woken.
func (f *followed) wakeable(r fsm.Reader, user jid.JID) bool {
	return len(f.remembered(user, func() web.Members {
		if len(state.List(r, user)) == 0 {
			return nil
		}
		return web.Members{user: ""}
	})) > 0
}

// remembered returns what was found for an address since the last change, or finds it now.
func (f *followed) remembered(address jid.JID, find func() web.Members) web.Members {
	now := f.changes.Load()
	f.mu.Lock()
	if f.who == nil || f.as != now || len(f.who) >= maxFollowed {
		f.as, f.who = now, map[jid.JID]web.Members{}
	}
	all, known := f.who[address]
	f.mu.Unlock()
	if known {
		return all
	}
	all = find()
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.as == now {
		f.who[address] = all
	}
	return all
}

// said looks whose clients are gone and are to be woken for a message of a room. Every node does so for its own users.
func (f *Feature) said(m *message.Message, room jid.JID) {
	members := f.followed.of(f.r.State(), room, f.r.IsPeer)
	if len(members) == 0 && !f.browsers.Follows(room) {
		return
	}
	p, err := stanza.ParsePacket(m.XML)
	if err != nil || p.MessageType() != stanza.TypeGroupchat || !readable(p) {
		return
	}
	if p.From.Bare() == room {
		f.browsers.RoomMessage(p, m.From, members)
	}
	stored, _ := rooms.Get(f.r.State(), room)
	posted := roomMessage{Author: m.From, MembersOnly: stored.Config.GetMembersOnly(), Password: stored.Config.GetPassword() != "", p: p, number: m.Number, mentions: mention.Parse(p)}
	for who, nick := range members {
		f.notifyMember(posted, member{who, nick})
	}
	f.reportToPeers(posted, members)
}

// mayNotify excludes a message's author, and members whom an ethical wall separates from the author.
// A webhook posts under its creator's JID, and notifies the creator too.
func (f *Feature) mayNotify(m roomMessage, who jid.JID) bool {
	author, _ := jid.Parse(m.Author) // zero: no wall applies
	return (who != author || m.p.Has(stanza.NSBot, "bot")) && !f.r.Separated(author, who)
}

// notifyMember sends the notifications for a member whose home node this is.
func (f *Feature) notifyMember(m roomMessage, who member) {
	if !f.r.IsUser(who.jid) || !f.followed.wakeable(f.r.State(), who.jid) {
		return
	}
	home, ok := f.r.HomeOf(who.jid)
	if !ok || home.Node != f.r.Node() || !f.mayNotify(m, who.jid) || !f.r.FilterPersisted(who.jid, m.p).Passes() || !f.concerns(m, who, "") {
		return
	}
	n := note{m.forAbsent(), m.number}
	_ = f.r.RunInActor(who.jid, func(c *router.Ctx) { // else the next message wakes them
		for _, s := range state.List(c.State(), c.User()) {
			if at := c.SessionByResource(s.Resource); at == nil {
				f.tell(c, s, n)
			} else if f.missedOnDelivery(c, at, m) {
				f.wake(c, s, at, n, func(*router.Ctx) {})
			}
		}
	})
}

type servicesKey struct{}

// services are those of an actor's user, as of a number of changes: they are asked for with each message of a room.
type services struct {
	as  uint64
	all []state.Service
}

func (f *Feature) servicesOf(c *router.Ctx) []state.Service {
	s := router.Value(c.Actor, servicesKey{}, func() *services { return &services{as: ^uint64(0)} })
	if now := f.followed.changes.Load(); s.as != now {
		s.as, s.all = now, state.List(c.State(), c.User())
	}
	return s.all
}

// heard looks whether a client sleeps that is given a message of a room.
func (f *Feature) heard(c *router.Ctx, p *stanza.Packet, to []*router.Attached) {
	if p.Type != stanza.TypeGroupchat || len(to) == 0 {
		return
	}
	all := f.servicesOf(c)
	if len(all) == 0 || !readable(p) || p.Has(stanza.NSDelay, "delay") || f.r.Live().String(forRooms) == "none" {
		return
	}
	m, stored := saidAs(c, p) // not stored: the room is remote, or this node has yet to apply the message
	if stored && m.From == c.User().String() && !p.Has(stanza.NSBot, "bot") {
		return
	}
	room, _ := rooms.Get(c.State(), p.From.Bare())
	who := member{c.User(), rooms.PersonOf(c.State(), p.From, c.User()).Nick}
	posted := roomMessage{MembersOnly: room.Config.GetMembersOnly(), p: p, mentions: mention.Parse(p)}
	for _, at := range to {
		nick := cmp.Or(nickOf(at, p.From), remoteNick(at, p.From))
		if !stored && (nick == "" || nick == p.From.Resource) || !f.concerns(posted, who, nick) {
			continue
		}
		for _, s := range all {
			if s.Resource == at.JID.Resource {
				f.wake(c, s, at, note{p, m.Number}, func(*router.Ctx) {})
			}
		}
	}
}

// remoteNick returns the nickname under which a session joined a room of a component or another server; "" if it did
// not. After a change of nickname it has several: the sender's is preferred, so that its own messages are recognized.
func remoteNick(at *router.Attached, sender jid.JID) (nick string) {
	prefix := router.DirectedAttr + sender.Bare().String() + "/"
	at.Attrs(prefix, func(key, _ string) {
		if nick == "" || nick != sender.Resource {
			nick = key[len(prefix):]
		}
	})
	return nick
}

// saidAs returns what the log has of a message of a room.
func saidAs(c *router.Ctx, p *stanza.Packet) (message.Message, bool) {
	for i := len(p.Children) - 1; i >= 0; i-- { // the room's id comes last
		ch := p.Children[i]
		if ch.Space != stanza.NSStanzaID || ch.Local != "stanza-id" {
			continue
		}
		if el := p.Element(ch); el.Attr("by") == p.From.Bare().String() {
			return message.ByID(c.Messages(), el.Attr("by"), el.Attr("id"))
		}
	}
	return message.Message{}, false
}

// nickOf returns the nickname that a session has in a room.
func nickOf(at *router.Attached, room jid.JID) string {
	return rooms.MarkedNick(at.Attr(router.ServiceAttr + room.Bare().String()))
}

// readable reports whether there is something to read in a message of a room.
func readable(p *stanza.Packet) bool {
	return p.Has(stanza.NSClient, "body") || encrypted(p)
}

// concerns reports whether a message of a room is to wake a user. Nobody but its readers knows whom an encrypted one mentions.
func (f *Feature) concerns(m roomMessage, who member, nick string) bool {
	switch f.r.Live().String(forRooms) {
	case "none":
		return false
	case "all":
		return true
	case "groups":
		if m.MembersOnly {
			return true
		}
	}
	if encrypted(m.p) {
		return true
	}
	return mentions(m.mentions, who.jid, nick, who.nick, jid.Unescape(who.jid.Local))
}

// mentions reports whether a message mentions a user. The first name is the nickname in use, and empty if the user has not joined.
func mentions(m *mention.Message, who jid.JID, names ...string) bool {
	return mention.User{JID: who, Names: names, Present: len(names) > 0 && names[0] != ""}.In(m)
}
