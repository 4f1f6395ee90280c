package rooms

import (
	"cmp"
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	message "muster/feature/message/state"
	"muster/feature/rooms/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// What happens when a room has a new home, or its occupants' nodes go: nobody
// is told of a leave and a join that did not happen, and what was said meanwhile is handed out.

// guest is a session that is in a room, as its node tells, or the message log.
type guest struct {
	Session  uint64 `json:"session"`
	Node     uint32 `json:"node"`
	JID      string `json:"jid"`
	Mark     string `json:"mark"`
	Claims   uint64 `json:"claims,omitempty"`
	Heard    uint64 `json:"heard,omitempty"`    // number of the last message that its client has confirmed
	Presence []byte `json:"presence,omitempty"` // what it says there
	Away     bool   `json:"away,omitempty"`     // its node is gone; it may be resumed
}

// present is what a node knows of who is in a room.
type present struct {
	Guests []guest  `json:"guests"`
	Copies []copied `json:"copies,omitempty"` // what the room's last home told of its occupants
}

// here answers which sessions of this node are in a room.
func (f *Feature) here(body []byte) []byte {
	room, err := jid.Parse(string(body))
	if err != nil {
		return nil
	}
	all := present{Copies: f.copiesOf(room)}
	for _, m := range f.r.MarkedHere(room) {
		g := guest{Session: m.Session, Node: f.r.Node(), JID: m.JID.String(), Mark: m.Value, Claims: m.Claims, Heard: m.Heard}
		if m.Presence != nil {
			g.Presence = m.Presence.Inner
		}
		all.Guests = append(all.Guests, g)
	}
	out, _ := json.Marshal(all) // texts and numbers
	return out
}

// gatherTime is for the nodes to say who is in a room. One that is silent is about to be down.
const gatherTime = 2 * time.Second

// begin finds out who is in a room before anything else happens in it.
func (f *Feature) begin(c *router.Ctx) {
	if c.User().Local == "" {
		return
	}
	r := f.room(c)
	r.load(c)
	r.delivered = message.Last(c.Messages())
	r.held++
	var found []guest
	heard := map[string]uint64{}
	c.Async(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, gatherTime)
		defer cancel()
		for _, answer := range f.r.AskNodes(ctx, askHere, []byte(r.jid.String())) {
			var part present
			if json.Unmarshal(answer, &part) != nil {
				continue
			}
			found = append(append(found, part.Guests...), guestsAbroad(part.Copies)...)
			for _, had := range part.Copies {
				heard[had.JID] = max(heard[had.JID], had.Heard)
			}
		}
		found = append(found, f.lost.in(f.r, r.jid)...)
		return nil
	}, func(c *router.Ctx, _ error) {
		r.seat(c, found, heard)
		r.missing(c)
		r.release(c)
		r.emptied(c)
	})
}

// left drops what the node counts of a room that has another home.
func (f *Feature) left(c *router.Ctx) {
	if c.User().Local != "" {
		f.count(c.User(), 0, false)
		for _, o := range f.room(c).occupants {
			f.track(o.user, c.User(), false)
		}
		f.handOver(f.room(c))
	}
}

// seat puts those into the room who were in it at its last home, and gives them what they missed.
func (r *room) seat(c *router.Ctx, found []guest, heard map[string]uint64) {
	slices.SortFunc(found, func(a, b guest) int { return cmp.Or(cmp.Compare(a.Mark, b.Mark), cmp.Compare(a.Session, b.Session)) })
	stored, _ := state.Get(c.State(), r.jid)
	for _, g := range found {
		who, err := jid.Parse(g.JID)
		m, ok := parseMark(g.Mark)
		if err != nil || !ok || r.seats[who] != nil {
			continue
		}
		if g.Away {
			if n, ok := cluster.NodeByID(c.State(), g.Node); ok && !n.Up && n.Since.Before(stored.Created) {
				continue // the session was lost before this room was created
			}
		}
		if m.owner && !r.row && r.founder.IsZero() {
			r.founder = who.Bare()
		}
		if o := r.nicks[m.nick]; o != nil && o.user != who.Bare() {
			continue // two took the name while the room had no home; this one hears so when it speaks
		}
		s := &seat{jid: who, session: g.Session, node: g.Node, away: g.Away, claims: g.Claims, heard: max(m.since, g.Heard, heard[g.JID])}
		is := r.person(c, who).Affiliation
		if m.owner && r.row {
			is = state.Owner // as last announced; reviewed below
		}
		o := r.add(c, s, m.nick, is, m.role)
		if len(g.Presence) > 0 {
			o.inner = r.sanitize(stanza.WithInner(stanza.KindPresence, "", "", who, r.jid, g.Presence)).Inner
		}
		if s.away {
			r.expect(c, s)
		}
	}
	if r.row { // rights may have changed while the room had no home
		for _, o := range slices.Clone(r.occupants) {
			r.review(c, o, "")
		}
	}
	if len(r.seats) == 0 {
		return
	}
	if !r.row {
		r.findSubject(c)
	}
	r.moved = time.Now()
	r.again(c)
	r.lookLater(c)
}

// lookAfter is how long after some trouble a room looks whether all are there whom it believes to be. Each
// further room of the node may make it longer: they do not all look at once.
const (
	lookAfter = 5 * time.Second
	lookApart = 2 * time.Millisecond
)

// lookLater has the room look in a while who is there: somebody may have left while the room, or their own home, moved.
func (r *room) lookLater(c *router.Ctx) {
	if r.lookTwice = r.looking; r.looking {
		return
	}
	r.looking = true
	r.f.mu.Lock()
	wait := lookAfter + time.Duration(rand.IntN(len(r.f.open)+1))*lookApart
	r.f.mu.Unlock()
	c.After(wait, r.look)
}

// look asks the nodes which of their sessions are in the room, and doubts the others.
func (r *room) look(c *router.Ctx) {
	if r.looking = false; r.lookTwice { // there was more trouble meanwhile
		r.lookLater(c)
	}
	before := r.everybody()
	marked := map[string]bool{}
	c.Async(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, gatherTime)
		defer cancel()
		for _, answer := range r.f.r.AskNodes(ctx, askHere, []byte(r.jid.String())) {
			var part present
			_ = json.Unmarshal(answer, &part) // a node that cannot say is asked about each
			for _, g := range part.Guests {
				marked[g.JID] = true
			}
		}
		return nil
	}, func(c *router.Ctx, _ error) {
		for _, s := range before {
			if r.seats[s.jid] == s && !s.abroad() && !marked[s.jid.String()] {
				r.doubt(c, s)
			}
		}
	})
}

// againFor is for how long after a message somebody may lack it: longer than a node's death takes to be noticed and settled.
const againFor = time.Minute

// again hands out the last message once more. Who has it does not get it twice, and who lacks it gets with it what was said before (Follow).
func (r *room) again(c *router.Ctx) {
	r.catchUp(c)
	page, err := message.Read(c.Messages(), message.Query{Owner: r.jid.String(), Last: true, Max: 1, Match: spoken})
	if err != nil || len(page.Messages) == 0 {
		return
	}
	m := &page.Messages[0]
	if m.Number > r.delivered || time.Since(m.Time) > againFor {
		return
	}
	if p := asSaid(r.jid, m); p != nil {
		r.spread(c, slices.DeleteFunc(r.everybody(), (*seat).abroad), p)
	}
}

// findSubject looks up the subject of a room that the control log does not have.
func (r *room) findSubject(c *router.Ctx) {
	page, err := message.Read(c.Messages(), message.Query{Owner: r.jid.String(), Last: true, Max: maxMissed})
	if err != nil {
		return
	}
	for i := len(page.Messages) - 1; i >= 0; i-- {
		p, err := stanza.ParsePacket(page.Messages[i].XML)
		if err != nil {
			continue
		}
		if text, ok := newSubject(p); ok {
			r.subject = state.Subject{Text: text, Nick: p.From.Resource, Time: page.Messages[i].Time}
			return
		}
	}
}

// takeBack notes where a session goes on, and answers what its client has.
func (f *Feature) takeBack(c *router.Ctx, r *room, q *question, reply func([]byte, error)) {
	s, seated := r.seats[q.packet.From]
	if !seated {
		if s = r.readmit(c, q); s == nil { // its client believes that it is in
			m, _ := parseMark(q.mark)
			o := &occupant{nick: m.nick, user: q.packet.From.Bare(), is: r.person(c, q.packet.From).Affiliation}
			r.gone(c, o, []*seat{{jid: q.packet.From}}, event{codes: []int{isLost}}, false)
			reply(nil, nil)
			return
		}
	}
	if q.claims >= s.claims { // else it is somewhere else by now
		r.reseat(c, s, q.session, q.claims, q.node)
		// The room's next node takes the role from the session, which may have missed a change.
		if m, _ := parseMark(q.mark); seated && (m.role != s.who.role || m.owner != (s.who.is == state.Owner)) {
			r.send(c, s, r.selfView(s.who, s, event{}))
		}
	}
	reply(numberAnswer(s.heard), nil)
}

// readmit lets a session in again that has the room's mark, and whom the room lost sight of; nil if it may not be in.
func (r *room) readmit(c *router.Ctx, q *question) *seat {
	m, ok := parseMark(q.mark)
	if !ok || q.ended {
		return nil
	}
	if m.owner && !r.exists() {
		r.founder = q.packet.From.Bare()
	}
	who := r.access(c, q.packet.From)
	o := r.nicks[m.nick]
	if !who.may(toStay) || o != nil && o.user != q.packet.From.Bare() {
		return nil
	}
	// Right after a move, a session that the room missed is treated like those it found. At other times the mark may
	// predate a kick, or belong to an earlier room of this name, so it grants no more than a join without a password.
	was, dropped := r.dropped[q.session]
	delete(r.dropped, q.session)
	switch {
	case dropped && was.user == q.packet.From.Bare() && was.affiliation == who.affiliation:
		who.role = was.role
	case time.Since(r.moved) < againFor && (!m.owner || who.affiliation == state.Owner):
		who.role = m.role
	default:
		who.role = min(m.role, r.joinRole(who))
		if !who.may(toJoin) || r.exists() && !who.may(toReadArchive) { // catching up would bypass the history limit
			return nil
		}
	}
	s := &seat{jid: q.packet.From, session: q.session, node: q.node, claims: q.claims, heard: m.since, start: r.startOf(c, q.node)}
	known := o != nil
	o = r.add(c, s, m.nick, who.affiliation, who.role)
	r.lookLater(c)
	if q.packet.Kind == stanza.KindPresence {
		o.inner = r.sanitize(q.packet).Inner
	}
	if !known {
		r.show(c, o, event{}, s)
	}
	if o.role != m.role {
		r.send(c, s, r.selfView(o, s, event{}))
	}
	return s
}

// absentLeft tells the others that somebody left whom the room at this home never saw.
func (r *room) absentLeft(c *router.Ctx, q *question) {
	m, ok := parseMark(q.mark)
	if ok && q.ended {
		r.farewell(c, q.packet.From, m.nick)
	}
}

func (r *room) startOf(c *router.Ctx, node uint32) uint64 {
	n, _ := cluster.NodeByID(c.State(), node)
	return n.Incarnation
}

// nodeChanged follows the log: a node went, or started anew.
func (f *Feature) nodeChanged(fsm.Change) {
	f.labels.forget()
	f.eachOpen(func(c *router.Ctx, r *room) { r.followNodes(c) })
}

// heard notes what clients have, as a node reports it.
func (f *Feature) heard(c *router.Ctx, body []byte, reply func([]byte, error)) {
	last := map[string]uint64{}
	_ = json.Unmarshal(body, &last) // what cannot be read says nothing
	f.in(c, func(c *router.Ctx, r *room) {
		for name, n := range last {
			if who, err := jid.Parse(name); err == nil && r.seats[who] != nil && n > r.seats[who].heard {
				r.seats[who].heard = n
				r.noteHeard(c, r.seats[who])
			}
		}
		reply(nil, nil)
	})
}

// tellHeard reports to a room what this node's clients have of its messages.
func (f *Feature) tellHeard(room jid.JID, last map[jid.JID]uint64) {
	if !f.isRoom(room) {
		return
	}
	out := make(map[string]uint64, len(last))
	for who, n := range last {
		out[who.String()] = n
	}
	body, _ := json.Marshal(out) // texts and numbers
	ctx, cancel := context.WithTimeout(context.Background(), gatherTime)
	defer cancel()
	_, _ = f.r.Ask(ctx, room, askHeard, body) // else some of it comes twice
}

// settled is how long after a node's death its users have other homes.
const settled = time.Second

// followNodes looks whose nodes are gone: some can be resumed, the others have left.
func (r *room) followNodes(c *router.Ctx) {
	if node, _ := r.f.r.PlaceBackup(r.jid); node != r.backup && !r.copying && len(r.seats) > 0 {
		r.copying = true
		c.After(copyEvery, r.tellBackup)
	}
	if len(r.seats) > 0 {
		r.lookLater(c)
	}
	nodes := map[uint32]cluster.Node{}
	for _, n := range cluster.Nodes(c.State()) {
		nodes[n.ID] = n
	}
	if time.Since(r.spoke) < againFor { // some of it was at a home that is gone
		c.After(settled, r.again)
	}
	for _, o := range slices.Clone(r.occupants) {
		for _, s := range slices.Clone(o.seats) {
			n := nodes[s.node]
			if s.away || s.node == 0 || n.Up && n.Incarnation == s.start {
				continue
			}
			if !message.Recorded(c.Messages(), s.session) {
				r.drop(c, s)
				continue
			}
			s.away = true
			r.expect(c, s)
		}
	}
}

// lookAgain is the time between two looks whether a session can still be resumed.
const lookAgain = 10 * time.Second

// expect waits for a session whose node is gone, as long as the message log has it.
func (r *room) expect(c *router.Ctx, s *seat) {
	c.After(lookAgain, func(c *router.Ctx) {
		if !s.away || r.seats[s.jid] != s {
			return
		}
		if message.Recorded(c.Messages(), s.session) {
			r.expect(c, s)
			return
		}
		r.drop(c, s)
	})
}

// lostSessions finds by room the sessions that can be resumed and whose nodes
// are gone. Many rooms ask at the same time: the log is looked through once for them.
type lostSessions struct {
	mu   sync.Mutex
	at   time.Time
	room map[string][]guest
}

// lostFor is how long a look through the sessions on record is good.
const lostFor = 2 * time.Second

func (l *lostSessions) in(r *router.Router, room jid.JID) []guest {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.at) > lostFor {
		l.room = map[string][]guest{}
		up := map[uint32]uint64{}
		for _, n := range cluster.Nodes(r.State()) {
			if n.Up {
				up[n.ID] = n.Incarnation
			}
		}
		message.EachRecorded(r.Messages(), func(s message.Session) {
			if up[s.Node] != 0 && up[s.Node] == s.Incarnation {
				return // its node tells of it
			}
			for key, value := range s.Marks {
				if len(key) > len(router.PlaceMark) && key[:len(router.PlaceMark)] == router.PlaceMark {
					name := key[len(router.PlaceMark):]
					l.room[name] = append(l.room[name], guest{Session: s.ID, Node: s.Node, JID: s.User + "/" + s.Resource, Mark: value, Away: true})
				}
			}
		})
		l.at = time.Now()
	}
	return slices.Clone(l.room[room.String()])
}

// wakeRooms has rooms begin at their new homes: their occupants may leave, or be lost, before anybody speaks.
func (f *Feature) wakeRooms() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.again = true; f.waking { // whoever is at it looks once more
		return
	}
	for f.waking = true; f.again; {
		f.again = false
		f.mu.Unlock()
		f.wakeMoved()
		f.mu.Lock()
	}
	f.waking = false
}

// wakeMoved has those rooms begin whose home is another node than when it ran last.
func (f *Feature) wakeMoved() {
	now := map[jid.JID]uint32{}
	for _, room := range f.r.MarkedPlaces() {
		home, ok := f.r.PlaceHome(room)
		if now[room] = home; ok && f.homes[room] != home {
			ctx, cancel := context.WithTimeout(context.Background(), gatherTime)
			_, _ = f.r.Ask(ctx, room, askWake, nil) // else it begins when somebody speaks
			cancel()
		}
	}
	f.homes = now
}

// tidyEvery is the time between two looks for rooms that nobody is in and that were not to stay.
const tidyEvery = 10 * time.Minute

// tidy wakes rooms that are to vanish with their last occupant: one whose home died with them is still in the log.
func (f *Feature) tidy(ctx context.Context) {
	for {
		select {
		case <-time.After(tidyEvery):
		case <-ctx.Done():
			return
		}
		var all []jid.JID
		state.Scan(f.r.State(), "", func(r state.Room) bool {
			if !r.Config.Persistent {
				all = append(all, r.JID)
			}
			return true
		})
		for _, room := range all {
			if _, err := f.r.Ask(ctx, room, askWake, nil); err != nil && ctx.Err() != nil {
				return
			}
		}
	}
}
