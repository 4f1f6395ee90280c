package operation

import (
	"context"
	"errors"
	"fmt"
	"reflect"
)

// Ref is a typed reference to an operation.
type Ref[In, Out any] struct{ Name string }

type reference struct {
	name    string
	in, out reflect.Type
}

var references []reference

// Refer returns a reference for a package that cannot import the operation's declaration.
// Assign it to a package-level variable, so that CheckReferences covers it.
func Refer[In, Out any](name string) Ref[In, Out] {
	references = append(references, reference{name, reflect.TypeFor[In](), reflect.TypeFor[Out]()})
	return Ref[In, Out]{name}
}

// Do runs the operation as the context's caller.
func (r Ref[In, Out]) Do(ctx context.Context, runner Runner, in In) (zero Out, err error) {
	x := runner.(*Executor)
	o, err := x.Lookup(r.Name)
	if err != nil {
		return zero, err
	}
	out, err := x.Do(ctx, o, &in)
	if err != nil {
		return zero, err
	}
	return *out.(*Out), nil
}

// CheckReferences returns an error for each result of Refer whose operation is missing or has other types.
func (x *Executor) CheckReferences() error {
	var errs []error
	for _, r := range references {
		o, err := x.Lookup(r.name)
		if err == nil && (o.in != r.in || o.out != r.out) {
			err = fmt.Errorf("%s takes %v and returns %v, but a reference expects %v and %v", r.name, o.in, o.out, r.in, r.out)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
