package state

import (
	"slices"

	"muster/feature/identity/groups/state/groupspb"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/log"
)

// Doubt is the cause of a group's problem. The values are persisted, and the highest that applies is stored.
type Doubt uint32

// The doubts.
const (
	NoDoubt     Doubt = iota
	Unspecified       // the problem was stored below log.GroupDoubts
	SomeMembers       // single members cannot be read, or their removal is unconfirmed
	Withheld          // the source does not list the group, or a part of it
	Depleted          // the group or a part of it was empty or missing, and not all members have returned
)

// HidesNewcomers reports whether a new user may be a member although the source does not say so.
func (d Doubt) HidesNewcomers() bool { return d >= Withheld }

func doubtOf(row *groupspb.GroupRow) Doubt {
	switch {
	case row.Gone:
		return Depleted
	case row.Problem != "":
		return max(Doubt(row.Doubt), Unspecified)
	}
	return NoDoubt
}

// presumedEntry is the Entry of a presumed member. Unlike a field of its own, it can be stored from Since on.
const presumedEntry = 1

// Presume returns the membership of a new account that may or may not be in a wall's group. Only walls apply to it.
func Presume(name string) Member { return Member{JID: name, Restricted: true, Entry: presumedEntry} }

// Presumed reports whether a membership is from Presume.
func (m Member) Presumed() bool { return m.Entry == presumedEntry }

func withoutPresumed(r fsm.Reader, id string, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		m, _ := MemberOf(r, id, name)
		return m.Presumed()
	})
}

// holdMembers extends a group's legal holds, which never release a user, to new members.
func holdMembers(tx *fsm.Tx, id string, names []string) {
	if tx.Version() >= log.GroupDoubts {
		names = withoutPresumed(tx, id, names)
	}
	compliance.HoldMembers(tx, id, names)
}
