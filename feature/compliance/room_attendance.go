package compliance

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/feature/records/state"
	"muster/fsm/cluster"
)

// A room message has one record, which names no recipients. Who received it follows from the user's joins, leaves and
// retrievals of history, and from the rooms that the user is in now, because a join expires before the messages that
// follow it. Where one of those is missing, the result has too much rather than too little.

const (
	joinSlack      = time.Second // a message that is being committed during a join is delivered too
	staysPerStep   = 64          // that begin within one step of a search
	attendancePage = 2000
	askTimeout     = 3 * time.Second
)

// The ends of the time axis.
var (
	beginning = time.UnixMicro(1).UTC()
	never     = time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
)

// selection is a query whose participants also match the room messages that they received.
type selection struct {
	state.Query
	stays, withStays stayQueue // of Participant and of With
	unknown          state.Gap // zero unless a node did not list its rooms
}

// withRooms looks up the participants' stays.
func (s source) withRooms(ctx context.Context, q state.Query) (sel selection, err error) {
	sel.Query = q
	if !q.WantsBroadcasts() {
		return sel, nil
	}
	if sel.stays.ahead, err = s.staysOf(ctx, q.Participant, &sel); err == nil && len(q.Participant) > 0 {
		sel.withStays.ahead, err = s.staysOf(ctx, q.Others(), &sel)
	}
	return sel, err
}

// moveTo has the selection continue behind a position, which is not before its present one.
func (sel *selection) moveTo(after state.Position) {
	sel.After = after
	sel.stays.advance(&sel.Query)
	sel.withStays.advance(&sel.Query)
}

// staysOf returns a user's stays within a query's room and time range, in the order in which the search enters them.
// Those of one room do not overlap.
func (s source) staysOf(ctx context.Context, names []state.Party, within *selection) ([]state.Stay, error) {
	var all []state.Stay
	for _, name := range names {
		if name.Below != "" { // conversations join no rooms
			continue
		}

		a := attendance{name: name, rooms: map[string]*visit{}}
		var present []string
		if s.occupied != nil && name.Until.IsZero() { // before reading, so that a user who leaves meanwhile has a record
			var complete bool
			if present, complete = s.occupied(ctx, name.JID); !complete {
				within.unknown.Kind = state.RoomsUnreachable
			}
		}
		q := state.Query{Participant: []state.Party{name}, Room: within.Room, Types: []state.Type{state.Join, state.Leave, state.History}, Max: attendancePage}
		for more := true; more; {
			page, err := s.read(ctx, q)
			if err != nil {
				return nil, err
			}
			for i := range page.Records {
				a.add(&page.Records[i])
			}
			q.After, more = page.Next, !page.Next.IsZero()
		}
		for _, room := range present {
			if v := a.visit(room); len(v.occupants) == 0 {
				v.occupants = []string{room}
			}
		}
		all = append(all, a.end()...)
	}
	slices.SortFunc(all, func(a, b state.Stay) int { return cmp.Or(strings.Compare(a.Room, b.Room), a.From.Compare(b.From)) })
	var joined []state.Stay
	for _, stay := range all {
		switch n := len(joined) - 1; {
		case !stay.Until.After(stay.From), !stay.Until.After(within.Start), !within.End.IsZero() && !stay.From.Before(within.End):
		case n < 0 || joined[n].Room != stay.Room || joined[n].Until.Before(stay.From):
			joined = append(joined, stay)
		case stay.Until.After(joined[n].Until):
			joined[n].Until = stay.Until
		}
	}
	slices.SortFunc(joined, func(a, b state.Stay) int { return within.Order(edge(a, within.Reverse), edge(b, within.Reverse)) })
	return joined, nil
}

// occupied implements source.occupied. The rooms of a node that is down are on the others.
func (f *Feature) occupied(ctx context.Context, user string) (rooms []string, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers, complete := f.r.CallNodes(ctx, state.AskRooms, user), true
	for _, node := range cluster.Nodes(f.r.State()) {
		answer, ok := answers[node.ID]
		rooms, complete = append(rooms, strings.Fields(answer)...), complete && (ok || !node.Up)
	}
	return rooms, complete
}

// attendance turns the records of one JID, oldest first, into stays.
type attendance struct {
	name  state.Party
	rooms map[string]*visit
	stays []state.Stay
}

type visit struct {
	occupants []string  // the JID's occupant JIDs; none: it is not in the room
	since     time.Time // when it joined or last left
}

func (a *attendance) visit(room string) *visit {
	if a.rooms[room] == nil {
		a.rooms[room] = &visit{since: beginning}
	}
	return a.rooms[room]
}

func (a *attendance) add(r *state.Record) {
	if r.Room == a.name.JID {
		return // the participant is the room
	}
	if stay, ok := r.Retrieved(); ok {
		a.stays = append(a.stays, stay)
		return
	}
	v := a.visit(r.Room)
	at := slices.Index(v.occupants, r.From)
	switch {
	case r.Type == state.Join && at < 0:
		if v.occupants = append(v.occupants, r.From); len(v.occupants) == 1 {
			v.since = r.Time.Add(-joinSlack)
		}
	case r.Type != state.Leave:
	case len(v.occupants) > 1:
		at = max(at, 0) // the nickname may have changed
		v.occupants = slices.Delete(v.occupants, at, at+1)
	default:
		a.stays = append(a.stays, state.Stay{Room: r.Room, From: v.since, Until: r.Time.Add(time.Microsecond)})
		v.occupants, v.since = nil, r.Time
	}
}

func (a *attendance) end() []state.Stay {
	for _, room := range slices.Sorted(maps.Keys(a.rooms)) {
		if v := a.rooms[room]; len(v.occupants) > 0 {
			a.stays = append(a.stays, state.Stay{Room: room, From: v.since, Until: cmp.Or(a.name.Until.Truncate(time.Microsecond), never)})
		}
	}
	return a.stays
}

// edge returns the position at which a stay begins or ends.
func edge(s state.Stay, end bool) state.Position {
	if end {
		return state.Position{Time: s.Until}
	}
	return state.Position{Time: s.From}
}

// stayQueue has the stays that a search is in, and those that it has yet to enter, in order. Copies are independent.
type stayQueue struct{ open, ahead []state.Stay }

// advance drops the stays that the search has passed.
func (sq *stayQueue) advance(q *state.Query) {
	if q.After.IsZero() {
		return
	}
	n := 0
	for n < len(sq.ahead) && q.Order(edge(sq.ahead[n], q.Reverse), q.After) <= 0 {
		n++
	}
	sq.open = slices.DeleteFunc(slices.Concat(sq.open, sq.ahead[:n]), func(s state.Stay) bool { return q.Order(edge(s, !q.Reverse), q.After) <= 0 })
	sq.ahead = sq.ahead[n:]
}

// next returns the stays that the next step of a search reads, and the position up to which those are all; zero: the end.
func (sq stayQueue) next(q *state.Query) (stays []state.Stay, reached state.Position) {
	if sq.advance(q); len(sq.ahead) > staysPerStep {
		sq.ahead, reached = sq.ahead[:staysPerStep], edge(sq.ahead[staysPerStep], q.Reverse)
	}
	return slices.Concat(sq.open, sq.ahead), reached
}

// step returns the next page, which may be short.
func (s source) step(ctx context.Context, sel selection) (state.Page, error) {
	q := sel.Query
	stays, reached := sel.stays.next(&q)
	withStays, withReached := sel.withStays.next(&q)
	if len(stays)+len(withStays) == 0 {
		return s.read(ctx, q)
	}
	pages := []state.Page{merge(&q, state.Page{Next: reached}, state.Page{Next: withReached})}
	switch limit := pages[0].Next; {
	case limit.IsZero():
	case q.Reverse && limit.Time.After(q.Start):
		q.Start = limit.Time
	case !q.Reverse && (q.End.IsZero() || limit.Time.Before(q.End)):
		q.End = limit.Time
	}
	received, sent := q, q
	received.Participant, received.Stays = nil, stays
	sent.With, sent.WithNames, sent.Stays = "", nil, withStays
	for i, part := range []state.Query{q, received, sent} {
		if i > 0 && len(part.Stays) == 0 {
			continue
		}
		page, err := s.read(ctx, part)
		if err != nil {
			return page, err
		}
		pages = append(pages, page)
	}
	return merge(&q, pages...), nil
}
