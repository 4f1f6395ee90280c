package sso

import "muster/internal/phrase"

// The refusals that users meet with a correctly configured IdP. The console translates them by key.
var (
	textInvalidName = phrase.New("sso.invalid-name", "the user name %q from %s is empty or not valid in a JID; check the IdP's attribute mapping")
	textNoUser      = phrase.New("sso.no-user", "there is no user %s")
	textDisabled    = phrase.New("sso.disabled", "this account is disabled: ask your administrator")
	textPredates    = phrase.New("sso.predates", "the account was created, or its access was revoked, after this single sign-on: log in again")
	textReplay      = phrase.New("sso.replay", "the assertion was already used (replay)")
	textNotStarted  = phrase.New("sso.not-started", "the login was not started in this browser, or cookies are blocked: log in again")
)
