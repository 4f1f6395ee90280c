// Package roles manages administrative roles, REST API tokens and TOTP second factors. Administrators have full access to the web console;
// other users have the permissions of their role. The console calls this package through an interface that the console
// defines.
package roles

import (
	"context"
	"time"

	"muster/auth"
	"muster/feature/identity/roles/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/admin/rolesapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// Feature keeps roles.
type Feature struct {
	router *router.Router
	ldap   auth.LDAPStatus // nil: no LDAP directory
	key    func(label string) []byte
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// UseLDAP makes an API token depend on its owner's LDAP entry. Call it before Setup.
func (f *Feature) UseLDAP(ldap auth.LDAPStatus) { f.ldap = ldap }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router, f.key = reg.Router(), reg.Env().Key
	return nil
}

// Role returns what a user is; "" for somebody who administers nothing.
func (f *Feature) Role(name string) operation.Role {
	u, ok := user.Get(f.router.State(), name)
	switch {
	case !ok || !u.Active(): // who may not log in may do nothing
		return ""
	case u.Admin:
		return operation.Administrator
	}
	return state.Get(f.router.State(), name)
}

// RoleHolders returns the users who were given a role, directly or through a group. It omits the administrators.
func (f *Feature) RoleHolders() map[string]bool {
	holders := map[string]bool{}
	state.Each(f.router.State(), func(name string, _ operation.Role) bool {
		holders[name] = true
		return true
	})
	state.EachFromGroups(f.router.State(), func(name string, _ operation.Role) { holders[name] = true })
	return holders
}

// EndSession ends a session of the web console on all nodes. It would have ended by itself at until.
func (f *Feature) EndSession(ctx context.Context, session []byte, until time.Time) error {
	return f.router.Propose(ctx, state.EndEntry(session, until))
}

// Ended reports whether EndSession was called for a session.
func (f *Feature) Ended(session []byte, until time.Time) bool {
	return state.Ended(f.router.State(), session, until)
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return append(f.tokenOperations(),
		rolesapi.OpRoleList.Handle(f.list),
		rolesapi.OpRoleSet.Handle(f.set),
		rolesapi.OpTOTPList.Handle(f.listTOTP),
		operation.New("totp.reset", operation.Administrator, "Remove a user's TOTP second factor and its lockout. Available only in the local CLI.", f.resetTOTP, operation.Commits),
	)
}

// The words that people give for roles, since a command line parts its words at blanks.
var words = map[string]operation.Role{
	"none": "", "reader": operation.Reader, "auditor": operation.Auditor, "compliance": operation.Compliance, "help-desk": operation.HelpDesk,
}

func (f *Feature) set(ctx context.Context, in *rolesapi.Given) (*rolesapi.Given, error) {
	u, err := jid.Parse(in.User)
	if err != nil {
		return nil, err
	}
	one, ok := user.Get(operation.Pending[fsm.Reader](ctx, f.router.State()), u.Bare().String())
	if ok && one.Admin && in.Role != "none" {
		return nil, fault.New(fault.NotAcceptable, "role.set", one.Name, one.Name+" is an administrator and already has all rights: first run muster user admin --revoke")
	}
	r, name := f.router.State(), u.Bare().String()
	if stored, _ := user.Get(r, name); in.Role == "none" && !stored.Admin && state.Direct(r, name) == "" && state.FromGroups(r, name) != "" {
		return nil, fault.New(fault.NotAcceptable, "role.set", name, name+" has the role through a group: find it with muster usergroup of, and remove the user from it")
	}
	return in, f.router.Propose(ctx, state.SetEntry(u.Bare().String(), words[in.Role]))
}

func (f *Feature) list(context.Context, *operation.None) (*rolesapi.List, error) {
	out, r := &rolesapi.List{Roles: []rolesapi.Given{}}, f.router.State()
	user.ScanListings(r, "", func(u user.Listing) bool {
		if u.Admin {
			out.Roles = append(out.Roles, rolesapi.Given{User: u.Name, Role: string(operation.Administrator)})
		}
		return true
	})
	state.Each(r, func(name string, role operation.Role) bool {
		if u, ok := user.Get(r, name); ok && !u.Admin {
			out.Roles = append(out.Roles, rolesapi.Given{User: name, Role: string(role)})
		}
		return true
	})
	state.EachFromGroups(r, func(name string, role operation.Role) {
		if u, _ := user.Get(r, name); !u.Admin {
			out.FromGroups = append(out.FromGroups, rolesapi.Given{User: name, Role: string(role)})
		}
	})
	return out, nil
}
