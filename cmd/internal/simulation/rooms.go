package simulation

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/internal/fault"
)

const roomDomain = "@conference." + imDomain

// peerRoom is an open room of the peer cluster. Users of the main cluster reach it at an alias.
const peerRoom, peerRoomDomain = "p1", "@conference-peer." + imDomain

// roomRequest is the last presence that a session has sent to a room.
type roomRequest struct {
	xml, status            string
	sent                   time.Time
	joins, leaves, refused bool
	answered               bool // by the client's own presence
}

// occupancy is a session's view of a room.
type occupancy struct {
	joined    bool // by the room's last word
	since     time.Time
	occupants map[string]string // status by nickname
}

// member changes an affiliation in a members-only room of the main cluster, which it creates if necessary.
func (w *world) member(args []string) bool {
	room, a, exists := args[0]+roomDomain, w.local(args[1]), fact{kind: roomFact, name: args[0]}
	create := func() error {
		return tolerate(fault.Conflict, w.do(w.main, "room.create", input{"room": room, "owner": userJID(w.main.monitorName()), "members_only": true}, nil))
	}
	if a == nil || !w.facts().has(exists) && !w.change(create, func(f facts) { f[exists] = w.unique("room") }) {
		return false
	}
	w.administer(w.main, "room.affiliation", input{"room": room, "jid": w.jid(a), "affiliation": either(args[2], "member", "none")},
		func(f facts) { f.put(a.named(memberFact, args[0]), args[2]) })
	return true
}

func (w *world) destroy(args []string) bool {
	return w.facts().has(fact{kind: roomFact, name: args[0]}) && w.change(func() error {
		return tolerate(fault.NotFound, w.do(w.main, "room.destroy", input{"room": args[0] + roomDomain}, nil))
	}, func(f facts) { f.drop(func(key fact) bool { return key.name == args[0] }) })
}

func (w *world) threshold(args []string) bool {
	return w.administer(w.main, "settings.set", setting("rooms.presence_threshold", args[0]), func(f facts) { f[fact{kind: thresholdFact}] = args[0] })
}

func (w *world) thresholdOf(room string) int {
	if room == peerRoom {
		return 0
	}
	threshold, _ := strconv.Atoi(w.facts()[fact{kind: thresholdFact}])
	return threshold
}

// thresholdChangedSince reports whether the threshold has changed. A room updates its clients only some time later.
func (w *world) thresholdChangedSince(from time.Time) bool {
	key := fact{kind: thresholdFact}
	for i, v := range w.versions[1:] {
		if v.confirmed.After(from) && v.facts[key] != w.versions[i].facts[key] {
			return true
		}
	}
	return false
}

// hostOf returns a room's cluster, or nil.
func (w *world) hostOf(room string) *cluster {
	if room == peerRoom {
		return w.peer
	}
	return w.main
}

func (w *world) admits(a *account, room string) bool {
	return room == peerRoom && w.peer != nil || w.facts().has(a.named(memberFact, room))
}

func (s *session) roomJID(room string) string {
	if room == peerRoom && s.cluster == s.device.w.main {
		return room + peerRoomDomain
	}
	return room + roomDomain
}

func roomOf(jid string) (room string, ok bool) {
	room, _, ok = strings.Cut(bare(jid), "@conference")
	return room, ok
}

// nickname is shared by an account's desk, web and basic clients.
func (d *device) nickname() string {
	if d.kind == webClient || d.kind == basicClient {
		return fmt.Sprint("desk", d.account.number)
	}
	return fmt.Sprint(d.kind, d.account.number)
}

func (d *device) in(room string) bool {
	return d.session != nil && d.session.rooms[room] != nil && d.session.rooms[room].joined
}

const joinElement = "<x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/></x>"

func (d *device) join(room string) { d.sendStatus(room, joinElement) }

func (d *device) sendStatus(room, extra string) {
	status := d.session.status
	if status == "" {
		status = d.newStatus()
	}
	d.request(room, &roomRequest{status: status, joins: extra == joinElement}, "><status>"+status+"</status>"+extra+"</presence>")
}

func (d *device) leave(room string) {
	d.request(room, &roomRequest{leaves: true}, " type='unavailable'/>")
}

func (d *device) request(room string, r *roomRequest, rest string) {
	r.xml = fmt.Sprintf("<presence to='%s/%s'%s", d.session.roomJID(room), d.nickname(), rest)
	r.sent = time.Now()
	d.session.requests[room] = r
	d.send(r.xml, nil)
}

// wantedRooms returns the rooms that the client has tried to join, and has not left.
func (s *session) wantedRooms() []string {
	return filter(anyRoom.values, func(room string) bool { return s.requests[room] != nil && !s.requests[room].leaves })
}

// assumeLeft stops waiting for the replies to the leaves that the server has acknowledged.
func (s *session) assumeLeft() {
	for room, r := range s.requests {
		if r.leaves && !r.refused && !slices.Contains(s.unacked, outgoing{xml: r.xml}) {
			delete(s.rooms, room)
		}
	}
}

// restartStay clears the view of a room if a stanza joins it. The room answers with all occupants, and no history.
func (s *session) restartStay(xml string) {
	for room := range s.rooms {
		if strings.Contains(xml, joinElement) && strings.Contains(xml, s.roomJID(room)) {
			delete(s.rooms, room)
		}
	}
}

func (w *world) join(args []string) bool {
	d, room := w.online(args[0], args[1]), args[2]
	if d == nil || w.hostOf(room) == nil {
		return false
	}
	either(args[3], d.join, d.leave)(room)
	return true
}

// say joins a room if necessary, and writes there even if that fails.
func (w *world) say(args []string) bool {
	d, room := w.online(args[0], args[1]), args[2]
	if d == nil || w.hostOf(room) == nil || room != peerRoom && w.local(args[0]) == nil {
		return false
	}
	if !d.in(room) {
		d.join(room)
	}
	d.write("groupchat", d.session.roomJID(room), "").room = room
	return true
}

// visit joins a room, leaves it or writes there.
func (d *device) visit(room string) {
	switch {
	case !d.in(room):
		d.join(room)
	case rand.IntN(3) == 0:
		d.leave(room)
	default:
		d.write("groupchat", d.session.roomJID(room), "").room = room
	}
}

func (d *device) receiveOccupant(room string, e *element) {
	o := cmp.Or(d.session.rooms[room], &occupancy{occupants: map[string]string{}})
	d.session.rooms[room] = o
	_, nickname, _ := strings.Cut(e.Attr("from"), "/")
	self, r := nickname == d.nickname(), d.session.requests[room]
	if self && r != nil {
		r.answered = true
	}

	switch e.Attr("type") {
	case "":
		d.checkReturn(e.Attr("from"), e.Value("status"))
		o.occupants[nickname] = e.Value("status")
		if self && !o.joined {
			o.joined, o.since = true, time.Now()
		}
	case "error":
		if r != nil {
			r.refused = true
		}
	case "unavailable":
		d.session.noteWithdrawal(e.Attr("from"), o.occupants[nickname])
		if delete(o.occupants, nickname); self {
			delete(d.session.rooms, room)
		}
	}
}

// readable reports whether a token belongs to the present room of that name, and no wall can hide it from a member.
func (w *world) readable(reader *account, t *token, room string) bool {
	id := fact{kind: roomFact, name: room}
	return t.room == room && w.windowOf(t).all(func(f facts) bool { return f[id] == w.facts()[id] }) && !w.versions[t.first:].any(func(f facts) bool {
		if f.name(t.from) == "" { // the model does not know the groups that a deleted user had
			return slices.ContainsFunc(aKind.values, func(kind string) bool { return f.has(fact{kind: wallFact, name: kind}) })
		}
		return f.walled(reader, t.from)
	}) && !w.authorInDoubt(t) && !w.mayBeOnSide(t, reader, true)
}

// wallTolerance is how long before or after a message a change of its author still counts for it (walls.md).
const wallTolerance = 10*time.Second + clientTimeout

// mayBeOnSide reports whether a room message may belong to a reader's present side of a wall, or to the opposite one.
// Its author's groups count from the time of writing on.
func (w *world) mayBeOnSide(t *token, reader *account, opposite bool) bool {
	first := t.first
	for first > 0 && t.sent.Sub(w.versions[first].confirmed) < wallTolerance {
		first--
	}

	now, sides := w.facts(), map[string]string{"g1": "g1", "g2": "g2"}
	if opposite {
		sides = map[string]string{"g1": "g2", "g2": "g1"}
	}
	for _, kind := range aKind.values {
		for own, authors := range sides { // order: any
			wasThere := func(then facts) bool { return then.has(t.from.named(groupFact, party(kind, authors))) }
			walled := now.has(fact{kind: wallFact, name: kind}) && now.has(reader.named(groupFact, party(kind, own)))
			if walled && reader != t.from && w.versions[first:].any(wasThere) {
				return true
			}
		}
	}
	return false
}

// authorInDoubt reports whether a room message's JID had another holder within the clock tolerance of ethical walls (walls.md).
func (w *world) authorInDoubt(t *token) bool {
	name, _, _ := strings.Cut(t.session.jid, "@") // the first version of its window can precede a rename
	for i, v := range w.versions[:len(w.versions)-1] {
		next := w.versions[i+1]
		changed := slices.ContainsFunc(w.accounts, func(a *account) bool { return a != t.from && (v.name(a) == name) != (next.name(a) == name) })
		if changed && next.confirmed.Sub(t.sent).Abs() < wallTolerance {
			return true
		}
	}
	return false
}

// checkRoomArchive checks that the members, and only they, can read a room's archive.
func (w *world) checkRoomArchive(report reporter, d *device, room string) {
	f := w.facts()
	if !f.has(fact{kind: roomFact, name: room}) || w.clusterOf(d.account) != w.main {
		return
	}
	if !f.has(d.account.named(memberFact, room)) {
		if _, _, err := d.queryArchive(room+roomDomain, ""); err == nil {
			report("revoked.room", "%v can read the archive of %s", d, room)
		}
		return
	}
	if slices.ContainsFunc(slices.Concat(w.seats(room)), func(s *session) bool { return f.walled(d.account, s.device.account) }) {
		return // only those who may join can read the archive (rooms.md)
	}
	for _, t := range w.readArchive(report, d, room+roomDomain, func(t *token) bool { return w.readable(d.account, t, room) }) {
		if f.walled(d.account, t.from) && !w.mayBeOnSide(t, d.account, false) {
			report("wall.history", "%v finds %v in the archive of %s", d, t, room)
		}
	}
}
