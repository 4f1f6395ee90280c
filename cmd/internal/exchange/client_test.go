package exchange_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/exchange"
	"muster/cmd/internal/nodetest"
	"muster/edges/calendar"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/internal/model/freebusy"
	"muster/internal/outside"
	"muster/log"
)

// world is the product's client, as settings describe the simulation.
type world struct {
	*calendar.Client
	s        *exchange.Server
	t        *testing.T
	rig      *fsmtest.Rig
	live     *config.Live
	password string
	proxy    outside.Proxy
}

const tenant = "example.onmicrosoft.com"

func newWorld(t *testing.T, kind string) *world {
	t.Helper()
	s, err := exchange.Listen("127.0.0.1:0", exchange.Options{Mailboxes: []string{"ada@example.test", "o'brien@example.test"}, User: "muster", Password: "secret", Tenant: tenant})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	rig := fsmtest.New(t, cluster.Module(), config.Module())
	rig.Must(cluster.InitEntry(cluster.Init{ID: "0123456789abcdef0123456789abcdef", Name: "test", CACert: []byte("x"), Node: cluster.Member{Name: "n1", ClusterAddr: "127.0.0.1:1", NewestVersion: log.NewestVersion}}))
	w := &world{t: t, rig: rig, s: s, live: config.NewLive(rig.M, 1), password: "secret"}
	w.Client = calendar.New(w.live, outside.NewHub(outside.Options{Proxy: func() outside.Proxy { return w.proxy }}), func() (string, error) { return w.password, nil })
	for name, value := range map[string]string{"user": "muster", "certificate": string(s.Certificate), "servers": s.Address, "login": s.Address, "tenant": tenant, "url": "https://" + s.Address + "/freebusy/{mailbox}.ifb", "kind": kind} {
		w.set(name, value)
	}
	return w
}

func (w *world) set(name, value string) {
	w.t.Helper()
	w.rig.Must(config.SetEntry("calendar."+name, value, 0))
	w.live.Reload()
}

var day = time.Now().UTC().Truncate(24 * time.Hour)

func (w *world) ask(mailboxes ...string) ([]freebusy.Answer, error) {
	return w.Read(w.t.Context(), mailboxes, day, day.Add(72*time.Hour))
}

// TestKinds: each kind of server tells the same of the same calendars, and nobody harms another.
func TestKinds(t *testing.T) {
	for _, kind := range []string{"exchange", "microsoft365", "icalendar"} {
		nodetest.Subtest(t, kind, func(t *testing.T) {
			w := newWorld(t, kind)
			at := func(hour float64) time.Time { return day.Add(time.Duration(hour * float64(time.Hour))) }
			for _, m := range []exchange.Meeting{{at(9), at(10), "Busy", "Secret"}, {at(11), at(12.5), "Tentative", "Secret"}, {at(13), at(80), "OOF", "Secret"}, {at(-30), at(-29), "Busy", "Yesterday"}} {
				w.s.Meet("Ada@example.test", m)
			}
			got, err := w.ask("nobody@example.test", "ada@example.test", "o'brien@example.test")
			if err != nil || len(got) != 3 {
				t.Fatalf("%v, %v", got, err)
			}
			want := []freebusy.Span{{Start: at(9), End: at(10), Status: freebusy.Busy}, {Start: at(11), End: at(12.5), Status: freebusy.Tentative}, {Start: at(13), End: at(80), Status: freebusy.Away}}
			if kind == "icalendar" { // it cannot be told from the time outside working hours
				want[2].Status = freebusy.Unknown
			}
			if got[0].Err != freebusy.ErrNobody || !slices.Equal(got[1].Spans, want) || got[1].Err != nil || len(got[2].Spans) != 0 || got[2].Err != nil {
				t.Errorf("got %+v", got)
			}
			if kind == "icalendar" {
				return
			}
			w.s.Set("digits", true)
			got, err = w.ask("ada@example.test")
			want[2].End = day.Add(72 * time.Hour) // no more was asked for
			if err != nil || !slices.Equal(got[0].Spans, want) {
				t.Errorf("in digits: %+v, %v", got, err)
			}
			w.s.Set("busy", true)
			if _, err = w.ask("ada@example.test"); outside.RetryAfter(err) != 3*time.Second {
				t.Errorf("a busy server: %v", err)
			}
		})
	}
}

// TestLogins: whichever way the server takes passwords, a right one is taken and a wrong one is told.
func TestLogins(t *testing.T) { nodetest.Run(t, testLogins) }

func testLogins(t *testing.T) {
	w := newWorld(t, "exchange")
	for _, ntlm := range []bool{false, true} {
		w.s.Set("ntlm", ntlm)
		for _, user := range []string{"muster", `EXAMPLE\muster`, "muster@example.test"} {
			w.set("user", user)
			if _, err := w.ask("ada@example.test"); err != nil {
				t.Errorf("%s, NTLM %v: %v", user, ntlm, err)
			}
		}
		before := w.s.Requests("login")
		if _, err := w.ask("ada@example.test"); err != nil || ntlm && w.s.Requests("login") != before {
			t.Errorf("a connection that is logged in has to log in again: %v", err)
		}
		w.password = "wrong" + strconv.FormatBool(ntlm) // a rejected password is not tried twice
		if _, err := w.ask("ada@example.test"); !fault.Is(err, fault.Unauthorized) || strings.Contains(err.Error(), "wrong") {
			t.Errorf("a wrong password, NTLM %v: %v", ntlm, err)
		}
		w.password = "secret"
	}
}

// TestLimits: what the server does not take is a fault of the question, and of nothing else.
func TestLimits(t *testing.T) { nodetest.Run(t, testLimits) }

func testLimits(t *testing.T) {
	for kind, most := range map[string]int{"exchange": 100, "microsoft365": 20} {
		w := newWorld(t, kind)
		if w.Limits().Batch != most {
			t.Errorf("%s: %d mailboxes at a time", kind, w.Limits().Batch)
		}
		many := slices.Repeat([]string{"ada@example.test"}, most+1)
		if got, err := w.ask(many[1:]...); err != nil || len(got) != most {
			t.Errorf("%s: %d answers, %v", kind, len(got), err)
		}
		if _, err := w.ask(many...); !fault.Is(err, fault.NotAcceptable) {
			t.Errorf("%s, one too many: %v", kind, err)
		}
	}
}

// TestExamine: the first step that fails is named, with what to do.
func TestExamine(t *testing.T) { nodetest.Run(t, testExamine) }

func testExamine(t *testing.T) {
	for _, tt := range []struct {
		kind, fault, setting, value, mailbox string
		steps, result                        string
	}{
		{"exchange", "", "", "", "", "TCP TLS HTTP credentials", "muster"},
		{"exchange", "", "", "", "ada@example.test", "TCP TLS HTTP credentials mailbox", "busy until"},
		{"exchange", "", "", "", "eve@example.test", "TCP TLS HTTP credentials mailbox!", "no such mailbox"},
		{"exchange", "rights", "", "", "ada@example.test", "TCP TLS HTTP credentials mailbox!", "may not read"},
		{"exchange", "password", "", "", "", "TCP TLS HTTP credentials!", "muster secret set calendar"},
		{"exchange", "broken", "", "", "", "TCP TLS HTTP!", "502"},
		{"exchange", "busy", "", "", "", "TCP TLS HTTP!", "busy"},
		{"exchange", "", "certificate", "", "", "TCP TLS!", "calendar.certificate"},
		{"exchange", "", "servers", "https://ADDRESS/other", "", "TCP TLS HTTP!", "no Exchange Web Services"},
		{"exchange", "", "user", "", "", "settings!", "calendar.user"},
		{"microsoft365", "", "", "", "ada@example.test", "TCP TLS credentials TCP TLS HTTP mailbox", "busy until"},
		{"microsoft365", "password", "", "", "", "TCP TLS credentials!", "AADSTS7000215"},
		{"microsoft365", "rights", "", "", "ada@example.test", "TCP TLS credentials TCP TLS HTTP mailbox!", "Calendars.ReadBasic.All"},
		{"icalendar", "", "", "", "ada@example.test", "TCP TLS HTTP mailbox", "busy until"},
	} {
		w := newWorld(t, tt.kind)
		w.s.Meet("ada@example.test", exchange.Meeting{Start: time.Now().Add(-time.Hour), End: time.Now().Add(time.Hour), Status: "Busy", Subject: "Secret"})
		w.s.Set(tt.fault, true)
		if tt.setting != "" {
			w.set(tt.setting, strings.Replace(tt.value, "ADDRESS", w.s.Address, 1))
		}
		var steps []string
		last := ""
		for _, s := range w.Examine(t.Context(), tt.mailbox) {
			if last = s.Result; !s.OK {
				s.Step += "!"
			}
			steps = append(steps, s.Step)
		}
		if got := strings.Join(steps, " "); got != tt.steps || !strings.Contains(last, tt.result) || strings.Contains(last, "Secret") {
			t.Errorf("%s %s %s: %s: %s", tt.kind, tt.fault, tt.setting, got, last)
		}
	}
}

// TestServersTakeOver: while one server is gone the next one is asked.
func TestServersTakeOver(t *testing.T) { nodetest.Run(t, testServersTakeOver) }

func testServersTakeOver(t *testing.T) {
	w, dead := newWorld(t, "exchange"), newWorld(t, "exchange").s
	dead.Close()
	w.set("servers", dead.Address+", "+w.s.Address)
	for range 2 {
		if _, err := w.ask("ada@example.test"); err != nil {
			t.Error(err)
		}
	}
	w.s.Close()
	if _, err := w.ask("ada@example.test"); !fault.Is(err, fault.Unavailable) {
		t.Errorf("without a server: %v", err)
	}
}

// TestTells: the server says at once whose calendar has changed, also after it has forgotten who wants to know.
func TestTells(t *testing.T) { nodetest.Run(t, testTells) }

func testTells(t *testing.T) {
	w := newWorld(t, "exchange")
	people := []string{"nobody@example.test", "ada@example.test", "o'brien@example.test"}
	heard, ended := make(chan string, 10), make(chan error, 1)
	listen := func(ctx context.Context) {
		go func() {
			ended <- w.Tell(ctx, people, func(mailboxes []string) { heard <- strings.Join(mailboxes, " ") })
		}()
	}
	want := func(who string) {
		t.Helper()
		select {
		case got := <-heard:
			if got != who {
				t.Errorf("heard of %q, want %q", got, who)
			}
		case err := <-ended:
			t.Fatalf("it ended before it told of %s: %v", who, err)
		case <-time.After(time.Minute):
			t.Fatalf("heard nothing of %s", who)
		}
	}
	meeting := exchange.Meeting{Start: time.Now(), End: time.Now().Add(time.Hour), Status: "Busy"}
	for _, ntlm := range []bool{false, true} {
		w.s.Set("ntlm", ntlm)
		ctx, cancel := context.WithCancel(t.Context())
		listen(ctx)
		want("ada@example.test o'brien@example.test") // who is to be read at first
		w.s.Meet("o'brien@example.test", meeting)
		want("o'brien@example.test")
		w.s.Clear("ada@example.test")
		want("ada@example.test")
		cancel()
		if err := <-ended; err == nil {
			t.Error("it ended as if the server had wanted it")
		}
	}
	if n := w.s.Requests("subscribe"); n != 4 { // nobody twice, the others once
		t.Errorf("%d subscriptions", n)
	}
	listen(t.Context())
	want("ada@example.test o'brien@example.test")
	w.s.Forget()
	if err := <-ended; !fault.Is(err, fault.Unavailable) {
		t.Errorf("subscriptions that are lost: %v", err)
	}
	w.s.Set("alone", true)
	if err := w.Tell(t.Context(), people, nil); !fault.Is(err, fault.Forbidden) || !strings.Contains(err.Error(), "ApplicationImpersonation") {
		t.Errorf("an account that may not act for others: %v", err)
	}
	if w.Told() != 200 || newWorld(t, "microsoft365").Told() != 0 {
		t.Error("another number of people than the server takes")
	}
}

// TestNewStreamTakesOver: a stream whose client has gone unnoticed must not receive the events of its successor.
func TestNewStreamTakesOver(t *testing.T) { nodetest.Run(t, testNewStreamTakesOver) }

func testNewStreamTakesOver(t *testing.T) {
	w := newWorld(t, "exchange")
	listen := func() (heard chan []string, ended chan error) {
		heard, ended = make(chan []string, 10), make(chan error, 1)
		go func() {
			ended <- w.Tell(t.Context(), []string{"ada@example.test"}, func(mailboxes []string) { heard <- mailboxes })
		}()
		<-heard // the stream is open
		return heard, ended
	}

	_, firstEnded := listen()
	heard, _ := listen()
	if err := <-firstEnded; err == nil || !strings.Contains(err.Error(), "ErrorNewEventStreamConnectionOpened") {
		t.Errorf("the first stream ended with %v", err)
	}

	w.s.Clear("ada@example.test")
	select {
	case <-heard:
	case <-time.After(time.Minute):
		t.Error("the second stream received no event")
	}
}
