// Package jabber serves what Cisco Jabber asks the EPAS SOAP service for after its login: configuration from the user's
// service profile, contacts, access lists and preferences. It also manages local service profiles, verifies CUCM's access
// tokens and traces Jabber's logins. The web chat shares the non-presence contacts.
//
// Callers: the web services edge, which authenticates every request, and package auth. Invariants: roster changes pass
// through the same filters as those of an XMPP client; no service account password is handed to clients; an access token
// is stored only as a digest.
package jabber

import (
	"context"
	"sync/atomic"
	"time"

	"muster/auth/history"
	"muster/auth/names"
	"muster/feature/clients/jabber/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/monitor/health"
	"muster/router"
)

var setDefaultProfile = config.String("jabber.default_profile", "", nil, config.Cluster,
	"Name of the Muster service profile for Cisco Jabber users who have no profile assigned in Muster or CUCM. Empty: such users get no UC services.")

var alarmProfileMissing = health.DeclareAlarm(health.Condition{Name: "jabber-profile-missing", Scope: health.Cluster, Severity: health.Warning,
	Title: "Default service profile is missing", Page: "integrations/jabber", Action: "profile.create",
	Effect: "`jabber.default_profile` names a service profile that does not exist, so users without another profile get no UC services.",
	Remedy: "Create the profile, or correct the setting."})

var textProfileMissing = phrase.New("alarm.jabber-profile-missing",
	"the default service profile %s does not exist, so users without another profile get no UC services; create it or correct jabber.default_profile")

// Feature implements router.Feature.
type Feature struct {
	router *router.Router

	aliases names.Index
	search  Search

	uds        UDS // nil: CUCM's tokens are not accepted
	owners     tokenOwners
	signOn     signOnCache
	unconfined atomic.Pointer[history.Visit] // the latest login with a token that read two users' records

	trace       loginTrace
	unsupported unsupportedCounts
}

// New returns the feature.
func New(search Search) *Feature {
	f := &Feature{search: search}
	f.signOn.turn = make(chan struct{}, 1)
	f.trace.users = map[string]tracedUser{}
	return f
}

// State implements router.Stateful.
func (*Feature) State() fsm.Module { return state.Module() }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	reg.OnCall(askSpend, router.Immediately(f.spend))
	reg.HandleIQ(router.Account, nsDirectory, "directory", handleDirectory)

	f.uds = router.Part[UDS](reg.Env())
	f.router.Soft().OnChange(f.owners.changed)
	reg.OnCall(askRemember, router.Immediately(func(c *router.Ctx, t tokenRecord) (rpc.None, error) {
		return rpc.None{}, f.storeToken(c.User(), t)
	}))

	reg.Watch(user.Table, f.trace.userChanged)
	reg.OnCallNode(askSteps, f.localSteps)
	reg.OnCallNode(askUnsupported, func(rpc.None) []Unsupported { return f.Unsupported() })
	return nil
}

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	r, all := f.router.State(), f.tokenAlarms()
	if name := setDefaultProfile.Get(r, 0); name != "" && state.GetProfile(r, name) == nil {
		all = append(all, alarmProfileMissing.Alarm(textProfileMissing.Text(name)))
	}
	return all
}

// Logout invalidates a signed session key on all nodes.
func (f *Feature) Logout(ctx context.Context, session []byte, expires time.Time) error {
	return f.router.Propose(ctx, state.LogoutEntry(session, expires))
}

// LoggedOut reports whether a signed session key was invalidated.
func (f *Feature) LoggedOut(session []byte, expires time.Time) bool {
	return state.LoggedOut(f.router.State(), session, expires)
}

// UseAliases lets the feature find users by names other than their JIDs. Call it before the router starts.
func (f *Feature) UseAliases(index names.Index) { f.aliases = index }
