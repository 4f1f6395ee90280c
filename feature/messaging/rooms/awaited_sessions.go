package rooms

import (
	"hash/crc32"
	"maps"
	"slices"
	"sync"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/router"
	"muster/router/session"
)

// A room shows a lost session until it lapses (router.Router.Lapsed). It then remembers the session, and goes on existing
// for it, as long as its client may resume. After a failover, tens of thousands of sessions can wait for minutes. So each
// room has one timer, and the rooms of a node read a session's record once.

const (
	lookAgain  = 10 * time.Second // at most, between two checks of a room's waiting seats
	lookSpread = 2 * time.Second  // so that the rooms' timers do not fire together
)

// awaitedSession is what the logs say about a session that rooms wait for.
type awaitedSession struct {
	resumable   bool
	node        uint32
	incarnation uint64
	claims      uint64
	attrs       map[string]string
}

// readAwaited does not count a revoked session as resumable, or one of a node that a recovery has given up: the
// session's end may be among the lost log entries.
func readAwaited(r *router.Router, id uint64) awaitedSession {
	s, recorded := message.SessionRecord(r.Messages(), id)
	if !recorded {
		return awaitedSession{}
	}
	if _, member := cluster.NodeByID(r.State(), s.Node); !member && cluster.RecoveryID(r.State()) != "" {
		return awaitedSession{}
	}

	account, exists := user.Get(r.State(), s.User)
	resumable := exists && account.Active() && !session.GrantOf(account).Revokes(s.Resource, s.Marks)
	return awaitedSession{resumable, s.Node, s.Incarnation, s.Claims, s.Marks}
}

// awaitedSessions caches readAwaited. An entry exists before it is read, so a change during the read removes it too.
type awaitedSessions struct{ byID sync.Map } // of func() awaitedSession

func (a *awaitedSessions) watch(reg *router.Registry) {
	reg.Watch(message.Sessions, func(c fsm.Change) { a.byID.Delete(message.Sessions.KeyOf(c)) })
	reg.Watch(user.Table, func(fsm.Change) { a.byID.Clear() })
	reg.Watch(cluster.NodeTable, func(c fsm.Change) {
		if !sameProcess(c) {
			a.byID.Clear()
		}
	})
	reg.OnReload(a.byID.Clear)
}

func (a *awaitedSessions) get(r *router.Router, id uint64) awaitedSession {
	read, cached := a.byID.Load(id)
	if !cached {
		read, _ = a.byID.LoadOrStore(id, sync.OnceValue(func() awaitedSession { return readAwaited(r, id) }))
	}
	return read.(func() awaitedSession)()
}

// expect begins to wait for a seat. Its first check is delayed, so that a resumed session has time to repeat a join
// that its record lacks.
func (r *room) expect(c *router.Ctx, s *seat) {
	s.firstCheck = time.Now().Add(lookAgain - lookSpread)
	r.scheduleAwayCheck(c)
}

func (r *room) scheduleAwayCheck(c *router.Ctx) {
	if r.expecting {
		return
	}

	r.expecting = true
	early := time.Duration(crc32.ChecksumIEEE([]byte(r.jid.Local))) % lookSpread
	c.After(lookAgain-early, r.checkAway)
}

func (r *room) checkAway(c *router.Ctx) {
	r.expecting = false
	r.dropLapsed(c)
	r.forgetExpired(c)

	for _, s := range r.awaySeats() {
		switch {
		case r.seats[s.jid] != s:
		case time.Now().Before(s.firstCheck), r.awaits(s, r.f.awaited.get(r.f.r, s.session)):
			r.scheduleAwayCheck(c)
		default:
			r.giveUp(c, s)
		}
	}
}

func (r *room) awaySeats() []*seat {
	return slices.DeleteFunc(r.everybody(), func(s *seat) bool { return !s.away })
}

// hasLapsed reports whether a session is lost for longer than its grace period, but can still resume.
func (f *Feature) hasLapsed(session uint64) bool {
	record := f.awaited.get(f.r, session)
	return record.resumable && f.r.Lapsed(record.node, record.incarnation)
}

// dropLapsed stops showing the sessions that have lapsed.
func (r *room) dropLapsed(c *router.Ctx) {
	for _, s := range r.awaySeats() {
		if r.seats[s.jid] == s && r.f.hasLapsed(s.session) {
			r.keepFor(c, s.session)
			r.drop(c, s)
		}
	}
}

// keepFor keeps the room, even an empty temporary one, for a lapsed session.
func (r *room) keepFor(c *router.Ctx, session uint64) {
	if r.lapsed == nil {
		r.lapsed = map[uint64]bool{}
	}

	r.lapsed[session] = true
	r.scheduleAwayCheck(c)
}

// lapsedAmong returns the nicknames of the lapsed sessions, by full JID.
func (r *room) lapsedAmong(found []guest) map[string]string {
	nicks := map[string]string{}
	for _, g := range found {
		if m, ok := parseSessionAttr(g.Mark); ok && r.lapsed[g.Session] {
			nicks[g.JID] = m.nick
		}
	}
	return nicks
}

// forgetExpired ends keepFor for the sessions that can no longer resume, or have resumed without this room.
func (r *room) forgetExpired(c *router.Ctx) {
	if len(r.lapsed) == 0 {
		return
	}

	maps.DeleteFunc(r.lapsed, func(session uint64, _ bool) bool {
		record := r.f.awaited.get(r.f.r, session)
		return !record.resumable || record.attrs[attrKey(r.jid)] == ""
	})
	if len(r.lapsed) > 0 {
		r.scheduleAwayCheck(c)
	}
	r.emptied(c)
}

func (r *room) awaits(s *seat, record awaitedSession) bool {
	return record.resumable && (record.claims <= s.version.claims || record.attrs[attrKey(r.jid)] != "")
}

// giveUp removes a seat, unless the cache was behind the logs.
func (r *room) giveUp(c *router.Ctx, s *seat) {
	r.f.awaited.byID.Delete(s.session)
	record := readAwaited(r.f.r, s.session)
	if r.awaits(s, record) {
		r.scheduleAwayCheck(c)
		return
	}

	occupant := r.jid.WithResource(s.who.nick)
	r.drop(c, s)
	if record.resumable { // it was resumed from a record that predates its join
		r.notifyRemoved(c, membership(router.Member{Session: s.session, Claims: record.claims, JID: s.jid}, record.node, occupant, "", nil))
	}
}
