// Package endpoints lets API clients, such as a door system, a ward board or a workstation, publish presence for users.
// Each publication has a name and an expiry; feature/presence/composed merges it with the presence of clients and phones.
//
// Invariants: a publication never outlives its expiry, and survives the failure of the node that received it; creation
// and explicit removal are audited, but updates are not, because they would flood the audit log.
//
// Scenario tests are in feature/presence/endpoints/testdata and cmd/internal/scenarios/presence_endpoints_test.go.
package endpoints

import (
	"cmp"
	"context"
	"strings"
	"time"
	"unicode"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// Presence is what weighs what programs say.
type Presence interface {
	// Say notes what a program says of a user under a name. It replaces what was said under it. ends is the stated end, or zero.
	Say(ctx context.Context, u jid.JID, name, state, note string, until, ends time.Time) error
	// Prolong has that count until then; the fault is NotFound if there is nothing under the name.
	Prolong(ctx context.Context, u jid.JID, name string, until time.Time) error
	// Unsay ends it.
	Unsay(ctx context.Context, u jid.JID, name string) error
	// Said reports whether there is anything, as far as this node has heard.
	Said(u jid.JID, name string) bool
}

// Limits of what programs say.
const (
	maxName        = 64  // characters
	maxNote        = 200 // characters, as in an override
	leastSeconds   = 10
	mostSeconds    = 24 * 60 * 60 // a program that is gone for a day has left
	defaultSeconds = 60 * 60
)

// Feature has the operations.
type Feature struct {
	router   *router.Router
	presence Presence
}

var _ operation.Declarer = (*Feature)(nil)

// New returns the feature.
func New(p Presence) *Feature { return &Feature{presence: p} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New(opSet, operation.HelpDesk, "Publish presence for a user from an external source, such as a badge system, for a limited time.", f.set, operation.ChangesOften),
		operation.New(opRenew, operation.HelpDesk, "Extend the lifetime of the presence that an external source, such as a badge system, published for a user.", f.renew, operation.ChangesOften),
		operation.New(opEnd, operation.HelpDesk, "Withdraw the presence that an external source, such as a badge system, published for a user.", f.end, operation.ChangesOften),
	}
}

// Names of the operations.
const (
	opSet   = "endpoint.set"
	opRenew = "endpoint.renew"
	opEnd   = "endpoint.end"
)

// Said is what a program says of a user.
type Said struct {
	User     string `json:"user" label:"User" arg:"" account:"any" help:"JID of the user."`
	Endpoint string `json:"endpoint" label:"Presence source" arg:"" help:"Name of the presence source, such as badge-reader. A user can have several sources."`
	State    string `json:"state" label:"Presence" arg:"" enum:"do-not-disturb,on-the-phone,in-a-meeting,busy,out-of-office,away,available,offline" help:"Presence to publish. Use offline if the source detects no activity."`
	Note     string `json:"note" label:"Status text" help:"Status message shown to contacts."`
	Seconds  int    `json:"seconds" label:"Lifetime in seconds" help:"Lifetime unless renewed, in seconds: 10 to 86400 (default: 3600)."`
	Ends     string `json:"ends" label:"End of the state" help:"RFC 3339 time at which the state ends even if it is renewed. Contacts see it with presence.end_times (default: not known)."`
}

// Endpoint names what a program has said of a user.
type Endpoint struct {
	User     string `json:"user" label:"User" arg:"" account:"any" help:"JID of the user."`
	Endpoint string `json:"endpoint" label:"Presence source" arg:"" help:"Name of the presence source."`
}

// Renewal names what goes on to count.
type Renewal struct {
	User     string `json:"user" label:"User" arg:"" account:"any" help:"JID of the user."`
	Endpoint string `json:"endpoint" label:"Presence source" arg:"" help:"Name of the presence source."`
	Seconds  int    `json:"seconds" label:"Lifetime in seconds" help:"New lifetime from now, in seconds: 10 to 86400 (default: 3600)."`
}

// Lasting says until when it counts.
type Lasting struct {
	User     string    `json:"user"`
	Endpoint string    `json:"endpoint"`
	Until    time.Time `json:"until"`
}

// about reads whom and what an operation is about.
func (f *Feature) about(op, address, name string) (jid.JID, error) {
	u, err := jid.Parse(address)
	switch {
	case err != nil:
		return u, err
	case !f.router.IsUser(u.Bare()):
		return u, fault.New(fault.NotFound, op, address, "there is no user "+address)
	case len([]rune(name)) > maxName || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) || r == unicode.ReplacementChar }) || strings.TrimSpace(name) != name:
		return u, fault.New(fault.BadRequest, op, address, "an endpoint name must be at most 64 characters, without leading or trailing spaces")
	}
	return u.Bare(), nil
}

// until is when something ends that lasts so many seconds.
func until(op string, seconds int) (time.Time, error) {
	seconds = cmp.Or(seconds, defaultSeconds)
	if seconds < leastSeconds || seconds > mostSeconds {
		return time.Time{}, fault.New(fault.NotAcceptable, op, "seconds", "seconds must be from 10 to 86400 (one day)")
	}
	return time.Now().Add(time.Duration(seconds) * time.Second), nil
}

func statedEnd(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}

	end, err := time.Parse(time.RFC3339, text)
	if err != nil || !end.After(time.Now()) {
		return end, fault.New(fault.BadRequest, opSet, "ends", "ends must be a future time such as 2027-01-18T10:00:00+01:00")
	}
	return end, nil
}

func (f *Feature) set(ctx context.Context, in *Said) (*Lasting, error) {
	u, err := f.about(opSet, in.User, in.Endpoint)
	if err != nil {
		return nil, err
	}
	end, err := until(opSet, in.Seconds)
	if err != nil {
		return nil, err
	}
	if len([]rune(in.Note)) > maxNote {
		return nil, fault.New(fault.TooLarge, opSet, in.User, "the note is longer than 200 characters")
	}
	stated, err := statedEnd(in.Ends)
	if err != nil {
		return nil, err
	}
	if !stated.IsZero() && stated.Before(end) {
		end = stated
	}

	known := f.presence.Said(u, in.Endpoint)
	if err := f.presence.Say(ctx, u, in.Endpoint, in.State, in.Note, end, stated); err != nil {
		return nil, err
	}
	if !known {
		f.router.Audit(ctx, opSet, u.String()+" "+in.Endpoint, nil)
	}
	return &Lasting{User: u.String(), Endpoint: in.Endpoint, Until: end.UTC().Truncate(time.Second)}, nil
}

func (f *Feature) renew(ctx context.Context, in *Renewal) (*Lasting, error) {
	u, err := f.about(opRenew, in.User, in.Endpoint)
	if err != nil {
		return nil, err
	}
	end, err := until(opRenew, in.Seconds)
	if err != nil {
		return nil, err
	}
	if err := f.presence.Prolong(ctx, u, in.Endpoint, end); err != nil {
		return nil, err
	}
	return &Lasting{User: u.String(), Endpoint: in.Endpoint, Until: end.UTC().Truncate(time.Second)}, nil
}

func (f *Feature) end(ctx context.Context, in *Endpoint) (*Endpoint, error) {
	u, err := f.about(opEnd, in.User, in.Endpoint)
	if err != nil {
		return nil, err
	}
	known := f.presence.Said(u, in.Endpoint)
	if err := f.presence.Unsay(ctx, u, in.Endpoint); err != nil {
		return nil, err
	}
	if known {
		f.router.Audit(ctx, opEnd, u.String()+" "+in.Endpoint, nil)
	}
	return &Endpoint{User: u.String(), Endpoint: in.Endpoint}, nil
}
