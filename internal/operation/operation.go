// Package operation declares and executes administrative operations. Each operation is declared once: its name, its
// input and result, the required role, and its traits, such as whether it changes state. The CLI, the REST API, the
// console's forms, the XMPP ad-hoc commands and the audit log are derived from that declaration.
//
// Callers: features declare operations with New, or with Declare in a package of internal/admin if other packages call
// them. Package node adds them to an Executor, and the interfaces read Fields and call the Executor.
// Invariants: a declaration is complete without a running node, so that the CLI can show it; operation names and JSON
// field names never change.
package operation

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Role is what an administrator has to be to do something.
type Role string

// The roles. Each may do what is declared for it; an Administrator may do everything.
const (
	Administrator Role = "administrator"
	HelpDesk      Role = "help desk"  // looks after people: their log-ins, sessions, passwords
	Compliance    Role = "compliance" // reads what people wrote
	Auditor       Role = "auditor"    // reads who did what
	Reader        Role = "reader"     // sees how the cluster is
)

// Anyone is the requirement of a self-service operation, which needs no role.
const Anyone Role = "anyone"

// Operation is one thing that can be done.
type Operation struct {
	Name    string // "room.create": muster room create
	Help    string // a sentence
	Role    Role
	Changes bool // it is written to the audit log
	Form    Form // of a change
	Often   bool // programs run it all the time, and the feature itself notes what of it is worth a line there

	Sensitive bool   // it reveals content, credentials or who communicated, so every call is audited
	AuditName string // its name in the audit log, if that is not Name
	Custom    bool   // no form is generated: each interface that offers it has its own presentation
	Route     string // of a custom operation in the REST API, such as "PATCH /users/{user}"; "": none
	MediaType string // of the route's response, if that is not JSON

	Command bool // the CLI generates its command although it is Custom

	Loss       string // says what it deletes for good; "": nothing
	SideEffect bool   // that deletion is not its purpose
	Patches    bool   // a field that is left out keeps its value

	confirmation   string
	fields         []Field
	targets        []targetField
	in, out, event reflect.Type
	run            func(ctx context.Context, in any) (any, error)
	follow         func(ctx context.Context, in any) (Follower, error)
	assess         func(ctx context.Context, in any) string
	current        func(ctx context.Context, in any) error
}

// None is the input of an operation without parameters.
type None struct{}

// Follower tells a reader what becomes of an answer.
type Follower interface {
	// Next returns what is new since the last call, at first all there is. It waits for it, but no longer than most, and then returns nothing.
	Next(ctx context.Context, most time.Duration) ([]any, error)
	// Close is called once, after the last Next.
	Close()
}

// Audited reports whether every call is written to the audit log.
func (o Operation) Audited() bool { return o.Changes && !o.Often || o.Sensitive }

// Followed lets an operation's answer be followed, as events of a type.
func Followed[In, Event any](o Operation, follow func(ctx context.Context, in *In) (Follower, error)) Operation {
	if o.Changes || o.Sensitive || o.in != reflect.TypeFor[In]() {
		panic("operation: bad declaration of the events of " + o.Name)
	}
	o.event, o.follow = reflect.TypeFor[Event](), func(ctx context.Context, in any) (Follower, error) { return follow(ctx, in.(*In)) }
	return o
}

// WithHandler returns the same declaration with another implementation, for tests of the interfaces.
func (o Operation) WithHandler(run func(ctx context.Context, in any) (any, error)) Operation {
	if o.assess != nil { // it belongs to the previous implementation, like the current values
		o.Loss, o.SideEffect = "", false
	}

	o.run, o.assess, o.current = run, nil, nil
	return o
}

// Input returns the type of what goes in.
func (o Operation) Input() reflect.Type { return o.in }

// Output returns the type of what comes out.
func (o Operation) Output() reflect.Type { return o.out }

// Event returns the type of what who follows the answer is told; nil: it cannot be followed.
func (o Operation) Event() reflect.Type { return o.event }

// Follow follows the answer of an operation that has events. in is a pointer to its input.
func (o Operation) Follow(ctx context.Context, in any) (Follower, error) {
	if err := o.check(in); err != nil {
		return nil, err
	}
	return o.follow(ctx, in)
}

// Do runs the operation without authorization or audit; interfaces call Executor.Do. in is a pointer to its input.
func (o Operation) Do(ctx context.Context, in any) (any, error) {
	if err := o.check(in); err != nil {
		return nil, err
	}
	return o.run(ctx, in)
}

// Read decodes JSON input; unknown fields are refused. No input at all is that of an operation without fields.
func (o Operation) Read(r io.Reader) (any, error) {
	in := reflect.New(o.in).Interface()
	if err := DecodeJSON(o.Name, r, in); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return in, nil
}

// isBulk reports whether an input's subject lists targets.
func (o Operation) isBulk(in any) bool {
	if _, ok := in.(Described); ok {
		b, ok := in.(Bulk)
		return ok && b.ListsTargets()
	}
	return slices.ContainsFunc(o.Fields(), func(f Field) bool {
		return f.Type == "list" && !f.Secret && f.Of(in).Len() > 0
	})
}

// maxNamed is how many values of a list the audit entry of a read names; of a longer one it has their number.
const maxNamed = 10

// Subject says in a line what an input is about, without secrets and personal values: for the audit log.
func (o Operation) Subject(in any) string {
	if d, ok := in.(Described); ok {
		return d.AuditSubject()
	}
	var parts []string
	for _, f := range o.Fields() {
		value := f.Of(in)
		switch {
		case value.IsZero():
		case f.Secret, o.TakesUser() && isPersonal(f.declared):
			parts = append(parts, f.Name+"=…")
		case f.Type == "list" && value.Len() > maxNamed && !o.Changes:
			parts = append(parts, fmt.Sprintf("%d %s", value.Len(), f.Name))
		case f.Positional:
			parts = append(parts, fmt.Sprint(value.Interface()))
		default:
			parts = append(parts, fmt.Sprintf("%s=%v", f.Name, value.Interface()))
		}
	}
	return strings.Join(parts, " ")
}

// Declarer is a feature that has operations. Operations may be called before the feature is set up: only to run one needs a node.
type Declarer interface {
	Operations() []Operation
}

// Sorted returns operations in order of name. It panics if two have one name.
func Sorted(all []Operation) []Operation {
	slices.SortFunc(all, func(a, b Operation) int { return strings.Compare(a.Name, b.Name) })
	for i := 1; i < len(all); i++ {
		if all[i].Name == all[i-1].Name {
			panic("operation: " + all[i].Name + " is declared twice")
		}
	}
	return all
}

// Caller is who does something, and through which surface.
type Caller struct {
	Name    string // "alice@example.com", "local:0"
	Surface string // "cli", "https", "xmpp", "web"
	Role    Role   // "": none
	From    string // network address; "" if that is not known or says nothing

	Resource string // of the XMPP session that sent the request
}

// IP returns the caller's IP address without the port; "" if it is unknown.
func (c Caller) IP() string {
	if from, err := netip.ParseAddrPort(c.From); err == nil {
		return from.Addr().String()
	}
	return c.From
}

// May reports whether the caller may see or do what needs a role: for operations that show more to some.
func (c Caller) May(need Role) bool {
	return need == Anyone || c.Role != "" && (need == Reader || c.Role == need || c.Role == Administrator)
}

type callerKey struct{}

// As returns a context in which the caller acts.
func As(ctx context.Context, c Caller) context.Context { return context.WithValue(ctx, callerKey{}, c) }

// CallerOf returns who acts; the zero Caller is the node itself.
func CallerOf(ctx context.Context) Caller {
	c, _ := ctx.Value(callerKey{}).(Caller)
	return c
}
