package slapd

import (
	"encoding/base64"
	"net"
	"strings"
	"testing"
	"time"

	"muster/internal/fault"
	"muster/internal/security/certs"
)

// TestEntries: any name has a place in the directory, and Ada and ada have one together.
func TestEntries(t *testing.T) {
	d := Directory{Suffix: "dc=corp,dc=test", People: []Person{{UserID: "Ada", Name: "Ada", Last: "A"}, {UserID: "ada", Name: "ada", Last: "A"}, {UserID: "müller, jörg", Name: "Jörg", Last: "M"}},
		Teams: map[string][]string{"team-1": {"ada", "nobody"}}}
	var dns, members []string
	for line := range strings.SplitSeq(string(d.ldif()), "\n") {
		name, value, _ := strings.Cut(line, ":: ")
		text, err := base64.StdEncoding.DecodeString(value)
		if err != nil {
			t.Fatal(line, err)
		}
		switch name {
		case "dn":
			dns = append(dns, string(text))
		case "member":
			members = append(members, string(text))
		}
	}
	want := []string{"dc=corp,dc=test", "cn=muster,dc=corp,dc=test", "ou=people,dc=corp,dc=test", "ou=groups,dc=corp,dc=test", "uid=Ada,ou=people,dc=corp,dc=test", `uid=müller\, jörg,ou=people,dc=corp,dc=test`, "cn=team-1,ou=groups,dc=corp,dc=test"}
	if strings.Join(dns, "|") != strings.Join(want, "|") {
		t.Errorf("%q", dns)
	}
	if len(members) != 1 || members[0] != "uid=Ada,ou=people,dc=corp,dc=test" {
		t.Errorf("%q", members)
	}
}

// TestTaken: another server at the address is named, and not taken for this one.
func TestTaken(t *testing.T) {
	if _, err := find("slapd"); err != nil {
		t.Skip(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	ca, err := certs.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Start(t.Context(), t.TempDir(), ln.Addr().String(), ca, Directory{Suffix: "dc=test"}); fault.CodeOf(err) != fault.Conflict {
		t.Error(err)
	}
}
