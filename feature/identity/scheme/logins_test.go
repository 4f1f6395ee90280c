package scheme

import (
	"context"
	"slices"
	"testing"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
)

// entries has the value of ldap.uri_attribute by user ID.
type entries map[string]string

func (entries) Serves(string) bool { return true }

func (e entries) Readdress(_ context.Context, users []jid.JID, scheme, domain string) (map[jid.JID]jid.JID, error) {
	found := map[jid.JID]jid.JID{}
	for _, who := range users {
		uri, exists := e[who.Local]
		if to, ok := user.JIDInScheme(scheme, who.Local, uri, domain); ok && exists {
			found[who] = to
		}
	}
	return found, nil
}

func TestPreviewFindsLockedOutCUCMUsers(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.ModuleWith(user.Hooks{}))
	r.Must(config.AddDomainEntry("x.test"))

	ldap := entries{"same": "same@corp.test", "other": "o.ther@corp.test", "empty": "", "stays": "stays@corp.test"}
	lines := []Line{{User: "stays@x.test", To: "stays@x.test", Source: sourceCUCM}}
	for _, name := range []string{"same", "other", "empty", "cucm-only"} {
		lines = append(lines, Line{User: name + "@x.test", To: name + "@corp.test", Source: sourceCUCM})
	}
	if err := checkLDAPLogins(t.Context(), r.M, ldap, lines); err != nil {
		t.Fatal(err)
	}

	var p plan
	p.classify(r.M, lines)

	var got []string
	for _, line := range p.conflicts {
		got = append(got, line.User)
	}
	if want := []string{"stays@x.test", "other@x.test", "empty@x.test"}; !slices.Equal(got, want) || len(p.renames) != 2 {
		t.Errorf("conflicts: %v, want %v; renames: %v", got, want, p.renames)
	}
}
