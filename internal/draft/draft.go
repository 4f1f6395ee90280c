// Package draft carries unsaved settings and secrets to a connection test, so that an administrator
// can test an integration before saving it.
//
// Callers: the console attaches a draft to the context of a test operation; the executor restricts
// such calls to administrators and audits them; tests read through it. Invariants: a draft is never
// stored, and affects no connection other than the test's own.
package draft

import (
	"context"
	"maps"
	"slices"
)

// Values are the unsaved fields of a form.
type Values struct {
	Settings map[string]string // by setting name; validated
	Secrets  map[string]string // by name in the cluster's secret table; "": removed
}

type key struct{}

// With returns a context that carries v.
func With(ctx context.Context, v Values) context.Context { return context.WithValue(ctx, key{}, v) }

func of(ctx context.Context) Values {
	v, _ := ctx.Value(key{}).(Values)
	return v
}

// In reports whether the context carries unsaved values.
func In(ctx context.Context) bool { return len(of(ctx).Settings)+len(of(ctx).Secrets) > 0 }

// Settings returns the unsaved settings, for config.Live.With.
func Settings(ctx context.Context) map[string]string { return of(ctx).Settings }

// Secret returns the unsaved secret of that name, or else what saved returns.
func Secret(ctx context.Context, name string, saved func(name string) (string, error)) (string, error) {
	if secret, ok := of(ctx).Secrets[name]; ok {
		return secret, nil
	}
	return saved(name)
}

// maxDescribed is the number of characters of a value in the audit log: enough for a server list, not for a certificate.
const maxDescribed = 120

// Describe lists the unsaved values for the audit log, without the secrets.
func Describe(ctx context.Context) (all []string) {
	v := of(ctx)
	for _, name := range slices.Sorted(maps.Keys(v.Settings)) {
		value := []rune(v.Settings[name])
		if len(value) > maxDescribed {
			value = append(value[:maxDescribed], '…')
		}
		all = append(all, name+"="+string(value))
	}
	for _, name := range slices.Sorted(maps.Keys(v.Secrets)) {
		all = append(all, name+"=…")
	}
	return all
}
