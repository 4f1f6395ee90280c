package operation

import (
	"context"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"muster/internal/phrase"
)

// Declaration is an operation with its types and without its implementation. The implementation and every caller
// name the same value, so the compiler checks both.
type Declaration[In, Out any] struct{ Operation }

// Declare declares an operation. In is a struct whose tags describe its fields (see Field), and Out is a struct unless
// the operation is Custom. Without traits, it changes nothing.
// Declare panics if the declaration is wrong: every start of every program checks it.
func Declare[In, Out any](name string, role Role, help string, traits ...Trait) Declaration[In, Out] {
	return Declaration[In, Out]{declare(name, role, help, reflect.TypeFor[In](), reflect.TypeFor[Out](), traits)}
}

// Handle returns the operation with its implementation.
func (d Declaration[In, Out]) Handle(run func(ctx context.Context, in *In) (*Out, error)) Operation {
	return d.WithHandler(untyped(func(ctx context.Context, in any) (*Out, error) { return run(ctx, in.(*In)) }))
}

// Runner runs operations: an Executor in this process, or a client of a node's admin socket.
type Runner interface {
	// Run takes pointers to the operation's input and result.
	Run(ctx context.Context, o Operation, in, out any) error
}

// Do runs the operation as the context's caller.
func (d Declaration[In, Out]) Do(ctx context.Context, r Runner, in In) (out Out, err error) {
	err = r.Run(ctx, d.Operation, &in, &out)
	return out, err
}

// New is Declare and Handle in one, for an operation that no other package calls.
func New[In, Out any](name string, role Role, help string, run func(ctx context.Context, in *In) (*Out, error), traits ...Trait) Operation {
	return Declare[In, Out](name, role, help, traits...).Handle(run)
}

// NewFor is New for an input type that is built at run time. run receives a pointer to that type.
func NewFor[Out any](name string, role Role, help string, in reflect.Type, run func(ctx context.Context, in any) (*Out, error), traits ...Trait) Operation {
	return declare(name, role, help, in, reflect.TypeFor[Out](), traits).WithHandler(untyped(run))
}

func untyped[Out any](run func(context.Context, any) (*Out, error)) func(context.Context, any) (any, error) {
	return func(ctx context.Context, in any) (any, error) {
		out, err := run(ctx, in)
		if err != nil {
			return nil, err // not a nil *Out
		}
		return out, nil
	}
}

// Trait is a property of a declaration.
type Trait func(*Operation)

// Changes marks a change of any number of steps. Its start and its outcome are audited.
func Changes(o *Operation) { o.Changes = true }

// Commits marks a change that consists of one proposal to the control log, made with the handler's context.
// Its audit entry is part of that proposal.
func Commits(o *Operation) { o.Changes, o.Form = true, Single }

// ChangesOften marks a change that API clients make all the time. The feature audits what matters with Router.Note.
func ChangesOften(o *Operation) { o.Changes, o.Often = true, true }

// Sensitive marks a read that reveals content, credentials or who communicated with whom. Every call is audited.
func Sensitive(o *Operation) { o.Sensitive = true }

// Custom marks an operation for which no command, form or route is generated, so In may be any struct and Out any type.
// If it is audited, In should implement Described.
func Custom(o *Operation) { o.Custom = true }

// Command generates the CLI command of an operation that has a route of its own.
func Command(o *Operation) { o.Command = true }

// Route makes the operation Custom, with a route such as "PATCH /users/{user}". The tags path, query and body bind the
// input's fields to the request.
func Route(route string) Trait { return func(o *Operation) { o.Custom, o.Route = true, route } }

// Media types of responses that are not JSON.
const (
	EventStream = "text/event-stream"
	OctetStream = "application/octet-stream"
)

// Produces gives the media type of a route's response that is not JSON.
func Produces(mediaType string) Trait { return func(o *Operation) { o.MediaType = mediaType } }

// AuditedAs gives the operation another name in the audit log.
func AuditedAs(name string) Trait { return func(o *Operation) { o.AuditName = name } }

// Confirms gives the line that the CLI prints after a change whose result has no summary. {NAME} stands for the value of
// that input field.
func Confirms(text string) Trait { return func(o *Operation) { o.confirmation = text } }

// Confirmation returns the text of Confirms for an input; "" if there is none.
func (o Operation) Confirmation(in any) string {
	var values []string
	for _, f := range o.fields {
		values = append(values, "{"+f.Name+"}", fmt.Sprint(f.Of(in).Interface()))
	}
	return strings.NewReplacer(values...).Replace(o.confirmation)
}

var (
	namePattern = regexp.MustCompile(`^[a-z][a-z-]*\.[a-z][a-z-]*$`)
	placeholder = regexp.MustCompile(`\{(\w+)\}`)
)

func declare(name string, role Role, help string, in, out reflect.Type, traits []Trait) Operation {
	o := Operation{Name: name, Help: help, Role: role, in: in, out: out}
	for _, set := range traits {
		set(&o)
	}
	if !namePattern.MatchString(name) || help == "" || in.Kind() != reflect.Struct {
		panic("operation: bad declaration of " + name)
	}

	if o.Loss != "" {
		phrase.Register("loss."+name, o.Loss)
	}

	o.targets = targetFields(in)
	if !o.HasCommand() {
		return o
	}

	o.fields = inputFields(in)
	o.checkFields()
	o.checkConfirmation()
	if !o.Custom {
		o.registerTexts()
	}
	return o
}

// HasCommand reports whether the CLI's command is generated from the declaration.
func (o Operation) HasCommand() bool { return !o.Custom || o.Command }

// checkConfirmation panics if a change could succeed without a word.
func (o Operation) checkConfirmation() {
	canBeEmpty := !slices.ContainsFunc(JSONFields(o.out), func(f JSONField) bool { return !f.Omitted })
	if o.Changes && canBeEmpty && o.confirmation == "" {
		panic("operation: " + o.Name + " needs the trait Confirms, or a result that embeds Sentence")
	}

	for _, m := range placeholder.FindAllStringSubmatch(o.confirmation, -1) {
		if !slices.ContainsFunc(o.fields, func(f Field) bool { return f.Name == m[1] && !f.Secret }) {
			panic("operation: the confirmation of " + o.Name + " cannot show " + m[0])
		}
	}
}

func (o Operation) registerTexts() {
	phrase.Register("operation."+o.Name, o.Help)
	for _, f := range o.fields {
		phrase.Register("field."+o.Name+"."+f.Name, f.Help)
		phrase.RegisterLabel(LabelKey(o.Name, f.Name), f.Label)
	}
	for _, f := range JSONFields(o.out) {
		if label := f.Tag.Get("label"); label != "" {
			phrase.RegisterLabel(ResultLabelKey(o.Name, f.JSON), label)
		}
	}
}

// LabelKey returns the key of the phrase that labels a field of an operation's input.
func LabelKey(operation, field string) string { return "label." + operation + "." + field }

// ResultLabelKey is LabelKey for a field of the result that has the tag label.
func ResultLabelKey(operation, field string) string { return "result." + operation + "." + field }
