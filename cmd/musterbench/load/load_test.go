package load

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/proc"
	"muster/cmd/musterbench/relay"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
	"muster/internal/testutil/loopback"
)

const domain = "bench.test"

// timed runs a test that measures or waits in virtual time.
func timed(t *testing.T, test func(*testing.T)) {
	t.Helper()
	loopback.SimulateLatency(t, time.Millisecond, test)
}

// env returns an Env without nodes, that measures this process.
func env(t *testing.T, transport client.Transport, users int) *Env {
	t.Helper()
	accounts, err := target.Expand("user%d@"+domain+":secret", 1, users)
	if err != nil {
		t.Fatal(err)
	}
	config, err := client.TLSConfig("", domain, transport, false)
	if err != nil {
		t.Fatal(err)
	}
	return &Env{
		Target: &target.Target{Users: accounts}, Tree: proc.New("/proc", os.Getpid()), Workers: 4, Drain: 10 * time.Second,
		Options: client.Options{Transport: transport, TLS: config, Mechanism: "SCRAM-SHA-1", Resource: "bench", Timeout: time.Minute, Dial: loopback.Of(t).Dial},
		Log:     slog.New(slog.DiscardHandler),
	}
}

// floor starts a relay and returns an Env that points at it.
func floor(t *testing.T, users int) *Env {
	t.Helper()
	server, err := relay.New(domain)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := loopback.Of(t).Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	served := make(chan error, 1)
	go func() { served <- server.Serve(ctx, listener) }()
	t.Cleanup(func() {
		cancel()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	e := env(t, client.Relay, users)
	e.Target.Nodes = []target.Node{{Name: "relay", DirectTLS: listener.Addr().String()}}
	return e
}

// check fails unless the run was clean and measured something.
func check(t *testing.T, r Result, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	if r.Errors != 0 || r.Operations == 0 || r.Seconds <= 0 || r.Rate <= 0 {
		t.Errorf("got %+v", r)
	}
}

var shortChat = Chat{Pairs: 3, Size: 300, Window: 2, Warmup: 10 * time.Millisecond, Duration: 150 * time.Millisecond}

func TestChatThroughRelay(t *testing.T) {
	t.Parallel()
	r, err := shortChat.Run(t.Context(), floor(t, 6))
	check(t, r, err)
}

func TestChatNoticesRefusals(t *testing.T) {
	t.Parallel()
	run := &conversation{Chat: shortChat}
	run.started.Store(true)
	run.receive(0, nil, []byte(`<message type='error' from='x'><error/></message>`))
	run.receive(0, nil, []byte(`<message from='x'><body>spam</body></message>`))
	run.receive(0, nil, []byte(`<presence from='x'/>`))
	if got := run.errors.Load(); got != 2 {
		t.Errorf("an error and a stranger's message: %d errors counted, want 2", got)
	}
}

func TestChatRejects(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]Chat{
		"no pairs":  {Pairs: 0, Size: 300, Window: 1},
		"too small": {Pairs: 1, Size: 10, Window: 1},
		"too large": {Pairs: 1, Size: 1 << 20, Window: 1},
		"no window": {Pairs: 1, Size: 300},
		"no users":  {Pairs: 9, Size: 300, Window: 1},
	} {
		if _, err := c.Run(t.Context(), env(t, client.Direct, 4)); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: got %v, want bad-request", name, err)
		}
	}
}

func TestMessage(t *testing.T) {
	t.Parallel()
	stanza, _, err := message("user2@bench.test", "chat", 300, true)
	if err != nil || len(stanza) != 300 || !strings.HasSuffix(string(stanza), "</body><no-store xmlns='urn:xmpp:hints'/></message>") {
		t.Fatalf("got %d bytes, %v: %s", len(stanza), err, stanza)
	}
	stanza, at, err := message("user2@bench.test", "chat", 300, false)
	if err != nil || len(stanza) != 300 || strings.Contains(string(stanza), "no-store") {
		t.Fatalf("got %d bytes, %v: %s", len(stanza), err, stanza)
	}
	mark{sent: 123456, sequence: 42, sender: 7}.put(stanza[at : at+markSize])
	body := string(wire.Text(stanza, "body"))
	if !strings.HasPrefix(body, "~0000000000123456 0000000042 000007") {
		t.Errorf("body %q", body)
	}
	if _, _, err := message(strings.Repeat("x", 200)+"@bench.test", "chat", 200, false); !fault.Is(err, fault.BadRequest) {
		t.Errorf("a message too short for its address: %v", err)
	}
}

func TestMark(t *testing.T) {
	t.Parallel()
	for _, m := range []mark{{}, {sent: 1, sequence: 2, sender: 3}, {sent: 9_999_999_999_999_999, sequence: 9_999_999_999, sender: 999_999}} {
		b := make([]byte, markSize)
		m.put(b)
		got, ok := findMark(append([]byte("<status>"), b...))
		if !ok || got != m {
			t.Errorf("%+v came back as %+v, %v", m, got, ok)
		}
	}
	for _, text := range []string{"", "~", "no mark", "~000000000000000x 0000000000 000000", "~0000000000000000 0000000000 00000"} {
		if _, ok := findMark([]byte(text)); ok {
			t.Errorf("found a mark in %q", text)
		}
	}
}

func FuzzFindMark(f *testing.F) {
	f.Add([]byte("<body>~0000000000000001 0000000002 000003</body>"))
	f.Fuzz(func(t *testing.T, frame []byte) {
		if m, ok := findMark(frame); ok && (m.sent < 0 || m.sender < 0) {
			t.Errorf("got %+v", m)
		}
	})
}

var shortPresence = Presence{Users: 8, Contacts: 4, Warmup: 10 * time.Millisecond, Duration: 150 * time.Millisecond}

func TestPresenceThroughRelay(t *testing.T) {
	t.Parallel()
	timed(t, func(t *testing.T) {
		r, err := shortPresence.Run(t.Context(), floor(t, 8))
		check(t, r, err)
	})
}

func TestPresenceRejects(t *testing.T) {
	t.Parallel()
	for name, p := range map[string]Presence{
		"odd contacts": {Users: 8, Contacts: 3}, "no contacts": {Users: 8}, "too few users": {Users: 4, Contacts: 4},
		"ring too small": {Users: 8, Contacts: 4, Ring: 7},
	} {
		if _, err := p.Run(t.Context(), env(t, client.Direct, 8)); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: got %v, want bad-request", name, err)
		}
	}
}

func TestMutual(t *testing.T) {
	t.Parallel()
	roster := `<iq><query><item jid='a@x' subscription='both'/><item subscription="to" jid="b@x"/><item jid="c@x" subscription="both"><group>g</group></item></query></iq>`
	got := mutual([]byte(roster))
	if len(got) != 2 || got[0] != "a@x" || got[1] != "c@x" {
		t.Errorf("got %q", got)
	}
}

func TestCheck(t *testing.T) {
	t.Parallel()
	good := func() *Env {
		e := env(t, client.Direct, 1)
		e.Target.Nodes = []target.Node{{Name: "n", DirectTLS: "127.0.0.1:1"}}
		return e
	}
	if err := good().Check(); err != nil {
		t.Fatal(err)
	}
	for name, spoil := range map[string]func(*Env){
		"no nodes":         func(e *Env) { e.Target.Nodes = nil },
		"no users":         func(e *Env) { e.Target.Users = nil },
		"no workers":       func(e *Env) { e.Workers = 0 },
		"too many workers": func(e *Env) { e.Workers = maxWorkers + 1 },
		"too many sources": func(e *Env) { e.Sources = maxSources + 1 },
		"no address":       func(e *Env) { e.Options.Transport = client.StartTLS },
	} {
		e := good()
		spoil(e)
		if err := e.Check(); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: got %v, want bad-request", name, err)
		}
	}
}

func TestOptionsTakeTurns(t *testing.T) {
	t.Parallel()
	e := env(t, client.Direct, 1)
	e.Target.Nodes, e.Sources = []target.Node{{DirectTLS: "one"}, {DirectTLS: "two"}}, 3
	var got []string
	for i := range 4 {
		o := e.options(i, nil)
		got = append(got, o.Address+" "+o.Source.String())
	}
	if want := "one 127.0.0.2,two 127.0.0.3,one 127.0.0.4,two 127.0.0.2"; strings.Join(got, ",") != want {
		t.Errorf("got %v", got)
	}
}

func TestResultString(t *testing.T) {
	t.Parallel()
	r := Result{Scenario: "idle", Label: "ejabberd", Sessions: 10, Operations: 10, Unit: "logins", CPUMicros: 12.5, CPUSeconds: 1,
		Memory: &Footprint{Before: 1000, After: 2000, PerSession: 100}}
	text := r.String()
	for _, want := range []string{"ejabberd idle: 10 logins", "12.5 us", "1000 -> 2000 KiB, 100.0 KiB per session"} {
		if !strings.Contains(text, want) {
			t.Errorf("%q lacks %q", text, want)
		}
	}
	if strings.Contains(text, "latency") {
		t.Errorf("%q shows a latency that was not measured", text)
	}
}

func TestFootprint(t *testing.T) {
	t.Parallel()
	got := footprint(proc.Memory{Resident: 1 << 20, Proportional: 1 << 20}, proc.Memory{Resident: 3 << 20, Proportional: 2 << 20, Anonymous: 1 << 19}, 64)
	want := Footprint{Before: 1024, After: 3072, PerSession: 32, Proportional: 16, Anonymous: 8}
	if *got != want {
		t.Errorf("got %+v, want %+v", *got, want)
	}
}

func TestMeterWithoutProcesses(t *testing.T) {
	t.Parallel()
	var ops atomic.Uint64
	m, err := begin(proc.New("/proc"), &ops)
	if err != nil {
		t.Fatal(err)
	}
	ops.Add(10)
	var r Result
	if err := m.end(&r); err != nil || r.Operations != 10 || r.CPUSeconds != 0 {
		t.Errorf("got %+v, %v", r, err)
	}
	if _, err := begin(proc.New(t.TempDir(), 1), &ops); !fault.Is(err, fault.NotFound) {
		t.Errorf("a server that is gone: %v", err)
	}
}

func TestOfficeRejects(t *testing.T) {
	t.Parallel()
	e := env(t, client.Direct, 8)
	for name, o := range map[string]Office{
		"too few sessions":   {Sessions: 5, Rate: 1, Duration: time.Second},
		"more than accounts": {Sessions: 9, Rate: 1, Duration: time.Second},
		"no rate":            {Sessions: 8, Duration: time.Second},
		"unknown phase":      {Sessions: 8, Rate: 1, Duration: time.Second, Only: "lunch"},
	} {
		if _, err := o.Run(t.Context(), e); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRoomsRejects(t *testing.T) {
	t.Parallel()
	e := env(t, client.Direct, 8)
	for name, r := range map[string]Rooms{
		"no room":             {Occupants: 3, Size: 300},
		"alone":               {Rooms: 1, Occupants: 1, Size: 300},
		"too few people":      {Rooms: 2, Occupants: 4, People: 3, Size: 300},
		"more to stay":        {Rooms: 2, Occupants: 2, Persistent: 3, Size: 300},
		"more than there are": {Rooms: 5, Occupants: 2, Size: 300},
	} {
		if _, err := r.Run(t.Context(), e); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := (Rooms{Rooms: 1, Occupants: 2, Size: 300}).Run(t.Context(), floor(t, 4)); !fault.Is(err, fault.NotSupported) {
		t.Errorf("a relay: %v", err)
	}
}

func TestHerdRefused(t *testing.T) {
	t.Parallel()
	e := env(t, client.Direct, 3)
	e.Target.Nodes = []target.Node{{Name: "one"}, {Name: "other"}}
	inline, alone := *e, *e
	inline.Options.Flow = client.Inline
	alone.Target = &target.Target{Users: e.Target.Users, Nodes: e.Target.Nodes[:1]}
	for name, tt := range map[string]struct {
		e *Env
		h Herd
	}{
		"too many":           {e, Herd{Sessions: 3, Probes: 1, Break: Drop}},
		"none":               {e, Herd{Break: Drop}},
		"unknown node":       {e, Herd{Sessions: 1, At: "nowhere", Break: Drop}},
		"one node":           {&alone, Herd{Sessions: 1, Break: Drop}},
		"no process to kill": {e, Herd{Sessions: 1, Break: Kill}},
		"flow":               {&inline, Herd{Sessions: 1, Break: Drop}},
	} {
		if _, err := tt.h.Run(t.Context(), tt.e); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestBestSecond(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		millis []time.Duration
		want   int
	}{{nil, 0}, {[]time.Duration{5}, 1}, {[]time.Duration{0, 999, 1000, 1500, 1999, 3000}, 3}} {
		var times []time.Duration
		for _, ms := range tt.millis {
			times = append(times, ms*time.Millisecond)
		}
		if got := bestSecond(times); got != tt.want {
			t.Errorf("%v: %d", tt.millis, got)
		}
	}
}
