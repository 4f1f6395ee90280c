package rooms

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/router"
)

// Who is in a room, its backup node knows as well. When the room's node dies,
// those who were there with it and cannot come back are seen to leave: the room
// that begins on the backup has no other way to know that they ever were in.

// copied is somebody in a room, as the backup knows them.
type copied struct {
	JID   string `json:"jid"`
	Nick  string `json:"nick,omitempty"`  // "": they have left
	Heard uint64 `json:"heard,omitempty"` // number of the last message that the client has confirmed

	Changed time.Time `json:"changed,omitzero"` // when the occupant's presence was last broadcast
	Unsure  bool      `json:"unsure,omitempty"` // that was shortly before the room's node was partitioned

	Shown *presenceCopy `json:"shown,omitempty"` // nil from earlier releases

	// Of somebody at another server there is no session that has it.
	Mark       string `json:"mark,omitempty"`
	Presence   []byte `json:"presence,omitempty"`
	OccupantID string `json:"occupant_id,omitempty"`
	Entitled   bool   `json:"entitled,omitempty"` // always true; release 2.0 invites a federated occupant otherwise
}

// update is what the backup is told.
type update struct {
	Room  string   `json:"room"`
	Begin bool     `json:"begin,omitempty"` // forget what was told before
	Seats []copied `json:"seats"`

	Departed departures `json:"departed,omitempty"`
}

// maxUpdateBytes is the estimated size at which an update is split, well below that of a link frame.
const maxUpdateBytes = 128 << 10

// split returns the parts of an update. The first has a seat, if there is one: the backup drops a room without seats.
// Departures precede the other seats, whose copies imply them.
func (up update) split() []update {
	const overhead = 400 // bytes of JSON per item
	parts, size := []update{{Room: up.Room, Begin: up.Begin}}, 0
	part := func(bytes int) *update {
		if size > maxUpdateBytes {
			parts, size = append(parts, update{Room: up.Room}), 0
		}
		size += overhead + bytes
		return &parts[len(parts)-1]
	}
	addSeat := func(s copied) {
		bytes := len(s.JID) + 2*len(s.Nick) + len(s.Presence)
		if s.Shown != nil {
			bytes += len(s.Shown.Status)
			if own := s.Shown.Own; own != nil {
				bytes += len(*own)
			}
		}
		p := part(bytes)
		p.Seats = append(p.Seats, s)
	}
	first := min(1, len(up.Seats))
	for _, s := range up.Seats[:first] {
		addSeat(s)
	}
	for nick, left := range up.Departed {
		part(len(nick) + len(left.User)).Departed.merge(departures{nick: left})
	}
	for _, s := range up.Seats[first:] {
		addSeat(s)
	}
	return parts
}

const (
	copyAgain  = 200 * time.Millisecond // after an update has failed
	heardEvery = 2 * time.Second        // between two updates of what clients have confirmed
)

// backupNode is a process that keeps a room's copy in its memory; zero: none.
type backupNode struct {
	id          uint32
	incarnation uint64
}

// chooseBackup returns the node that would run the room without this site, or else without this node. During a rolling
// restart, that can be one that takes no rooms yet.
func (r *room) chooseBackup(c *router.Ctx) backupNode {
	self, _ := cluster.NodeByID(c.State(), r.f.r.Node())
	successor := func(lost func(cluster.Node) bool) (uint32, bool) {
		next, ok := cluster.PlacementOf(slices.DeleteFunc(cluster.Nodes(c.State()), lost)).Home(r.jid.String())
		return next.Node, ok
	}

	var node uint32
	var ok bool
	if self.Site == "" {
		node, ok = r.f.r.ServiceBackup(r.jid)
	} else {
		node, ok = successor(func(n cluster.Node) bool { return !self.ApartFrom(n) })
	}
	if !ok {
		node, _ = successor(func(n cluster.Node) bool { return n.ID == r.f.r.Node() })
	}
	return backupNode{node, r.startOf(c, node)}
}

// note has the backup told that a client is in under a nickname, or has left.
func (r *room) note(c *router.Ctx, who jid.JID, nick string) {
	now := copied{JID: who.String()}
	if s := r.seats[who]; s != nil && nick != "" {
		now = r.copyOf(s)
	}
	if n := len(r.changed); n > 0 && r.changed[n-1].JID == now.JID {
		r.changed = r.changed[:n-1]
	}
	r.changed = append(r.changed, now)
	r.scheduleCopy(c)
}

// scheduleCopy sends the changes right after the current event, because clients are sent them too. Those that occur
// while an update is in flight form the next one.
func (r *room) scheduleCopy(c *router.Ctx) {
	if !r.copying {
		r.copying = true
		c.After(0, r.tellBackup)
	}
}

// noteHeard has the backup told in a while what a client has heard.
func (r *room) noteHeard(c *router.Ctx, s *seat) {
	if s.isRemote() { // nobody else knows it, should two nodes go
		r.note(c, s.jid, s.who.nick)
		return
	}
	if r.confirmed == nil {
		r.confirmed = map[*seat]bool{}
		c.After(heardEvery, func(c *router.Ctx) {
			all := r.confirmed
			r.confirmed = nil
			for s := range all { // order: an update has each client once
				if r.seats[s.jid] == s {
					r.note(c, s.jid, s.who.nick)
				}
			}
		})
	}
	r.confirmed[s] = true
}

// tellBackup sends the backup what changed, or everything if it lacks the copy.
func (r *room) tellBackup(c *router.Ctx) {
	node := r.chooseBackup(c)
	up := update{Room: r.jid.String(), Seats: r.changed, Begin: node != r.backup, Departed: r.uncopied}
	r.changed, r.uncopied = nil, nil
	if node.id == 0 {
		r.copying, r.backup = false, backupNode{}
		return
	}

	if up.Begin {
		up.Seats, up.Departed = make([]copied, 0, len(r.seats)), r.departed
		for _, s := range r.seats {
			up.Seats = append(up.Seats, r.copyOf(s))
		}
	}
	if !slices.Contains(r.copiedTo, node.id) {
		r.copiedTo = append(r.copiedTo, node.id)
	}

	parts, partial := up.split(), false
	c.Async(func(ctx context.Context) error {
		for _, part := range parts {
			answer, err := r.f.r.CallNode(ctx, node.id, askCopy, part)
			if err != nil {
				return err
			}
			partial = partial || answer == partialCopy
		}
		return nil
	}, func(c *router.Ctx, err error) {
		r.backup = backupNode{}
		if err != nil && !unanswerable(err) {
			c.After(copyAgain, r.tellBackup)
			return
		}

		if !partial {
			r.backup = node
			r.dropOtherCopies(c)
		}

		r.copying = false
		outdated := len(r.seats) > 0 && r.chooseBackup(c) != r.backup
		if outdated || len(r.changed)+len(r.uncopied) > 0 {
			r.scheduleCopy(c)
		}
	})
}

// dropOtherCopies deletes the copies that are no longer updated, which a later start of the room would take for current.
func (r *room) dropOtherCopies(c *router.Ctx) {
	for _, node := range r.copiedTo {
		if node == r.backup.id || node == r.f.r.Node() {
			continue
		}

		c.Async(func(ctx context.Context) error {
			_, err := r.f.r.CallNode(ctx, node, askCopy, update{Room: r.jid.String(), Begin: true})
			return err
		}, func(*router.Ctx, error) {}) // if the node has stopped, its copy is gone
	}
	r.copiedTo = append(r.copiedTo[:0], r.backup.id)
}

// partialCopy is the answer of a backup that received changes without having the copy that they apply to.
const partialCopy = "partial"

// takeCopy notes on the backup who is in a room.
func (f *Feature) takeCopy(up update) string {
	if !f.applyCopy(up) {
		return partialCopy
	}
	return ""
}

func (f *Feature) applyCopy(up update) (whole bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.handed, up.Room)
	m := f.copies[up.Room]
	whole = m != nil || up.Begin
	if m == nil || up.Begin {
		m = map[string]copied{}
		f.copies[up.Room] = m
	}
	for _, s := range up.Seats {
		if s.Nick == "" {
			delete(m, s.JID)
		} else {
			m[s.JID] = s
		}
	}
	departed := f.departed[up.Room]
	departed.merge(up.Departed)
	f.departed[up.Room] = departed
	if len(m) == 0 {
		f.deleteCopy(up.Room)
	}
	return whole
}

// heldRooms returns the rooms that this node runs or has a copy of.
func (f *Feature) heldRooms() []jid.JID {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := slices.Collect(maps.Keys(f.open))
	for name := range f.copies {
		if room, err := jid.Parse(name); err == nil {
			all = append(all, room)
		}
	}
	return all
}

// copiesOf returns what this node was told of who is in a room.
func (f *Feature) copiesOf(room jid.JID) ([]copied, departures) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.copies[room.String()])), maps.Clone(f.departed[room.String()])
}

// handOver leaves a copy of a room that stops running on this node.
func (f *Feature) handOver(r *room) {
	name, all := r.jid.String(), map[string]copied{}
	partitioned, _ := f.r.Isolated()
	for who, s := range r.seats {
		had := r.copyOf(s) // no session has a remote occupant's seat, and there may be no backup
		had.Nick, had.Unsure = "", partitioned && time.Since(had.Changed) < flightWindow
		all[who.String()] = had
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(all) == 0 {
		return
	}
	for _, have := range f.copies[name] {
		if have.Shown == nil || have.Shown.Serial > r.serial { // this node is the backup of the room's next node already
			return
		}
	}

	f.copies[name], f.departed[name] = all, maps.Clone(r.departed)
	f.handed[name] = r
	time.AfterFunc(againFor, func() { f.expireHandover(r) })
}

// expireHandover deletes the copy that an actor has left, once the room has begun again. During a partition it may be
// the only one.
func (f *Feature) expireHandover(r *room) {
	name := r.jid.String()
	f.mu.Lock()
	kept := f.handed[name] == r
	f.mu.Unlock()
	if !kept {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), gatherTime)
	defer cancel()
	_, err := f.r.Call(ctx, r.jid, askShow, rpc.None{}) // answered after the room has gathered the copies

	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.handed[name] != r:
	case err != nil && !unanswerable(err):
		time.AfterFunc(againFor, func() { f.expireHandover(r) })
	default:
		f.deleteCopy(name)
	}
}

// deleteCopy deletes this node's copy of a room. The caller holds mu.
func (f *Feature) deleteCopy(name string) {
	delete(f.copies, name)
	delete(f.departed, name)
	delete(f.handed, name)
}

// missing announces the departure of the nicknames that the copies have and that were not found again.
func (r *room) missing(c *router.Ctx, nicks map[string]string, copies presenceCopies) {
	r.f.mu.Lock()
	r.f.deleteCopy(r.jid.String())
	r.f.mu.Unlock()

	for name, nick := range nicks {
		had := copies[name]
		if had != nil {
			nick = had.Nick
		}

		announced := had != nil && r.departed[nick].Serial > had.Serial
		if who, err := jid.Parse(name); err == nil && nick != "" && !announced {
			r.farewell(c, who, nick, had == nil || !had.Hidden)
		}
	}
}

// farewell tells that somebody has left who was in the room at its last home only; once, however many say so.
func (r *room) farewell(c *router.Ctx, who jid.JID, nick string, broadcast bool) {
	if r.nicks[nick] != nil || r.parted[who] {
		return
	}
	if len(r.occupants) == 0 {
		if broadcast && r.exists() { // for sessions that return from a partition
			r.noteDeparture(c, &occupant{nick: nick, user: who.Bare()})
		}
		return
	}
	if r.parted == nil || len(r.parted) >= maxRelayed {
		r.parted = map[jid.JID]bool{}
	}
	r.parted[who] = true
	p := state.PersonOf(c.State(), r.jid, who)
	o := &occupant{nick: nick, user: who.Bare(), is: p.Affiliation, id: r.occupantID(c, who), broadcast: broadcast}
	r.gone(c, o, nil, event{}, true)
	if len(r.users[o.user]) == 0 {
		r.recordPresence(c, o, compliance.Leave, event{})
	}
}
