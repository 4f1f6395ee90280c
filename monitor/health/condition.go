package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"muster/internal/phrase"
)

// Scope says what a condition is true of.
type Scope string

// The scopes.
const (
	// Node is the scope of a condition that only the affected node can observe. What it last said outlasts its silence.
	Node Scope = "node"
	// Cluster is the scope of a condition that is one fact, whichever nodes observe it. The word of a node that is out
	// of service does not count, because its data may be old and its jobs have moved.
	Cluster Scope = "cluster"
)

// Condition declares one way in which a component can fail. Every interface derives what it shows from this.
//
// The texts are format strings that share the arguments of Result: one that needs n takes the first n. Page, System and
// Action may use NODE, and the placeholder of Name.
type Condition struct {
	Name      string // never changes; an alarm's may end in a placeholder for its subject, as in "node-down/NODE"
	Scope     Scope  // of a check: Node if its first argument is a node's name
	Severity  Status
	Escalates bool // the alarm can also be critical
	Separate  bool // each node's alarm is a notification of its own, named NAME@NODE

	Title, Passed         string // when the condition is present, and when a check has ruled it out
	Effect, Cause, Remedy string // Markdown code spans are allowed
	Action                string // the operation that remedies or diagnoses it, with its input: "peer.test peer=PEER"

	Check     string // name of its results in the health check; default: Name
	Group     string // of these results
	Page      string // where the console shows or repairs it, relative to /console/
	System    string // the outside system whose status lists it
	Checklist string // the item of the installation checklist that it reopens
	Hardening bool   // the hardening check reports it

	isAlarm bool
	subject string
}

var declared = map[string]Condition{} // by kind

// Declare registers a condition that a Check tests on request. Call it in a package-level variable. It panics on a
// duplicate.
func Declare(c Condition) Condition {
	if _, twice := declared[c.Kind()]; twice {
		panic("health: the condition " + c.Name + " is declared twice")
	}
	declared[c.Kind()] = c

	texts := map[string]string{"title": c.Title, "passed": c.Passed, "effect": c.Effect, "cause": c.Cause, "remedy": c.Remedy}
	for part, format := range texts {
		if format != "" {
			phrase.New("condition."+c.Kind()+"."+part, plain(format))
		}
	}
	return c
}

// DeclareAlarm is Declare for a condition that a Reporter watches, and raises as an alarm. A Check can test it too.
func DeclareAlarm(c Condition) Condition {
	if slices.Contains([]string{c.Name, string(c.Scope), string(c.Severity), c.Title, c.Effect, c.Remedy}, "") {
		panic("health: the alarm " + c.Name + " lacks its scope, severity, title, effect or remedy")
	}

	c.isAlarm = true
	c.Group = cmp.Or(c.Group, AlarmGroup)
	if c.Page == "" && c.Scope == Node {
		c.Page = "nodes/NODE"
	}
	return Declare(c)
}

// Conditions returns every declaration, ordered by name.
func Conditions() (all []Condition) {
	for _, kind := range slices.Sorted(maps.Keys(declared)) {
		all = append(all, declared[kind])
	}
	return all
}

// Lookup returns the condition of an alarm's name, with its subject. That of a later release is made from the name.
func Lookup(name string) Condition {
	name, _, _ = strings.Cut(name, "@")
	kind, subject, _ := strings.Cut(name, "/")
	c, ok := declared[kind]
	if !ok {
		c = Condition{Name: kind, Scope: Node, Severity: Warning, Title: kind, Group: AlarmGroup, isAlarm: true}
	}
	return c.Of(subject)
}

// IsAlarm reports whether DeclareAlarm has declared the condition.
func (c Condition) IsAlarm() bool { return c.isAlarm }

// Of returns the condition for a subject, which contains no @. A link's subject is its two nodes.
func (c Condition) Of(subject ...string) Condition {
	c.subject = strings.Join(subject, "+")
	return c
}

// Subjects returns the arguments of Of.
func (c Condition) Subjects() []string {
	return strings.FieldsFunc(c.subject, func(r rune) bool { return r == '+' })
}

// Kind returns the name without a subject: "node-down".
func (c Condition) Kind() string {
	kind, _, _ := strings.Cut(c.Name, "/")
	return kind
}

// ID returns the name with the subject: "node-down/node3".
func (c Condition) ID() string { return strings.TrimSuffix(c.Kind()+"/"+c.subject, "/") }

// OutsideSystem returns System with the subject filled in.
func (c Condition) OutsideSystem() string { return c.expand(c.System, "") }

// expand replaces the placeholders in a text. The subject takes precedence if its placeholder is NODE.
func (c Condition) expand(text, node string) string {
	if _, placeholder, ok := strings.Cut(c.Name, "/"); ok {
		return strings.NewReplacer(placeholder, c.subject, "NODE", node).Replace(text)
	}
	return strings.ReplaceAll(text, "NODE", node)
}

// Result returns the outcome of a test of the condition. If args[0] is a string, it becomes the result's Subject.
// After Of, the arguments are the subjects.
func (c Condition) Result(ok bool, args ...any) Result {
	for _, subject := range c.Subjects() {
		args = append(args, subject)
	}
	text := func(format string) string {
		p := phrase.Compile(plain(format))
		padded := slices.Concat(args, slices.Repeat([]any{""}, p.Args()))
		return p.Text(padded[:p.Args()]...)
	}

	r := Result{Name: cmp.Or(c.Check, c.Kind()), Group: c.Group, Status: OK, Title: text(c.Passed)}
	if len(args) > 0 {
		r.Subject, _ = args[0].(string)
	}
	if ok {
		return r
	}

	node := ""
	if c.Scope == Node && !c.isAlarm {
		node = r.Subject
		r.On = []string{node}
	}
	r.Status, r.Title = c.Severity, text(c.Title)
	r.Problem, r.Cause, r.Fix = text(c.Effect), text(c.Cause), text(c.Remedy)
	r.Page, r.Action = c.expand(c.Page, node), c.ActionOn(node)
	if c.isAlarm {
		return r.Explaining(c.ID())
	}
	return r
}

func plain(markdown string) string { return strings.ReplaceAll(markdown, "`", "") }

// Action is a remedy that an interface can run: the console shows it as a button, and the CLI as a command.
type Action struct {
	Operation string            `json:"operation"`
	Input     map[string]string `json:"input,omitempty"`
	Node      string            `json:"node,omitempty"` // where it must run; empty: on any node
}

// ActionOn returns the action for the node that has observed the condition; nil if there is none.
func (c Condition) ActionOn(node string) *Action {
	words := strings.Fields(c.Action)
	if len(words) == 0 {
		return nil
	}

	a := &Action{Operation: words[0], Input: map[string]string{}, Node: node}
	for _, word := range words[1:] {
		field, value, _ := strings.Cut(word, "=")
		a.Input[field] = c.expand(value, node)
		if value == "NODE" { // the operation reaches that node by itself
			a.Node = ""
		}
	}
	return a
}

// IsAction reports whether an operation is the action of a condition.
func IsAction(operation string) bool {
	return slices.ContainsFunc(Conditions(), func(c Condition) bool { return strings.HasPrefix(c.Action+" ", operation+" ") })
}
