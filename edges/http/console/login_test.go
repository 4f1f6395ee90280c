package console

import (
	"encoding/base64"
	"net/url"
	"strings"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
)

// TestInside: a link to the log-in page leads nowhere else afterwards.
func TestInside(t *testing.T) {
	for _, next := range []string{"", "https://evil.example/", "//evil.example/console/", "/\\evil.example", "/console/\\x", "/metrics", "/console/\r\nX: y", "/console/login", "/console/../metrics"} {
		if got := inside(next); got != Root {
			t.Errorf("%q leads to %q", next, got)
		}
	}
	if next := Root + "users?which=online"; inside(next) != next {
		t.Error("a page of the console is refused")
	}
}

// FuzzInside: whatever a link says, the way after the log-in stays in the console.
func FuzzInside(f *testing.F) {
	f.Add("/console/users?search=a")
	f.Add("//evil.example/console/")
	f.Add("/console/../metrics")
	f.Fuzz(func(t *testing.T, next string) {
		u, err := url.Parse(inside(next))
		if err != nil || u.Host != "" || u.Scheme != "" || !strings.HasPrefix(u.Path, Root) {
			t.Errorf("%q leads to %v, %v", next, u, err)
		}
	})
}

// FuzzSession: nobody makes a session without the key.
func FuzzSession(f *testing.F) {
	c := &Console{o: Options{Key: []byte("a key"), State: fsmtest.New(f, user.Module()).M}, now: time.Now}
	f.Add("")
	f.Add("e30.e30")
	f.Add(base64.RawURLEncoding.EncodeToString([]byte(`{"u":"alice@example.com","i":"AA","b":1,"s":1}`)) + ".")
	f.Fuzz(func(t *testing.T, value string) {
		if s, ok := c.read(value); ok {
			t.Errorf("%q is a session: %+v", value, s)
		}
	})
}

func TestShortNameFindsItsDomain(t *testing.T) {
	r := fsmtest.New(t, cluster.Module(), config.Module(), user.Module())
	r.Must(config.AddDomainEntry("example.test"), config.AddDomainEntry("corp.test"))
	for _, name := range []string{"admin@example.test", "both@example.test", "both@corp.test"} {
		r.Must(user.CreateEntry(user.User{Name: name}))
	}
	for name, want := range map[string]string{"Admin": "example.test", "both": "corp.test", "nobody": "", "a/b": ""} {
		if got := domainOf(r.M, name); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}
