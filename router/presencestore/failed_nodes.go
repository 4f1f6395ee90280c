package presencestore

import "time"

// DropNode removes a failed node's presence rows, and rejects its writes that arrive late. It affects the given
// incarnation (run of that node) and all earlier ones.
//
// Rows of resumable sessions (Row.Lingers) stay for the grace period given as the last argument. Their clients can thus
// resume at other nodes without appearing offline. If there are more than maxInlineExpiry rows, the removal continues
// after DropNode returns.
func (s *Store) DropNode(node uint32, incarnation uint64, linger time.Duration) {
	if saved := s.origins.drop(node, incarnation); saved {
		linger = 0
	}
	if linger == 0 {
		s.endGrace(node, incarnation)
		return
	}

	s.expire(node, func(sl *slot) bool { return sl.Incarnation <= incarnation && !sl.Lingers })
	s.AfterGrace(linger, func() { s.endGrace(node, incarnation) })
}

// AfterGrace calls fn at the end of a grace period, which the LingerWhile callback can extend.
func (s *Store) AfterGrace(linger time.Duration, fn func()) {
	limit := time.Now().Add(max(linger, maxLinger))
	time.AfterFunc(linger, func() { s.endLinger(limit, fn) })
}

// Restore adds the rows of lost sessions, which a starting node lacks. They are not replicated. Call DropNode afterwards.
func (s *Store) Restore(rows []Row) {
	for i := range rows {
		r := &rows[i]
		sh := s.shard(r.User)
		sh.emit.Lock()
		if _, replaced := s.Row(r.User, r.Resource); !replaced {
			b := s.batch()
			b.put(r)
			b.commit()
			sh.insert(s, r)
			s.notify(Change{User: r.User, Resource: r.Resource, After: r})
		}
		sh.emit.Unlock()
	}
}

// GraceOver reports whether the grace period of an incarnation's sessions has ended.
func (s *Store) GraceOver(node uint32, incarnation uint64) bool {
	over, ok := s.graceOver.Load(node)
	return ok && incarnation <= over.(uint64)
}

// OnGraceEnd sets a callback for the end of a grace period. It names the node's incarnations, from after the first
// number up to the second. Call OnGraceEnd before any grace period begins.
func (s *Store) OnGraceEnd(fn func(node uint32, after, upTo uint64)) { s.graceEnded = fn }

// maxLinger limits how long the LingerWhile callback can keep a failed node's sessions online. The callback extends
// their grace period while logins are queued. Without a limit, a flood of logins would extend it forever.
const maxLinger = 5 * time.Minute

// LingerWhile sets a callback that extends DropNode's grace period: while it returns true, the failed node's resumable
// sessions stay online. Call LingerWhile before the first write.
func (s *Store) LingerWhile(waiting func() bool) { s.waiting = waiting }

func (s *Store) endLinger(limit time.Time, fn func()) {
	if s.waiting != nil && s.waiting() && time.Now().Before(limit) {
		time.AfterFunc(time.Second, func() { s.endLinger(limit, fn) })
		return
	}
	fn()
}

func (s *Store) endGrace(node uint32, incarnation uint64) {
	var before uint64
	for { // Keep the highest run number (incarnation). If a node fails twice, the second grace period may end before the first.
		old, loaded := s.graceOver.LoadOrStore(node, incarnation)
		if !loaded {
			break
		}
		before = old.(uint64)
		if before >= incarnation || s.graceOver.CompareAndSwap(node, old, incarnation) {
			break
		}
	}

	s.expire(node, func(sl *slot) bool { return sl.Incarnation <= incarnation })
	if s.graceEnded != nil && before < incarnation {
		s.graceEnded(node, before, incarnation)
	}
}

// maxInlineExpiry is the approximate number of a failed node's rows that are removed synchronously; the rest are
// removed in the background. Announcing all the removals takes seconds, and the failover of the node's users must not
// wait for that.
const maxInlineExpiry = 256

// DeferWith sets the function that runs background tasks. The store uses it when a failed node has many presence rows
// to remove. Without it, all rows are removed synchronously. Call DeferWith before the first write.
func (s *Store) DeferWith(schedule func(task func())) { s.schedule = schedule }

// expire removes the presence rows that the given node wrote and that the callback selects.
func (s *Store) expire(node uint32, cond func(*slot) bool) {
	inspected := 0
	s.eachShard(func(sh *shard) {
		if inspected >= maxInlineExpiry && s.schedule != nil {
			s.schedule(func() { s.removeIf(sh, node, cond) })
			return
		}
		s.removeIf(sh, node, func(sl *slot) bool { inspected++; return cond(sl) })
	})
}

// Retain removes the stored presence of other nodes that are no longer running. The callback says whether a node is
// still running. Call Retain at startup, before new presence arrives from other nodes.
func (s *Store) Retain(alive func(node uint32, incarnation uint64) bool) {
	for node, inc := range s.origins.incarnations() {
		running := alive(node, inc)
		if node != s.self && !running {
			s.origins.drop(node, inc)
		}
		s.eachShard(func(sh *shard) {
			s.removeIf(sh, node, func(sl *slot) bool { return node != s.self && (!running || sl.Incarnation < inc) })
		})
	}
}
