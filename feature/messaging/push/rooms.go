package push

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/messaging/archive"
	"muster/feature/messaging/mention"
	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	"muster/feature/messaging/push/web"
	"muster/feature/messaging/revision"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/messaging/wanted"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// Room messages wake two kinds of clients: those that are in the room and sleep, which hear of it where the message is
// delivered; and those that are gone, if their user belongs to the room, which hear of it where the log's changes come by.

var forRooms = config.Enum("push.rooms", "groups", []string{"none", "mentions", "groups", "all"}, config.Cluster,
	"Group chat messages that trigger a push notification. mentions: those that mention the user. groups: also all messages in members-only rooms with up to 100 members. all: every message. A user's own level for a room replaces groups and all, and can only restrict mentions.")

// followed remembers who is to be looked at for a message to somebody, or to a room: without it each message would cost a look at
// the services of its reader, or at all members.
type followed struct {
	changes atomic.Uint64 // of services and of who belongs to rooms

	mu  sync.Mutex
	as  uint64 // of changes
	who map[jid.JID]web.Members

	sizes sync.Map // room → roomSize
}

type roomSize struct {
	as   uint64 // of changes
	many bool
}

// maxFollowed bounds what is remembered.
const maxFollowed = 50_000

func (f *followed) changed(fsm.Change) {
	f.changes.Add(1)
	f.sizes.Clear()
}

func (f *followed) hasManyMembers(r fsm.Reader, room jid.JID) bool {
	now := f.changes.Load()
	if known, ok := f.sizes.Load(room); ok && known.(roomSize).as == now {
		return known.(roomSize).many
	}

	many := rooms.HasManyMembers(r, room)
	f.sizes.Store(room, roomSize{now, many})
	return many
}

// member is a user with an affiliation in a room.
type member struct {
	jid  jid.JID
	nick string // reserved in the room
}

// roomMessage is a persisted message of a room. Peer clusters receive the exported fields as JSON.
type roomMessage struct {
	Author       string // real bare JID
	MembersOnly  bool
	NonAnonymous bool
	ManyMembers  bool
	GroupChat    bool   // the room has no name
	Password     bool   // the room requires one
	ID           string // in the room's archive

	p        *stanza.Packet
	number   uint64 // 0 in a peer's room
	time     time.Time
	mentions *mention.Message
	replayed bool
}

// describe returns a room's message from the message log.
func (f *Feature) describe(m *message.Message, p *stanza.Packet) roomMessage {
	stored, _ := rooms.Get(f.r.State(), p.From.Bare())
	membersOnly := stored.Config.GetMembersOnly() || f.isDutyRoom(p.From) // this node may not have the new room yet
	return roomMessage{Author: m.From, MembersOnly: membersOnly, NonAnonymous: !stored.Config.GetAnonymous(), Password: stored.Config.GetPassword() != "",
		ManyMembers: f.followed.hasManyMembers(f.r.State(), p.From.Bare()), GroupChat: rooms.IsGroupChat(f.r.State(), p.From), ID: m.ID(m.To), p: p, number: m.Number, time: m.Time, mentions: f.mentionsIn(p)}
}

func (f *Feature) mentionsIn(p *stanza.Packet) *mention.Message {
	return mention.Parse(p, mention.RoomNames(f.r.State(), f.r.Messages(), p.From))
}

// alert returns the message, in the form p, as an alert for a user.
func (m roomMessage) alert(who jid.JID, p *stanza.Packet) alert.Alert {
	return alert.Alert{User: who, Conversation: p.From.Bare().String(), ID: m.ID, Number: m.number, Time: m.time, Packet: p, Replayed: m.replayed}
}

// forBrowsers returns the message in the form p.
func (m roomMessage) forBrowsers(p *stanza.Packet, members web.Members) web.RoomMessage {
	return web.RoomMessage{Alert: m.alert(jid.JID{}, p), Author: m.Author, Members: members, GroupChat: m.GroupChat, Default: wanted.RoomDefault(m.MembersOnly, !m.NonAnonymous, m.ManyMembers)}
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
func (f *Feature) said(m *message.Message, room jid.JID, replayed bool) {
	members := f.withHolders(room, f.followed.of(f.r.State(), room, f.r.IsPeer))
	if len(members) == 0 && !f.browsers.Follows(room) {
		return
	}
	if !replayed && message.MayAmend(m.XML) {
		f.browsers.RoomAmended(room, members)
	}
	p, err := stanza.ParsePacket(m.XML)
	if err != nil || p.MessageType() != stanza.TypeGroupchat || !readable(p) {
		return
	}
	posted := f.describe(m, p)
	if posted.replayed = replayed; p.From.Bare() == room {
		f.browsers.RoomMessage(posted.forBrowsers(p, members))
	}
	for who, nick := range members {
		f.notifyMember(posted, member{who, nick})
	}
	if !replayed {
		f.reportToPeers(posted, members)
	}
}

// mayNotify excludes a message's author, and members whom an ethical wall separates from the author.
// A webhook posts under its creator's JID, and notifies the creator too.
func (f *Feature) mayNotify(m roomMessage, who jid.JID) bool {
	author, _ := jid.Parse(m.Author) // zero: no wall applies
	if archive.ForwardCrossesWall(f.r, m.p, author, who) {
		return false
	}
	return (who != author || m.p.Has(stanza.NSBot, "bot")) && f.r.May(author, router.ShareRoom, who)
}

// notifyMember sends the notifications for a member whose home node this is.
func (f *Feature) notifyMember(m roomMessage, who member) {
	if !f.r.IsUser(who.jid) || !f.followed.wakeable(f.r.State(), who.jid) {
		return
	}
	home, ok := f.r.HomeOf(who.jid)
	if !ok || home.Node != f.r.Node() || !f.mayNotify(m, who.jid) || !f.r.Accepts(who.jid, m.p).Passes() || !f.concerns(m, who, "") {
		return
	}
	a := m.alert(who.jid, m.forAbsent())
	_ = f.r.RunInActor(who.jid, func(c *router.Ctx) { // else the next message wakes them
		for _, s := range f.servicesOf(c) {
			if at := c.SessionByResource(s.Resource); at == nil || f.missedOnDelivery(c, at, m) {
				f.submit(a, s)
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
	by, delayed := p.DelayedBy()
	history := delayed && (by != p.From.Domain || f.r.Resolve(p.From).Class != router.ServiceJID) // this cluster's MUC service stamps late messages
	if len(all) == 0 || !readable(p) || history || f.r.Live().String(forRooms) == "none" {
		return
	}
	room := p.From.Bare()
	posted := roomMessage{ID: archiveID(p), p: p, time: time.Now(), mentions: f.mentionsIn(p)}
	m, stored := message.ByID(c.Messages(), room.String(), posted.ID) // not stored: the room is remote, or this node has yet to apply the message
	if stored && m.From == c.User().String() && !p.Has(stanza.NSBot, "bot") {
		return
	}
	if f.r.Resolve(room).Class == router.ServiceJID {
		config, _ := rooms.Get(c.State(), room)
		posted.MembersOnly, posted.number = config.Config.GetMembersOnly(), message.NumberOf(posted.ID)
		posted.ManyMembers = f.followed.hasManyMembers(c.State(), room)
	}
	for _, at := range to {
		if nick := joinedAs(at, p.From); stored || nick != "" && nick != p.From.Resource {
			f.notifyOccupant(c, at, posted)
		}
	}
}

// notifyOccupant submits the alerts for a session that is in the room.
func (f *Feature) notifyOccupant(c *router.Ctx, at *router.Attached, m roomMessage) {
	for _, s := range f.servicesOf(c) {
		if s.Resource != at.JID.Resource || !f.concerns(m, member{c.User(), rooms.PersonOf(c.State(), m.p.From, c.User()).Nick}, joinedAs(at, m.p.From)) {
			continue
		}
		a := m.alert(c.User(), m.p)
		a.Urgent = m.number == 0 && !f.r.IsPeerService(m.p.From) // a message from another server could not be replayed
		f.submit(a, s)
	}
}

// joinedAs returns a session's nickname in the room of a message's sender; "" if it has not joined.
func joinedAs(at *router.Attached, sender jid.JID) string {
	return cmp.Or(nickOf(at, sender), remoteNick(at, sender))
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

// archiveID returns the ID that its room has given a message; "" if there is none.
func archiveID(p *stanza.Packet) string {
	for _, ch := range slices.Backward(p.Children) { // the room's ID comes last
		if ch.Space != stanza.NSStanzaID || ch.Local != "stanza-id" {
			continue
		}
		if el := p.Element(ch); el.Attr("by") == p.From.Bare().String() {
			return el.Attr("id")
		}
	}
	return ""
}

// nickOf returns the nickname that a session has in a room.
func nickOf(at *router.Attached, room jid.JID) string {
	return rooms.MarkedNick(at.Attr(router.ServiceAttr + room.Bare().String()))
}

// readable reports whether there is something to read in a message of a room.
func readable(p *stanza.Packet) bool {
	if p.Has("urn:muster:rooms", "added") { // a group chat's notice is never unread
		return false
	}
	return (p.Has(stanza.NSClient, "body") || encrypted(p)) && !revision.Amends(p)
}

// concerns reports whether a message of a room is to wake a user. Nobody but its readers knows whom an encrypted one mentions.
func (f *Feature) concerns(m roomMessage, who member, nick string) bool {
	level := f.roomLevel(who.jid, m.p.From.Bare(), m.MembersOnly, m.ManyMembers)
	if level != wanted.OnMention {
		return level.Includes(false)
	}

	account, _ := user.Get(f.r.State(), who.jid.String())
	return encrypted(m.p) || mentions(f.r.State(), m.mentions, who.jid, nick, who.nick, jid.Unescape(who.jid.Local), account.DisplayName)
}

// roomLevel returns which messages of a room wake a user's apps.
func (f *Feature) roomLevel(u, room jid.JID, membersOnly, manyMembers bool) wanted.Level {
	policy := f.r.Live().String(forRooms)
	if policy == "none" {
		return wanted.Never
	}

	level := wanted.Room(f.r.State(), u, room, wanted.Phone)
	switch {
	case level == "" && policy == "all":
		return wanted.Always
	case level == "" && policy == "groups":
		return wanted.RoomDefault(membersOnly, false, manyMembers)
	case level == "", level == wanted.Always && policy == "mentions":
		return wanted.OnMention
	}
	return level
}

// mentions reports whether a message mentions a user. The first name is the nickname in use, and empty if the user has not joined.
func mentions(r fsm.Reader, m *mention.Message, who jid.JID, names ...string) bool {
	return mention.User{JID: who, Names: names, Present: len(names) > 0 && names[0] != "", State: r}.In(m)
}
