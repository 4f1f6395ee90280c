// Package phones provides the administrative operations for users' phones: line numbers, SIP passwords, and the status
// and tests of SIP trunks. The SIP edge supplies the passwords and trunk status.
//
// Scenario tests are in cmd/internal/scenarios/sip_gateway_test.go, cmd/internal/scenarios/sip_interop_test.go and
// cmd/internal/scenarios/sip_trunk_test.go.
package phones

import (
	"context"
	"slices"

	callmanager "muster/feature/identity/cucm/state"
	"muster/feature/identity/dialplan"
	"muster/feature/identity/phones/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// Feature has the operations.
type Feature struct {
	router   *router.Router
	password func(u jid.JID) (string, error)
	changed  []func()
	trunks   trunks
}

var _ router.Stateful = (*Feature)(nil)

// New returns the feature.
func New() *Feature { return &Feature{} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	reg.OnCallNode(askPeers, f.localPeers)
	for _, t := range []fsm.AnyTable{state.Lines, callmanager.LineTable, config.SettingTable} {
		reg.Watch(t, func(c fsm.Change) {
			if t == config.SettingTable && !dialplan.RulesChanged(c) {
				return
			}
			for _, fn := range f.changed {
				fn()
			}
		})
	}
	return nil
}

// OnLines registers fn to be told when users' lines change. Call it before the router starts.
func (f *Feature) OnLines(fn func()) { f.changed = append(f.changed, fn) }

// LineOf returns the trunk number of the line that shows a user's line state, or "": the assigned line, or else the first
// that CUCM associates with the user's presence, or else the first.
func (f *Feature) LineOf(u jid.JID) string {
	lines := dialplan.Of(f.router.State()).Lines(u)
	if len(lines) == 0 {
		return ""
	}
	return lines[max(0, slices.IndexFunc(lines, func(l dialplan.Line) bool { return l.Assigned || l.Presence }))].Trunk
}

// OwnerOf returns the user whose line has a number; false if no user or several have it.
func (f *Feature) OwnerOf(number string) (jid.JID, bool) {
	if all := dialplan.Of(f.router.State()).Users(number); len(all) == 1 {
		return all[0], true
	}
	return jid.JID{}, false
}

// UsePhonePasswords gives the feature what knows users' passwords for phones, before anything is asked of it.
func (f *Feature) UsePhonePasswords(password func(u jid.JID) (string, error)) { f.password = password }

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("sip.status", operation.Reader, "Show the state of SIP trunks and presence gateways on each node.", f.peers),
		operation.New("sip.test", operation.HelpDesk, "Check this node's SIP listeners and send OPTIONS to each presence gateway.", f.testPeers),
		operation.New("phone.password", operation.HelpDesk, "Show a user's SIP credentials. The SIP password changes when the account password does.", f.show, operation.Changes),
		operation.New("phone.rotate", operation.HelpDesk, "Replace a user's SIP password and show the new one. Phones using the old password are signed out.", f.rotate, operation.Commits),
		operation.Editing(operation.New("phone.line", operation.HelpDesk, "Set or clear a user's directory number for line state (BLF).", f.line, operation.Commits), f.currentLine),
	}
}

// Who names a user.
type Who struct {
	User string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
}

// Login is what a phone logs in with.
type Login struct {
	User     string `json:"user"`
	Domain   string `json:"domain"`
	Password string `json:"password"`
}

// Line is the number of a user's line.
type Line struct {
	User   string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	Number string `json:"number" label:"Directory number" arg:"" optional:"" help:"Directory number as in CUCM, such as 8001 or +15550100. Omit it to clear the number."`
}

func (f *Feature) currentLine(_ context.Context, in *Line) error {
	u, err := jid.Parse(in.User)
	in.Number = state.Line(f.router.State(), u)
	return err
}

func (f *Feature) line(ctx context.Context, in *Line) (*Line, error) {
	u, err := jid.Parse(in.User)
	if err != nil {
		return nil, err
	}
	return in, f.router.Propose(ctx, state.LineEntry(u, in.Number))
}

func (f *Feature) show(_ context.Context, in *Who) (*Login, error) {
	u, err := jid.Parse(in.User)
	if err != nil {
		return nil, err
	}
	if f.password == nil {
		return nil, fault.New(fault.Unavailable, "phone.password", in.User, "SIP is not enabled on this node")
	}
	password, err := f.password(u.Bare())
	if err != nil {
		return nil, err
	}
	return &Login{User: jid.Unescape(u.Local), Domain: u.Domain, Password: password}, nil
}

func (f *Feature) rotate(ctx context.Context, in *Who) (*Login, error) {
	if _, err := f.show(ctx, in); err != nil { // refuses users whose new password could not be shown
		return nil, err
	}
	u, _ := jid.Parse(in.User) // show has validated it
	if err := f.router.Propose(ctx, user.RotateSIPEntry(u.Bare().String())); err != nil {
		return nil, err
	}
	return f.show(ctx, in)
}
