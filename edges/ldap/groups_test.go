package ldap

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"muster/internal/fault"
	"muster/internal/model/fact"
	"muster/internal/model/person"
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
		fakePerson{dn: "cn=inner,dc=corp", attributes: map[string]string{"cn": "other", "objectClass": "groupOfNames"}},
		fakePerson{dn: "cn=team,dc=corp", attributes: map[string]string{"cn": "team", "entryUUID": "1", "entryCSN": "a", "member": strings.Join(members, "\n")}},
		fakePerson{dn: "cn=unix,dc=corp", attributes: map[string]string{"cn": "team", "entryUUID": "2", "memberUid": "p0\np1"}},
		fakePerson{dn: "cn=huge,dc=corp", attributes: map[string]string{"cn": "team", "entryUUID": "3", "member;range=0-1499": "uid=p0,ou=people,dc=corp"}})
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
			w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port, "ldap.groups", "(cn=team)")
			read := func(anew bool) string {
				heard := 0
				all, err := w.ReadGroups(t.Context(), []string{"corp.test"}, anew, func(people, _ int) { heard = people })
				if err != nil || heard == 0 {
					t.Errorf("%s: %v, and nobody was told of progress", tt.name, err)
				}
				var text []string
				for _, g := range all {
					text = append(text, fmt.Sprintf("%s %s %d %v", g.ID, g.Name, len(g.Members), g.Unread))
				}
				return strings.Join(text, ", ")
			}
			if got, want := read(false), fmt.Sprintf("1 team %d false, 2 team 2 false, 3 team 1 true", tt.people); got != want {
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
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port, "ldap.groups", "(cn=team)")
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

// describe lists a group's members with their paths.
func describe(g person.Group) string {
	var all []string
	for _, m := range g.Members {
		all = append(all, fmt.Sprint(m.JID.Local, m.Path, map[bool]string{true: "primary"}[m.Primary], map[bool]string{true: "disabled"}[m.Disabled == fact.Yes]))
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestMembershipIsComplete(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		const domainSID, otherSID = "\x01\x05corp", "\x01\x05else"
		entries := []fakePerson{{dn: bindDN, password: "search"}}
		add := func(dn string, pairs ...string) {
			attributes := map[string]string{}
			for pair := range slices.Chunk(pairs, 2) {
				attributes[pair[0]] = pair[1]
			}
			entries = append(entries, fakePerson{dn: dn, attributes: attributes})
		}
		dns := func(names ...string) string { return "cn=" + strings.Join(names, ",dc=corp\ncn=") + ",dc=corp" }
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			add(dns(name), "sAMAccountName", name, "userAccountControl", map[bool]string{true: "514", false: "512"}[name == "e"])
		}
		add(dns("p"), "sAMAccountName", "p", "objectSid", domainSID+"\x09\x00\x00\x00", "primaryGroupID", "7")
		add(dns("q"), "sAMAccountName", "q", "objectSid", otherSID+"\x09\x00\x00\x00", "primaryGroupID", "7")
		add("cn=a,dc=elsewhere", "sAMAccountName", "outsider", "objectClass", "user")
		add(dns("trading"), "cn", "trading", "objectClass", "group", "uSNChanged", "1", "objectSid", domainSID+"\x05\x00\x00\x00", "member", dns("a", "equities", "printer")+"\ncn=a,dc=elsewhere")
		add(dns("equities"), "cn", "equities", "objectClass", "group", "uSNChanged", "1", "objectSid", domainSID+"\x06\x00\x00\x00", "member", dns("a", "b", "c", "d", "e", "london"))
		add(dns("london"), "cn", "london", "objectClass", "group", "uSNChanged", "1", "objectSid", domainSID+"\x07\x00\x00\x00", "member", dns("trading"))
		add(dns("printer"), "cn", "printer", "objectClass", "computer")
		f, authority := newFake(t, valid(), entries...)
		f.valuesPerRange = 2
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port, "ldap.kind", activeDirectory, "ldap.policy_groups", "(cn=trading)")
		read := func() person.Group {
			t.Helper()
			all, err := w.ReadGroups(t.Context(), []string{"corp.test"}, false, func(int, int) {})
			if err != nil || len(all) != 1 || all[0].Rostered {
				t.Fatalf("%+v, %v", all, err)
			}
			return all[0]
		}
		if g := read(); describe(g) != "a[] b[equities] c[equities] d[equities] e[equities]disabled p[equities london]primary" || g.Problem != "" || len(g.Others) != 2 {
			t.Errorf("members: %s; %+v", describe(g), g)
		}
		change := func(name string, fn func(*fakePerson)) {
			f.mu.Lock()
			defer f.mu.Unlock()
			fn(&f.people[slices.IndexFunc(f.people, func(p fakePerson) bool { return p.dn == dns(name) })])
		}
		change("equities", func(p *fakePerson) { p.attributes["uSNChanged"], p.attributes["member"] = "2", dns("b") })
		if g := read(); describe(g) != "a[] b[equities]" {
			t.Errorf("after a change of the nested group: %s", describe(g))
		}
		change("equities", func(p *fakePerson) { p.dn, p.attributes["cn"] = dns("shares"), "shares" })
		change("trading", func(p *fakePerson) { p.attributes["member"] = dns("a", "shares") }) // its uSNChanged stays
		if g := read(); describe(g) != "a[] b[shares]" || g.Problem != "" {
			t.Errorf("after a rename of the nested group: %s; %s", describe(g), g.Problem)
		}
		change("shares", func(p *fakePerson) { p.attributes = nil })
		if g := read(); describe(g) != "a[]" || !strings.Contains(g.Problem, "cn=shares,dc=corp does not exist or is not readable") {
			t.Errorf("with a hidden group: %s; %s", describe(g), g.Problem)
		}
	})
}

func TestSeveralBases(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		entry := func(name, unit string) fakePerson {
			return fakePerson{dn: "uid=" + name + ",ou=" + unit + ",dc=corp", password: "x", attributes: map[string]string{"uid": name}}
		}
		f, authority := newFake(t, valid(), fakePerson{dn: bindDN, password: "search"}, entry("eve", "emea"), entry("amy", "apac"), entry("out", "other"), entry("twin", "emea"), entry("twin", "apac"))
		f.scoped = true
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port, "ldap.base", "ou=emea,dc=corp",
			"ldap.extra_bases", "OU=APAC, DC=corp ;uid=eve,ou=emea,dc=corp;")
		if all, err := w.ReadUsers(t.Context(), []string{"corp.test"}); err != nil || len(all) != 4 {
			t.Errorf("users: %+v, %v", all, err)
		}
		for name, want := range map[string]fault.Code{"out": fault.Unauthorized, "twin": fault.Unavailable} {
			if _, err := w.check(name, "x"); !fault.Is(err, want) {
				t.Errorf("%s: %v", name, err)
			}
		}
		w.set("ldap.extra_bases", "ou=nope,dc=corp;ou=apac,dc=corp")
		if _, err := w.check("amy", "x"); err != nil {
			t.Errorf("a missing base stops the logins of another: %v", err)
		}
		if _, err := w.ReadUsers(t.Context(), []string{"corp.test"}); !strings.HasPrefix(fault.Public(err), "the search base ou=nope,dc=corp does not exist") {
			t.Errorf("a partial list of users: %v", err)
		}
	})
}

func TestGroupOfSeveralMegabytes(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		members := strings.Repeat(strings.Repeat("x", 1000)+"\n", 3000) + "ann"
		f, authority := newFake(t, valid(), fakePerson{dn: bindDN, password: "search"}, fakePerson{dn: "cn=all,dc=corp", attributes: map[string]string{"cn": "all", "memberUid": members}})
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port, "ldap.policy_groups", "(cn=all)")
		if all, err := w.ReadGroups(t.Context(), []string{"corp.test"}, false, func(int, int) {}); err != nil || len(all) != 1 || len(all[0].Members) != 2 {
			t.Errorf("%d groups, %v", len(all), err)
		}
	})
}

func TestGlobalCatalogLacksMembers(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		const global, universal = "-2147483646", "-2147483640"
		for _, tt := range []struct {
			name, port, domain, groupType, instanceType string
			unknown                                     bool
		}{
			{"global group of another domain", "3268", "dc=corp", global, "0", true},
			{"global group of its own domain", "3268", "dc=corp", global, "4", false},
			{"universal group", "3268", "dc=corp", universal, "0", false},
			{"withheld instanceType", "3268", "dc=corp", global, "", true},
			{"child domain behind a load balancer", "389", "dc=emea,dc=corp", global, "", true},
			{"read-only controller", "389", "dc=corp", global, "0", false},
		} {
			group := map[string]string{"cn": "team", "objectSid": "12345", "groupType": tt.groupType, "instanceType": tt.instanceType}
			f, authority := newFake(t, valid(), append(staff(), fakePerson{dn: "cn=team," + tt.domain, attributes: group})...)
			w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+tt.port, "ldap.groups", "(cn=team)")
			w.o.Dial = func(ctx context.Context, _ string) (net.Conn, error) {
				return loopback.Of(t).Dial(ctx, "127.0.0.1:"+f.port)
			}
			w.Directory = New(w.o)

			all, err := w.ReadGroups(t.Context(), []string{"corp.test"}, false, func(int, int) {})
			if err != nil || len(all) != 1 || strings.Contains(all[0].Problem, "universal") != tt.unknown {
				t.Errorf("%s: %+v, %v", tt.name, all, err)
			}
		}
	})
}

// FuzzFolded: the shortcut for plain DNs changes no key, some of which are stored.
func FuzzFolded(f *testing.F) {
	for _, dn := range []string{"CN=Ann Lee,OU=A-1,DC=corp", "cn=a, dc=b", "cn =a", "cn=a ", "cn=a=b", "=a=b", "cn=,dc=b", "cn=a,", "a,b", "", " ", "cn=#04", "sn=b+cn=a", `cn=a\2cb`, "cn=Jörg"} {
		f.Add(dn)
	}
	f.Fuzz(func(t *testing.T, dn string) {
		if got, want := folded(dn), foldedByParsing(dn); got != want {
			t.Errorf("%q is folded to %q, want %q", dn, got, want)
		}
	})
}
