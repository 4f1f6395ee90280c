package operation

import (
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Patches marks an edit in which a field that is left out keeps its value. Without it, the input replaces all values.
func Patches(o *Operation) { o.Patches = true }

// Patched returns the new value of a text field with the tag clear:"none".
func Patched(given, current string) string {
	switch strings.TrimSpace(given) {
	case "":
		return current
	case "none":
		return ""
	}
	return given
}

// Editing gives an operation the current values, from which its form starts. The input's first field names the object.
// current fills in the other fields, and leaves them empty if there is no such object yet.
func Editing[In any](o Operation, current func(ctx context.Context, in *In) error) Operation {
	isBool := func(f Field) bool { return f.Type == "boolean" } // a form could not tell false from unedited; use a Switch
	if len(o.fields) == 0 || !o.fields[0].Positional || slices.ContainsFunc(o.fields, isBool) || o.in != reflect.TypeFor[In]() {
		panic("operation: bad declaration of the current values of " + o.Name)
	}

	o.current = func(ctx context.Context, in any) error { return current(ctx, in.(*In)) }
	return o
}

// IsEdit reports whether the operation has current values.
func (o Operation) IsEdit() bool { return o.current != nil }

// Current returns the current values of an edit's other fields as a form has them, for a caller who may change them.
func (x *Executor) Current(ctx context.Context, o Operation, object string) (map[string]string, error) {
	in, err := o.Fill(map[string][]string{o.fields[0].Name: {object}})
	if err != nil {
		return nil, err
	}

	if err := x.authorize(ctx, o, in); err != nil {
		return nil, err
	}
	if err := o.current(ctx, in); err != nil {
		return nil, err
	}

	values := map[string]string{}
	for _, f := range o.fields[1:] {
		values[f.Name] = formText(f.Of(in))
	}
	return values, nil
}

func formText(v reflect.Value) string {
	if list, ok := v.Interface().([]string); ok {
		return strings.Join(list, "\n")
	}
	if v.IsZero() {
		return ""
	}
	return fmt.Sprint(v.Interface())
}
