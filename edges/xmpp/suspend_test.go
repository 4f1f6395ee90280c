package xmpp

import (
	"testing"

	"muster/router"
)

// TestStopHandsOverUnacked: on every transport, a stopping node learns which stanzas follow the client's last
// acknowledgement. The session then takes no more, and is not ended.
func TestStopHandsOverUnacked(t *testing.T) {
	const full, ack = "alice@example.com/page", `<a xmlns='urn:xmpp:sm:3' h='1'/>`
	// Each logs in with resumption, and returns a function that acknowledges one stanza.
	transports := map[string]func(f *fixture) func(){
		"TCP": func(f *fixture) func() {
			c, _ := f.managed("alice", "page")
			return func() { c.Send(ack) }
		},
		"WebSocket": func(f *fixture) func() {
			c := f.dialWeb(f.web())
			c.login("alice", "page")
			c.Send(enableResume)
			c.Expect(`<enabled .*/>`)
			return func() { c.Send(ack) }
		},
		"BOSH": func(f *fixture) func() {
			c := f.dialBosh(f.web())
			c.login("alice", "page")
			c.Send("", enableResume, boshAny+`<enabled .*</body>`)
			return func() { c.Send("", ack, `<body .*`) }
		},
	}
	for name, login := range transports {
		t.Run(name, func(t *testing.T) {
			f := start(t)
			acknowledge := login(f)
			bound := f.router.session(full)
			for n := range uint64(3) {
				if err := bound.sink.Deliver(kept(n + 1)); err != nil {
					t.Fatal(err)
				}
			}
			acknowledge()
			f.until("the acknowledgement has arrived", func() bool { return len(bound.confirmed()) == 1 })
			var got *router.Queue
			var late error
			f.router.mu.Lock()
			f.router.onSuspend = func() {
				sink := bound.sink.(router.Mover)
				sink.Detach()
				got = sink.Queue()
				sink.Suspend()
				late = bound.sink.Deliver(kept(4))
			}
			f.router.mu.Unlock()
			f.stop()
			if got.Acked != 1 || got.Ambiguous || len(got.Stanzas) != 2 || got.Stanzas[0].Number != 2 || got.Stanzas[1].Number != 3 {
				t.Errorf("handed over %+v", got)
			}
			if late == nil {
				t.Error("the suspended session took a stanza")
			}
			select {
			case <-bound.ended:
				t.Error("the session was ended")
			default:
			}
			if n := f.srv.Figures().Sessions; n != 0 {
				t.Errorf("%d sessions are counted", n)
			}
		})
	}
}
