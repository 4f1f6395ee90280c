package health

import (
	"slices"
	"strings"
	"time"
)

// Alarm is a condition that is present now.
type Alarm struct {
	Name     string    `json:"name"` // such as "service-failed/client-connections"; another node's own alarm ends in @NODE
	Severity Status    `json:"severity"`
	Reason   string    `json:"reason"` // description of the problem and its remedy
	Since    time.Time `json:"since"`

	Stage int `json:"stage,omitempty"` // escalation level, for example as a certificate nears expiry; each increase triggers a new notification

	Nodes    []string `json:"nodes,omitempty"`    // names of the other nodes that cause the alarm
	Clearing bool     `json:"clearing,omitempty"` // whether the alarm will clear by itself at a known time, so that no action is needed

	IndexNow    uint64        `json:"index_now,omitempty"`    // log index applied so far; set only for alarms about replication catch-up
	IndexWanted uint64        `json:"index_wanted,omitempty"` // log index that the node must reach to be caught up
	Estimate    time.Duration `json:"estimate_ns,omitempty"`  // estimated time to catch up at the current rate; 0 if unknown

	// Alarms.Active sets the following.
	On        []string  `json:"on,omitempty"`        // names of the nodes that report it
	LastHeard time.Time `json:"last_heard,omitzero"` // set if these nodes are silent, so that the alarm may have ended
	Action    *Action   `json:"action,omitempty"`
}

// Reporter is implemented by features and protocol adapters (edges) that raise alarms. The node calls the Alarms method
// every few seconds and clears the alarms that are no longer returned. The method must not block.
type Reporter interface{ Alarms() []Alarm }

// Alarm returns the condition's alarm.
func (c Condition) Alarm(reason string) Alarm { return c.AlarmSince(time.Time{}, reason) }

// AlarmSince is Alarm for a condition whose start is known.
func (c Condition) AlarmSince(since time.Time, reason string) Alarm {
	return Alarm{Name: c.ID(), Severity: c.Severity, Reason: reason, Since: since}
}

// CriticalIf raises the severity of an alarm whose condition Escalates.
func (a Alarm) CriticalIf(critical bool) Alarm {
	if critical {
		a.Severity = Critical
	}
	return a
}

// Condition returns the alarm's declaration, with its subject.
func (a Alarm) Condition() Condition { return Lookup(a.Name) }

// Is reports whether the alarm is one of a condition, whatever its subject and node.
func (a Alarm) Is(c Condition) bool { return a.Condition().Name == c.Name }

// Affects reports whether the alarm is a node's own, or has that node as its subject.
func (a Alarm) Affects(node string) bool {
	c := a.Condition()
	own := c.Scope == Node && slices.Contains(a.On, node)
	subject := strings.HasSuffix(c.Name, "NODE") && slices.Contains(c.Subjects(), node)
	return own || subject
}

// Result returns the alarm as a finding, with the texts of its condition.
func (a Alarm) Result() Result {
	c := a.Condition()
	r := c.Result(false)
	r.Status, r.Cause, r.Action = a.Severity, a.Reason, a.Action
	if c.Scope == Node && len(a.On) > 0 {
		r.On, r.Page = a.On, c.expand(c.Page, a.On[0])
	}
	return r
}

// Merged returns the alarm with another node's report of it: the worse severity and the earlier start.
func (a Alarm) Merged(other Alarm) Alarm {
	a.On = slices.Compact(slices.Sorted(slices.Values(slices.Concat(a.On, other.On))))
	a.Stage = max(a.Stage, other.Stage)
	if other.Severity.rank() > a.Severity.rank() {
		a.Severity, a.Reason = other.Severity, other.Reason
	}
	if other.Since.Before(a.Since) {
		a.Since = other.Since
	}
	return a
}

// Distinct merges the alarms in which several nodes say the same of themselves.
func Distinct(alarms []Alarm) (all []Alarm) {
	type key struct {
		id, reason string
		lastHeard  time.Time
	}
	index := map[key]int{}
	for _, a := range alarms {
		k := key{a.Condition().ID(), a.Reason, a.LastHeard}
		if i, ok := index[k]; ok {
			all[i] = all[i].Merged(a)
			all[i].Name = k.id
			continue
		}
		index[k] = len(all)
		all = append(all, a)
	}
	return all
}
