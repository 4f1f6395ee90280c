// Package state tracks Jingle calls in the message log.
//
// Callers: the calls feature proposes an event for each step of the signaling, and its job reads the tables.
//
// The two parties' events come from different nodes, so an answer may be applied before its offer, and any event twice.
// Invariants: a call is established only if one party initiated it and the other accepted it; each offered call enters
// the queue of ended calls once; no quota has more than MaxCalls rows.
package state

import (
	"cmp"
	"strings"

	"muster/feature/telephony/calls/state/callspb"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/model/signaling"
	"muster/log"
)

// Since is the cluster version that introduces call tracking.
const Since log.ClusterVersion = 6

// Limits.
const (
	MaxID    = 256 // bytes of a session ID
	MaxCalls = 64  // rows of one quota, including recently ended calls
	maxEarly = 16  // rows of one quota from which only offers add more, because file transfers also end with session-terminate
)

// The entry body and the row; calls.proto describes them.
type (
	Event = callspb.Event
	Party = callspb.Party
	Call  = callspb.Call
)

// callKey has both bare JIDs in sorted order, and the session ID.
type callKey struct{ First, Second, ID string }

type indexKey struct {
	Owner string // a bare JID or a quota
	Call  callKey
}

// The tables.
var (
	Calls  = fsm.NewTable[callKey, *Call]("calls.calls", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(Since)
	byUser = fsm.NewTable[indexKey, fsm.None]("calls.by-user", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(Since)
	Ended  = fsm.NewTable[uint64, *Call]("calls.ended", fsm.Naming(fsm.AfterPeriod, fsm.Internal)).Since(Since) // by number, until they are recorded
)

// Module returns the module of the message log.
func Module() fsm.Module {
	return fsm.Module{Name: "feature/telephony/calls/state", Tables: []fsm.AnyTable{Calls, byUser, Ended}, Handlers: map[log.Kind]fsm.Handler{log.CallEvent: fsm.Handle(apply)}}
}

// Entry applies an event. An offer with a reason has already failed. Faults: BadRequest, and TooLarge beyond MaxCalls.
func Entry(e *Event) *log.Entry { return log.New(log.CallEvent, e) }

// ServerEvent returns an Abort, Dequeue or Delete event. It does not affect a later call with the same session ID.
func ServerEvent(a signaling.Action, c *Call) *Event {
	return &Event{Action: uint32(a), Id: c.Id, From: c.Caller, To: c.Callee, Number: c.Number, Time: c.Updated}
}

// Bare returns a party's bare JID.
func Bare(p *Party) string {
	bare, _, _ := strings.Cut(p.GetJid(), "/")
	return bare
}

// Answered reports whether a call is or was established.
func Answered(c *Call) bool { return c.Initiated && c.Callee.Accepted != 0 }

// Open reports whether a call is ringing or established.
func Open(c *Call) bool { return c.Offered != 0 && c.Ended == 0 }

// Sides returns the party with a bare JID, and the other one.
func Sides(c *Call, bare string) (own, other *Party) {
	if Bare(c.Caller) == bare {
		return c.Caller, c.Callee
	}
	return c.Callee, c.Caller
}

func keyOf(e *Event) callKey {
	a, b := Bare(e.From), Bare(e.To)
	return callKey{min(a, b), max(a, b), e.Id}
}

// Get returns the call to which an event belongs; nil if there is none.
func Get(r fsm.Reader, e *Event) *Call { return load(r, keyOf(e)) }

func load(r fsm.Reader, key callKey) *Call {
	if c, ok := Calls.Get(r, key); ok {
		return c
	}
	return nil
}

// OpenOf returns the open calls of a bare JID.
func OpenOf(r fsm.Reader, bare string) (all []*Call) {
	for key := range byUser.Keys(r, bare) {
		if c := Calls.Value(r, key.Call); Open(c) {
			all = append(all, c)
		}
	}
	return all
}

// Used returns the number of rows that count against a quota. A quota's name contains a slash, unlike a bare JID.
func Used(r fsm.Reader, quota string) int { return byUser.Range(r, quota).Count() }

// CountOpen counts the calls in progress. It does not read Ended, which grows while recording fails.
func CountOpen(r fsm.Reader) (ringing, established int) {
	for c := range Calls.Values(r) {
		switch {
		case !Open(c):
		case Answered(c):
			established++
		default:
			ringing++
		}
	}
	return ringing, established
}

func indexKeys(c *Call, key callKey) []indexKey {
	return []indexKey{{Bare(c.Caller), key}, {Bare(c.Callee), key}, {c.Quota, key}}
}

func apply(tx *fsm.Tx, e *Event) error {
	if Bare(e.From) == "" || Bare(e.To) == "" || Bare(e.From) == Bare(e.To) || len(e.Id) > MaxID || e.Time <= 0 || strings.Contains(e.From.Jid+e.To.Jid+e.Quota+e.Id, "\x00") {
		return fault.New(fault.BadRequest, "calls.event", "", "a call event requires two parties, a time and a valid session ID")
	}
	key, action := keyOf(e), signaling.Action(e.Action)
	c := load(tx, key)
	switch {
	case action == signaling.Dequeue:
		Ended.Delete(tx, e.Number)
		return nil
	case action >= signaling.Abort && c.GetNumber() != e.Number, c == nil && (action == signaling.Update || action >= signaling.Abort):
		return nil
	case action == signaling.Delete:
		if !Open(c) {
			Calls.Delete(tx, key)
			for _, k := range indexKeys(c, key) {
				byUser.Delete(tx, k)
			}
		}
		return nil
	case c == nil:
		if used := Used(tx, e.Quota); !action.Offers() && used >= maxEarly {
			return nil
		} else if used >= MaxCalls {
			return fault.New(fault.TooLarge, "calls.event", e.Quota, "too many calls")
		}
		c = newCall(tx, e, e.Quota)
		for _, k := range indexKeys(c, key) {
			byUser.Add(tx, k)
		}
	case c.Offered != 0 && c.Ended != 0:
		if action != signaling.Initiate || e.Time < c.Ended || c.Initiated && e.Request == c.Request {
			return nil
		}
		c = newCall(tx, e, c.Quota) // the clients went on after all, or reuse the ID
	}
	advance(c, e)
	Calls.Put(tx, key, c)
	if c.Offered != 0 && c.Ended != 0 {
		Ended.Put(tx, c.Number, c)
	}
	return nil
}

func newCall(tx *fsm.Tx, e *Event, quota string) *Call {
	return &Call{Id: e.Id, Number: tx.Number(), Quota: quota, Anonymous: e.Anonymous,
		Caller: &Party{Jid: e.From.Jid, Occupant: e.From.Occupant}, Callee: &Party{Jid: e.To.Jid, Occupant: e.To.Occupant}}
}

func advance(c *Call, e *Event) {
	action := signaling.Action(e.Action)
	sender, other := Sides(c, Bare(e.From))
	c.Updated, c.Media, c.Recorded = max(c.Updated, e.Time), c.Media|e.Media, c.Recorded || e.Recorded
	join := func() {
		sender.Jid, sender.Occupant, sender.Session, sender.Joined = e.From.Jid, e.From.Occupant, e.From.Session, true
	}
	end := func(by string) {
		if c.Ended == 0 {
			c.Ended, c.Reason, c.EndedBy = e.Time, e.Reason, by
		}
	}
	switch action {
	case signaling.Propose, signaling.Initiate:
		if c.Offered == 0 {
			c.Caller, c.Callee, c.Offered = sender, other, e.Time
		}
		if Answered(c) || action == signaling.Propose && c.Initiated {
			return
		}
		if join(); action == signaling.Initiate {
			c.Caller, c.Callee, c.Initiated, c.Request = sender, other, true, e.Request
			if other.Accepted == 0 && other.Jid != e.To.Jid { // the caller chooses among the devices that proceeded
				other.Jid, other.Session, other.Joined = e.To.Jid, 0, false
			}
		}
		if e.Reason != "" {
			end("")
		}
	case signaling.Proceed:
		if !sender.Joined {
			join()
		}
	case signaling.Accept:
		join()
		sender.Accepted = cmp.Or(sender.Accepted, e.Time)
	case signaling.Update:
		if sender.Joined {
			join()
		}
	case signaling.Reject:
		if !sender.Joined || sender.Jid == e.From.Jid { // otherwise another device has taken the call
			end(Bare(sender))
		}
	case signaling.End:
		end(Bare(sender))
	case signaling.Abort:
		end("")
	}
}
