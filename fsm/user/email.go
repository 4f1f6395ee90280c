package user

import (
	"strings"

	"muster/fsm"
	"muster/fsm/user/userpb"
)

// EmailOrigin says who set an account's email address, which decides whether it is a login name. The values are stored.
type EmailOrigin uint32

// The origins of an email address.
const (
	EmailAssigned   EmailOrigin = iota // by an administrator or CUCM, or before cluster version 7
	EmailListed                        // by the account's LDAP entry, which can withdraw it
	EmailUnverified                    // set by help desk, or withdrawn by LDAP
)

// LoginEmail returns the email address if it is a login name, and otherwise "".
func (u User) LoginEmail() string {
	if u.EmailOrigin >= EmailUnverified {
		return ""
	}
	return u.Email
}

// isLoginEmail reports whether any account logs in with an address. It scans all users.
func isLoginEmail(r fsm.Reader, email string) (found bool) {
	Scan(r, "", "", func(u User) bool {
		found = strings.EqualFold(u.LoginEmail(), email)
		return !found
	})
	return found
}

func setEmailOrigin(tx *fsm.Tx, row *userpb.UserRow, origin uint32) {
	if tx.Version() >= SinceAccountIDs {
		row.EmailOrigin = min(origin, uint32(EmailUnverified))
	}
}
