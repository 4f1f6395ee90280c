package auth

import (
	"cmp"

	"muster/auth/sasl"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/security/scram"
)

type users struct {
	r        fsm.Reader
	followed func(domain string) bool // see Options.Followed
}

// Users returns the users of the replicated state as those who may log in.
func Users(r fsm.Reader) sasl.Directory { return users{r: r} }

// Account implements sasl.Directory.
func (d users) Account(j jid.JID) (sasl.Account, bool) {
	u, ok := user.Get(d.r, j.String())
	if !ok {
		return sasl.Account{}, false
	}
	a := sasl.Account{User: j, SHA256: scram.Verifier(u.SHA256), SHA1: scram.Verifier(u.SHA1), TokenKeys: u.TokenKeys(), Incarnation: u.Incarnation(), Disabled: !u.Active(), Moving: u.Locked, Admin: u.Admin}
	if !u.HasPassword() && u.Directory.ID != "" && d.followed != nil && d.followed(j.Domain) {
		a.Followed, a.TokenKeys = true, u.DirectoryTokenKeys()
	}
	return a, true
}

// maxNeighbours is how many users are looked at for one who has a password.
const maxNeighbours = 64

// neighbour returns how many iterations the password of a user who does not
// exist seems to have: those of the next user in order of address. Imported
// users may have fewer than others, and a number that nobody has would tell who
// is nobody. It is the same on every node, and at every try.
func neighbour(r fsm.Reader) func(name string) int {
	return func(name string) int {
		u := nextWithPassword(r, name)
		return cmp.Or(u.SHA256.Iterations, u.SHA1.Iterations, scram.DefaultIterations)
	}
}

// nextWithPassword returns the user with a local password who follows a name; the zero User if there is none nearby.
func nextWithPassword(r fsm.Reader, name string) (next user.User) {
	for _, after := range []string{name, ""} { // the last of all: go round
		seen := 0
		user.Scan(r, "", after, func(u user.User) bool {
			if seen++; u.HasPassword() {
				next = u
			}
			return next.Name == "" && seen < maxNeighbours
		})
		if next.Name != "" {
			break
		}
	}
	return next
}
