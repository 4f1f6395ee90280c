package operate

import (
	"context"
	"io"
	"slices"
	"strconv"

	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// Builtin is a typed reference to a built-in operation: one that an Operator implements and that has its own REST route.
// Do runs it in this process, and Call through a node's admin socket.
type Builtin[In, Out any] struct {
	operation.Ref[In, Out]
	route string
}

// Call runs the operation on the client's node.
func (b Builtin[In, Out]) Call(ctx context.Context, c *adminapi.Client, in In) (out Out, err error) {
	err = c.Run(ctx, operation.Operation{Route: b.route}, &in, &out)
	return out, err
}

// Download is Call for an operation that produces a file. The caller closes the body. size is -1 if it is unknown.
func (b Builtin[In, Out]) Download(ctx context.Context, c *adminapi.Client, in In) (body io.ReadCloser, size int64, err error) {
	return c.Download(ctx, operation.Operation{Route: b.route}, &in)
}

// Call runs the named operation on the client's node, whether it is built in or a feature's. out may be nil.
func Call(ctx context.Context, c *adminapi.Client, name string, in, out any) error {
	if i := slices.IndexFunc(builtins, func(d *declaration) bool { return d.Name == name }); i >= 0 {
		return c.Run(ctx, builtins[i].Operation, in, out)
	}
	return c.Call(ctx, "POST", "/operations/"+name, in, out)
}

// declaration is a built-in operation that is not bound to an Operator yet.
type declaration struct {
	operation.Operation
	run     func(o *Operator, ctx context.Context, in any) (any, error)
	command *Command // nil: the CLI has a hand-written command, or none
}

var builtins []*declaration

// declare adds a built-in operation. The tags of In's fields bind them to the route (see package adminapi).
func declare[In, Out any](name, route string, role operation.Role, help string, run func(*Operator, context.Context, *In) (Out, error), traits ...trait) Builtin[In, Out] {
	d := &declaration{Operation: operation.Declare[In, Out](name, role, help, operation.Custom).Operation}
	d.Route = route
	d.run = func(o *Operator, ctx context.Context, in any) (any, error) {
		out, err := run(o, ctx, in.(*In))
		if err != nil {
			return nil, err
		}
		return &out, nil
	}
	for _, set := range traits {
		set(d)
	}
	builtins = append(builtins, d)
	return Builtin[In, Out]{operation.Ref[In, Out]{Name: name}, route}
}

// trait sets a property of a declaration.
type trait func(*declaration)

func changes(d *declaration)   { d.Changes = true }
func sensitive(d *declaration) { d.Sensitive = true }

// commits marks a change of one proposal, like operation.Commit.
func commits(d *declaration) { d.Changes, d.Form = true, operation.Single }

func auditedAs(name string) trait     { return func(d *declaration) { d.AuditName = name } }
func produces(mediaType string) trait { return func(d *declaration) { d.MediaType = mediaType } }

// Register adds the built-in operations to an executor.
func (o *Operator) Register(x *operation.Executor) {
	all := []operation.Operation{listOperations(x)}
	for _, d := range builtins {
		all = append(all, d.WithHandler(func(ctx context.Context, in any) (any, error) { return d.run(o, ctx, in) }))
	}
	x.Add(all...)
}

func listOperations(x *operation.Executor) operation.Operation {
	list := operation.New("operation.list", operation.Reader, "List the operations served at /operations/NAME.",
		func(context.Context, *operation.None) (*[]adminapi.Operation, error) {
			var all []adminapi.Operation
			for _, o := range x.Generic() {
				all = append(all, adminapi.Describe(o))
			}
			return &all, nil
		}, operation.Custom)
	list.Route = "GET /operations"
	return list
}

// plain adapts a method without parameters.
func plain[Out any](method func(*Operator, context.Context) (Out, error)) func(*Operator, context.Context, *operation.None) (Out, error) {
	return func(o *Operator, ctx context.Context, _ *operation.None) (Out, error) { return method(o, ctx) }
}

// withBody adapts a method that takes the request body.
func withBody[T, Out any](method func(*Operator, context.Context, T) (Out, error)) func(*Operator, context.Context, *adminapi.Body[T]) (Out, error) {
	return func(o *Operator, ctx context.Context, in *adminapi.Body[T]) (Out, error) {
		return method(o, ctx, in.Body)
	}
}

// withBatch adapts a method that takes at most adminapi.MaxBatch items.
func withBatch[T any](method func(*Operator, context.Context, []T) ([]adminapi.Outcome, error)) func(*Operator, context.Context, *adminapi.Body[[]T]) (adminapi.Outcomes, error) {
	return func(o *Operator, ctx context.Context, in *adminapi.Body[[]T]) (adminapi.Outcomes, error) {
		if len(in.Body) > adminapi.MaxBatch {
			return nil, fault.New(fault.TooLarge, "admin.read", "", "the request has too many items; send at most "+strconv.Itoa(adminapi.MaxBatch)+" at a time")
		}
		return method(o, ctx, in.Body)
	}
}
