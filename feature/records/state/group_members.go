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
func Members(control fsm.Reader, group string) (all []Member) {
	prefix := fsm.Prefix(group)
	control.Scan(members, prefix, nil, func(k, v []byte) bool {
		all = append(all, memberOf(string(k[len(prefix):]), v))
		return true
	})
	return all
}

// WaitingMembers returns the members whose grace period runs.
func WaitingMembers(control fsm.Reader, group string) (all []Member) {
	prefix := fsm.Prefix(group)
	control.Scan(members, prefix, nil, func(k, v []byte) bool {
		if !memberOf("", v).Since.IsZero() {
			all = append(all, memberOf(string(k[len(prefix):]), v))
		}
		return true
	})
	return all
}

// memberOf decodes a row: Until, and then From and Since if From is set.
func memberOf(j string, row []byte) Member {
	var times [3]time.Time
	for i := range min(len(row)/8, len(times)) {
		times[i] = timeOf(int64(binary.BigEndian.Uint64(row[8*i:])))
	}
	return Member{j, times[0], times[1], times[2]}
}

func (m Member) save(tx *fsm.Tx, group string) {
	row := make([]byte, 3*8)
	for i, t := range []time.Time{m.Until, m.From, m.Since} {
		if !t.IsZero() {
			binary.BigEndian.PutUint64(row[8*i:], uint64(t.UnixNano()))
		}
	}
	if m.From.IsZero() {
		row = row[:8]
	}
	tx.Put(members, fsm.Key(group, m.JID), row)
}

func setMembers(tx *fsm.Tx, body *compliancepb.Members) error {
	if _, ok := tx.Get(RuleTable, fsm.Key(Group, body.Group)); !ok {
		return nil
	}
	stored := func(j string) Member {
		row, _ := tx.Get(members, fsm.Key(body.Group, j))
		return memberOf(j, row)
	}
	for _, j := range body.Joined {
		Member{JID: j}.save(tx, body.Group)
	}
	for _, j := range body.Left {
		Member{JID: j, Until: time.Unix(0, tx.Time().UnixNano()), From: stored(j).From}.save(tx, body.Group)
	}
	if tx.Version() < GuardSince {
		return nil
	}
	for _, j := range body.Waiting {
		Member{JID: j, From: never, Since: tx.Time()}.save(tx, body.Group)
	}
	for _, j := range body.Due {
		if !stored(j).Since.IsZero() {
			Member{JID: j}.save(tx, body.Group)
		}
	}
	if body.Cancel {
		for _, m := range WaitingMembers(tx, body.Group) {
			Member{JID: m.JID, From: tx.Time()}.save(tx, body.Group)
		}
	}
	return nil
}

// dropMembers deletes the members of a group once its rule is neither configured nor applied.
func dropMembers(tx *fsm.Tx, scope, name string) {
	_, configured := tx.Get(RuleTable, fsm.Key(scope, name))
	if _, applied := tx.Get(LimitTable, []byte(RuleName(scope, name))); scope != Group || configured || applied {
		return
	}
	for _, k := range fsm.Keys(tx, members, fsm.Prefix(name)) {
		tx.Delete(members, k)
	}
}
