package ldap

import (
	"fmt"
	"strings"
	"testing"

	"muster/internal/fault"
	"muster/internal/testutil/loopback"
)

// employ returns a directory with a group of n people, one of them with a name that needs care, and a group within it.
func employ(n int) []fakePerson {
	all := []fakePerson{{dn: bindDN, password: "search"}}
	members := []string{`UID=Müller\2c (2) jörg, ou=people,dc=corp`, "cn=inner,dc=corp"}
	all = append(all, fakePerson{dn: `uid=müller\, (2) jörg,ou=people,dc=corp`, attributes: map[string]string{"uid": "müller, (2) jörg"}})
	for i := range n - 1 {
		all = append(all, fakePerson{dn: fmt.Sprintf("uid=p%d,ou=people,dc=corp", i), attributes: map[string]string{"uid": fmt.Sprint("p", i)}})
		members = append(members, all[len(all)-1].dn)
	}
	return append(all,
		fakePerson{dn: "cn=inner,dc=corp", attributes: map[string]string{"cn": "other"}},
		fakePerson{dn: "cn=team,dc=corp", attributes: map[string]string{"cn": "team", "entryUUID": "1", "entryCSN": "a", "member": strings.Join(members, "\n")}},
		fakePerson{dn: "cn=unix,dc=corp", attributes: map[string]string{"cn": "team", "entryUUID": "2", "memberUid": "p0\np1"}},
		fakePerson{dn: "cn=huge,dc=corp", attributes: map[string]string{"cn": "team", "entryUUID": "3", "member;range=0-1499": "cn=x"}})
}

func TestGroups(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		for _, tt := range []struct {
			name         string
			people, most int
		}{{"one by one", 3, 0}, {"all at once", 2 * singly, 0}, {"more than the server gives at once", 2 * singly, singly}} {
			f, authority := newFake(t, valid(), employ(tt.people)...)
			f.most = tt.most
			w := newWorld(t, "directory.authorities", authority, "directory.servers", "ldap://127.0.0.1:"+f.port, "directory.groups", "(cn=team)")
			read := func(anew bool) string {
				heard := 0
				all, err := w.ReadGroups(t.Context(), []string{"corp.test"}, anew, func(people, _ int) { heard = people })
				if err != nil || heard == 0 {
					t.Errorf("%s: %v, and nobody was told of progress", tt.name, err)
				}
				var text []string
				for _, g := range all {
					text = append(text, fmt.Sprintf("%s %s %d %v", g.ID, g.Name, len(g.People), g.TooMany))
				}
				return strings.Join(text, ", ")
			}
			if got, want := read(false), fmt.Sprintf("1 team %d false, 2 team 2 false, 3 team 0 true", tt.people); got != want {
				t.Errorf("%s: %s", tt.name, got)
			}
			f.mu.Lock()
			team := f.people[len(f.people)-3].attributes
			team["member"] = "uid=p0,ou=people,dc=corp"
			f.mu.Unlock()
			if got := read(false); !strings.HasPrefix(got, fmt.Sprintf("1 team %d ", tt.people)) {
				t.Errorf("%s: a group whose stamp is the same was read again: %s", tt.name, got)
			}
			if got := read(true); !strings.HasPrefix(got, "1 team 1 ") {
				t.Errorf("%s: read anew: %s", tt.name, got)
			}
			f.mu.Lock()
			team["entryCSN"], team["member"] = "b", "uid=p0,ou=people,dc=corp\nuid=p1,ou=people,dc=corp"
			f.mu.Unlock()
			if got := read(false); !strings.HasPrefix(got, "1 team 2 ") {
				t.Errorf("%s: after a change: %s", tt.name, got)
			}
		}
	})
}

func TestGroupsThatCannotBeRead(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid(), employ(3)...)
		w := newWorld(t, "directory.authorities", authority, "directory.servers", "ldap://127.0.0.1:"+f.port, "directory.groups", "(cn=team)")
		tell := func(int, int) {}
		f.most = 1
		if _, err := w.ReadGroups(t.Context(), nil, false, tell); !fault.Is(err, fault.Unavailable) || !strings.Contains(fault.Public(err), "size=unlimited") {
			t.Errorf("a server that gives few entries: %v", err)
		}
		if err := checkGroups("(cn=team"); err == nil {
			t.Error("half a filter is taken")
		}
	})
}
