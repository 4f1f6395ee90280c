package operation

import (
	"context"
	"net/netip"
	"reflect"
	"slices"
	"strings"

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

// Values of the struct tag `account`, which marks the input fields (string or []string) that name
// target accounts. Only administrators may run a change or a sensitive read on another privileged account.
// A name without a domain is completed by CompleteUser.
const (
	targetJID  = ""      // a JID
	targetOrIP = "or-ip" // a JID or an IP address
	targetAny  = "any"   // a JID that needs no protection: the operation cannot affect access to the account

	// targetOrDomain is targetAny or a domain. A name that a user has means the user, unless it ends with a dot.
	targetOrDomain = "or-domain"

	targetRoom = "room" // for the tag `room`
)

type targetField struct {
	index []int
	kind  string
}

func (f targetField) protected() bool { return f.kind == targetJID || f.kind == targetOrIP }

func targetFields(name string, in reflect.Type) (all []targetField) {
	for _, f := range reflect.VisibleFields(in) {
		kind, ok := f.Tag.Lookup("account")
		if _, isRoom := f.Tag.Lookup("room"); isRoom {
			kind = targetRoom
		} else if !ok {
			continue
		}

		known := slices.Contains([]string{targetJID, targetOrIP, targetAny, targetOrDomain, targetRoom}, kind)
		isText := f.Type == reflect.TypeFor[string]() || f.Type == reflect.TypeFor[[]string]()
		if !known || !isText {
			panic("operation: bad account tag on " + f.Name + " of " + name)
		}
		all = append(all, targetField{f.Index, kind})
	}
	return all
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
	accounts, malformed := x.normalize(o, in)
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
	if err := x.completeNames(o, in); err != nil {
		return err
	}
	if !o.ProtectsTarget() || by.May(Administrator) {
		return nil
	}
	if malformed != nil { // the operation might still resolve it to an account
		return malformed
	}
	if len(accounts) > 0 && x.Barrier != nil { // a role may just have been granted on another node
		if err := x.Barrier(ctx); err != nil {
			return err
		}
	}
	for _, account := range accounts {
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

// normalize rewrites the target fields to canonical JIDs, so that the check, the operation and
// the audit entry all see the same account. It returns the accounts to protect.
func (x *Executor) normalize(o Operation, in any) (accounts []jid.JID, malformed error) {
	one := func(v reflect.Value, kind string) {
		text := v.String()
		if _, err := netip.ParseAddr(text); text == "" || kind == targetOrIP && err == nil {
			return
		}
		if !strings.Contains(text, "@") && x.Domains != nil {
			text = CompleteUser(text, x.Domains())
		}
		account, ok := canonical(text)
		if !ok {
			malformed = fault.New(fault.BadRequest, o.Name, text, jid.ExplainUser(text))
			return
		}
		v.SetString(account.String())
		if kind != targetAny {
			accounts = append(accounts, account)
		}
	}
	for _, f := range o.targets {
		if f.kind == targetOrDomain || f.kind == targetRoom {
			continue // see completeNames
		}
		v := reflect.ValueOf(in).Elem().FieldByIndex(f.index)
		if v.Kind() == reflect.String {
			one(v, f.kind)
			continue
		}
		for i := range v.Len() {
			one(v.Index(i), f.kind)
		}
	}
	return accounts, malformed
}

// CompleteUser is how every command reads a user's name: the domain may be omitted if the cluster has only one.
func CompleteUser(name string, domains []string) string {
	name = strings.TrimSpace(name)
	if name == "" || strings.Contains(name, "@") || len(domains) != 1 {
		return name
	}
	return name + "@" + domains[0]
}

// canonical parses a user's JID. Operations parse the result again, which must not change it.
func canonical(text string) (jid.JID, bool) {
	j, err := jid.Parse(text)
	if err != nil || j.Local == "" {
		return j, false
	}
	again, err := jid.Parse(j.String())
	return j, err == nil && again == j
}
