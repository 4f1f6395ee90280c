// Package details lets administrators set the job title, department and phone numbers of users for whom LDAP has none.
//
// Scenario tests are in cmd/internal/scenarios/departments_test.go.
package details

import (
	"context"
	"strings"

	"muster/feature/identity/details/state"
	"muster/fsm"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/log"
	"muster/router"
	"muster/router/userdata"
)

// Feature has the operation on users' details.
type Feature struct{ r *router.Router }

// New returns the feature.
func New() *Feature { return &Feature{} }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r = reg.Router()
	return nil
}

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	set := operation.New("user.details", operation.Administrator,
		"Set the job title, department and phone numbers by which colleagues find a user.", f.set,
		operation.Commits, operation.Patches, operation.Confirms("The details of {user} were saved."))
	return []operation.Operation{operation.Editing(set, f.current)}
}

// Edit is the input of user.details.
type Edit struct {
	User       string `json:"user" label:"User" arg:"" account:"" help:"JID of the user."`
	Title      string `json:"title" label:"Job title" clear:"none" help:"Job title, such as Cardiologist."`
	Department string `json:"department" label:"Department" clear:"none" help:"Name of the department."`
	Phone      string `json:"phone" label:"Phone" clear:"none" help:"Office phone number."`
	Mobile     string `json:"mobile" label:"Mobile phone" clear:"none" help:"Mobile phone number."`
}

// Done is the result of user.details.
type Done struct{}

var textFromLDAP = phrase.New("details.from-ldap", "the details of %s come from LDAP; change them there")

func (f *Feature) current(_ context.Context, in *Edit) error {
	d := state.Get(f.r.State(), in.User)
	in.Title, in.Department, in.Phone, in.Mobile = d.Title, d.Department, d.Phone, d.Mobile
	return nil
}

func (f *Feature) set(ctx context.Context, in *Edit) (*Done, error) {
	d := state.Get(operation.Pending(ctx, f.r.State()), in.User)
	if d.FromLDAP {
		return nil, fault.New(fault.NotAllowed, "user.details", in.User, textFromLDAP.Text(in.User))
	}

	patch(&d.Title, in.Title)
	patch(&d.Department, in.Department)
	patch(&d.Phone, in.Phone)
	patch(&d.Mobile, in.Mobile)
	return &Done{}, f.r.Propose(ctx, state.SetEntry(state.Change{User: in.User, Details: d}))
}

func patch(field *string, given string) {
	switch text := strings.Join(strings.Fields(given), " "); text {
	case "":
	case "none":
		*field = ""
	default:
		*field = text
	}
}

// UserData implements userdata.Declarer.
func (*Feature) UserData() []userdata.Kind {
	type data struct{ Details state.Details }
	export := func(r fsm.Reader, u jid.JID, _ userdata.MapJID) (data, bool) {
		d := state.Get(r, u.String())
		return data{d}, !d.IsEmpty()
	}
	restore := func(u jid.JID, in data, _ userdata.MapJID) []*log.Entry {
		if in.Details.IsEmpty() {
			return nil
		}
		return []*log.Entry{state.SetEntry(state.Change{User: u.String(), Details: in.Details})}
	}
	return []userdata.Kind{{Name: "details", Value: userdata.JSON(export, restore)}}
}
