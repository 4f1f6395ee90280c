package simulation

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/cmd/internal/simulation/datacenter"
	"muster/internal/fault"
)

const roomDomain = "@conference." + datacenter.Domain

// occupancy is a session's view of a room.
type occupancy struct {
	joined    bool // by the room's last word
	since     time.Time
	occupants map[string]bool // by nickname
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

// visibleTo returns the occupants that a device must see. No device is a moderator.
func (w *world) visibleTo(d *device, nicknames map[string]bool) map[string]bool {
	if threshold, _ := strconv.Atoi(w.facts()[fact{kind: thresholdFact}]); threshold > 0 && len(nicknames) > threshold {
		return map[string]bool{d.nickname(): true}
	}
	return nicknames
}

func (d *device) nickname() string { return fmt.Sprint(d.resource, d.account.number) }

func (d *device) in(room string) bool {
	return d.session != nil && d.session.rooms[room] != nil && d.session.rooms[room].joined
}

func (d *device) join(room, answer string) { d.send(d.roomPresence(room, answer), nil) }

func (d *device) roomPresence(room, answer string) string {
	return fmt.Sprintf("<presence to='%s/%s'", room+roomDomain, d.nickname()) +
		either(answer, "><x xmlns='http://jabber.org/protocol/muc'><history maxstanzas='0'/></x></presence>", " type='unavailable'/>")
}

func (w *world) join(args []string) bool {
	d := w.online(args[0], args[1])
	if d != nil {
		d.join(args[2], args[3])
	}
	return d != nil
}

// say joins a room if necessary, and writes there even if that fails.
func (w *world) say(args []string) bool {
	d, room := w.online(args[0], args[1]), args[2]
	if d == nil || w.local(args[0]) == nil {
		return false
	}
	if !d.in(room) {
		d.join(room, "yes")
	}
	d.write("groupchat", room+roomDomain, "").room = room
	return true
}

// visit joins a room, leaves it or writes there.
func (d *device) visit(room string) {
	switch {
	case !d.in(room):
		d.join(room, "yes")
	case rand.IntN(3) == 0:
		d.join(room, "no")
	default:
		d.write("groupchat", room+roomDomain, "").room = room
	}
}

func (d *device) receiveOccupant(room string, e *element) {
	o := cmp.Or(d.session.rooms[room], &occupancy{occupants: map[string]bool{}})
	d.session.rooms[room] = o
	_, nickname, _ := strings.Cut(e.Attr("from"), "/")
	switch self := nickname == d.nickname(); e.Attr("type") {
	case "":
		if o.occupants[nickname] = true; self && !o.joined {
			o.joined, o.since = true, time.Now()
		}
	case "unavailable":
		if delete(o.occupants, nickname); self {
			delete(d.session.rooms, room)
		}
	}
}

// checkOccupants checks that the occupants agree on who is in a room, and have received all that was said since they joined.
func (w *world) checkOccupants(report reporter, room string, online []*device) {
	inside, nicknames := filter(online, func(d *device) bool { return d.in(room) }), map[string]bool{}
	for _, d := range inside {
		nicknames[d.nickname()] = true
	}
	for _, o := range w.occupantsOf(room) {
		if o.Away { // rooms.md: a failed node's clients stay while they can resume
			nicknames[o.Nickname] = true
		} else if !nicknames[o.Nickname] {
			report("cache.occupants", "%s lists %s, who is not in it", room, o.Nickname)
		}
	}
	for _, d := range inside {
		w.count("occupant views")
		o := d.session.rooms[room]
		if !w.facts().has(d.account.named(memberFact, room)) {
			report("revoked.room", "%v is still in %s", d, room)
		}
		if visible := w.visibleTo(d, nicknames); !maps.Equal(o.occupants, visible) {
			report("cache.occupants", "%v sees %v in %s instead of %v", d, slices.Sorted(maps.Keys(o.occupants)), room, slices.Sorted(maps.Keys(visible)))
		}
		for _, t := range w.tokens {
			if _, received := d.session.received[t]; !received && w.readable(d.account, t, room) && t.accepted() && !t.archiveExpired && t.sent.After(o.since) {
				report("loss.room", "%v has been in %s since %s, but did not receive %v", d, room, clock(o.since), t)
			}
		}
	}
}

// readable reports whether a token belongs to the present room of that name, and no wall can hide it from a member.
func (w *world) readable(reader *account, t *token, room string) bool {
	id := fact{kind: roomFact, name: room}
	return t.room == room && w.windowOf(t).all(func(f facts) bool { return f[id] == w.facts()[id] }) && !w.versions[t.first:].any(func(f facts) bool {
		if f.name(t.from) == "" { // walls.md: a deleted user's messages are hidden from both sides
			return slices.ContainsFunc(aKind.values, func(kind string) bool { return f.has(fact{kind: wallFact, name: kind}) })
		}
		return f.walled(reader, t.from)
	}) && !w.authorInDoubt(t)
}

// authorInDoubt reports whether a room message's JID had another holder within the clock tolerance of ethical walls (walls.md).
func (w *world) authorInDoubt(t *token) bool {
	const tolerance = 10*time.Second + clientTimeout
	name := w.versions[t.first].name(t.from)
	for i, v := range w.versions[:len(w.versions)-1] {
		next := w.versions[i+1]
		changed := slices.ContainsFunc(w.accounts, func(a *account) bool { return a != t.from && (v.name(a) == name) != (next.name(a) == name) })
		if changed && next.confirmed.Sub(t.sent).Abs() < tolerance {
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
	if slices.ContainsFunc(w.devices, func(other *device) bool { return other.in(room) && f.walled(d.account, other.account) }) || w.walledByAway(d.account, room) {
		return // only those who may join can read the archive (rooms.md)
	}
	for _, t := range w.readArchive(report, d, room+roomDomain, func(t *token) bool { return w.readable(d.account, t, room) }) {
		if f.walled(d.account, t.from) {
			report("wall.history", "%v finds %v in the archive of %s", d, t, room)
		}
	}
}

// listedOccupant is a line of room.occupants.
type listedOccupant struct {
	Nickname string
	Away     bool
}

func (w *world) occupantsOf(room string) []listedOccupant {
	var list struct{ Occupants []listedOccupant }
	_ = w.do(w.main, "room.occupants", input{"room": room + roomDomain}, &list) // the room may not exist
	return list.Occupants
}

// walledByAway reports whether an ethical wall separates an account from an occupant whose node has failed, and who can still resume.
func (w *world) walledByAway(a *account, room string) bool {
	walled := filter(w.devices, func(d *device) bool { return w.facts().walled(a, d.account) })
	return len(walled) > 0 && slices.ContainsFunc(w.occupantsOf(room), func(o listedOccupant) bool {
		return o.Away && slices.ContainsFunc(walled, func(d *device) bool { return d.nickname() == o.Nickname })
	})
}
