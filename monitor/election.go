package monitor

import (
	"cmp"
	"slices"
)

// ShouldCampaign reports whether this node should start an election now instead of waiting for Raft's election timeout.
// A quorum of voters must have lost the log's leader, and this node must be the best of those that can win. The order
// is the same for both logs, so one node wins both, unless each is ahead in a different one.
func (t Topology) ShouldCampaign(log LogID) bool {
	voters := t.electorate(log)
	rank := func(id uint32) []int {
		h, other := t.handicaps(id), 1-log
		canLeadOther := t.Reports[t.Self].State.Logs[other].Leader == id || t.canWin(other, id, voters)
		return slices.Concat([]int{flag(!t.canWin(log, id, voters)), flag(!canLeadOther)}, h[:])
	}
	return t.canWin(log, t.Self, voters) && t.Self == slices.MinFunc(voters, func(a, b uint32) int {
		return cmp.Or(slices.Compare(rank(a), rank(b)), t.compareLogs(MessageLog, b, a), t.compareLogs(ControlLog, b, a))
	})
}

// electorate returns the voters that can replace a log's leader. It is empty while any node has contact with a
// working leader, or if an election has begun.
func (t Topology) electorate(log LogID) (voters []uint32) {
	own := t.Reports[t.Self].State.Logs[log]
	observers := t.lostBy(cmp.Or(own.Leader, own.LostLeader))
	if t.abdicated(log) {
		observers = nil
		for _, n := range t.Nodes {
			if _, reports := t.Reports[n.ID]; reports && t.linked(t.Self, n.ID) {
				observers = append(observers, n.ID)
			}
		}
	}
	for _, id := range observers {
		switch s := t.Reports[id].State; {
		case !slices.Contains(t.Voters[log], id) || s.Stalled || s.Logs[log].Abstains:
		case s.Logs[log].Term != own.Term:
			return nil
		default:
			voters = append(voters, id)
		}
	}
	return voters
}

// abdicated reports whether the leader of this node's term in a log says that it is stalled, or has stepped down.
func (t Topology) abdicated(log LogID) bool {
	own := t.Reports[t.Self].State.Logs[log]
	leader, reports := t.Reports[cmp.Or(own.Leader, own.LostLeader)]
	s := leader.State
	// Without a record of the term, the report may be from before the election.
	return reports && own.Leader != t.Self && (s.Stalled || s.Logs[log].Leader == 0 && s.Logs[log].LastTerm == own.Term)
}

// canWin reports whether a node is a voter whose log is at least as complete as those of a quorum among voters.
func (t Topology) canWin(log LogID, id uint32, voters []uint32) bool {
	return slices.Contains(voters, id) && slices.Contains(t.Voters[log], id) &&
		t.isQuorum(log, func(v uint32) bool { return slices.Contains(voters, v) && t.compareLogs(log, id, v) >= 0 })
}

// compareLogs is positive if node a has the more complete log, by Raft's order.
func (t Topology) compareLogs(log LogID, a, b uint32) int {
	x, y := t.Reports[a].State.Logs[log], t.Reports[b].State.Logs[log]
	return cmp.Or(cmp.Compare(x.LastTerm, y.LastTerm), cmp.Compare(x.LastIndex, y.LastIndex))
}
