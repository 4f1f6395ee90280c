package client

import (
	"context"
	"errors"
	"net"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/musterbench/ledger"
)

// rig is a client, its owner, and a connection that records what is written.
type rig struct {
	Session
	t       *testing.T
	written []byte
}

func newRig(t *testing.T, o SessionOptions) *rig {
	r := &rig{t: t}
	o.Owner, o.JID, o.Ledger = r, "alice", ledger.New(ledger.Options{Tag: "m"})
	r.SessionOptions = o
	r.login(Managed{ID: "first"})
	return r
}

func (*rig) Login(context.Context, string, uint32) (*Conn, Managed, error) {
	return nil, Managed{}, errors.ErrUnsupported
}
func (*rig) Server() string                         { return "one" }
func (*rig) NewSession() [][]byte                   { return [][]byte{[]byte("<presence/>")} }
func (r *rig) Connected(bool)                       { r.SetOnline() }
func (*rig) Receive([]byte)                         {}
func (*rig) Disconnected(bool, error) time.Duration { return 0 }

type recorder struct {
	net.Conn
	written *[]byte
}

func (recorder) SetDeadline(time.Time) error      { return nil }
func (recorder) SetReadDeadline(time.Time) error  { return nil }
func (recorder) SetWriteDeadline(time.Time) error { return nil }
func (c recorder) Write(b []byte) (int, error) {
	*c.written = append(*c.written, b...)
	return len(b), nil
}

func (r *rig) login(m Managed) {
	r.resumptionAnswered(m)
	r.attach(&Conn{Conn: recorder{written: &r.written}}, m)
}

func (r *rig) reconnect(m Managed) {
	r.disconnected(net.ErrClosed)
	r.written = nil
	r.login(m)
}

var details = regexp.MustCompile(` (xmlns|type|to)='[^']*'|<body>.*?</message>`)

// want checks what was written since the last check, without the details.
func (r *rig) want(text string) {
	r.t.Helper()
	if got := string(details.ReplaceAll(r.written, nil)); got != text {
		r.t.Errorf("got %s, want %s", got, text)
	}
	r.written = nil
}

func TestNewSessionRetransmitsOnlyUnacknowledgedMessages(t *testing.T) {
	r := newRig(t, SessionOptions{})
	for range 3 {
		r.SendMessage("bob")
	}
	r.Send([]byte("<presence><show>away</show></presence>"))
	r.receive([]byte("<a h='2'/>"))
	r.reconnect(Managed{ID: "second", Answer: []byte("<failed h='3'/>")})
	r.want("<presence/><message id='m-2'><r/>")
	if n, o := ledger.Summarize(r.Ledger.All()).Acknowledged, r.Outages(); n != 2 || len(r.Ledger.InvalidAcks()) > 0 || len(o) != 1 || o[0].Resumed || o[0].Refusal == "" {
		t.Errorf("%d acknowledged, invalid: %q, outages: %v", n, r.Ledger.InvalidAcks(), o)
	}
}

func TestResumptionAfterBounce(t *testing.T) {
	for drop, want := range map[bool]string{false: "<message id='m-0'><message id='m-1'><r/>", true: "<message id='m-1'><r/>"} {
		r := newRig(t, SessionOptions{DropBounced: drop})
		r.SendMessage("bob")
		r.SendMessage("bob")
		r.receive([]byte("<message type='error' id='m-0'/>"))
		r.reconnect(Managed{ID: "first", Resumed: true, Answer: []byte("<resumed h='1'/>")})
		r.receive([]byte("<r/>"))
		r.want(want + "<a h='1'/>")
		if o := r.Outages(); len(o) != 1 || !o[0].Resumed || o[0].Back.IsZero() {
			t.Errorf("outages: %v", o)
		}
	}
}

func TestInvalidAcks(t *testing.T) {
	for frame, invalid := range map[string]int{"<a h='1'/>": 0, "<a h='2'/>": 0, "<a h='3'/>": 1, "<a h='0'/>": 1, "<resumed h='0'/>": 1, "<failed h='0'/>": 0, "<failed h='3'/>": 1} {
		r := newRig(t, SessionOptions{})
		r.SendMessage("bob")
		r.receive([]byte("<a h='1'/>"))
		if r.acknowledged([]byte(frame)); len(r.Ledger.InvalidAcks()) != invalid {
			t.Errorf("%s: %q", frame, r.Ledger.InvalidAcks())
		}
	}
}

func TestAckTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, SessionOptions{AckTimeout: time.Minute})
		r.receive([]byte("<presence/>"))
		time.Sleep(time.Minute)
		r.SendMessage("bob")
		if err := r.exchangeAcks(); err != nil {
			t.Error(err)
		}
		r.want("<presence/><r/><message id='m-0'><a h='1'/>")
		if time.Sleep(time.Second); r.exchangeAcks() == nil {
			t.Error("a later message extended the timeout")
		}
	})
}

func TestUnmanaged(t *testing.T) {
	r := newRig(t, SessionOptions{Unmanaged: true})
	r.SendMessage("bob")
	r.want("<presence/><message id='m-0'>")
	r.disconnected(net.ErrClosed)
	r.SendMessage("bob")
	r.login(Managed{})
	r.want("<presence/>")
	if n := ledger.Summarize(r.Ledger.All()).Sent; n != 1 {
		t.Errorf("the ledger has %d messages", n)
	}
}
