package monitor

import (
	"strings"
	"time"
)

// unheardAlarm is how long a log may be without a leader, or a voter unreached, before that is an alarm: an election takes 3 s.
const unheardAlarm = 5 * time.Second

// Quorum is what this node knows of those that vote in one of its logs. Lists of them have the control log first.
type Quorum struct {
	Messages     bool          `json:"messages"`          // it is the message log; false: the control log, without which nothing goes
	Reached      []string      `json:"reached"`           // voters that this node reaches, itself included
	Missing      []string      `json:"missing,omitempty"` // voters that it does not reach
	MissingSince time.Time     `json:"missing_since,omitzero"`
	Unheard      time.Duration `json:"unheard_ns,omitempty"` // since it heard the log's leader
	LedElsewhere bool          `json:"-"`                    // another node is ready, so the log has a leader
}

// Needed is how many voters are a majority.
func (q Quorum) Needed() int { return (len(q.Reached)+len(q.Missing))/2 + 1 }

// Lost reports whether this node has been without the log's majority for longer than an election takes.
func (q Quorum) Lost() bool { return q.Unheard > unheardAlarm }

// Spare is how many of the voters may fail yet. It is less than 0 where a majority is missing.
func (q Quorum) Spare() int { return len(q.Reached) - q.Needed() }

func (q Quorum) stops() string {
	if q.Messages {
		return textQuorumMessages.Text()
	}
	return textQuorumChanges.Text()
}

// OneMore says what the loss of one more node would cost the cluster, or what it lacks already; "" if it would go on.
func OneMore(logs []Quorum) string {
	for _, q := range logs { // the control log first: without it there are no messages either
		switch {
		case q.Lost() || q.Spare() < 0:
			return textQuorumNone.Text(q.stops())
		case q.Spare() == 0 && q.Needed() == 1:
			return textQuorumSingle.Text(q.stops(), q.Reached[0])
		case q.Spare() == 0:
			return textQuorumNoSpare.Text(q.stops(), strings.Join(q.Reached, " and "))
		}
	}
	return ""
}

// QuorumAlarms returns the alarms that the logs' majorities give cause for. It is pure.
func QuorumAlarms(self string, now time.Time, logs []Quorum) []Alarm {
	for _, q := range logs {
		if !q.Lost() {
			continue
		}
		name := AlarmMajority
		if q.Messages {
			name = AlarmMessageMajority
		}
		return []Alarm{{Name: name, Severity: Critical, Since: now.Add(-q.Unheard), Reason: q.lostText(self)}} // one cause, one alarm
	}
	for _, q := range logs {
		if q.Spare() == 0 && len(q.Missing) > 0 && now.Sub(q.MissingSince) >= unheardAlarm {
			return []Alarm{{Name: AlarmMajorityAtRisk, Severity: Warning, Since: q.MissingSince,
				Reason: textAlarmMajorityAtRisk.Text(OneMore([]Quorum{q}), strings.Join(q.Missing, ", "))}}
		}
	}
	return nil
}

// lostText tells an administrator who was woken what is wrong, what it means and what to do.
func (q Quorum) lostText(self string) string {
	if q.LedElsewhere {
		return textLeaderUnreachable.Text(self, q.stops())
	}
	if len(q.Missing) == 0 {
		return textNoLeader.Text(self, strings.Join(q.Reached, ", "), q.stops())
	}
	facts := []any{self, len(q.Reached), len(q.Reached) + len(q.Missing), q.Needed(), q.stops(), strings.Join(q.Missing, ", ")}
	if q.Spare() >= 0 {
		return textElectionPending.Text(facts...)
	}
	return textQuorumLost.Text(append(facts, self)...)
}
