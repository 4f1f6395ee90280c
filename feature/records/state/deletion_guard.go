package state

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"muster/fsm"
	"muster/log"
)

// Kind is a kind of stored data.
type Kind int

// The kinds.
const (
	Archived Kind = iota // a message in an archive or an offline queue
	Recorded             // a compliance record
	File                 // an uploaded file, or a copy of one
	Account              // a user with all messages
)

// Cause is why data would be deleted.
type Cause int

// The causes.
const (
	Age     Cause = iota // its retention period
	Size                 // archive.max_bytes
	Offload              // the external store has it
	Removal              // its owner is deleted or leaves, or an administrator deletes it
)

// Item describes data to a Guard. Zero fields protect nothing.
type Item struct {
	Kind        Kind
	Parties     []string // the bare JIDs that it names (see PartiesOf); of a file, its owner
	Time        time.Time
	Number      uint64 // in the message log
	Undelivered bool
	File        string // ID, or public ID
	Claim       Reason // what peer clusters require of a file: OnHold, Attached or Unconfirmed
	Retracted   bool   // no message has the file any more
	KeptForYear bool   // the file was uploaded below log.LastingFiles, so MaxAge does not delete it within a year
}

// Reason is why data must stay.
type Reason string

// The reasons.
const (
	Deletable    Reason = ""
	HoldSecuring Reason = "a legal hold is still copying history"
	Adopting     Reason = "the restored cluster has not read the legal holds in PostgreSQL yet"
	OnHold       Reason = "it is under a legal hold"
	Retained     Reason = "its retention period has not ended"
	Undelivered  Reason = "it is not delivered yet"
	Unexported   Reason = "it is not exported or journaled yet"
	Attached     Reason = "a compliance record links to it"
	Unconfirmed  Reason = "a peer cluster has not confirmed that no record links to it"
)

// Guard decides every deletion of messages, records and files. It reads the state when it first needs it, so use a new
// one for each batch of deletions.
type Guard struct {
	messages fsm.Reader // nil: the node has no message log
	now      time.Time

	securing, adopting  func() bool
	held                func() HeldJIDs
	limits              func() []Limit
	policies            func() [2]*Policy
	exported, journaled func() uint64
}

// NewGuard returns the guard of this moment. It measures ages from the DeletionTime.
func NewGuard(control, messages fsm.Reader, now time.Time) *Guard {
	now = DeletionTime(control, now)
	return newGuard(control, messages, now, sync.OnceValue(func() []Limit { return Limits(control, now) }), nil)
}

// Suppose returns the guard that there would be at a time if limits had their Applied values. joined adds members to groups, by ID.
// It is for previews, and is never suspended.
func Suppose(control, messages fsm.Reader, at time.Time, limits []Limit, joined map[string][]string) *Guard {
	limits = slices.Clone(limits)
	for i := range limits {
		limits[i].Wanted = limits[i].Applied
	}
	g := newGuard(control, messages, at, func() []Limit { return limits }, joined)
	g.securing, g.adopting = func() bool { return false }, func() bool { return false }
	return g
}

func newGuard(control, messages fsm.Reader, now time.Time, limits func() []Limit, joined map[string][]string) *Guard {
	return &Guard{messages: messages, now: now, limits: limits,
		securing:  sync.OnceValue(func() bool { return Securing(control) }),
		adopting:  sync.OnceValue(func() bool { return AwaitsAdoption(control) }),
		held:      sync.OnceValue(func() HeldJIDs { return Held(control) }),
		exported:  sync.OnceValue(func() uint64 { return ExportCursor(messages).Limit() }),
		journaled: sync.OnceValue(func() uint64 { return JournalOf(messages).Limit() }),
		policies: sync.OnceValue(func() [2]*Policy {
			return [2]*Policy{policyOf(control, limits(), joined, func(l Limit) int64 { return l.Wanted }),
				policyOf(control, limits(), joined, func(l Limit) int64 { return l.Applied })}
		}),
	}
}

// Keeps returns why an item must not be deleted for a cause; Deletable if it may.
//
// A secured hold does not keep archived messages, because the record has copies of them.
func (g *Guard) Keeps(it Item, why Cause) Reason {
	if reason := g.Suspended(it.Kind, why); reason != Deletable {
		return reason
	}
	switch {
	case it.Kind != Archived && why != Offload && g.held().Covers(it.Parties...), it.Claim == OnHold:
		return OnHold
	case why == Age && !g.expired(it):
		return Retained
	case why == Size && it.Undelivered:
		return Undelivered
	case why != Removal && it.Number != 0 && (it.Number >= g.exported() || it.Kind == Recorded && it.Number >= g.journaled()):
		return Unexported
	case it.Kind == File:
		return cmp.Or(g.links(it.File), it.Claim)
	}
	return Deletable
}

// Suspended is the part of Keeps that is the same for all items of a kind. It is temporary, so a sweep that remembers
// its position must not run meanwhile.
func (g *Guard) Suspended(kind Kind, why Cause) Reason {
	switch {
	case kind != Account && g.securing():
		return HoldSecuring
	case (kind != Archived || why != Removal) && g.adopting(): // PostgreSQL repeats a purge only after the adoption
		return Adopting
	}
	return Deletable
}

func (g *Guard) expired(it Item) bool {
	if it.Kind == Recorded {
		p := g.policies()
		return p[0].Expired(it.Parties, it.Time, g.now) && p[1].Expired(it.Parties, it.Time, g.now)
	}
	if it.Kind == File {
		end, ok := g.FileExpires(it)
		return ok && end.Before(g.now)
	}
	cutoff, ok := g.Cutoff()
	return ok && it.Time.Before(cutoff)
}

// links returns what the records that link to a file require. They stay on the nodes until they expire.
func (g *Guard) links(file string) (reason Reason) {
	if g.messages == nil || file == "" {
		return Deletable
	}
	EachOfFile(g.messages, file, func(r *Record) bool {
		if reason = Attached; g.held().Covers(r.Parties()...) {
			reason = OnHold
		}
		return reason != OnHold && g.held().Any()
	})
	return reason
}

// Now returns the time from which ages are measured.
func (g *Guard) Now() time.Time { return g.now }

// Cutoff returns the time before which archived messages have expired; false if they do not expire.
func (g *Guard) Cutoff() (time.Time, bool) {
	period := g.inForce(MaxAge.Name())
	return g.now.Add(-time.Duration(period)), period > 0
}

// MaxBytes returns the size limit of the message archive; 0 if there is none.
func (g *Guard) MaxBytes() uint64 { return uint64(g.inForce(MaxBytes.Name())) }

func (g *Guard) inForce(name string) int64 { return g.limit(name).InForce() }

func (g *Guard) limit(name string) Limit {
	all := g.limits()
	return all[slices.IndexFunc(all, func(l Limit) bool { return l.Name == name })]
}

// Periods returns the ages at which a record can expire, shortest first.
func (g *Guard) Periods() []time.Duration {
	p := g.policies()
	all := slices.Concat(p[0].Periods, p[1].Periods)
	slices.Sort(all)
	return slices.Compact(all)
}

// Shortest returns an age below which no record expires, apart from an UnusualExpiry; false if none expires.
func (g *Guard) Shortest() (time.Duration, bool) {
	p := g.policies()
	if p[0].usual == 0 || p[1].usual == 0 {
		return 0, false
	}
	return max(p[0].usual, p[1].usual), true
}

// UnusualExpiry returns the control log entry to commit before records up to a time are deleted; nil if Shortest accounts
// for them. If every IM domain has a rule, it ignores compliance.retention, which then applies only to records without a
// local party, such as those of a removed domain.
func (g *Guard) UnusualExpiry(newest time.Time) *log.Entry {
	if shortest, ok := g.Shortest(); newest.IsZero() || ok && g.now.Sub(newest) >= shortest {
		return nil
	}
	return GapEntry(Gap{Kind: RecordsExpired, End: newest})
}

// Policies returns the configured and the applied policy. While they stay equal, a record that was kept at one of
// the Periods is kept until the next.
func (g *Guard) Policies() [2]*Policy { return g.policies() }

// Held returns the JIDs under a hold, sorted, for a store that deletes by SQL.
func (g *Guard) Held() []string { return g.held().sorted() }

// Covers is HeldJIDs.Covers.
func (g *Guard) Covers(named ...string) bool { return g.held().Covers(named...) }
