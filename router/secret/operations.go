package secret

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"muster/fsm/cluster"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/log"
	"muster/router"
)

// Owner is what the operations need of the running feature. Only Router is required.
type Owner struct {
	Router *router.Router
	// Check can refuse a new value.
	Check func(value string) error
	// With returns further entries that are committed with a new value.
	With func(ctx context.Context) []*log.Entry
	// System is resumed when a value is stored, even the same one: the account may have been unlocked there.
	System *outside.System
	// After runs after each attempt to store a value, also one that failed and may still be committed.
	After func()
}

const secretLoss = "This permanently deletes the stored password or key. It cannot be shown beforehand."

type result = struct{ operation.Sentence }

// Operations returns the operations of a declaration. Out is the feature's own result type, because it names the
// OpenAPI schema. owner is called for each request, with the value of the field "of" or of the instance field.
func Operations[Out ~result](d *Declaration, owner func(which string) Owner) []operation.Operation {
	change := func(a Action, fields []reflect.StructField, run func(context.Context, Owner, request) error, traits ...operation.Trait) operation.Operation {
		return operation.NewFor(a.Operation, operation.Administrator, a.Help, reflect.StructOf(fields), func(ctx context.Context, in any) (*Out, error) {
			r := d.request(in)
			return new(Out(result{operation.Sentence{Text: a.Done}})), run(ctx, owner(r.which), r)
		}, append(traits, operation.Commits)...)
	}
	ops := []operation.Operation{change(d.Set, d.setFields(), store)}
	if d.Delete.Operation != "" {
		ops = append(ops, change(d.Delete, d.selector(d.Delete), remove, operation.Destroys(secretLoss)))
	}
	return ops
}

func store(ctx context.Context, o Owner, r request) error {
	if o.Check != nil {
		if err := o.Check(r.value); err != nil {
			return err
		}
	}
	if o.After != nil {
		defer o.After()
	}

	var with []*log.Entry
	if o.With != nil {
		with = o.With(ctx)
	}
	if err := o.Router.StoreSecret(ctx, r.name, r.value, with...); err != nil {
		return err
	}
	if o.System != nil {
		o.System.Resume()
	}
	return nil
}

func remove(ctx context.Context, o Owner, r request) error {
	return o.Router.Propose(ctx, cluster.SecretEntry(r.name, nil))
}

func field(name, tag string, args ...any) reflect.StructField {
	return reflect.StructField{Name: name, Type: reflect.TypeFor[string](), Tag: reflect.StructTag(fmt.Sprintf(tag, args...))}
}

// selector returns the field "of" if the declaration has several secrets.
func (d *Declaration) selector(a Action) []reflect.StructField {
	if len(d.Secrets) == 1 {
		return nil
	}
	var values []string
	for _, s := range d.Secrets {
		values = append(values, s.Of)
	}
	return []reflect.StructField{field("Of", `json:"of" label:%q arg:"" enum:%q help:%q`, d.OfLabel, strings.Join(values, ","), a.OfHelp)}
}

func (d *Declaration) setFields() []reflect.StructField {
	fields := append(d.selector(d.Set), field("Value", `json:%q label:%q secret:"" required:"" help:%q`, d.Field, d.FieldLabel, d.FieldHelp))
	if d.Instance != "" {
		fields = append(fields, field("Instance", `json:%q label:%q help:%q`, d.Instance, d.InstanceLabel, d.InstanceHelp))
	}
	return fields
}

// request is the input of either operation.
type request struct {
	which string // the value of "of" or of the instance field
	name  string // in the secret table
	value string
}

func (d *Declaration) request(in any) request {
	get := func(name string) string {
		if f := reflect.ValueOf(in).Elem().FieldByName(name); f.IsValid() {
			return f.String()
		}
		return ""
	}
	r := request{which: get("Of"), value: get("Value")}
	r.name = d.Secrets[slices.IndexFunc(d.Secrets, func(s Secret) bool { return s.Of == r.which })].Name // Operation.Do has checked the enum
	if instance := get("Instance"); instance != "" {
		r.which, r.name = instance, r.name+"."+instance
	}
	return r
}
