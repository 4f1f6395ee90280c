package acme

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/router/secret"
)

const testTimeout = 15 * time.Second

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(secret.Operations[Done](eabSecret, f.secretOwner),
		operation.New("acme.status", operation.Reader, "Show the ACME certificate's names and next renewal, the last failure, and each node's HTTP-01 listener.", f.status),
		operation.New("acme.test", operation.HelpDesk, "Test the ACME directory, the settings and the HTTP-01 listeners without ordering a certificate.", f.test),
		operation.New("acme.renew", operation.Administrator, "Order a new ACME certificate now, regardless of any backoff. It replaces the installed certificate.", f.renew, operation.Changes),
	)
}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

// Status is the result of acme.status.
type Status struct {
	operation.Sentence
	Directory  string    `json:"directory,omitempty"`
	Names      string    `json:"names,omitempty"`
	ValidUntil time.Time `json:"valid_until,omitzero"` // of the installed certificate
	NextOrder  time.Time `json:"next_order,omitzero"`
	Problem    string    `json:"problem"`
	Nodes      []Node    `json:"nodes,omitempty"`
}

func (f *Feature) status(ctx context.Context, _ *operation.None) (*Status, error) {
	if !f.enabled() {
		return &Status{Text: textOff.Text()}, nil
	}
	p, err := f.plan()
	if err != nil {
		return nil, err
	}
	out := &Status{Directory: p.settings.Directory, Names: strings.Join(p.settings.Names, " "), Problem: f.problem(p), Nodes: f.askNodes(ctx, nil)}
	if p.installed.Leaf != nil {
		out.ValidUntil = p.installed.Leaf.NotAfter
	}
	if time.Now().Before(p.next) {
		out.NextOrder = p.next.UTC().Truncate(time.Second)
	}
	switch {
	case out.Problem != "":
		out.Text = textFailing.Text()
	case !time.Now().Before(p.due):
		out.Text = textOrdering.Text()
	case p.installed.ByACME:
		out.Text = textCurrent.Text()
	default:
		out.Text = textManual.Text()
	}
	return out, nil
}

func (f *Feature) test(ctx context.Context, _ *operation.None) (*operation.TestReport, error) {
	live := f.router.Live().With(draft.Settings(ctx))
	out := &operation.TestReport{Text: textOff.Text(), Steps: []operation.Step{}}
	if f.store == nil || live.String(setDirectory) == "" {
		return out, nil
	}
	eabKey, err := draft.Secret(ctx, secretEAB, f.secrets.Open)
	if err != nil {
		return nil, err
	}
	s, start := f.settingsOf(live), time.Now()
	add := func(name, result string, err error) {
		if err != nil {
			result = fault.Public(err)
		}
		out.Add(operation.Step{Server: s.Directory, Step: name, OK: err == nil, Result: result, Milliseconds: time.Since(start).Milliseconds()})
		start = time.Now()
	}
	add("directory", "", f.testDirectory(ctx, s, eabKey))
	add("names", strings.Join(s.Names, " "), s.checkRequired())
	if f.enabled() { // the listeners follow the saved settings
		for _, n := range f.askNodes(ctx, nil) {
			out.Add(operation.Step{Server: n.Node, Step: "HTTP-01", OK: n.Problem == "", Result: cmp.Or(n.Problem, n.Listening, textNotListening.Text())})
		}
	}
	if out.Text = textPassed.Text(); out.Failed {
		out.Text = textTestFailed.Text()
	}
	return out, nil
}

func (f *Feature) testDirectory(ctx context.Context, s settings, eabKey string) error {
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	c := newClient(f.hub, s, nil, eabKey)
	defer c.close()
	_, err := c.discover(ctx)
	return err
}

// Renewal is the input of acme.renew.
type Renewal struct {
	NewAccount bool `json:"new_account,omitempty" label:"Register a new account" help:"Discard the account key and register a new account, for example after the CA deactivated the old one. The CA may require a new EAB key."`
}

func (f *Feature) renew(ctx context.Context, in *Renewal) (*Done, error) {
	if !f.enabled() {
		return nil, fault.New(fault.Conflict, "acme.renew", "", textOff.Text())
	}
	keyID := f.router.Live().String(setKeyID)
	return &Done{operation.Sentence{Text: textRequested.Text()}}, f.update(ctx, func(r *record) {
		*r = record{Accounts: slices.DeleteFunc(r.Accounts, func(a account) bool { return in.NewAccount && a.KeyID == keyID })}
	})
}

var eabSecret = secret.Declare(secret.Declaration{
	Secrets: []secret.Secret{{Key: "acme", Name: secretEAB, About: "HMAC key for ACME external account binding (EAB)"}},
	Field:   "secret", FieldLabel: "EAB HMAC key", FieldHelp: "HMAC key of acme.eab_key_id, in base64url as the CA provides it.",
	Set: secret.Action{Operation: "acme.secret", Help: "Set the HMAC key for ACME external account binding (EAB).",
		Done: textEABKeySet.Text()},
})

func (f *Feature) secretOwner(string) secret.Owner { return secret.Owner{Router: f.router} }
