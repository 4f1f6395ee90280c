package account

import (
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/router"
	"muster/router/stanza"
)

var setRefuse = config.Bool("account.refuse_inactive", true, config.Cluster,
	"Bounce messages to users who are disabled, or suspended because of their LDAP entry. If off, they are stored as offline messages.")

// refuseInactive bounces a new message to an account that cannot log in. Messages that are already stored, the server's
// own notices and those that follow a moving account stay, since the user may be enabled again.
func (f *Feature) refuseInactive(to router.Recipient, p *stanza.Packet) router.Verdict {
	if p.Kind != stanza.KindMessage || p.Number != 0 || p.From.Local == "" || !f.reg.Router().Live().Bool(setRefuse) {
		return router.Pass
	}
	if t := p.MessageType(); t != stanza.TypeChat && t != stanza.TypeNormal || !p.Has(stanza.NSClient, "body") {
		return router.Pass
	}
	name := to.User.String()
	status, ok := user.StatusOf(to.State, name)
	if !ok || status.Live() || user.Moving(to.State, name) {
		return router.Pass
	}
	var reason string
	if f.reg.Router().IsMeshUser(p.From.Bare()) { // others get the same answer as for an unknown user
		reason = "the account " + name + " is " + status.String()
	}
	return router.Bounce(stanza.NewError(stanza.ServiceUnavailable, reason)).Because(router.FilteredInactive)
}
