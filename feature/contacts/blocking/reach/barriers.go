package reach

import (
	"muster/feature/contacts/blocking/state"
	"muster/feature/contacts/visible"
	bots "muster/feature/identity/bots/state"
	roles "muster/feature/identity/roles/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// Barriers implements router.Barriers. It reads only what the set requires.
func Barriers(r *router.Router, asker, subject jid.JID, among router.Barrier) router.Barrier {
	has := func(b router.Barrier) bool { return among&b != 0 }
	control, name := r.State(), subject.Bare().String()

	if has(router.Inactive | router.NoPerson) {
		switch status, exists := user.StatusOf(control, name); {
		case has(router.Inactive) && exists && !status.Live():
			return router.Inactive
		case has(router.NoPerson) && r.IsLocal(subject) && (!exists || bots.BotID(control, name) != 0 || user.IsDuty(control, name)):
			return router.NoPerson
		}
	}

	switch {
	case has(router.Unlisted) && (!MaySearch(r, asker) || subject.Domain != asker.Domain && !user.IsDuty(control, name)):
		return router.Unlisted
	case asker.Bare() == subject.Bare():
		return router.NoBarrier
	case has(router.Unsubscribed) && !(hasPresence(r, name) && approved(r, subject, asker)):
		return router.Unsubscribed
	case !has(router.Blocklist): // no purpose has a privacy list without it
		return router.NoBarrier
	}

	rules := Load(control, subject)
	switch {
	case state.Blocked(rules.Blocked, asker):
		return router.Blocklist
	case has(router.PrivacyList) && rules.Inbound(r, "", asker, state.Message) != router.NoBarrier:
		return router.PrivacyList
	case has(router.Concealed) && rules.hidesAccount(r, nil, asker):
		return router.Concealed
	case has(router.Invisible) && rules.hidesAccount(r, r.PresenceStore().Rows(rules.Owner), asker):
		return router.Invisible
	case has(router.Ignored) && Barriers(r, subject, asker, router.Blocklist|router.PrivacyList) != router.NoBarrier:
		return router.Ignored
	}
	return router.NoBarrier
}

func hasPresence(r *router.Router, name string) bool {
	account, ok := user.Summarize(r.State(), name)
	return ok && account.Presence
}

// MaySearch reports whether search.who lets a JID search for users.
func MaySearch(r *router.Router, asker jid.JID) bool {
	switch r.Live().String(visible.Who) {
	case "everyone":
		return r.IsMeshUser(asker.Bare()) || user.Exists(r.State(), asker.Bare().String())
	case "administrators":
		account, known := user.Get(r.State(), asker.Bare().String())
		return known && roles.IsClientAdmin(r.State(), account)
	}
	return false
}
