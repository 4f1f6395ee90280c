package state

import (
	"encoding/binary"
	"math"
	"time"

	"muster/feature/records/state/compliancepb"
	"muster/fsm"
	"muster/log"
)

// Member is a present or former member of a group that has a rule.
type Member struct {
	JID   string
	Until time.Time // when the user left; zero: still a member
	From  time.Time // the rule only extends the retention of earlier records; zero: it applies to all
	Since time.Time // start of the grace period; zero: none runs
}

// never is Member.From during the grace period.
var never = timeOf(math.MaxInt64)

// MembersEntry notes who joined and left a group that has a rule. The rule keeps applying to the records of a
// former member from before leaving, also if the user or the group is deleted.
func MembersEntry(group string, joined, left []string) *log.Entry {
	return log.New(log.ComplianceMembers, &compliancepb.Members{Group: group, Joined: joined, Left: left})
}

// WaitingMembersEntry is MembersEntry for users whose joining starts a grace period. It requires version GuardSince.
func WaitingMembersEntry(group string, joined, left []string) *log.Entry {
	return log.New(log.ComplianceMembers, &compliancepb.Members{Group: group, Waiting: joined, Left: left})
}

// DueMembersEntry ends the grace period of members, unless it was canceled.
func DueMembersEntry(group string, due []string) *log.Entry {
	return log.New(log.ComplianceMembers, &compliancepb.Members{Group: group, Due: due})
}

// CancelMembersEntry has a group's rule shorten only the future records of the members who wait.
func CancelMembersEntry(group string) *log.Entry {
	return log.New(log.ComplianceMembers, &compliancepb.Members{Group: group, Cancel: true})
}

// Members returns the present and former members of a group that has a rule.
func Members(control fsm.Reader, group string) []Member {
	return members.Range(control, group).Map(memberOf)
}

// WaitingMembers returns the members whose grace period runs.
func WaitingMembers(control fsm.Reader, group string) (all []Member) {
	for key, row := range members.All(control, group) {
		if !row.Since.IsZero() {
			all = append(all, memberOf(key, row))
		}
	}
	return all
}

// memberRow is stored as Until, and then From and Since if From is set.
type memberRow struct{ Until, From, Since time.Time }

func (m *memberRow) EncodeStored() []byte {
	stored := make([]byte, 3*8)
	for i, t := range []time.Time{m.Until, m.From, m.Since} {
		if !t.IsZero() {
			binary.BigEndian.PutUint64(stored[8*i:], uint64(t.UnixNano()))
		}
	}
	if m.From.IsZero() {
		return stored[:8]
	}
	return stored
}

func (m *memberRow) DecodeStored(stored []byte) {
	for i, t := range []*time.Time{&m.Until, &m.From, &m.Since}[:len(stored)/8] {
		*t = timeOf(int64(binary.BigEndian.Uint64(stored[8*i:])))
	}
}

func memberOf(key memberKey, row memberRow) Member {
	return Member{key.JID, row.Until, row.From, row.Since}
}

func setMembers(tx *fsm.Tx, body *compliancepb.Members) error {
	if !RuleTable.Has(tx, ruleKey{Group, body.Group}) {
		return nil
	}
	stored := func(j string) memberRow { return members.Value(tx, memberKey{body.Group, j}) }
	put := func(j string, row memberRow) { members.Put(tx, memberKey{body.Group, j}, row) }
	for _, j := range body.Joined {
		put(j, memberRow{})
	}
	for _, j := range body.Left {
		put(j, memberRow{Until: time.Unix(0, tx.Time().UnixNano()), From: stored(j).From})
	}
	if tx.Version() < GuardSince {
		return nil
	}
	for _, j := range body.Waiting {
		put(j, memberRow{From: never, Since: tx.Time()})
	}
	for _, j := range body.Due {
		if !stored(j).Since.IsZero() {
			put(j, memberRow{})
		}
	}
	if body.Cancel {
		for _, m := range WaitingMembers(tx, body.Group) {
			put(m.JID, memberRow{From: tx.Time()})
		}
	}
	return nil
}

// dropMembers deletes the members of a group once its rule is neither configured nor applied.
func dropMembers(tx *fsm.Tx, scope, name string) {
	if scope == Group && !RuleTable.Has(tx, ruleKey{scope, name}) && !LimitTable.Has(tx, RuleName(scope, name)) {
		members.DeleteAll(tx, name)
	}
}
