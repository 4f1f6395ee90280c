package session

import (
	"encoding/binary"
	"strconv"
	"strings"

	"muster/fsm/user"
)

// A revocation ends the sessions that some node holds. A session that was lost with its node has only its record, which
// therefore names the credential under which the session is valid.

// grantAttr is the attribute of a session record that holds Record.Grant.
const grantAttr = "grant"

// Grant describes an account's credential at one moment.
type Grant struct {
	Epoch    uint64 // the login epoch, which each revocation raises by one
	Password uint64 // see PasswordMark
	SetBy    string // the resource that set this password, if any; not recorded
}

// GrantOf returns an account's present Grant.
func GrantOf(u user.User) Grant {
	return Grant{u.Epochs.Login, PasswordMark(u.PasswordKey()), u.Retained.Resource}
}

// PasswordMark tells the passwords of an account apart.
func PasswordMark(storedKey []byte) uint64 {
	if len(storedKey) < 8 {
		return 0
	}
	return binary.BigEndian.Uint64(storedKey)
}

func (g Grant) attr() string {
	return strconv.FormatUint(g.Epoch, 16) + " " + strconv.FormatUint(g.Password, 16)
}

// Revokes reports whether a session's record predates a revocation, other than its own client's password change.
// Records that were written below cluster version 8 name no grant.
func (g Grant) Revokes(resource string, attrs map[string]string) bool {
	text, password, _ := strings.Cut(attrs[grantAttr], " ")
	epoch, err := strconv.ParseUint(text, 16, 64)
	if err != nil || epoch >= g.Epoch {
		return false
	}

	ownChange := resource == g.SetBy && epoch+1 == g.Epoch && password != strconv.FormatUint(g.Password, 16)
	return !ownChange
}

// SetGrant records that the session stays valid under a new credential, because its own client changed the password.
func (s *Session) SetGrant(g Grant) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.record != nil {
		s.record.Grant = g
		s.recordChange(0)
	}
}
