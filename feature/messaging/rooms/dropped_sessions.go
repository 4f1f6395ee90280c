package rooms

import (
	"maps"

	"muster/feature/messaging/rooms/state"
	"muster/internal/jid"
	"muster/router"
)

// droppedSession is an occupant's session that was removed because its node was declared down. If the node was
// only partitioned or paused, the session returns with its role and is not asked for the password again.
type droppedSession struct {
	user        jid.JID // bare
	affiliation state.Affiliation
	role        Role
	version     version
	status      []byte
	welcomed    uint64
}

// drop removes a session whose node may be down and remembers it for readmit.
func (r *room) drop(c *router.Ctx, s *seat) {
	r.remember(s.session, droppedSession{s.who.user, s.who.is, s.who.role, s.version, s.status, s.welcomed})
	r.leave(c, s, event{})
}

func (r *room) remember(session uint64, was droppedSession) {
	if r.dropped == nil || len(r.dropped) >= maxRelayed {
		r.dropped = map[uint64]droppedSession{}
	}
	r.dropped[session] = was
}

// revokeDropped extends a kick or a role change to the user's dropped sessions.
func (r *room) revokeDropped(who jid.JID) {
	maps.DeleteFunc(r.dropped, func(_ uint64, s droppedSession) bool { return s.user == who })
}
