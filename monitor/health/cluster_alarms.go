package health

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Event is a line of the alarm history: an alarm raised or cleared.
type Event struct {
	At     time.Time `json:"at"`
	Raised bool      `json:"raised"` // true if the alarm was raised, false if it was cleared
	Alarm  Alarm     `json:"alarm"`
}

// MaxHistory is the maximum number of events in a node's alarm history.
const MaxHistory = 256

// Statement is what a node says of itself.
type Statement struct {
	Node   string    `json:"node"`
	Active []Alarm   `json:"active"`
	Heard  time.Time `json:"heard,omitzero"` // set by the node that has received it
	// Relayed has the last statements of the nodes that are silent, for a node that has started since.
	Relayed []Statement `json:"relayed,omitempty"`
}

// Silence is a node that does not report its alarms.
type Silence struct {
	Node      string    `json:"node"`
	LastHeard time.Time `json:"last_heard,omitzero"` // absent if no running node has heard it
}

// member is what this node knows of another.
type member struct {
	Statement
	silent, inService bool
}

// Alarms holds this node's alarms and those of all other nodes, and their recent history. It is safe for concurrent use.
type Alarms struct {
	self   string
	logger *slog.Logger

	mu      sync.Mutex
	own     map[string]Alarm
	polled  []Alarm // the argument of the last Set
	others  []member
	active  map[string]Alarm // derived from own and others
	history []Event          // the latest MaxHistory events, oldest first
	raised  uint64
	cleared uint64
}

// NewAlarms returns the empty alarm set of the named node. Events are logged to logger, or to slog.Default if it is nil.
func NewAlarms(self string, logger *slog.Logger) *Alarms {
	return &Alarms{self: self, logger: cmp.Or(logger, slog.Default()), own: map[string]Alarm{}}
}

// Raise activates an alarm of this node. If it is already active, Raise updates every field except Since. A zero Since
// means now.
func (s *Alarms) Raise(a Alarm) { s.change(func() { s.put(a) }) }

// Clear ends an alarm of this node, if it is active.
func (s *Alarms) Clear(name string) { s.change(func() { delete(s.own, name) }) }

// Set raises alarms, and clears the others that its last call has raised.
func (s *Alarms) Set(alarms []Alarm) {
	s.change(func() {
		wanted := map[string]bool{}
		for _, a := range alarms {
			wanted[a.Name] = true
			s.put(a)
		}
		for _, a := range s.polled {
			if !wanted[a.Name] {
				delete(s.own, a.Name)
			}
		}
		s.polled = alarms
	})
}

func (s *Alarms) put(a Alarm) {
	a.Since = cmp.Or(s.own[a.Name].Since, a.Since, time.Now())
	s.own[a.Name] = a
}

// Hear takes in a round of answers. inService has an entry for each member of the cluster. One without an answer is
// silent: its last statement stays until it answers or leaves the cluster.
func (s *Alarms) Hear(inService map[string]bool, answers []Statement) {
	s.change(func() {
		last := map[string]Statement{}
		for _, m := range s.others {
			last[m.Node] = m.Statement
		}
		for _, answer := range answers {
			for _, relayed := range answer.Relayed {
				if relayed.Heard.After(last[relayed.Node].Heard) {
					last[relayed.Node] = relayed
				}
			}
		}

		s.others = nil
		for _, name := range slices.Sorted(maps.Keys(inService)) {
			m := member{Statement: Statement{Node: name, Active: last[name].Active, Heard: last[name].Heard}, silent: true, inService: inService[name]}
			if i := slices.IndexFunc(answers, func(a Statement) bool { return a.Node == name }); i >= 0 {
				// Release 2.0 also repeats alarms of other nodes.
				m.Active = slices.DeleteFunc(slices.Clone(answers[i].Active), func(a Alarm) bool { return strings.Contains(a.Name, "@") })
				m.Heard, m.silent = time.Now(), false
			}
			if name != s.self {
				s.others = append(s.others, m)
			}
		}
	})
}

// change applies an edit, and records its effect on the cluster's alarms.
func (s *Alarms) change(edit func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	edit()

	before, now := s.active, time.Now()
	s.active = s.derive()
	for _, a := range sorted(s.active) {
		old, known := before[a.Name]
		if !known || a.Stage > old.Stage || a.Severity.rank() > old.Severity.rank() {
			s.raised++
			s.record(Event{At: now, Raised: true, Alarm: a})
			s.logger.Warn("alarm_raised", "alarm", a.Name, "severity", a.Severity, "reason", a.Reason, "since", a.Since,
				"index_now", a.IndexNow, "index_wanted", a.IndexWanted, "estimate", a.Estimate)
		}
	}
	for _, a := range sorted(before) {
		if _, still := s.active[a.Name]; !still {
			s.cleared++
			s.record(Event{At: now, Alarm: a})
			s.logger.Info("alarm_cleared", "alarm", a.Name, "severity", a.Severity, "reason", a.Reason, "lasted", now.Sub(a.Since))
		}
	}
}

// derive returns the cluster's alarms by name.
func (s *Alarms) derive() map[string]Alarm {
	active := map[string]Alarm{}
	add := func(m member) {
		for _, a := range m.Active {
			c := a.Condition()
			if c.Scope == Cluster && !m.inService {
				continue
			}
			if c.Scope == Node && m.Node != s.self {
				a.Name += "@" + m.Node
			}

			a.On = []string{m.Node}
			first, known := active[a.Name]
			switch {
			case !known && m.silent:
				a.LastHeard = m.Heard
				active[a.Name] = a
			case !known:
				a.Action = c.ActionOn(m.Node)
				active[a.Name] = a
			case !m.silent:
				first.Action = c.ActionOn("") // no single node is to blame
				active[a.Name] = first.Merged(a)
			}
		}
	}

	add(member{Statement: Statement{Node: s.self, Active: sorted(s.own)}, inService: true})
	for _, silent := range []bool{false, true} { // a current report wins
		for _, m := range s.others {
			if m.silent == silent {
				add(m)
			}
		}
	}
	return active
}

func (s *Alarms) record(e Event) {
	if len(s.history) == MaxHistory {
		s.history = slices.Delete(s.history, 0, 1)
	}
	s.history = append(s.history, e)
}

func sorted(byName map[string]Alarm) []Alarm {
	all := slices.AppendSeq([]Alarm{}, maps.Values(byName))
	slices.SortFunc(all, func(a, b Alarm) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Active returns the active alarms of the cluster, ordered by name.
func (s *Alarms) Active() []Alarm {
	s.mu.Lock()
	defer s.mu.Unlock()
	return sorted(s.active)
}

// Silent returns the nodes that did not answer in the last round, ordered by name.
func (s *Alarms) Silent() (all []Silence) {
	for _, last := range s.Own().Relayed {
		all = append(all, Silence{last.Node, last.Heard})
	}
	return all
}

// Own returns this node's answer to the others.
func (s *Alarms) Own() Statement {
	s.mu.Lock()
	defer s.mu.Unlock()
	own := Statement{Node: s.self, Active: sorted(s.own)}
	for _, m := range s.others {
		if m.silent {
			own.Relayed = append(own.Relayed, m.Statement)
		}
	}
	return own
}

// Statements returns those of the nodes that answer, this one first. The caller must not modify their alarms.
func (s *Alarms) Statements() []Statement {
	all := []Statement{s.Own()}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.others {
		if !m.silent {
			all = append(all, m.Statement)
		}
	}
	return all
}

// History returns the recent events, oldest first.
func (s *Alarms) History() []Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.history)
}

// Counts returns how many alarms were raised and cleared since the start.
func (s *Alarms) Counts() (raised, cleared uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.raised, s.cleared
}
