package message

import (
	"context"
	"maps"
	"slices"

	"muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// recorder keeps sessions in the message log, so that they outlive their nodes (XEP-0198 section 5).
type recorder struct {
	c        *collector
	messages fsm.Reader
}

var _ router.Recorder = recorder{}

// unmatchedKey is shorter than any resumption key, so claims of its record fail.
var unmatchedKey = []byte{0}

// Record implements router.Recorder.
func (r recorder) Record(s router.Recorded) { r.c.record(&s) }

func sessionEntry(s *router.Recorded) *log.Entry {
	row := state.Session{ID: s.ID, User: s.User.String(), Resource: s.Resource, Key: s.Key, Base: s.Base, Node: s.Node,
		Incarnation: s.Incarnation, Timeout: s.Timeout, Claims: s.Claims, Published: s.Published, Marks: s.Attrs, Began: s.Began}
	if s.Presence != nil {
		row.Presence = s.Presence.AppendTo(nil)
	}
	if row.Size() > state.MaxSessionBytes { // the log would keep the earlier state, and another node would resume that
		row.Presence, row.Marks, row.Key = nil, nil, unmatchedKey
	}
	return state.SessionEntry(row, slices.Sorted(maps.Keys(row.Marks)))
}

// entrySize estimates the size of a sessionEntry without encoding it.
func entrySize(s *router.Recorded) int {
	const attrOverhead = 8
	size := state.Session{Marks: s.Attrs}.Size() + attrOverhead*len(s.Attrs)
	if s.Presence != nil {
		size += s.Presence.Size()
	}
	return size + len(s.User.Local) + len(s.User.Domain) + len(s.Resource) + len(s.Key)
}

// Confirm implements router.Recorder.
func (r recorder) Confirm(p router.Progress, done func()) {
	r.c.confirm(state.Step{Session: p.Session, Claims: p.Claims, Confirmed: p.Handled, Told: true, Refusals: written(p.Bounces)}, p.Urgent, done)
}

// written returns stanzas as they are kept.
func written(ps []*stanza.Packet) (out [][]byte) {
	for _, p := range ps {
		out = append(out, p.AppendTo(nil))
	}
	return out
}

// Flush implements router.Recorder.
func (r recorder) Flush(ctx context.Context) error { return r.c.flush(ctx) }

// Lookup implements router.Recorder.
func (r recorder) Lookup(session uint64) (router.Recorded, bool) {
	row, at, ok := state.SessionByID(r.messages, session)
	got, err := recorded(row, at)
	return got, ok && err == nil
}

// Of implements router.Recorder.
func (r recorder) Of(node uint32, after, upTo uint64) (all []router.Recorded) {
	for stored := range state.Sessions.Values(r.messages) {
		if stored.Node != node || stored.Incarnation <= after || stored.Incarnation > upTo {
			continue
		}
		if got, err := recorded(state.SessionOf(stored), state.Progress{}); err == nil {
			all = append(all, got)
		}
	}
	return all
}

// recordChanged tells the router of a deleted session record.
func (f *Feature) recordChanged(c fsm.Change) {
	if c.After != nil || c.Before == nil {
		return
	}
	row, _ := state.Sessions.Before(c)
	if rec, err := recorded(state.SessionOf(row), state.Progress{}); err == nil {
		f.r.RecordDeleted(&rec)
	}
}

// Claims implements router.Recorder.
func (r recorder) Claims(session uint64) uint64 { return state.Claims(r.messages, session) }

// Forget implements router.Recorder.
func (r recorder) Forget(session, claims uint64) { r.c.forget(session, claims) }

// Has implements router.Recorder.
func (r recorder) Has(session uint64) bool { return state.Recorded(r.messages, session) }

// Retain implements router.Recorder. It ignores the entry's result, since the caller reads the claim number afterwards.
func (r recorder) Retain(ctx context.Context, user jid.JID, q router.Claim, claims uint64) error {
	c := claimOf(user.String(), q)
	c.Local, c.Claims = true, claims
	_, err := r.c.propose(ctx, state.ClaimEntry(c))
	return err
}

func claimOf(user string, q router.Claim) *state.Claim {
	return &state.Claim{Session: q.Session, User: user, Key: q.Key, Node: q.Node, Incarnation: q.Incarnation, Requested: q.Requested, After: q.After}
}

// Claim implements router.Recorder. The record is read after the entry is applied, so it may belong to a later claim.
func (r recorder) Claim(c *router.Ctx, q router.Claim, done func(router.Recorded, error)) {
	user := c.User().String()
	c.ProposeMessage(func(c *router.Ctx, res fsm.Result) {
		row, at, ok := state.SessionByID(c.Messages(), q.Session)
		switch {
		case res.Err != nil:
			done(router.Recorded{}, res.Err)
		case !ok:
			done(router.Recorded{}, fault.New(fault.NotFound, "session.resume", user, "the session has ended"))
		case row.Node != q.Node || row.Requested != 0 && row.Requested != q.Requested:
			done(router.Recorded{}, state.ErrOvertaken(user))
		default:
			got, err := recorded(row, at)
			if waiting := state.Queue(c.Messages(), user); len(waiting) > 0 {
				got.FirstQueued = waiting[0]
			}
			done(got, err)
		}
	}, state.ClaimEntry(claimOf(user, q)))
}

func recorded(row state.Session, at state.Progress) (got router.Recorded, err error) {
	user, _ := jid.Parse(row.User) // valid if there is a row
	got = router.Recorded{ID: row.ID, User: user, Resource: row.Resource, Node: row.Node, Incarnation: row.Incarnation,
		Claims: row.Claims, Requested: row.Requested, Published: row.Published, Attrs: row.Marks, Handled: at.Handled, Offered: at.Cursor}
	got.Key, got.Base, got.Timeout = row.Key, row.Base, row.Timeout
	for _, xml := range at.Refusals {
		if p, err := stanza.ParsePacket(xml); err == nil {
			got.Bounces = append(got.Bounces, p)
		}
	}
	if len(row.Presence) > 0 {
		got.Presence, err = stanza.ParsePacket(row.Presence)
	}
	return got, err
}
