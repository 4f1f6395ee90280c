// Package account ends the sessions of deleted, renamed or disabled accounts, refuses messages to inactive ones, and
// renames, restores and purges users. It reacts to the revocation event, so it works regardless of who changed the user and through which
// interface. Password changes are handled by the c2s edge, which knows each session's credentials.
//
// Scenario tests are in feature/identity/account/testdata.
package account

import (
	"muster/fsm/user"
	"muster/router"
	"muster/router/stanza"
)

// Feature watches the directory of users.
type Feature struct {
	reg         *router.Registry
	hasData     HasData
	checkNewJID func(u user.User, to string) error
}

// New returns the feature. checkNewJID may refuse the JID to which an account is renamed or restored.
func New(hasData HasData, checkNewJID func(u user.User, to string) error) *Feature {
	return &Feature{hasData: hasData, checkNewJID: checkNewJID}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.reg = reg
	reg.OnRevoke(f.revoked)
	reg.OnBind(f.bound)
	reg.Schedule(f.expiryJob())
	reg.Pipeline.RecipientPolicy.Add(f.refuseInactive)
	return nil
}

// bound ends a session of an account that was disabled while its client logged in, or while it had no home.
func (f *Feature) bound(c *router.Ctx) {
	if u, ok := user.Get(c.State(), c.User().String()); ok && !u.Active() {
		f.reg.Router().EndSessions(c.User(), c.Session.JID.Resource, stanza.StreamNotAuthorized, user.EndReason(c.State(), u.Name, user.CauseDisabled))
	}
}

func (f *Feature) revoked(e router.Revocation) {
	r := f.reg.Router()
	for account, lost := range e.Accounts { // order: independent
		if lost.Cause < user.CauseDisabled {
			continue
		}
		if home, ok := r.HomeOf(account); !ok || home.Node == r.Node() { // a user who was deleted has no home: each node sees to its own
			r.EndSessions(account, "", stanza.StreamNotAuthorized, user.EndReason(r.State(), lost.User, lost.Cause))
		}
	}
}
