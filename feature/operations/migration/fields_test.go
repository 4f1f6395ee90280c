package migration

import (
	"bytes"
	"testing"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// TestPortable pins the fields that peers of cluster version 5 send and expect.
func TestPortable(t *testing.T) {
	for _, enabled := range []bool{true, false} {
		u := user.User{IM: enabled, Presence: !enabled, DisplayName: " Mo <&> ", Email: "mo@example.org",
			SHA256: user.Verifier{Iterations: 4096, Salt: []byte("a"), StoredKey: []byte("b"), ServerKey: []byte("c"), PreparedStoredKey: []byte("d"), PreparedServerKey: []byte("e")},
			SHA1:   user.Verifier{Iterations: 8192, Salt: []byte("f"), StoredKey: []byte("g"), ServerKey: []byte("h")}}
		want := user.CreateEntry(u).Body
		u.Name, u.Admin = "mo@example.com", true
		want = append(append(want, 11<<3|2, 16), u.ID()...) // from cluster version 7
		if got := new(Feature).Portable(u); !bytes.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestExportKeepsLDAPEntryAndEmailOrigin(t *testing.T) {
	u := user.User{Email: "mo@example.org", EmailOrigin: user.EmailUnverified, Directory: user.Directory{ID: "4711", Status: user.DirectoryMissing}}
	u.Directory.Attached = true
	b := stanza.NewBuilder("").Open("user", userdata.NS)
	writeAccount(b, &u, "")
	el, err := stanza.ParseElement(b.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	im := imported{User: jid.MustParse("mo@example.com"), el: el}
	got, err := im.newUser()
	if err != nil {
		t.Fatal(err)
	}
	if err := setPassword(&got, "from help desk", nil); err != nil {
		t.Fatal(err)
	}
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module())
	r.Must(cluster.InitEntry(cluster.Init{ID: "c-1", Node: cluster.Member{Name: "n1", ClusterAddr: "n1:7300", NewestVersion: log.NewestVersion}}),
		config.AddDomainEntry("example.com"), user.CreateEntry(got))
	if got, _ = user.Get(r.M, got.Name); got.Directory != u.Directory || got.Email != u.Email || got.LoginEmail() != "" {
		t.Errorf("imported as %+v", got)
	}
}
