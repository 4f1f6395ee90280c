package callmanager_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"muster/cmd/internal/callmanager"
	"muster/edges/axl"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/model/cucm"
	"muster/internal/model/fact"
	"muster/log"
)

// world is the product's client, as settings describe the simulation.
type world struct {
	*axl.Manager
	t    *testing.T
	rig  *fsmtest.Rig
	live *config.Live
}

func newWorld(t *testing.T, s *callmanager.Server, password string) *world {
	t.Helper()
	rig := fsmtest.New(t, cluster.Module(), config.Module())
	rig.Must(cluster.InitEntry(cluster.Init{ID: "0123456789abcdef0123456789abcdef", Name: "test", CACert: []byte("x"), Node: cluster.Member{Name: "n1", ClusterAddr: "127.0.0.1:1", NewestVersion: log.NewestVersion}}))
	w := &world{t: t, rig: rig, live: config.NewLive(rig.M, 1)}
	w.Manager = axl.New(w.live, func() (string, error) { return password, nil })
	w.set("cucm.user", "muster")
	if s != nil {
		w.set("cucm.servers", s.Address)
		w.set("cucm.certificate", string(s.Certificate))
	}
	return w
}

func (w *world) set(name, value string) {
	w.t.Helper()
	w.rig.Must(config.SetEntry(name, value, 0))
	w.live.Reload()
}

func (w *world) connect(busy func(string)) *axl.Client {
	w.t.Helper()
	c, err := w.Connect(w.t.Context(), busy)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(c.Close)
	return c
}

func start(t *testing.T, o callmanager.Options) *callmanager.Server {
	t.Helper()
	return startAt(t, "127.0.0.1:0", o)
}

func startAt(t *testing.T, address string, o callmanager.Options) *callmanager.Server {
	t.Helper()
	o.Password = "secret"
	s, err := callmanager.Listen(address, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func everybody(t *testing.T, c *axl.Client) map[string]cucm.Person {
	t.Helper()
	all := map[string]cucm.Person{}
	if err := c.People(t.Context(), func(page []cucm.Person) error {
		for _, p := range page {
			if _, twice := all[p.UserID]; twice {
				t.Errorf("%s came twice", p.UserID)
			}
			all[p.UserID] = p
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestPeople(t *testing.T) {
	t.Parallel()
	s := start(t, callmanager.Options{People: 4500, Named: []string{"o'brien", "smith&jones", "a@b", "Ada", "ada", "<x>"}, Versions: []string{"12.5", "12.0", "11.5"}, Release: "12.5.1"})
	s.Change("gone", "user00001")
	s.Change("away", "user00002")
	s.Change("disable", "user00003")
	c := newWorld(t, s, "secret").connect(nil)
	if c.Schema != "12.5" || c.Release != "12.5.1" {
		t.Errorf("schema %s of release %s", c.Schema, c.Release)
	}
	all := everybody(t, c)
	if len(all) != 4506 || c.Count(t.Context()) != 4506 {
		t.Errorf("%d people, %d counted", len(all), c.Count(t.Context()))
	}
	for id, want := range map[string][3]bool{"<x>": {true, true, true}, "user00001": {true, true, false}, "user00002": {true, false, true}, "user00003": {false, true, true}} {
		if p := all[id]; p.Enabled != fact.Of(want[0]) || p.Home != fact.Of(want[1]) || p.Active != fact.Of(want[2]) {
			t.Errorf("%s is %+v", id, p)
		}
	}
	want := all["smith&jones"]
	if p, ok, err := c.Person(t.Context(), want.UUID); err != nil || !ok || p != want {
		t.Errorf("%+v alone is %+v, %v, %v", want, p, ok, err)
	}
	if _, ok, err := c.Person(t.Context(), "00000000-0000-0000-0000-000000000000"); ok || err != nil {
		t.Errorf("nobody: %v, %v", ok, err)
	}
	if n := s.Requests("login"); n > 3 {
		t.Errorf("%d log-ins: the cookie is not used", n)
	}
}

func TestAnswersThatAreTooLarge(t *testing.T) {
	t.Parallel()
	s := start(t, callmanager.Options{People: 1000})
	s.Set("small", true)
	if all := everybody(t, newWorld(t, s, "secret").connect(nil)); len(all) != 1000 {
		t.Errorf("%d people", len(all))
	}
}

func TestBusyServerIsWaitedFor(t *testing.T) {
	t.Parallel()
	s := start(t, callmanager.Options{People: 3})
	var told atomic.Int32
	c := newWorld(t, s, "secret").connect(func(string) { told.Add(1); s.Set("busy", false) })
	s.Set("busy", true)
	if all := everybody(t, c); len(all) != 3 || told.Load() != 1 {
		t.Errorf("%d people after %d pauses", len(all), told.Load())
	}
}

func TestChanges(t *testing.T) {
	t.Parallel()
	s := start(t, callmanager.Options{People: 10})
	c := newWorld(t, s, "secret").connect(nil)
	s.Change("disable", "user00009")
	at, err := c.Position(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.Changes(t.Context(), at); err != nil || len(got.People) != 0 || got.Next != at || got.More {
		t.Errorf("nothing changed: %+v, %v", got, err)
	}
	bob := everybody(t, c)["user00002"]
	s.Change("remove", "user00002")
	s.Change("add", "new")
	got, err := c.Changes(t.Context(), at)
	if err != nil || len(got.People) != 2 || got.People[0] != bob.UUID {
		t.Errorf("changes %+v, %v", got, err)
	}
	s.Restart()
	if _, err := c.Changes(t.Context(), got.Next); !fault.Is(err, fault.Gone) {
		t.Errorf("after a restart: %v", err)
	}
	if _, err := c.Position(t.Context()); err != nil {
		t.Errorf("the session was forgotten: %v", err)
	}
}

// lines returns what somebody has, each as number@device, with + if it tells of presence.
func lines(t *testing.T, c *axl.Client, by, id string) string {
	t.Helper()
	var all []string
	if err := c.Lines(t.Context(), by, []string{id}, func(page []cucm.Line) error {
		for _, l := range page {
			all = append(all, l.Number+"@"+l.Device[:min(3, len(l.Device))]+map[bool]string{true: "+"}[l.Presence])
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}

func TestLines(t *testing.T) {
	t.Parallel()
	s := start(t, callmanager.Options{People: 2500, Named: []string{"ada", "bob"}})
	c := newWorld(t, s, "secret").connect(nil)
	people := everybody(t, c)
	ada, bob := people["ada"].UUID, people["bob"].UUID
	count := map[string]bool{}
	if err := c.Lines(t.Context(), "", nil, func(page []cucm.Line) error {
		for _, l := range page {
			count[l.Person+l.DeviceID+l.NumberID] = true
		}
		return nil
	}); err != nil || len(count) != 3*2502 {
		t.Errorf("%d lines, devices and appearances, %v", len(count), err)
	}
	if got := lines(t, c, axl.ByPerson, ada); got != "1000@ 1000@SEP+ @SEP" {
		t.Errorf("ada has %q", got)
	}
	at, err := c.Position(t.Context())
	if err != nil || !s.Share("ada", "bob") {
		t.Fatal(err)
	}
	got, err := c.Changes(t.Context(), at)
	if err != nil || len(got.Devices) != 1 || len(got.People) != 0 {
		t.Fatalf("changes %+v, %v", got, err)
	}
	if got := lines(t, c, axl.ByDevice, got.Devices[0]); got != "1000@SEP+ 1000@SEP+ @SEP @SEP" {
		t.Errorf("on the shared phone are %q", got)
	}
	one, err := c.LinesOf(t.Context(), bob)
	if err != nil || len(one) != 5 || one[0].Number != "1001" || !one[0].Presence || one[4].Number != "1001" {
		t.Errorf("the standard operation says %+v, %v", one, err)
	}
	if none, err := c.LinesOf(t.Context(), "00000000-0000-0000-0000-000000000000"); none != nil || err != nil {
		t.Errorf("nobody has %+v, %v", none, err)
	}
	s.Set("sql", true)
	if err := c.Lines(t.Context(), "", nil, nil); !fault.Is(err, fault.NotAcceptable) {
		t.Errorf("a refused query is %v", err)
	}
}

// refusing returns an address of our own where nobody listens.
func refusing(t *testing.T) string {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	at, err := syscall.Getsockname(fd)
	if err != nil {
		t.Fatal(err)
	}
	return (&net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: at.(*syscall.SockaddrInet4).Port}).String()
}

func TestExaminationNamesTheFailingStep(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name, password, step, result string
		change                       func(s *callmanager.Server, w *world)
	}{
		{"all is well", "secret", "users", "3 users found", nil},
		{"by name", "secret", "users", "3 users found", func(s *callmanager.Server, w *world) {
			w.set("cucm.servers", strings.Replace(s.Address, "127.0.0.1", "localhost", 1))
		}},
		{"nobody listens", "secret", "TCP", "refused", func(_ *callmanager.Server, w *world) { w.set("cucm.servers", refusing(t)) }},
		{"unknown certificate", "secret", "TLS", "to trust it, add it to the setting cucm.certificate", func(_ *callmanager.Server, w *world) { w.set("cucm.certificate", "") }},
		{"no password", "", "credentials", "muster secret set cucm", nil},
		{"wrong password", "wrong", "credentials", "rejected the user name or the password", nil},
		{"no role", "secret", "role", "Standard AXL API Access", func(s *callmanager.Server, _ *world) { s.Set("role", true) }},
		{"old release", "secret", "HTTP", "none of the AXL versions", func(s *callmanager.Server, w *world) {
			old := start(t, callmanager.Options{Versions: []string{"8.5"}})
			w.set("cucm.servers", old.Address)
			w.set("cucm.certificate", string(old.Certificate))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s := start(t, callmanager.Options{People: 3})
			w := newWorld(t, s, tt.password)
			if tt.change != nil {
				tt.change(s, w)
			}
			steps := w.Examine(t.Context())
			last := steps[len(steps)-1]
			if last.OK != (tt.step == "users") || last.Step != tt.step || !strings.Contains(last.Result, tt.result) {
				t.Errorf("%+v", steps)
			}
			if _, err := w.Connect(t.Context(), nil); (err == nil) != last.OK {
				t.Errorf("a connection gives %v", err)
			}
		})
	}
}

// TestNamedCertificate: a certificate that was named itself is enough, though the server's address is not in it.
func TestNamedCertificate(t *testing.T) {
	t.Parallel()
	newWorld(t, startAt(t, "127.0.0.99:0", callmanager.Options{People: 3}), "secret").connect(nil)
}

func TestSecondServer(t *testing.T) {
	t.Parallel()
	s := start(t, callmanager.Options{People: 3})
	w := newWorld(t, s, "secret")
	w.set("cucm.servers", refusing(t)+", "+s.Address)
	if c := w.connect(nil); c.Server != s.Address {
		t.Errorf("connected with %s", c.Server)
	}
}

func TestSlowServerEndsWithTheContext(t *testing.T) {
	t.Parallel()
	s := start(t, callmanager.Options{People: 3})
	s.Set("slow", true)
	w := newWorld(t, s, "secret")
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := w.Connect(ctx, nil); err == nil {
		t.Error("it did not wait for the answer")
	}
}

// TestPartitionsAndMissingColumns: equal extensions stay different lines, whichever column CUCM lacks.
func TestPartitionsAndMissingColumns(t *testing.T) {
	t.Parallel()
	s := start(t, callmanager.Options{Named: []string{"ada", "bob"}})
	s.SetLine("ada", "8001", "San Jose")
	s.SetLine("bob", "8001", "Berlin")
	c := newWorld(t, s, "secret").connect(nil)
	users := everybody(t, c)
	for _, column := range []string{"n.allowcticontrolflag", "u.tkdnusage", "d.description", "n.fkroutepartition", "p.name", "u.fkdevicenumplanmap", ""} {
		s.DropColumn(column)
		primary := map[string]cucm.Line{}
		err := c.Lines(t.Context(), "", nil, func(page []cucm.Line) error {
			for _, l := range page {
				if l.Primary {
					primary[l.Person] = l
				}
			}
			return nil
		})
		ada, bob := primary[users["ada"].UUID], primary[users["bob"].UUID]
		named := column != "n.fkroutepartition" && column != "p.name"
		if err != nil || ada.Number != "8001" || bob.Number != "8001" || ada.Partition == bob.Partition || named && ada.Partition != "San Jose" {
			t.Errorf("without %q: %+v, %+v, %v", column, ada, bob, err)
		}
		_, name, _ := strings.Cut(column, ".")
		if missing := strings.Join(c.Missing(), " "); !strings.Contains(missing, name) || name == "" && missing != "" {
			t.Errorf("without %q, the status says %q", column, missing)
		}
	}
	s.DropColumn("n.dnorpattern")
	if err := c.Lines(t.Context(), "", nil, func([]cucm.Line) error { return nil }); !fault.Is(err, fault.NotAcceptable) {
		t.Errorf("without any numbers: %v", err)
	}
	if got, err := c.LinesOf(t.Context(), users["bob"].UUID); err != nil || got[0].Partition != "Berlin" || got[len(got)-1].Partition != "Berlin" {
		t.Errorf("getUser: %+v, %v", got, err)
	}
}
