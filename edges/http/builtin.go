package http

import (
	"context"

	"muster/edges/http/adminapi"
	"muster/internal/operation"
)

// Builtin is a typed reference to a built-in operation: one that an Operator implements and that has its own REST route.
type Builtin[In, Out any] struct{ Name string }

// Do runs the operation as the context's caller.
func (b Builtin[In, Out]) Do(ctx context.Context, x *operation.Executor, in In) (zero Out, err error) {
	o, err := x.Lookup(b.Name)
	if err != nil {
		return zero, err
	}
	out, err := x.Do(ctx, o, &in)
	if err != nil {
		return zero, err
	}
	return *out.(*Out), nil
}

// builtins bind the declarations to an Operator.
var builtins []func(Operator) operation.Operation

// trait sets a property of a declaration.
type trait func(*operation.Operation)

func changes(o *operation.Operation)   { o.Changes = true }
func sensitive(o *operation.Operation) { o.Sensitive = true }

func auditedAs(name string) trait { return func(o *operation.Operation) { o.AuditName = name } }
func produces(mediaType string) trait {
	return func(o *operation.Operation) { o.MediaType = mediaType }
}

func declare[In, Out any](name, route string, role operation.Role, help string, run func(context.Context, Operator, *In) (Out, error), traits ...trait) Builtin[In, Out] {
	builtins = append(builtins, func(op Operator) operation.Operation {
		o := operation.Custom(name, role, help, func(ctx context.Context, in *In) (*Out, error) {
			out, err := run(ctx, op, in)
			return &out, err
		})
		o.Route = route
		for _, set := range traits {
			set(&o)
		}
		return o
	})
	return Builtin[In, Out]{name}
}

// Register adds the built-in operations, implemented by op, to an executor.
func Register(x *operation.Executor, op Operator) {
	list := operation.Custom("operation.list", operation.Reader, "List the operations served at /operations/NAME.",
		func(context.Context, *adminapi.None) (*[]adminapi.Operation, error) {
			var all []adminapi.Operation
			for _, o := range x.Generic() {
				all = append(all, adminapi.Describe(o))
			}
			return &all, nil
		})
	list.Route = "GET /operations"
	all := []operation.Operation{list}
	for _, bind := range builtins {
		all = append(all, bind(op))
	}
	x.Add(all...)
}
