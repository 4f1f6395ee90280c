// Package capture selects the events to record for compliance, and builds the records.
//
// Callers: the features through which messages and files pass. A message is recorded where it enters the cluster, after
// the admission filters, or by its MUC room; wherever it is forwarded later, it is not recorded again.
// A nil Recorder records nothing.
package capture

import (
	"slices"
	"sync/atomic"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Recorder knows whose messages are recorded.
type Recorder struct {
	r      *router.Router
	held   atomic.Pointer[state.HeldJIDs]
	losses losses
}

// Setup makes the recorder follow the legal holds.
func (rec *Recorder) Setup(reg *router.Registry) {
	rec.r = reg.Router()
	load := func() {
		held := state.Held(rec.r.State())
		rec.held.Store(&held)
	}
	load()
	reg.Watch(state.HoldTable, func(fsm.Change) { load() })
	reg.OnReload(load)
	reg.OnStop(rec.losses.stop)
}

// Active reports whether anybody's messages are recorded.
func (rec *Recorder) Active() bool {
	return rec != nil && (rec.r.Live().Bool(state.Enabled) || rec.held.Load().Any())
}

// Securing reports whether the history of a hold is still being copied.
func (rec *Recorder) Securing() bool {
	return rec != nil && rec.held.Load().Any() && state.Securing(rec.r.State())
}

// Covers reports whether an event that names these JIDs is recorded.
func (rec *Recorder) Covers(parties ...jid.JID) bool {
	if rec == nil {
		return false
	}
	if rec.r.Live().Bool(state.Enabled) {
		return true
	}
	held := *rec.held.Load()
	for i := 0; i < len(parties) && held.Any(); i++ {
		if held.Covers(parties[i].Bare().String()) {
			return true
		}
	}
	return false
}

// Attachment returns the record of a message that enters the cluster and is stored, for the entry that stores it; nil: none.
func (rec *Recorder) Attachment(c *router.Ctx, p *stanza.Packet) []byte {
	if !rec.Covers(p.From, p.To) {
		return nil
	}
	return state.EventAttachment(c.State(), rec.walled(rec.describe(c, p), p))
}

// Transient returns the entry that records a message that enters the cluster and is not stored; nil: none.
func (rec *Recorder) Transient(c *router.Ctx, p *stanza.Packet) *log.Entry {
	if !rec.Covers(p.From, p.To) || !HasContent(p) {
		return nil
	}
	return inputEntry(c, rec.walled(rec.describe(c, p), p), p)
}

// Subscription returns the entry that records a subscription stanza with a status text, which clients display
// like a message; nil: none.
func (rec *Recorder) Subscription(c *router.Ctx, p *stanza.Packet) *log.Entry {
	if !rec.Covers(p.From, p.To) || !hasStatus(p) {
		return nil
	}
	return inputEntry(c, rec.walled(state.Record{Type: state.Chat, From: p.From.String(), To: p.To.String()}, p), p)
}

func hasStatus(p *stanza.Packet) bool {
	return slices.ContainsFunc(p.Children, func(ch stanza.Child) bool { return ch.Local == "status" && hasText(p.Element(ch)) })
}

func inputEntry(c *router.Ctx, r state.Record, p *stanza.Packet) *log.Entry {
	var session, input uint64
	if c.Session != nil {
		session, input = c.Session.ID, c.Session.Input()
	}
	return Entry(c.State(), r, p, session, input)
}

func (rec *Recorder) describe(c *router.Ctx, p *stanza.Packet) state.Record {
	r := Describe(p)
	if r.Room != "" && rec.r.IsMeshUser(roomOf(p)) { // a one-to-one message of type groupchat
		if r.Room = ""; r.Type == state.Groupchat {
			r.Type = state.Chat
		}
	}
	if r.Key = c.AdmissionKey(p); r.Room == "" && p.To.Local != "" && p.Has(stanza.NSMUCUser, "x") && (rec.r.Resolve(p.To).Class == router.ServiceJID || rec.r.IsPeerService(p.To)) {
		r.Room = p.To.Bare().String()
	}
	return r
}
