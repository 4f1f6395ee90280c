package composed

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"muster/internal/admin/composedapi"
)

type (
	// State is a presence state.
	State = composedapi.State
	// Kind is a kind of source.
	Kind = composedapi.Kind
)

// The states.
const (
	DoNotDisturb State = "do-not-disturb"
	OnThePhone   State = "on-the-phone"
	InAMeeting   State = "in-a-meeting"
	OutOfOffice  State = "out-of-office"
	Busy         State = "busy"
	Away         State = "away"
	Available    State = "available"
	Offline      State = "offline"
)

// The kinds of inputs.
const (
	Client   Kind = "client"   // an XMPP session
	Phone    Kind = "phone"    // what a phone, or who speaks for it, publishes
	Calendar Kind = "calendar" // when somebody is busy, without why
	Override Kind = "override" // set by hand
	Endpoint Kind = "endpoint" // what a program says for somebody
	Absence  Kind = "absence"  // a leave that the user or the help desk has set
	Call     Kind = "call"     // an established Jingle call
)

// Input is what one source says of a user.
type Input struct {
	Kind  Kind
	Name  string // for people: the client's resource, the phone's line, what the program calls it; a calendar has none
	State State
	Idle  bool // nobody has touched that client for a while
	Note  string
	Since time.Time // zero: not known
	Until time.Time // zero: not known, or not published
	Rings bool      // a phone that somebody calls

	Priority int8 // of a client
	Yields   bool // the client has Do not disturb, but has lost its connection or predates the user's chosen status
}

// The rules that are not states.
const (
	ruleOverride = "override" // set by hand, whatever it says
	ruleIdle     = "idle"     // the client says by itself that its user is away
	rulePhone    = "phone"    // a phone is there, and nobody uses it
	ruleEndpoint = "endpoint" // what programs say, if it has a place of its own
)

// defaultOrder is how inputs are weighed.
const defaultOrder = "override do-not-disturb on-the-phone in-a-meeting busy away available idle phone"

// Where in the order what programs say counts, besides the rules that it may stand before.
const (
	byState = "by-state" // as what clients and phones say
	atLast  = "last"
)

// places are all of them.
func places() []string {
	return append(append([]string{byState}, strings.Fields(defaultOrder)...), atLast)
}

// rules returns the rules in their order, with that of programs at its place if it has one. Before a rule that is left out is last.
func rules(order, endpoints string) []string {
	all := strings.Fields(order)
	if endpoints == byState {
		return all
	}
	at := slices.Index(all, endpoints)
	if at < 0 {
		at = len(all)
	}
	return slices.Insert(all, at, ruleEndpoint)
}

// checkOrder says what is wrong with an order of rules.
func checkOrder(order string) error {
	words := strings.Fields(order)
	for i, w := range words {
		if !slices.Contains(strings.Fields(defaultOrder), w) {
			return fmt.Errorf("there is no rule %q; there are: %s", w, defaultOrder)
		}
		if slices.Contains(words[:i], w) {
			return fmt.Errorf("the rule %q stands there twice", w)
		}
	}
	return nil
}

// rule returns the rule that an input falls under; "" for one that says nothing.
func (in Input) rule() string {
	switch {
	case in.State == Offline:
		return ""
	case in.Kind == Override:
		return ruleOverride
	case in.Idle:
		return ruleIdle
	case in.Kind == Phone && in.State == Available:
		return rulePhone
	}
	return string(rank(in.Kind, in.State))
}

// rank returns the state whose rule applies to a source's state. Out of office has no rule of its own, because a
// customized presence.order would omit it.
func rank(source Kind, s State) State {
	switch {
	case s != OutOfOffice:
		return s
	case source == Calendar:
		return InAMeeting
	}
	return Away
}

// Presence is a user's one composed state.
type Presence struct {
	State State
	Note  string
	Until time.Time // zero: not known
	By    *Input    // that decided; nil: nothing says that the user is there
	Why   string    // a sentence
}

// compose weighs what is known by an order of rules. Of inputs under one rule the newest decides. endpoints is where what programs say counts.
func compose(inputs []Input, order, endpoints string) Presence {
	place := 0 // in presence.order
	for _, rule := range rules(order, endpoints) {
		var by *Input
		for j := range inputs {
			falls := inputs[j].rule()
			if endpoints != byState && inputs[j].Kind == Endpoint && falls != "" {
				falls = ruleEndpoint
			}
			if falls == rule && (by == nil || inputs[j].Since.After(by.Since)) {
				by = &inputs[j]
			}
		}
		if rule != ruleEndpoint {
			place++
		} else if by != nil {
			return Presence{State: by.State, Note: by.Note, Until: by.Until, By: by, Why: fmt.Sprintf("reported by %s, which takes priority because presence.endpoints is %s", by, endpoints)}
		}
		if by != nil {
			return Presence{State: by.State, Note: by.Note, Until: by.Until, By: by, Why: textPresenceDecided.Text(by, rule, place)}
		}
	}
	return Presence{State: Offline, Why: textPresenceNoSource.Text()}
}

// withoutOutranked leaves out the available and away clients that another such client outranks by its priority, and a
// yielding client beside one that is in use. An idle client outranks none, because it says that its user is elsewhere.
func withoutOutranked(all []Input) []Input {
	competes := func(in Input) bool {
		return in.Kind == Client && !in.Idle && (in.State == Available || in.State == Away)
	}
	outranked := func(in Input) bool {
		if in.Yields {
			return slices.ContainsFunc(all, competes)
		}
		return competes(in) && slices.ContainsFunc(all, func(other Input) bool { return competes(other) && other.Priority > in.Priority })
	}

	if !slices.ContainsFunc(all, outranked) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), outranked)
}

// String names an input within a sentence.
func (in *Input) String() string {
	switch in.Kind {
	case Override:
		if in.Name != "" {
			return "the override of " + in.Name
		}
		return "an administrator"
	case Calendar:
		return "the calendar"
	case Absence:
		return "the absence"
	case Call:
		return "a call"
	}
	return "the " + string(in.Kind) + " " + in.Name
}

// labels are what people read.
var labels = map[State]string{
	DoNotDisturb: "Do not disturb", OnThePhone: "On the phone", InAMeeting: "In a meeting", Busy: "Busy", Away: "Away", Available: "Available", Offline: "Offline",
	OutOfOffice: "Out of office",
}

// activities are the states in the words of RFC 4480; the call manager has one of its own for do not disturb.
var activities = map[State][]string{
	DoNotDisturb: {"busy", "dnd"}, OnThePhone: {"on-the-phone"}, InAMeeting: {"meeting"}, Busy: {"busy"}, Away: {"away"},
	OutOfOffice: {"away", "vacation"}, // many phones know only the first
}

// ringing is the call manager's word for a phone that somebody calls. That is no state: nobody has answered yet.
const ringing = "alerting"

// stateOf reads activities: the strongest counts. open: the phone is there.
func stateOf(open bool, names []string) State {
	for _, s := range []struct {
		state State
		names []string
	}{
		{DoNotDisturb, []string{"dnd"}},
		{OnThePhone, []string{"on-the-phone"}},
		{InAMeeting, []string{"meeting", "appointment", "presentation"}},
		{Busy, []string{"busy", "performance", "worship"}},
		{OutOfOffice, []string{"holiday", "vacation"}},
		{Away, []string{"away", "travel", "in-transit", "steering", "sleeping", "permanent-absence",
			"breakfast", "lunch", "dinner", "meal"}},
	} {
		for _, n := range s.names {
			if slices.Contains(names, n) {
				return s.state
			}
		}
	}
	if open {
		return Available
	}
	return Offline
}
