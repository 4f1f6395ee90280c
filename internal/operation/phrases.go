package operation

import "muster/internal/phrase"

// Alarm reasons and status messages. The console translates them by key.
var (
	textAccessAuditUnavailable  = phrase.New("access.audit-unavailable", "the audit log cannot be written, so the result is withheld; retry when the cluster has quorum")
	textAccessPrivilegedAccount = phrase.New("access.privileged-account", "the account %s has administrative rights or is a bot; only an administrator may manage it")
	textAccessRole              = phrase.New("access.role", "this operation requires the role %s")
)

// Refusals of names and deletions.
var (
	textNoUser        = phrase.New("name.no-user", "there is no user %s")
	textNoRoom        = phrase.New("name.no-room", "there is no such room: %s")
	textNoUserOrRoom  = phrase.New("name.no-user-or-room", "there is no user or room %s")
	textAmbiguous     = phrase.New("name.ambiguous", "the name %s is ambiguous: enter the full JID, which is one of %s")
	textAskForDomain  = phrase.New("name.ask-for-domain", "%s. For a whole domain, write @DOMAIN")
	textAskForUnknown = phrase.New("name.ask-for-unknown", "%s. For a JID without an account here, use --allow-unknown")
	textUnconfirmed   = phrase.New("loss.unconfirmed", "%s Nothing was changed. To confirm, add --yes (REST API: ?confirm=true)")

	textEmailOrFederated = phrase.New("name.email-or-federated",
		"%s may be a federated user, but is also the email address of %s. Enter that JID, or end the address with a dot for the federated user")
)
