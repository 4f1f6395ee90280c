package monitor

import (
	"muster/monitor/health"
	"strings"
	"time"
)

// quorumAlarmDelay is how long a log may have no leader, or a voter be unreachable, before an alarm is raised. An
// election takes 3 s.
const quorumAlarmDelay = 5 * time.Second

// ProbeInterval is the longest that a working log stays idle.
const ProbeInterval = 2 * time.Second

const commitAlarmDelay = 10 * time.Second

// Quorum is this node's view of one log's voters. In a []Quorum, the control log comes first.
type Quorum struct {
	Messages           bool          `json:"messages"`          // true for the message log; false for the control log, which messaging also depends on
	Reached            []string      `json:"reached"`           // voters that this node reaches, itself included
	Missing            []string      `json:"missing,omitempty"` // voters that this node cannot reach
	MissingSince       time.Time     `json:"missing_since,omitzero"`
	SinceLeaderContact time.Duration `json:"unheard_ns,omitempty"` // time since the last contact with the log's leader
	SinceCommit        time.Duration `json:"-"`                    // time since this node applied a committed record
	Behind             bool          `json:"-"`                    // other nodes have applied records that this one has not
	LedElsewhere       bool          `json:"-"`                    // whether another node is ready for clients, which implies that the log has a leader even if this node cannot reach it
}

// Needed returns the quorum size.
func (q Quorum) Needed() int { return (len(q.Reached)+len(q.Missing))/2 + 1 }

// Lost reports whether this node has had no quorum in the log for longer than an election takes.
func (q Quorum) Lost() bool { return q.SinceLeaderContact > quorumAlarmDelay }

// Spare returns how many more voters may fail without loss of quorum. It is negative if there is no quorum.
func (q Quorum) Spare() int { return len(q.Reached) - q.Needed() }

func (q Quorum) affectedWrites() string {
	if q.Messages {
		return textQuorumMessages.Text()
	}
	return textQuorumChanges.Text()
}

// AbstainingVoter returns a name for Quorum.Missing, for a voter that has lost its log.
func AbstainingVoter(name string) string { return textAbstains.Text(name) }

func (q Quorum) noCommitText(now time.Time) string {
	name := "control"
	if q.Messages {
		name = "message"
	}
	return textNoCommit.Text(name, formatTime(now.Add(-q.SinceCommit)), q.affectedWrites())
}

// QuorumRisk returns a warning text if a log has lost quorum or would lose it with one more node failure. Otherwise it
// returns "".
func QuorumRisk(logs []Quorum) string {
	for _, q := range logs { // the control log is checked first, because losing its quorum also stops messaging
		switch {
		case q.Lost() || q.Spare() < 0:
			return textQuorumNone.Text(q.affectedWrites())
		case q.Spare() == 0 && q.Needed() == 1:
			return textQuorumSingle.Text(q.affectedWrites(), q.Reached[0])
		case q.Spare() == 0:
			return textQuorumNoSpare.Text(q.affectedWrites(), strings.Join(q.Reached, " and "))
		}
	}
	return ""
}

// QuorumAlarms returns the alarm, if any, for a quorum that is lost, commits nothing or is at risk. It is pure.
func QuorumAlarms(self string, now time.Time, logs []Quorum) []health.Alarm {
	for _, q := range logs {
		if !q.Lost() {
			continue
		}
		lost := AlarmQuorumLost
		if q.Messages {
			lost = AlarmMessageQuorumLost
		}
		return []health.Alarm{lost.AlarmSince(now.Add(-q.SinceLeaderContact), q.lostText(self))} // raise only one alarm, even if both logs have lost quorum
	}
	for _, q := range logs {
		if q.SinceCommit > commitAlarmDelay && q.SinceLeaderContact <= maxContactGap && q.Spare() >= 0 && !q.Behind {
			return []health.Alarm{AlarmNoCommit.AlarmSince(now.Add(-q.SinceCommit), q.noCommitText(now))}
		}
	}
	for _, q := range logs {
		if q.Spare() == 0 && len(q.Missing) > 0 && now.Sub(q.MissingSince) >= quorumAlarmDelay {
			reason := textAlarmQuorumAtRisk.Text(QuorumRisk([]Quorum{q}), strings.Join(q.Missing, ", "))
			return []health.Alarm{AlarmQuorumAtRisk.AlarmSince(q.MissingSince, reason)}
		}
	}
	return nil
}

// lostText returns the alarm text for a lost quorum: the failure, its effect and the remedy.
func (q Quorum) lostText(self string) string {
	if q.LedElsewhere {
		return textLeaderUnreachable.Text(self, q.affectedWrites())
	}
	if len(q.Missing) == 0 {
		return textNoLeader.Text(self, strings.Join(q.Reached, ", "), q.affectedWrites())
	}
	facts := []any{self, len(q.Reached), len(q.Reached) + len(q.Missing), q.Needed(), q.affectedWrites(), strings.Join(q.Missing, ", ")}
	if q.Spare() >= 0 {
		return textElectionPending.Text(facts...)
	}
	return textQuorumLost.Text(append(facts, self)...)
}
