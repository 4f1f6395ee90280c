package router

import (
	"time"

	"muster/fsm/cluster"
	"muster/router/presencestore"
	"muster/router/session"
)

// A session is lost when its node's process has ended or was declared down. If it can be resumed, others go on seeing it
// for session.resume_grace. It then lapses, for contacts, rooms and the recipients of directed presence together. The
// presence store owns that period (presencestore.Store.AfterGrace).

// Lapsed reports whether the grace period of the sessions of a node's incarnation has ended.
func (r *Router) Lapsed(node uint32, incarnation uint64) bool {
	_, member := r.homes.Node(node)
	return !member || r.presenceStore.GraceOver(node, incarnation)
}

// MayResume reports, in an OnUnbind handler, that the session is lost but has not lapsed. Parts.Lapsed follows unless it resumes.
func (c *Ctx) MayResume() bool { return c.mayResume(c.Session) }

func (a *Actor) mayResume(at *Attached) bool {
	return at.NodeDown() && a.r.reg.Parts.Recorder != nil && a.r.reg.Parts.Recorder.Has(at.ID)
}

// graceEnded lets the sessions of a node's incarnations lapse, from after the first number up to the second.
func (r *Router) graceEnded(node uint32, after, upTo uint64) {
	r.Background(func() {
		if r.ctx.Err() != nil || r.isolated.Load() || r.reg.Parts.Recorder == nil {
			return
		}

		if fn := r.reg.Parts.GraceEnded; fn != nil {
			r.guard("lapse", fn)
		}
		for _, rec := range r.reg.Parts.Recorder.Of(node, after, upTo) {
			r.lapse(&rec)
		}
	})
}

// RecordDeleted lets a lost session lapse whose record is gone. The grace period may not have ended yet, or the user may
// have been between two home nodes then.
func (r *Router) RecordDeleted(rec *Recorded) {
	if r.isDown(rec.Node, rec.Incarnation) && !r.isolated.Load() {
		r.lapse(rec)
	}
}

// lapse acts only on the user's home node.
func (r *Router) lapse(rec *Recorded) {
	_ = r.RunInActor(rec.User, func(c *Ctx) {
		if r.reg.Parts.Recorder.Claims(rec.ID) > rec.Claims || c.attachmentOf(rec.ID) != nil {
			return
		}

		if fn := r.reg.Parts.Lapsed; fn != nil {
			fn(c, rec)
		}
		c.rerouteAll(rec.Resource)
	})
}

// restoreGrace continues the grace periods that the other nodes are counting when this one starts.
func (r *Router) restoreGrace() {
	var ended []cluster.Node
	for id, n := range r.homes.Nodes() {
		if id == r.node {
			n = r.previousRun()
		}

		switch {
		case n.Up && id != r.node:
			r.presenceStore.DropNode(id, n.Incarnation-1, 0)
			r.lapseEarlierRuns(n)
		case r.graceLeft(n) <= 0:
			r.presenceStore.DropNode(id, n.Incarnation, 0)
		default:
			ended = append(ended, n)
		}
	}

	r.presenceStore.OnGraceEnd(r.graceEnded)
	for _, n := range ended {
		left := r.graceLeft(n)
		if r.isAlone() && len(r.sessions.Deposited()) == 0 { // no node has the view that a resumption needs
			left = 0
		}
		r.keepRows(n, left)
	}
}

// lapseEarlierRuns covers a node that has restarted just before this one. The grace period of its lost sessions may end
// when this node is their home again. It began before that restart, so counting from there is never early.
func (r *Router) lapseEarlierRuns(n cluster.Node) {
	left := r.live.Duration(settingLinger) - time.Since(n.Since)
	if left > 0 && r.reg.Parts.Recorder != nil && len(r.reg.Parts.Recorder.Of(n.ID, 0, n.Incarnation-1)) > 0 {
		r.presenceStore.AfterGrace(left, func() { r.graceEnded(n.ID, 0, n.Incarnation-1) })
	}
}

// previousRun returns this node's row from before its start. If that is unknown, the run counts as long over.
func (r *Router) previousRun() cluster.Node {
	if r.previous != nil {
		if n, ok := r.previous(); ok {
			return n
		}
	}
	return cluster.Node{ID: r.node, Incarnation: r.Incarnation() - 1}
}

// graceLeft returns the rest of the grace period of a node's ended run. It counts only while some node serves clients.
func (r *Router) graceLeft(n cluster.Node) time.Duration {
	grace := r.live.Duration(settingLinger)
	if n.Up || n.ID == r.node && r.isAlone() {
		return grace
	}
	return min(grace, grace-time.Since(n.Since))
}

// isAlone reports whether the cluster has no other node that takes clients.
func (r *Router) isAlone() bool {
	for id, n := range r.homes.Nodes() {
		if id != r.node && !n.Witness {
			return false
		}
	}
	return true
}

// keepRows shows the lost sessions of a node's run for some time, as their records have them.
func (r *Router) keepRows(n cluster.Node, left time.Duration) {
	var rows []presencestore.Row
	if left > 0 && r.reg.Parts.Recorder != nil && n.Incarnation != 0 {
		for _, rec := range r.reg.Parts.Recorder.Of(n.ID, n.Incarnation-1, n.Incarnation) {
			if rec.Presence != nil && r.IsUser(rec.User) {
				rows = append(rows, session.LostRow(&rec))
			}
		}
	}

	r.presenceStore.Restore(rows)
	r.presenceStore.DropNode(n.ID, n.Incarnation, left)
}
