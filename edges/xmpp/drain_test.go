package xmpp

import (
	"context"
	"net"
	"strings"
	"testing"

	"muster/internal/fault"
	"muster/router"
)

func TestMoveEndsSessionsThatCannotResume(t *testing.T) {
	for redirect, want := range map[bool]string{
		true:  `<stream:error><see-other-host [^>]*>node2.example.com:5222</see-other-host></stream:error>`,
		false: `<stream:error><system-shutdown .*drained`,
	} {
		f := startWith(t, func(o *Options) { o.Redirect = func(string) bool { return redirect } })
		f.router.location = "node2.example.com:5222"
		clients := []*client{f.online("alice", "desk"), f.online("bob", "desk")}
		if first, rest := f.srv.Move(1, false), f.srv.Move(5, false); first != 1 || rest != 1 {
			t.Errorf("moved %d, then %d", first, rest)
		}
		for _, c := range clients {
			c.Expect(want)
			c.Closed()
		}
		f.until("the sessions end", func() bool { return f.srv.Load().Connected == 0 })
		f.stop()
		if moved := f.srv.Move(1, false); moved != 0 {
			t.Errorf("a stopped server moved %d", moved)
		}
	}
}

func TestMoveKeepsResumableSessions(t *testing.T) {
	f, c, id := resumable(t)
	if moved := f.srv.Move(1, true); moved != 0 {
		t.Error("a rebalancing took a client that logged in here")
	}
	f.srv.Move(1, false)
	if rest := c.Closed(); strings.Contains(rest, "stream") {
		t.Errorf("the client was told %s", rest)
	}
	f.until("the session waits", func() bool { return f.srv.Figures().Hibernated == 1 && f.srv.Load().Connected == 0 })
	f.resuming("alice", id, 0).Expect(`<resumed `)
	if load := f.srv.Load(); load != (Load{Connected: 1}) {
		t.Errorf("after the resumption: %+v", load)
	}
}

func TestRebalancingMovesDisplacedClientsOnce(t *testing.T) {
	var f *fixture
	f, id := elsewhere(t, testPatience, func(_ context.Context, q router.ResumeRequest) (Session, router.Resumed, error) {
		return takeOver(f, q)
	})
	for _, want := range []int{1, 0} { // it comes from another node, then returns to this one
		f.resuming("alice", id, 0).Expect(`<resumed `)
		if moved := f.srv.Move(1, true); moved != want {
			t.Errorf("moved %d, want %d", moved, want)
		}
	}
}

func TestClosedPorts(t *testing.T) {
	f := start(t)
	c := f.online("alice", "desk")
	addresses := f.srv.Addresses()
	if err := f.srv.AcceptClients(false); err != nil {
		t.Fatal(err)
	}
	c.Send(`<iq type='set' id='s'><session xmlns='urn:ietf:params:xml:ns:xmpp-session'/></iq>`)
	c.Expect(`<iq [^>]*result`)
	taken, err := net.Listen("tcp", addresses[1].String())
	if err != nil {
		t.Fatalf("the port is still open: %v", err)
	}
	if err := f.srv.AcceptClients(true); !fault.Is(err, fault.Unavailable) {
		t.Errorf("with a port in use: %v", err)
	}
	taken.Close()
	if err := f.srv.AcceptClients(true); err != nil {
		t.Fatal(err)
	}
	f.online("bob", "desk")
}

// resuming returns a client that has asked to resume a session.
func (f *fixture) resuming(user, id string, h int) *client {
	c := f.returning(user)
	c.Send(resumeElement(id, h))
	return c
}
