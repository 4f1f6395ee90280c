package operate

import (
	"context"

	"muster/auth"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
)

// checkUsers returns what CreateUsers would, and writes nothing.
func (o *Operator) checkUsers(ctx context.Context, users []adminapi.NewUser) ([]adminapi.Outcome, error) {
	o.current(ctx)
	return check(users, func(u adminapi.NewUser) (string, error) {
		if u.Password != "" {
			if err := auth.PolicyOf(o.p.State).Check(u.Password); err != nil {
				return u.JID, err
			}
		}
		u.Password, u.SHA256, u.SHA1 = "", &adminapi.Verifier{}, &adminapi.Verifier{} // whoever asks keeps the passwords
		e, err := o.createEntry(u)
		if err == nil {
			err = o.p.State.Check(e)
		}
		return u.JID, err
	}), nil
}

// CheckPairs returns what ImportPairs would, and writes nothing.
func (o *Operator) CheckPairs(ctx context.Context, pairs []adminapi.Pair) ([]adminapi.Outcome, error) {
	return check(pairs, func(p adminapi.Pair) (string, error) {
		subject := pairName(p)
		if err := o.resolvePair(ctx, &p); err != nil {
			return subject, err
		}
		entries, err := o.pairEntries(ctx, p)
		if err == nil {
			err = o.p.State.Check(entries[0])
		}
		return subject, err
	}), nil
}

// checkNames returns what setNames would, and writes nothing.
func (o *Operator) checkNames(ctx context.Context, users []adminapi.Names) ([]adminapi.Outcome, error) {
	return check(users, func(n adminapi.Names) (string, error) {
		e, err := o.namesEntry(ctx, n)
		if err == nil {
			err = o.p.State.Check(e)
		}
		return n.JID, err
	}), nil
}

func pairName(p adminapi.Pair) string { return p.User + " and " + p.Contact }

func check[T any](subjects []T, one func(T) (string, error)) []adminapi.Outcome {
	out := make([]adminapi.Outcome, len(subjects))
	for i, s := range subjects {
		name, err := one(s)
		out[i].Subject = name
		if err != nil {
			out[i].Code, out[i].Text = fault.CodeOf(err).String(), fault.Public(err)
		}
	}
	return out
}
