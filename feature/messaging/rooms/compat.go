package rooms

import (
	"encoding/json"
	"time"

	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/router"
)

// Nodes of releases before cluster version 5 neither decode stamps nor report memberships. Their rooms poll the
// session's home instead, and rooms of this release do the same for the sessions of such nodes.

// versionedSince is the cluster version from which rooms stamp their stanzas and store kicks.
const versionedSince = 5

// refusalResponseSince is the cluster version from which a sender's home node reads the response to askSay.
const refusalResponseSince = 7

// versioned reports whether the cluster has reached versionedSince.
func (f *Feature) versioned() bool {
	if !f.upgraded.Load() {
		if cluster.AtLeast(f.r.State(), versionedSince) {
			f.upgraded.Store(true)
		}
	}
	return f.upgraded.Load()
}

// stepsSince is the cluster version from which room presence carries a stanza.Step.
const stepsSince = 7

func (f *Feature) sendsSteps() bool {
	if !f.stepping.Load() {
		if cluster.AtLeast(f.r.State(), stepsSince) {
			f.stepping.Store(true)
		}
	}
	return f.stepping.Load()
}

const (
	askSeated  = "rooms.seated" // to a user: is that session in the room?
	pollAfter  = 5 * time.Second
	pollTries  = 10
	leaveTries = 60 // a second apart: a link may be cut for that long
)

// retryLeave repeats a failed leave, which an older node would not report or accept a report of.
func (f *Feature) retryLeave(c *router.Ctx, q *question, try int, err error) {
	if err != nil && try < leaveTries && !unanswerable(err) && !f.versioned() {
		c.After(time.Second, func(c *router.Ctx) { f.leaveOne(c, q, try+1) })
	}
}

// pollOlder polls for the sessions of older nodes after a move or a node failure, which may have lost their leaves.
func (r *room) pollOlder(c *router.Ctx) {
	if r.f.versioned() {
		return
	}
	older := map[uint32]bool{}
	for _, n := range cluster.Nodes(c.State()) {
		older[n.ID] = n.NewestVersion < versionedSince
	}
	for _, s := range r.seats {
		if older[s.node] {
			r.pollHome(c, s)
		}
	}
}

// pollHome asks a session's home whether it is in the room. A missing session counts only the second time: it may be attaching.
func (r *room) pollHome(c *router.Ctx, s *seat) {
	if s.polled {
		return
	}
	s.polled = true
	var poll func(c *router.Ctx, try int, missing bool)
	poll = func(c *router.Ctx, try int, missing bool) {
		c.After(pollAfter, func(c *router.Ctx) {
			session, asked := s.session, s.version
			c.Call(s.jid.Bare(), askSeated, []byte(r.jid.WithResource(s.jid.Resource).String()), func(c *router.Ctx, _ []byte, err error) {
				switch {
				case r.seats[s.jid] != s || s.away || s.session != session || s.version != asked || err == nil:
				case fault.Is(err, fault.NotFound):
					r.leave(c, s, event{codes: []int{isLost}})
				case fault.Is(err, fault.Gone) && missing:
					r.lose(c, s)
				case try < pollTries:
					poll(c, try+1, fault.Is(err, fault.Gone))
					return
				}
				s.polled = false
			})
		})
	}
	poll(c, 1, false)
}

// seated answers askSeated in a user's actor. Faults: Gone if there is no such session, NotFound if it is not in the
// room, Unavailable if that is not known yet.
func seated(c *router.Ctx, body []byte, reply func([]byte, error)) {
	no := func(code fault.Code, why string) { reply(nil, fault.New(code, askSeated, string(body), why)) }
	j, err := jid.Parse(string(body))
	at := c.SessionByResource(j.Resource)
	switch {
	case c.ReadOnly():
		no(fault.Unavailable, "this node is partitioned from the cluster")
	case err != nil || at == nil:
		no(fault.Gone, "there is no such session")
	case at.Attr(attrKey(j)) != "":
		reply(json.Marshal(guest{Session: at.ID, Node: at.Node, Claims: at.Claims()}))
	case at.Attr(wishKey(j)) != "":
		no(fault.Unavailable, "the room has not confirmed the join yet")
	default:
		no(fault.NotFound, "the session is not in the room")
	}
}

// dropSharedStatus is called when an occupant loses a device. A node of release 1.7 copies one status for all seats of a
// nickname, which may be that device's. The other seats therefore take the status that their sessions have for contacts.
func (o *occupant) dropSharedStatus() {
	for _, s := range o.seats {
		if s.updated == 0 {
			s.status = s.fallback
		}
	}
}
