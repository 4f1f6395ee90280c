package xmpp

import (
	"testing"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
)

// TestNewPasswordEndsSessions: those of the old one, connected or not, but what the new one keeps.
func TestNewPasswordEndsSessions(t *testing.T) {
	const alice = "alice@" + testDomain
	for _, tt := range []struct {
		name        string
		entry       func(sha256, sha1 user.Verifier, u user.User) *log.Entry
		desk, phone bool // go on
		off         bool // the setting
	}{
		{"by an administrator", func(a, b user.Verifier, _ user.User) *log.Entry { return user.PasswordEntry(alice, a, b) }, false, false, false},
		{"by the client at the desk", func(a, b user.Verifier, _ user.User) *log.Entry {
			return user.PasswordEntryRetaining(alice, a, b, user.Retained{Resource: "desk"})
		}, true, false, false},
		{"with all that is there", func(a, b user.Verifier, u user.User) *log.Entry {
			return user.PasswordEntryRetaining(alice, a, b, user.Retained{Sessions: true, Tokens: u.TokenKeys()})
		}, true, true, false},
		{"without a change", func(_, _ user.Verifier, u user.User) *log.Entry { return user.CompleteEntry(u, u.SHA256, u.SHA1) }, true, true, false},
		{"where sessions are to go on", func(a, b user.Verifier, _ user.User) *log.Entry { return user.PasswordEntry(alice, a, b) }, true, true, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newTokenSite(t, 1)
			f := s.nodes[0]
			if tt.off {
				f.set("account.end_sessions_on_password", "false")
			}
			h := s.token(0, "alice", agentOne, none)
			f.online("alice", "desk")
			f.online("alice", "phone")
			f.online("bob", "desk")
			u, _ := user.Get(s.rigs[0].M, alice)
			a, b := verifiers(t, "another password", 2)
			s.must(tt.entry(a, b, u))
			f.srv.revoked(router.Revocation{All: true})
			want := map[string]bool{}
			for resource, goesOn := range map[string]bool{"desk": tt.desk, "phone": tt.phone} {
				if goesOn {
					want[resource] = true
				}
			}
			f.until("the right sessions are left", func() bool {
				left := map[string]bool{}
				for _, one := range f.srv.sessionsOf(jid.MustParse(alice)) {
					left[one.full.Resource] = true
				}
				return len(left) == len(want) && left["desk"] == want["desk"] && left["phone"] == want["phone"]
			})
			if f.srv.Sessions(jid.MustParse("bob@"+testDomain)) != 1 {
				t.Error("somebody else's session ended")
			}
			if told := s.use(0, "alice", agentOne, h, ""); accepted(told) != (tt.phone && !tt.off) {
				t.Errorf("the token: %s", told)
			}
		})
	}
}

// TestPasswordChangedDuringLogin: who logged in with the old password and has no session yet gets none that lasts.
func TestPasswordChangedDuringLogin(t *testing.T) {
	s := newTokenSite(t, 1)
	f := s.nodes[0]
	c, _ := f.secured("")
	c.Send(plain("alice"))
	c.welcomed()
	a, b := verifiers(t, "another password", 2)
	s.must(user.PasswordEntry("alice@"+testDomain, a, b))
	f.srv.revoked(router.Revocation{All: true})
	c.Send(`<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'/></iq>`)
	c.Expect(`<stream:error><not-authorized [^>]*/><text [^>]*>the password was changed`)
}
