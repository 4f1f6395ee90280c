package presencestore

import (
	"slices"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
)

// Put stores the presence of a local session, filling in the row's Node, Incarnation and Version. It returns the
// write's position in the replication stream, or a TooLarge fault if the stanza exceeds MaxPresence. The position
// is zero if a later claim of the session has a row.
func (s *Store) Put(r Row) (Position, error) {
	if len(r.Presence) > MaxPresence {
		return Position{}, fault.New(fault.TooLarge, "hot.put", r.User.String(), "the presence is too large: a presence stanza is limited to 512 KiB")
	}
	sh := s.shard(r.User)
	sh.emit.Lock()
	defer sh.emit.Unlock()

	if sh.outdated(&r) {
		return Position{}, nil
	}
	s.retiring.Delete(r.Session)
	s.own.mu.Lock()
	s.own.seq++
	r.Node, r.Incarnation, r.Version = s.self, s.own.inc, s.own.seq
	b := s.batch()
	before, known := s.supersede(sh, b, &r)
	s.own.record(&operation{kind: opPut, row: r})
	s.own.mu.Unlock()

	b.put(&r)
	b.commit()
	if known {
		return Position{r.Incarnation, r.Version}, nil
	}
	s.notify(Change{User: r.User, Resource: r.Resource, Before: s.before(before), After: &r})
	return Position{r.Incarnation, r.Version}, nil
}

// Linger marks a local session's row as resumable (Row.Lingers), so that it is retained for a while if this node fails.
// OnChange callbacks are not called.
func (s *Store) Linger(user jid.JID, resource string, session uint64) {
	sh := s.shard(user)
	sh.emit.Lock()
	defer sh.emit.Unlock()
	s.own.mu.Lock()
	defer s.own.mu.Unlock()
	sl := sh.find(user, resource, s.self)
	if sl == nil || sl.Session != session || sl.Lingers {
		return
	}
	r, ok := s.fill(sl)
	if !ok {
		return
	}
	s.own.seq++
	r.Lingers, r.Version = true, s.own.seq
	sh.insert(s, &r)
	s.own.record(&operation{kind: opPut, row: r})
	b := s.batch()
	b.put(&r)
	b.commit()
}

// Delete removes the presence of a session on this node. The last two arguments are the client's unavailable presence
// and its status text; both may be empty. Delete returns the deletion's position in the replication stream, or the zero
// Position if the session had no row.
func (s *Store) Delete(user jid.JID, resource string, session uint64, unavailable []byte, status string) Position {
	return s.deleteIf(func(present bool) bool { return present }, user, resource, session, unavailable, status)
}

// Retire deletes a local session's presence row after the given delay. This gives a session that was resumed elsewhere
// time to replace the row. If the session has written a newer row by then, on any node, that row stays.
//
// The deletion is replicated even if the successor has replaced the row here. Another node may have received the row
// after the successor had ended, as when this node returns from a partition.
func (s *Store) Retire(user jid.JID, resource string, session uint64, delay time.Duration) {
	remove := new(func())
	*remove = func() {
		s.deleteIf(func(bool) bool { return s.retiring.CompareAndDelete(session, remove) }, user, resource, session, nil, "")
	}
	s.retiring.Store(session, remove)
	time.AfterFunc(delay, *remove)
}

// deleteIf is like Delete, but acts only if the callback returns true. Its argument is true if the session has a
// row. No Put can run between the check and the removal.
func (s *Store) deleteIf(wanted func(present bool) bool, user jid.JID, resource string, session uint64, unavailable []byte, status string) Position {
	sh := s.shard(user)
	sh.emit.Lock()
	defer sh.emit.Unlock()

	s.own.mu.Lock()
	victim := sh.find(user, resource, s.self)
	present := victim != nil && victim.Session == session
	if !wanted(present) {
		s.own.mu.Unlock()
		return Position{}
	}
	s.own.seq++
	at := Position{s.own.inc, s.own.seq}
	op := &operation{kind: opDelete, unavailable: unavailable, status: status,
		row: Row{User: user, Resource: resource, Session: session, Version: s.own.seq, Since: time.Now()}}
	if s.own.record(op); !present {
		s.own.mu.Unlock()
		return at
	}
	change, changed := s.remove(sh, victim, op)
	s.own.mu.Unlock()

	b := s.batch()
	b.remove(&victim.Row)
	b.seenLast(&change, user, op.row.Since, status)
	b.commit()
	if changed {
		s.notify(change)
	}
	return at
}

// removeIf removes from one shard the presence rows that the given node wrote and that the callback selects. Their
// sessions appear to have just ended.
func (s *Store) removeIf(sh *shard, node uint32, cond func(*slot) bool) {
	sh.emit.Lock()
	defer sh.emit.Unlock()
	var changes []Change
	b := s.batch()
	now := time.Now()
	for _, sl := range sh.of(node) {
		if !cond(sl) {
			continue
		}
		op := &operation{kind: opDelete, row: Row{Since: now}}
		change, changed := s.remove(sh, sl, op)
		if changed {
			changes = append(changes, change)
		}
		b.remove(&sl.Row)
		b.seenLast(&change, sl.User, now, "")
	}
	b.commit()
	for _, c := range changes {
		s.notify(c)
	}
}

// supersede inserts a presence row. If the session has moved from another node, supersede also removes the row that the
// old node wrote.
//
// It returns the resource's previous presence, as shard.insert does. The boolean is true if contacts already see the
// same presence and need no notification. The caller must hold the sh.emit mutex.
func (s *Store) supersede(sh *shard, b batch, r *Row) (before *slot, known bool) {
	replaced := sh.sessionRows(r)
	for _, sl := range replaced {
		known = known || s.same(sl, r) && !s.overdue(sl)
		b.remove(&sl.Row)
	}
	return sh.insert(s, r, replaced...), known
}

// overdue reports whether a row is about to be removed because its node failed and the client did not resume in time.
//
// Other nodes may already have told contacts that the resource is offline. If the client resumes now, its presence must
// be announced again, even if unchanged.
func (s *Store) overdue(sl *slot) bool {
	return s.GraceOver(sl.Node, sl.Incarnation)
}

// outdated reports whether a later claim of r's session has a row. The nodes' streams are not ordered with each other.
func (sh *shard) outdated(r *Row) bool {
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	return r.Session != 0 && slices.ContainsFunc(sh.users[r.User], func(sl *slot) bool { return sl.Session == r.Session && sl.Claims > r.Claims })
}

// sessionRows returns the presence rows that other nodes wrote for the same session before it moved. It skips rows that
// are no longer the resource's current presence.
func (sh *shard) sessionRows(r *Row) (out []*slot) {
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	for _, sl := range sh.users[r.User] {
		if sl.Session == r.Session && sl.Resource == r.Resource && sl.Node != r.Node && visible(sh.users[r.User], r.Resource) == sl {
			out = append(out, sl)
		}
	}
	return out
}

// remove deletes a row from the in-memory index and returns the resulting presence change. It returns false if the
// resource has a newer row, because its presence then stays the same. The caller must hold the sh.emit mutex.
func (s *Store) remove(sh *shard, victim *slot, op *operation) (Change, bool) {
	full, _ := s.fill(victim)
	sh.mu.Lock()
	defer sh.mu.Unlock()
	was := visible(sh.users[victim.User], victim.Resource)
	sh.unlink(s, victim)
	if was != victim {
		return Change{}, false
	}
	c := Change{User: victim.User, Resource: victim.Resource, Before: &full, Unavailable: op.unavailable}
	if full.User.IsZero() { // the full row could not be read from the database; use the in-memory part
		c.Before = &victim.Row
	}
	if now := visible(sh.users[victim.User], victim.Resource); now != nil {
		c.After, c.Unavailable = &now.Row, nil
	} else {
		sh.gone.add(victim.User, Gone{victim.Resource, op.row.Since, op.row.Since.Add(RecentFor + s.absence())})
	}
	return c, true
}

// insert adds a presence row to the in-memory index and removes the rows given as the last argument. Both happen under
// one lock, so the resource never appears offline in between.
//
// It returns the resource's previous presence, ignoring the rows passed for removal. The result is nil if there was
// none.
func (sh *shard) insert(s *Store, r *Row, replaced ...*slot) (before *slot) {
	sh.mu.Lock()
	defer sh.mu.Unlock()
	for _, sl := range replaced {
		sh.unlink(s, sl)
	}
	before = visible(sh.users[r.User], r.Resource)
	for _, sl := range sh.users[r.User] {
		if sl.Node == r.Node && sl.Resource == r.Resource {
			sh.unlink(s, sl)
			break
		}
	}
	sl := &slot{Row: *r, size: len(r.Presence)}
	if s.resident.Load()+int64(sl.size) > s.limit {
		sl.Presence = nil
	} else {
		s.resident.Add(int64(sl.size))
	}
	s.count.Add(1)
	sh.users[r.User] = append(sh.users[r.User], sl)
	return before
}

// unlink removes a row from the shard's map. The caller must hold the sh.mu mutex.
func (sh *shard) unlink(s *Store, victim *slot) {
	rows := sh.users[victim.User]
	for i, sl := range rows {
		if sl != victim {
			continue
		}
		s.count.Add(-1)
		if sl.Presence != nil {
			s.resident.Add(-int64(sl.size))
		}
		rest := append(append(make([]*slot, 0, len(rows)), rows[:i]...), rows[i+1:]...)
		if len(rest) == 0 {
			delete(sh.users, victim.User)
		} else {
			sh.users[victim.User] = rest
		}
		return
	}
}

// find returns the row that the given node wrote for a resource, or nil.
func (sh *shard) find(user jid.JID, resource string, node uint32) *slot {
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	for _, sl := range sh.users[user] {
		if sl.Node == node && sl.Resource == resource {
			return sl
		}
	}
	return nil
}

// before returns a resource's previous presence for Change.Before, or nil if the argument is nil. It does not read the
// database, so a stanza that is stored only there is missing from the result.
func (s *Store) before(sl *slot) *Row {
	if sl == nil {
		return nil
	}
	return &sl.Row
}

func (s *Store) notify(c Change) {
	for _, fn := range s.watchers {
		fn(c)
	}
}
