package rooms

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/internal/jid"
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

// Times between two updates, and until it is told what clients have heard.
const (
	copyEvery  = 200 * time.Millisecond
	heardEvery = 2 * time.Second
)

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

func (r *room) scheduleCopy(c *router.Ctx) {
	if !r.copying {
		r.copying = true
		c.After(copyEvery, r.tellBackup)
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

// tellBackup sends the backup what changed, or everything if it is another node than before.
func (r *room) tellBackup(c *router.Ctx) {
	node, ok := r.f.r.ServiceBackup(r.jid)
	up := update{Room: r.jid.String(), Seats: r.changed, Begin: node != r.backup, Departed: r.uncopied}
	r.changed, r.uncopied = nil, nil
	if !ok {
		r.copying, r.backup = false, 0
		return
	}
	if up.Begin {
		up.Seats, up.Departed = make([]copied, 0, len(r.seats)), r.departed
		for _, s := range r.seats {
			up.Seats = append(up.Seats, r.copyOf(s))
		}
	}
	before := r.backup
	parts := up.split()
	c.Async(func(ctx context.Context) error {
		if before != 0 && before != node { // what it knows grows old; if it is gone, it has forgotten
			old, _ := json.Marshal(update{Room: r.jid.String(), Begin: true}) // texts
			_, _ = r.f.r.CallNode(ctx, before, askCopy, old)
		}
		for _, part := range parts {
			body, _ := json.Marshal(part) // texts and numbers
			if _, err := r.f.r.CallNode(ctx, node, askCopy, body); err != nil {
				return err
			}
		}
		return nil
	}, func(c *router.Ctx, err error) {
		r.backup, r.copying = node, false
		if err != nil {
			r.backup = 0 // it gets everything with the next change
		}
		if len(r.changed)+len(r.uncopied) > 0 {
			r.copying = true
			c.After(copyEvery, r.tellBackup)
		}
	})
}

// takeCopy notes on the backup who is in a room.
func (f *Feature) takeCopy(body []byte) []byte {
	var up update
	if json.Unmarshal(body, &up) == nil {
		f.applyCopy(up)
	}
	return nil
}

func (f *Feature) applyCopy(up update) {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.copies[up.Room]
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
		delete(f.copies, up.Room)
		delete(f.departed, up.Room)
	}
}

// copiesOf returns what this node was told of who is in a room.
func (f *Feature) copiesOf(room jid.JID) ([]copied, departures) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Collect(maps.Values(f.copies[room.String()])), maps.Clone(f.departed[room.String()])
}

// handOver keeps for a while what clients have heard of a room that has its home elsewhere now.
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
	if len(all) == 0 || f.copies[name] != nil {
		return
	}
	f.copies[name], f.departed[name] = all, maps.Clone(r.departed)
	time.AfterFunc(againFor, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, have := range f.copies[name] {
			if have.Nick != "" { // this node is its backup by now
				return
			}
		}
		delete(f.copies, name)
		delete(f.departed, name)
	})
}

// missing announces the departure of the occupants that the backup knew and that were not found again. The backup is
// another node if the room starts again at its own.
func (r *room) missing(c *router.Ctx, nicks map[string]string, copies presenceCopies) {
	r.f.mu.Lock()
	delete(r.f.copies, r.jid.String())
	delete(r.f.departed, r.jid.String())
	r.f.mu.Unlock()
	for name, nick := range nicks {
		if who, err := jid.Parse(name); err == nil && nick != "" && r.seats[who] == nil {
			r.farewell(c, who, nick, copies[name] == nil || !copies[name].Hidden)
		}
	}
}

// farewell tells that somebody has left who was in the room at its last home only; once, however many say so.
func (r *room) farewell(c *router.Ctx, who jid.JID, nick string, broadcast bool) {
	if r.nicks[nick] != nil || r.parted[who] || len(r.occupants) == 0 {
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
