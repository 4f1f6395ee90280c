package rooms

import (
	"encoding/json"

	message "muster/feature/message/state"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
)

// What a client tells a room may come late when homes move: after it has left, or
// after its session's end. The session's marks say whether it is in, and the room asks for them.

// doubt asks a client's home whether it is in the room still, and has it leave if it is not.
func (r *room) doubt(c *router.Ctx, s *seat) {
	if !s.away && !s.doubted {
		s.doubted = true
		r.askHome(c, s, 0, true)
	}
}

// confirmTries is how often a room asks whether somebody is there.
const confirmTries = 10

// confirm is askHome after a while.
func (r *room) confirm(c *router.Ctx, s *seat, try int, suspect bool) {
	c.After(lookAfter, func(c *router.Ctx) {
		if r.seats[s.jid] == s && !s.away {
			r.askHome(c, s, try, suspect)
		}
	})
}

// askHome asks about a client until its home can say. A session that is not there is missed only if it was suspect
// before: its user's home may just have moved.
func (r *room) askHome(c *router.Ctx, s *seat, try int, suspect bool) {
	renewed := s.renewed
	c.Ask(s.jid.Bare(), askSeated, []byte(r.jid.String()+"/"+s.jid.Resource), func(c *router.Ctx, answer []byte, err error) {
		s.doubted = false
		switch {
		case r.seats[s.jid] != s || s.away || fault.Is(err, fault.NotSupported): // or its node's release cannot say
		case s.renewed != renewed: // the answer may be from before that
			if !s.abroad() {
				r.confirm(c, s, try, false)
			}
		case err == nil:
			var g guest
			if json.Unmarshal(answer, &g) == nil && g.Session != s.session { // earlier releases do not say which it is
				r.reseat(c, s, g.Session, g.Claims, g.Node)
			}
		case fault.Is(err, fault.NotFound):
			r.leave(c, s, event{codes: []int{isLost}})
		case fault.Is(err, fault.Gone) && suspect:
			r.missed(c, s)
		case try < confirmTries:
			r.confirm(c, s, try+1, fault.Is(err, fault.Gone))
		}
	})
}

// reseat notes which session has a client's seat now, and where. Another one than before may as well be an earlier one.
func (r *room) reseat(c *router.Ctx, s *seat, session, claims uint64, node uint32) {
	if session != s.session {
		r.confirm(c, s, 1, false)
	}
	if session != s.session || claims != s.claims {
		s.input = 0
	}
	s.session, s.claims, s.node, s.start, s.away = session, claims, node, r.startOf(c, node), false
	s.renewed++
}

// missed has somebody leave whose session is not there, or waits if its client may resume it.
func (r *room) missed(c *router.Ctx, s *seat) {
	if message.Recorded(c.Messages(), s.session) {
		s.away = true
		r.expect(c, s)
		return
	}
	r.leave(c, s, event{codes: []int{isLost}})
}

// seated answers in a user's actor which session of a resource is in a room. Faults: Gone if there is no such
// session, NotFound if it is not in the room, Unavailable if that cannot be said now.
func seated(c *router.Ctx, body []byte, reply func([]byte, error)) {
	no := func(code fault.Code, why string) { reply(nil, fault.New(code, askSeated, string(body), why)) }
	j, err := jid.Parse(string(body))
	at := c.SessionByResource(j.Resource)
	switch {
	case c.ReadOnly():
		no(fault.Unavailable, "this node is partitioned from the cluster")
	case err != nil || at == nil:
		no(fault.Gone, "there is no such session")
	case at.Mark(markKey(j)) != "":
		reply(json.Marshal(guest{Session: at.ID, Node: at.Node, Claims: at.Claims()}))
	case at.Mark(wishKey(j)) != "":
		no(fault.Unavailable, "the session waits for the room's answer")
	default:
		no(fault.NotFound, "the session is not in the room")
	}
}
