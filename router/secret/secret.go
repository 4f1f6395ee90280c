// Package secret declares the passwords and keys that administrators store in the cluster. One declaration yields the
// operations that set and delete a secret, muster secret, the entry in muster config and the console's field.
//
// Callers: features declare secrets and list their Operations; the interfaces read All. Invariants: keys, operation
// names and field names never change; a value is encrypted before it is proposed, and never shown or audited.
package secret

import (
	"context"
	"maps"

	"muster/internal/operation"
)

// Declaration describes one secret, or several that share their operations.
type Declaration struct {
	Secrets []Secret

	OfLabel string // of the input field that selects one of several secrets

	Field, FieldLabel, FieldHelp string // the input field for the value, such as "password"

	// Instance names an optional input field that selects a further system of the same kind.
	// That system's secret is stored as NAME.INSTANCE.
	Instance, InstanceLabel, InstanceHelp string

	Set    Action
	Delete Action // zero: the secret can only be replaced
}

// Secret is a stored password or key.
type Secret struct {
	Key   string // in muster secret, muster config and console forms
	Name  string // in the cluster's secret table
	About string // completes "Set the"
	Of    string // selects it among several of one declaration: the value of the operations' field "of"

	declaration *Declaration
}

// Action is an operation that sets or deletes a secret.
type Action struct {
	Operation, Help string
	OfHelp          string // describes the field "of"
	Done            string // the text of its result
}

var all = map[string]Secret{}

// Declare registers secrets. Assign its result to a package-level variable. It panics on a duplicate key.
func Declare(d Declaration) *Declaration {
	for _, s := range d.Secrets {
		if _, taken := all[s.Key]; taken || (s.Of != "") != (len(d.Secrets) > 1) {
			panic("secret: bad declaration of " + s.Key)
		}
		s.declaration = &d
		all[s.Key] = s
	}
	return &d
}

// All returns the declared secrets by key.
func All() map[string]Secret { return maps.Clone(all) }

// Operations returns the names of the operations that set and delete the secret. The second may be empty.
func (s Secret) Operations() (set, remove string) {
	return s.declaration.Set.Operation, s.declaration.Delete.Operation
}

// Store stores the secret as the context's caller.
func (s Secret) Store(ctx context.Context, x *operation.Executor, value string) error {
	return s.call(ctx, x, s.declaration.Set, map[string]string{s.declaration.Field: value})
}

// Deletable reports whether Delete is supported.
func (s Secret) Deletable() bool { return s.declaration.Delete.Operation != "" }

// Delete deletes the secret as the context's caller, who has confirmed that.
func (s Secret) Delete(ctx context.Context, x *operation.Executor) error {
	return s.call(operation.WithConsent(ctx, operation.Confirmed), x, s.declaration.Delete, map[string]string{})
}

func (s Secret) call(ctx context.Context, x *operation.Executor, a Action, input map[string]string) error {
	if s.Of != "" {
		input["of"] = s.Of
	}
	return x.Call(ctx, a.Operation, input, nil)
}
