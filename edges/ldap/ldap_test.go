package ldap

import (
	"strings"
	"testing"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/testutil/loopback"
	"muster/log"
	"muster/monitor/health"
)

const (
	aliceDN = "uid=alice,ou=people,dc=corp"
	bindDN  = "cn=muster,dc=corp"
)

func staff() []fakePerson {
	return []fakePerson{
		{dn: bindDN, password: "search"},
		{dn: aliceDN, password: "wonder land", attributes: map[string]string{"uid": "Alice", "displayName": "Alice Liddell", "mail": "alice@corp.test"}},
		{dn: `uid=müller\, (2) jörg,ou=people,dc=corp`, password: "ü", attributes: map[string]string{"uid": "müller, (2) jörg", "cn": "Jörg"}},
		{dn: "uid=o'brien,ou=people,dc=corp", password: "x", attributes: map[string]string{"uid": "o'brien"}},
		{dn: "uid=twin1", password: "x", attributes: map[string]string{"uid": "twin"}},
		{dn: "uid=twin2", password: "x", attributes: map[string]string{"uid": "twin"}},
		{dn: "uid=old", password: "x", attributes: map[string]string{"uid": "old"}, refusal: "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 532, v1db1"},
		{dn: "uid=gone", password: "x", attributes: map[string]string{"uid": "gone"}, refusal: "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data 533, v1db1"},
	}
}

// world is a directory as settings describe it.
type world struct {
	*Directory
	t      *testing.T
	rig    *fsmtest.Rig
	alarms *health.Alarms
}

func newWorld(t *testing.T, settings ...string) *world {
	t.Helper()
	rig := fsmtest.New(t, cluster.Module(), config.Module())
	rig.Must(cluster.InitEntry(cluster.Init{ID: "0123456789abcdef0123456789abcdef", Name: "test", CACert: []byte("x"), Node: cluster.Member{Name: "n1", ClusterAddr: "127.0.0.1:1", NewestVersion: log.NewestVersion}}))
	w := &world{t: t, rig: rig, alarms: health.NewAlarms("", nil)}
	w.Directory = New(Options{Live: config.NewLive(rig.M, 1), Secret: func() (string, error) { return "search", nil }, Alarms: w.alarms, Dial: loopback.Of(t).Dial})
	w.set("ldap.base", "dc=corp", "ldap.bind_dn", bindDN)
	w.set(settings...)
	return w
}

func (w *world) set(settings ...string) {
	w.t.Helper()
	for i := 0; i < len(settings); i += 2 {
		w.rig.Must(config.SetEntry(settings[i], settings[i+1], 0))
	}
	w.o.Live.Reload()
}

func (w *world) check(user, password string) (Person, error) {
	return w.Check(w.t.Context(), jid.MustParse(user+"@corp.test"), password)
}

func valid() time.Time { return time.Now().Add(time.Hour) }

// TestPasswords uses real sockets and the default dialer.
func TestPasswords(t *testing.T) {
	t.Parallel()
	f, authority := newFake(t, valid(), staff()...)
	for _, scheme := range []string{"ldap://", "ldaps://"} {
		w := newWorld(t, "ldap.timeout", "10s") // the maximum
		w.o.Dial = nil
		w.Directory = New(w.o)
		if scheme == "ldaps://" {
			f, authority = newSecure(t)
		}
		w.set("ldap.authorities", authority, "ldap.servers", scheme+"127.0.0.1:"+f.port)
		for _, tt := range []struct {
			user, password string
			want           fault.Code
		}{
			{"alice", "wonder land", 0},
			{"alice", "wonderland", fault.Unauthorized},
			{"alice", "", fault.Unauthorized},
			{`müller,\20(2)\20jörg`, "ü", 0},
			{`o\27brien`, "x", 0},
			{"nobody", "x", fault.Unauthorized},
			{"*", "wonder land", fault.Unauthorized},
			{"x)(uid=alice", "wonder land", fault.Unauthorized},
			{"twin", "x", fault.Unavailable},
			{"old", "x", fault.Gone},
			{"gone", "x", fault.Forbidden},
		} {
			if _, err := w.check(tt.user, tt.password); fault.CodeOf(err) != tt.want {
				t.Errorf("%s %s with %q: %v", scheme, tt.user, tt.password, err)
			}
		}
		if p, _ := w.check("alice", "wonder land"); p.Name != "Alice Liddell" || p.Email != "alice@corp.test" {
			t.Errorf("alice is %+v", p)
		}
		if n := f.tried(aliceDN); n != 2 {
			t.Errorf("alice's password was sent %d times, want the right one and the wrong one once each, and no empty one", n)
		}
	}
}

// newSecure is newFake with TLS from the first byte.
func newSecure(t *testing.T) (*fake, string) {
	f, authority := newFake(t, valid(), staff()...)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.direct = true
	return f, authority
}

func TestNamesWithoutSearch(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid(), append(staff(), fakePerson{dn: "alice@ad.corp", password: "w"})...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port, "ldap.user_dn", "uid={user},ou=people,dc=corp")
		if _, err := w.check(`müller,\20(2)\20jörg`, "ü"); err != nil {
			t.Error(err)
		}
		if _, err := w.check(`x,ou=people,dc=corp`, "x"); !fault.Is(err, fault.Unauthorized) || f.tried(`uid=x\,ou=people\,dc=corp,ou=people,dc=corp`) != 1 {
			t.Errorf("a name changed the DN: %v", err)
		}
		w.set("ldap.user_dn", "{user}@ad.corp")
		if _, err := w.check("alice", "w"); err != nil {
			t.Error(err)
		}
		if _, err := w.check(`alice\40ad.corp`, "w"); !fault.Is(err, fault.Unauthorized) {
			t.Errorf("a name that holds an @: %v", err)
		}
	})
}

func TestFailover(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		dead, err := loopback.Of(t).Listen("127.0.0.1:0") // takes connections, and never says a word
		if err != nil {
			t.Fatal(err)
		}
		defer dead.Close()
		f, authority := newFake(t, valid(), staff()...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldaps://"+dead.Addr().String()+",ldap://127.0.0.1:"+f.port)
		if _, err := w.check("alice", "wonder land"); err != nil {
			t.Fatal("a dead first server:", err)
		}
		w.watch(t.Context())
		if a := w.alarms.Active(); len(a) != 1 || a[0].Severity != health.Warning || !strings.Contains(a[0].Reason, dead.Addr().String()) {
			t.Errorf("alarms with a dead first server: %+v", a)
		}
		f.drop()
		if _, err := w.check(`o\27brien`, "x"); err != nil {
			t.Error("connections that waited have died:", err)
		}
		f.silence(true)
		if _, err := w.check("gone", "x"); !fault.Is(err, fault.Unavailable) {
			t.Errorf("no server answers: %v", err)
		}
		if _, err := w.check("alice", "wonder land"); err != nil {
			t.Error("what is remembered is good while no server answers:", err)
		}
		w.watch(t.Context())
		if a := w.alarms.Active(); len(a) != 1 || a[0].Severity != health.Critical {
			t.Errorf("alarms without any server: %+v", a)
		}
		f.silence(false)
		w.set("ldap.servers", "ldap://127.0.0.1:"+f.port)
		w.watch(t.Context())
		if a := w.alarms.Active(); len(a) != 0 {
			t.Errorf("alarms once all is well: %+v", a)
		}
	})
}

func TestExaminationNamesTheFailingStep(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, _ := newFake(t, valid(), staff()...)
		expired, old := newFake(t, time.Now().Add(-time.Hour), staff()...)
		alice := jid.MustParse("alice@corp.test")
		for _, tt := range []struct{ name, port, authority, password, step, result string }{
			{"expired certificate", expired.port, old, "", "TLS", "expired"},
			{"unknown authority", f.port, old, "", "TLS", "unknown authority"},
			{"nobody listens", "1", old, "", "connect", "refused"},
		} {
			w := newWorld(t, "ldap.authorities", tt.authority, "ldap.servers", "ldap://127.0.0.1:"+tt.port)
			steps := w.Examine(t.Context(), alice, tt.password)
			last := steps[len(steps)-1]
			if last.OK || last.Step != tt.step || !strings.Contains(last.Result, tt.result) {
				t.Errorf("%s: %+v", tt.name, steps)
			}
			if _, err := w.check("alice", "wonder land"); !fault.Is(err, fault.Unavailable) {
				t.Errorf("%s: a log-in gives %v", tt.name, err)
			}
		}
		f, authority := newFake(t, valid(), staff()...)
		w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port)
		for password, ok := range map[string]bool{"wonder land": true, "wrong": false} {
			steps := w.Examine(t.Context(), alice, password)
			if last := steps[len(steps)-1]; last.Step != "password" || last.OK != ok {
				t.Errorf("%q: %+v", password, steps)
			}
		}
	})
}

func TestExaminationReadsTheSearchBases(t *testing.T) {
	t.Parallel()
	loopback.Simulate(t, func(t *testing.T) {
		f, authority := newFake(t, valid(), staff()...)
		for _, tt := range []struct{ setting, value, step string }{
			{"ldap.base", "ou=nope,dc=corp,dc=test", "user search base"},
			{"ldap.filter", "(nothing={user})", "user search base"},
			{"ldap.groups_base", "ou=nope,dc=corp,dc=test", "group search base"},
		} {
			w := newWorld(t, "ldap.authorities", authority, "ldap.servers", "ldap://127.0.0.1:"+f.port, tt.setting, tt.value)
			steps := w.Examine(t.Context(), jid.JID{}, "")
			if last := steps[len(steps)-1]; last.OK || last.Step != tt.step || !strings.Contains(last.Result, tt.setting) {
				t.Errorf("%s: %+v", tt.setting, steps)
			}
		}
	})
}

func TestServerAddresses(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "", "ldaps://dc1": "ldaps://dc1:636", "ldap://dc1/, ldaps://[::1]:1636": "ldap://dc1:389 ldaps://[::1]:1636",
		"dc1": "bad", "ldap://": "bad", "http://dc1": "bad", "ldap://dc1:x": "bad", "ldap://dc1/dc=corp": "bad", "ldap://[::1": "bad", "ldap://u@dc1": "bad",
	} {
		all, err := parseServers(text)
		var got []string
		for _, a := range all {
			got = append(got, a.String())
		}
		if (err != nil) != (want == "bad") || err == nil && strings.Join(got, " ") != want {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}
