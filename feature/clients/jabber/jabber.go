// Package jabber serves what Cisco Jabber asks the EPAS SOAP service for after its login: configuration from the user's
// service profile, roster contacts and non-presence contacts. It also manages local service profiles.
//
// Callers: the web services edge, which authenticates every request. Invariants: roster changes pass through the same
// filters as those of an XMPP client; no service account password is handed to clients.
package jabber

import (
	"context"
	"time"

	"muster/auth/names"
	"muster/feature/clients/jabber/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/format/xmltree"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/monitor"
	"muster/router"
)

var setDefaultProfile = config.String("jabber.default_profile", "", nil, config.Cluster,
	"Name of the Muster service profile for Cisco Jabber users who have no profile assigned in Muster or CUCM. Empty: such users get no UC services.")

var alarmProfileMissing = monitor.DeclareAlarm("jabber-profile-missing", monitor.Warning,
	"`jabber.default_profile` names a service profile that does not exist, so users without another profile get no UC services.",
	"Create the profile with `muster profile create`, or correct the setting.")

var textProfileMissing = phrase.New("alarm.jabber-profile-missing",
	"the default service profile %s does not exist, so users without another profile get no UC services; create it or correct jabber.default_profile")

// Feature implements router.Feature.
type Feature struct {
	router *router.Router

	aliases names.Index
}

// New returns the feature.
func New() *Feature { return &Feature{} }

// Name implements router.Feature.
func (*Feature) Name() string { return "jabber" }

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	reg.OnCall(askSpend, f.spend)
	return nil
}

// Alarms implements monitor.Reporter.
func (f *Feature) Alarms() []monitor.Alarm {
	r := f.router.State()
	if name := setDefaultProfile.Get(r, 0); name != "" && state.GetProfile(r, name) == nil {
		return []monitor.Alarm{{Name: alarmProfileMissing, Severity: monitor.Warning, Reason: textProfileMissing.Text(name)}}
	}
	return nil
}

// Answer returns the children of the response to a user's EPAS request. remote is the client's network address.
// Faults: NotSupported for an unknown request, BadRequest for a malformed one, others if it failed.
func (f *Feature) Answer(ctx context.Context, u jid.JID, remote string, req *xmltree.Element) ([]*xmltree.Element, error) {
	switch req.Name {
	case "get-all-config":
		return f.allConfig(u, req), nil
	case "set-user-config":
		return []*xmltree.Element{xmltree.New("success")}, f.setUserConfig(ctx, u, req)
	case "add-contact", "modify-contact", "delete-contact":
		return []*xmltree.Element{xmltree.New("success")}, f.changeRoster(ctx, u, remote, req)
	case "add-non-presence-aware-contact", "modify-non-presence-aware-contact", "delete-non-presence-aware-contact":
		return f.changeDirectory(ctx, u, req)
	}
	for _, s := range sections {
		if req.Name == "get-"+s.name {
			return s.content(f, u), nil
		}
	}
	return nil, fault.New(fault.NotSupported, "jabber.request", u.String(), "unknown operation: Muster does not support this Cisco Jabber SOAP request")
}

// Logout invalidates a signed session key on all nodes.
func (f *Feature) Logout(ctx context.Context, session []byte, expires time.Time) error {
	return f.router.Propose(ctx, state.LogoutEntry(session, expires))
}

// LoggedOut reports whether a signed session key was invalidated.
func (f *Feature) LoggedOut(session []byte, expires time.Time) bool {
	return state.LoggedOut(f.router.State(), session, expires)
}

func badRequest(text string) error { return fault.New(fault.BadRequest, "jabber.request", "", text) }

// UseAliases lets the feature find users by names other than their JIDs. Call it before the router starts.
func (f *Feature) UseAliases(index names.Index) { f.aliases = index }
