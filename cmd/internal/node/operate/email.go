package operate

import (
	"net/mail"
	"strings"

	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var (
	textBadEmail    = phrase.New("user.bad-email", "%q is not an email address such as name@example.com; correct it or leave it empty")
	textSharedEmail = phrase.New("user.shared-email", "%s also has the email address %s, so logging in with that address may fail for both users")
)

// checkEmail refuses a text that is neither empty nor an email address.
func checkEmail(text string) error {
	parsed, err := mail.ParseAddress(text)
	if text == "" || err == nil && parsed.Address == strings.TrimSpace(text) {
		return nil
	}
	return operation.AtField("email", fault.New(fault.BadRequest, "admin.user", text, textBadEmail.Text(text)))
}

// sharedEmail returns a warning if another user logs in with a user's email address; otherwise "".
func (o *Operator) sharedEmail(name, email string) string {
	address, err := jid.Parse(email)
	if err != nil || o.p.Aliases == nil {
		return ""
	}

	for _, holder := range o.p.Aliases.ByAddress(address) {
		if holder.String() != name {
			return textSharedEmail.Text(holder.String(), email)
		}
	}
	return ""
}
