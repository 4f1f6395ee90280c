// Package operation declares and executes administrative operations. A feature declares each operation once: its name,
// its input and output with a description of each field, the required role, and whether it changes state. The CLI, the
// REST API, the XMPP ad-hoc commands and the audit log are derived from that declaration.
//
// Three output fields are special. Text is a one-sentence result. Failed (a bool) means that the attempted action or
// test failed, and sets the CLI's exit status. More (a bool) means that a list was truncated.
//
// Callers: features declare operations (New), package node binds them to a running node, and the interfaces read Fields
// and call the Executor. Invariants: a declaration is complete without a running node, so that the CLI can show it;
// operation names and JSON field names never change.
package operation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/phrase"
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
	Custom    bool   // it has no Fields: each interface that offers it has its own presentation
	Route     string // of a custom operation in the REST API, such as "PATCH /users/{user}"; "": none
	MediaType string // of the route's response, if that is not JSON

	targets        []targetField
	in, out, event reflect.Type
	run            func(ctx context.Context, in any) (any, error)
	follow         func(ctx context.Context, in any) (Follower, error)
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

var namePattern = regexp.MustCompile(`^[a-z][a-z-]*\.[a-z][a-z-]*$`)

// New declares an operation that changes nothing. In and Out are structs. A
// field of In has a JSON name and a help tag; arg:"" makes it a positional
// argument of the command line, optional:"" lets it be left out, enum:"a,b"
// lists its values, secret:"" keeps it out of the audit log, account:"" marks
// the target account (see authorize.go). It panics if the
// declaration is wrong: every start of every program checks it.
func New[In, Out any](name string, role Role, help string, run func(ctx context.Context, in *In) (*Out, error)) Operation {
	return NewFor(name, role, help, reflect.TypeFor[In](), typed(run))
}

// NewFor is New for an input type that is built at run time. run receives a pointer to that type.
func NewFor[Out any](name string, role Role, help string, in reflect.Type, run func(ctx context.Context, in any) (*Out, error)) Operation {
	o := custom(name, role, help, in, run)
	if o.out.Kind() != reflect.Struct {
		panic("operation: bad declaration of " + name)
	}
	o.Custom = false
	phrase.Register("operation."+name, help)
	for _, f := range o.Fields() {
		phrase.Register("field."+name+"."+f.Name, f.Help)
	}
	return o
}

// Custom declares an operation for which no command or form is generated, so In may be any struct
// and Out any type. If it is audited, In should implement Described.
func Custom[In, Out any](name string, role Role, help string, run func(ctx context.Context, in *In) (*Out, error)) Operation {
	return custom(name, role, help, reflect.TypeFor[In](), typed(run))
}

func typed[In, Out any](run func(context.Context, *In) (*Out, error)) func(context.Context, any) (*Out, error) {
	return func(ctx context.Context, in any) (*Out, error) { return run(ctx, in.(*In)) }
}

func custom[Out any](name string, role Role, help string, in reflect.Type, run func(context.Context, any) (*Out, error)) Operation {
	o := Operation{Name: name, Help: help, Role: role, Custom: true, in: in, out: reflect.TypeFor[Out](),
		run: func(ctx context.Context, in any) (any, error) {
			out, err := run(ctx, in)
			if err != nil {
				return nil, err // not a nil *Out
			}
			return out, nil
		}}
	if !namePattern.MatchString(name) || help == "" || o.in.Kind() != reflect.Struct {
		panic("operation: bad declaration of " + name)
	}
	o.targets = targetFields(name, o.in)
	return o
}

// Sensitive declares a read that reveals content, credentials or who communicated with whom.
func Sensitive[In, Out any](name string, role Role, help string, run func(ctx context.Context, in *In) (*Out, error)) Operation {
	o := New(name, role, help, run)
	o.Sensitive = true
	return o
}

// Audited reports whether every call is written to the audit log.
func (o Operation) Audited() bool { return o.Changes && !o.Often || o.Sensitive }

// Change declares an operation that changes something in any number of steps. Its start and its outcome are audited.
func Change[In, Out any](name string, role Role, help string, run func(ctx context.Context, in *In) (*Out, error)) Operation {
	o := New(name, role, help, run)
	o.Changes = true
	return o
}

// Commit declares a change that consists of one proposal to the control log, made with the context that run receives.
// Its audit entry is part of that proposal.
func Commit[In, Out any](name string, role Role, help string, run func(ctx context.Context, in *In) (*Out, error)) Operation {
	o := Change(name, role, help, run)
	o.Form = Single
	return o
}

// Frequent declares a change that programs make all the time, such as one that lasts a few minutes. The feature notes the rest by Router.Note.
func Frequent[In, Out any](name string, role Role, help string, run func(ctx context.Context, in *In) (*Out, error)) Operation {
	o := Change(name, role, help, run)
	o.Often = true
	return o
}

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
	o.run = run
	return o
}

// Field is one value that goes into an operation.
type Field struct {
	Name       string // in JSON
	Help       string
	Type       string   // "string", "integer", "boolean", "list"
	Values     []string // that it may have; nil: any
	Positional bool
	Optional   bool
	Secret     bool
	index      int
}

var fieldsByInput sync.Map // reflect.Type → []Field

// Fields returns what goes in, in the order of the declaration. The caller must not modify it.
func (o Operation) Fields() []Field {
	if o.Custom {
		return nil
	}

	all, ok := fieldsByInput.Load(o.in)
	if !ok {
		all, _ = fieldsByInput.LoadOrStore(o.in, slices.Clip(o.parseFields()))
	}
	return all.([]Field)
}

func (o Operation) parseFields() []Field {
	var all []Field
	for i := range o.in.NumField() {
		f := o.in.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		out := Field{Name: name, Help: f.Tag.Get("help"), index: i}
		_, out.Positional = f.Tag.Lookup("arg")
		_, out.Secret = f.Tag.Lookup("secret")
		_, out.Optional = f.Tag.Lookup("optional")
		out.Optional = out.Optional || !out.Positional && !strings.Contains(string(f.Tag), "required:")
		if v := f.Tag.Get("enum"); v != "" {
			out.Values = strings.Split(v, ",")
		}
		switch f.Type.Kind() {
		case reflect.String:
			out.Type = "string"
		case reflect.Int:
			out.Type = "integer"
		case reflect.Bool:
			out.Type = "boolean"
		case reflect.Slice:
			out.Type = "list"
		}
		if name == "" || out.Help == "" || out.Type == "" || out.Type == "list" && f.Type.Elem().Kind() != reflect.String {
			panic(fmt.Sprintf("operation: the field %s of %s needs a JSON name, a help text, and a type that every surface can show", f.Name, o.Name))
		}
		all = append(all, out)
	}
	return all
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

// check holds the input to its declaration, whichever surface it came by.
func (o Operation) check(in any) error {
	v := reflect.ValueOf(in).Elem()
	for _, f := range o.Fields() {
		value := v.Field(f.index)
		switch {
		case value.IsZero() && !f.Optional && f.Type != "boolean":
			return fault.New(fault.BadRequest, o.Name, f.Name, f.Name+" is missing: "+f.Help)
		case f.Type == "string" && !value.IsZero() && f.Values != nil && !slices.Contains(f.Values, value.String()):
			return fault.New(fault.BadRequest, o.Name, f.Name, f.Name+" must be one of "+strings.Join(f.Values, ", "))
		}
	}
	return nil
}

// Read decodes JSON input; unknown fields are refused. No input at all is that of an operation without fields.
func (o Operation) Read(r io.Reader) (any, error) {
	in := reflect.New(o.in).Interface()
	if err := DecodeJSON(o.Name, r, in); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return in, nil
}

// Fill sets the input's fields from texts, as forms have them.
func (o Operation) Fill(values map[string][]string) (any, error) {
	in := reflect.New(o.in)
	for _, f := range o.Fields() {
		list, ok := values[f.Name]
		if !ok || len(list) == 0 || len(list) == 1 && list[0] == "" {
			continue
		}
		v := in.Elem().Field(f.index)
		switch f.Type {
		case "string":
			v.SetString(strings.Join(list, "\n"))
		case "list":
			v.Set(reflect.ValueOf(list))
		case "boolean":
			v.SetBool(list[0] == "true" || list[0] == "1")
		case "integer":
			if err := json.Unmarshal([]byte(list[0]), v.Addr().Interface()); err != nil {
				return nil, fault.New(fault.BadRequest, o.Name, f.Name, f.Name+" must be a whole number")
			}
		}
	}
	return in.Interface(), nil
}

// isBulk reports whether an input's subject lists targets.
func (o Operation) isBulk(in any) bool {
	if _, ok := in.(Described); ok {
		b, ok := in.(Bulk)
		return ok && b.ListsTargets()
	}
	return slices.ContainsFunc(o.Fields(), func(f Field) bool {
		return f.Type == "list" && !f.Secret && reflect.ValueOf(in).Elem().Field(f.index).Len() > 0
	})
}

// maxNamed is how many values of a list the audit entry of a read names; of a longer one it has their number.
const maxNamed = 10

// Subject says in a line what an input is about, without secrets: for the audit log.
func (o Operation) Subject(in any) string {
	if d, ok := in.(Described); ok {
		return d.AuditSubject()
	}
	var parts []string
	v := reflect.ValueOf(in).Elem()
	for _, f := range o.Fields() {
		value := v.Field(f.index)
		switch {
		case value.IsZero():
		case f.Secret:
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
