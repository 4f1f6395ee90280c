package operation

import (
	"context"
	"slices"

	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
)

// Grantor is a feature that gives some accounts more rights than ordinary users have.
type Grantor interface {
	// Privileged reports whether the account holds such a right, even if it cannot use it now
	// because it is disabled, locked out or deprovisioned.
	Privileged(account jid.JID) bool
}

// ProtectsTarget reports whether only administrators may run the operation on another privileged account.
func (o Operation) ProtectsTarget() bool {
	return (o.Changes || o.Sensitive) && slices.ContainsFunc(o.targets, targetField.protected)
}

func requireRole(by Caller, need Role) error {
	if by.May(need) {
		return nil
	}
	return fault.New(fault.Forbidden, "operation.authorize", by.Name, textAccessRole.Text(string(need)))
}

func (x *Executor) authorize(ctx context.Context, o Operation, in any) error {
	by := CallerOf(ctx)
	names := x.resolveNames(o, in)
	if err := requireRole(by, o.Role); err != nil {
		return err
	}
	if draft.In(ctx) { // it can send a stored secret to another server
		if err := requireRole(by, Administrator); err != nil {
			return err
		}
	}
	if r, ok := in.(Restricted); ok {
		if err := requireRole(by, r.RequiredRole()); err != nil {
			return err
		}
	}
	if names.refusal != nil {
		names = x.resolveLatest(ctx, o, in)
	}
	if names.refusal != nil {
		return names.refusal
	}
	if !o.ProtectsTarget() || by.May(Administrator) {
		return nil
	}
	if names.malformed != nil { // the operation might still resolve it to an account
		return names.malformed
	}
	if len(names.accounts) > 0 && x.Barrier != nil { // a role may just have been granted on another node
		if err := x.Barrier(ctx); err != nil {
			return err
		}
	}
	for _, account := range names.accounts {
		if err := x.CheckTarget(ctx, account); err != nil {
			return err
		}
	}
	return nil
}

// CheckTarget returns an error if the context's caller may not change the account.
// Do applies it; interfaces call it only to decide what to offer.
func (x *Executor) CheckTarget(ctx context.Context, account jid.JID) error {
	by, name := CallerOf(ctx), account.Bare().String()
	if by.May(Administrator) || by.Name == name || !slices.ContainsFunc(x.Grantors, func(g Grantor) bool { return g.Privileged(account.Bare()) }) {
		return nil
	}
	return fault.New(fault.Forbidden, "operation.authorize", name, textAccessPrivilegedAccount.Text(name))
}
