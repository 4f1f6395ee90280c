package scenarios_test

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"muster/auth"
	"muster/cmd/internal/nodetest"
	"muster/edges"
	"muster/edges/sip"
	"muster/edges/sip/softphone"
	"muster/internal/fault"
	"muster/internal/network/sockets"
	"muster/internal/sip/media"
	"muster/monitor"
	"muster/monitor/health"
)

// The peers of the softphone tests, on virtual time: a scripted PBX, scripted Jingle clients and a fake media bridge.

// fakeAudio accepts any description that does not contain "G729", and changes the codec for one with "PCMA".
type fakeAudio struct {
	options media.Options

	mu                                        sync.Mutex
	held, heldByTrunk, changed, fixed, closed bool

	muted atomic.Bool
}

func (a *fakeAudio) apply(description []byte) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	text := string(description)
	if strings.Contains(text, "G729") || a.fixed && strings.Contains(text, "PCMA") {
		return &fault.Error{Code: fault.NotAcceptable, Text: "no common codec", Err: media.ErrIncompatible}
	}
	a.heldByTrunk, a.changed = strings.Contains(text, "a=sendonly"), strings.Contains(text, "PCMA")
	return nil
}

func (a *fakeAudio) with(fn func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	fn()
}

func (a *fakeAudio) SetClient(jingle []byte) error            { return a.apply(jingle) }
func (a *fakeAudio) SetTrunkAnswer(sdp []byte, _ bool) error  { return a.apply(sdp) }
func (a *fakeAudio) AnswerTrunk(offer []byte) ([]byte, error) { return a.OfferTrunk(), a.apply(offer) }
func (a *fakeAudio) ClientContent() []byte                    { return []byte(strings.ReplaceAll(audioContent, "'", `"`)) }
func (a *fakeAudio) FixCodec()                                { a.with(func() { a.fixed = true }) }
func (a *fakeAudio) Hold(on bool)                             { a.with(func() { a.held = on }) }
func (a *fakeAudio) Mute(on bool)                             { a.muted.Store(on) }
func (a *fakeAudio) SuspendTrunk()                            { a.with(func() { a.heldByTrunk = true }) }
func (a *fakeAudio) Close()                                   { a.with(func() { a.closed = true }) }

func (a *fakeAudio) HeldByTrunk() (held bool) {
	a.with(func() { held = a.heldByTrunk })
	return held
}

func (a *fakeAudio) ClientUpdate() (content []byte) {
	a.with(func() {
		if a.changed {
			a.changed, content = false, a.ClientContent()
		}
	})
	return content
}

func (a *fakeAudio) OfferTrunk() (sdp []byte) {
	a.with(func() { sdp = []byte(audio("7000", map[bool]string{false: "sendrecv", true: "sendonly"}[a.held])) })
	return sdp
}

// mutedConn is the socket of a node, which sends nothing once the node is dead.
type mutedConn struct {
	net.PacketConn
	muted *atomic.Bool
}

func (c mutedConn) WriteTo(b []byte, to net.Addr) (int, error) {
	if c.muted.Load() {
		return len(b), nil
	}
	return c.PacketConn.WriteTo(b, to)
}

// softphoneWorld has three nodes. alice has line 8001 and home node 1, bob line 8002 and node 2, and carol no line.
type softphoneWorld struct {
	*jingleWorld
	office *callOffice
	pbx    *userAgent
	muted  [4]atomic.Bool
	calls  int

	mu      sync.Mutex
	audios  []*fakeAudio
	noPorts bool
}

func withSoftphone(t *testing.T, name string, play func(w *softphoneWorld)) {
	nodetest.Subtest(t, name, func(t *testing.T) {
		o := &office{t: t, at: map[uint32]string{}, services: map[uint32]monitor.Service{}}
		w := &softphoneWorld{office: &callOffice{office: o}}
		o.world = newCluster(t, 3, func(n *node) { w.openSIP(n) })
		defer o.close()
		w.jingleWorld = &jingleWorld{world: o.world, t: t}
		for _, s := range o.services {
			if err := s.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			defer s.Stop(context.Background())
		}
		w.pbx = w.agentAt("127.0.0.1:5090")
		w.office.pbx = w.pbx
		w.steps("wait 1s", "users alice bob carol", "home alice 1", "home bob 2", "set sip.trunks 127.0.0.1", "set softphone.enabled true", "set softphone.trunks 127.0.0.1:5090/udp",
			"set softphone.allowed_numbers 8XXX +1!", "set softphone.blocked_numbers +1900!")
		w.startRecording(true)
		w.office.line("alice", "8001")
		w.office.line("bob", "8002")
		w.steps("online alice/x 3", "online bob/x 3", "online bob/pad 2 urn:xmpp:carbons:2", "online carol/x 1", "forget")
		w.alice, w.bob, w.pad = w.client("alice/x"), w.client("bob/x"), w.client("bob/pad")
		play(w)
	})
}

func (w *softphoneWorld) openSIP(n *node) {
	o, logger := w.office, slog.New(slog.DiscardHandler)
	o.at[n.id] = fmt.Sprint("127.0.0.1:", 5060+n.id)
	s, err := sip.EdgeWithMedia(w.openAudio).Open(&edges.Node{ID: n.id, Name: host(n.id), Addresses: map[string]string{"listen": o.at[n.id]}, State: n.machine,
		Live: n.router.Live(), Router: n.router, Features: n.features, Logger: logger, Key: []byte("key"),
		Auth:   auth.New(auth.Options{State: n.machine, Live: n.router.Live(), Key: []byte("key"), Logger: logger}),
		Listen: func(a string) (net.Listener, error) { return sockets.Listen("tcp", a) },
		ListenPacket: func(a string) (net.PacketConn, error) {
			c, err := sockets.ListenUDP(a)
			return mutedConn{c, &w.muted[n.id]}, err
		}})
	if err != nil {
		o.t.Fatal(err)
	}
	o.services[n.id] = s
}

func (w *softphoneWorld) openAudio(o media.Options) (softphone.Media, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.noPorts {
		return nil, &fault.Error{Code: fault.Overloaded, Text: "all ports are in use", Err: media.ErrNoPorts}
	}
	w.audios = append(w.audios, &fakeAudio{options: o})
	return w.audios[len(w.audios)-1], nil
}

func (w *softphoneWorld) lastAudio() *fakeAudio {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.audios[len(w.audios)-1]
}

func (w *softphoneWorld) agentAt(address string) *userAgent {
	conn, err := sockets.ListenUDP(address)
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Cleanup(func() { _ = conn.Close() })
	return &userAgent{phone: &phone{o: w.office.office, conn: conn, to: w.office.at[1]}, t: w.t, seen: map[string]bool{}}
}

// wantNoInvite fails if the PBX has received an INVITE that the test has not handled.
func (w *softphoneWorld) wantNoInvite() {
	w.t.Helper()
	w.settle()
	w.pbx.dialog(3, "pbx", "muster").ask("OPTIONS", "", "200")
	if i := slices.IndexFunc(w.pbx.inbox, func(m sipMessage) bool { return strings.HasPrefix(m.first, "INVITE ") }); i >= 0 {
		w.t.Errorf("unexpected %+v", w.pbx.inbox[i])
	}
}

// wantReleased checks that the living nodes have neither calls nor media.
func (w *softphoneWorld) wantReleased() {
	w.t.Helper()
	w.step("wait 40s")
	for id, s := range w.office.services {
		if n := s.(edges.CallCarrier).Calls(); n > 0 && !w.nodes[id].dead {
			w.t.Errorf("node %d has %d calls", id, n)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, a := range w.audios {
		a.with(func() {
			if !a.closed {
				w.t.Errorf("the media of call %d is open", i+1)
			}
		})
	}
}

func (w *softphoneWorld) alarms() (text string) {
	for id, n := range w.nodes {
		text += fmt.Sprint(w.office.services[id].(health.Reporter).Alarms())
		for _, f := range n.features {
			if fmt.Sprintf("%T", f) == "*softphone.Feature" {
				text += fmt.Sprint(f.(health.Reporter).Alarms())
			}
		}
	}
	return text
}

const (
	gatewayDomain = "softphone.example.com"
	renegotiates  = "<renegotiates xmlns='urn:muster:softphone:0'/>"
)

// softCall is a client's side of a call.
type softCall struct {
	w        *softphoneWorld
	c        *client
	id, peer string
}

func (s *softCall) message(name, inner string) {
	s.c.send(fmt.Sprintf("<message type='chat' to='%s'><%s xmlns='urn:xmpp:jingle-message:0' id='%s'>%s</%[2]s></message>", s.peer, name, s.id, inner))
}

func (s *softCall) action(name, inner string) {
	s.c.send(fmt.Sprintf("<iq type='set' id='j' to='%s'><jingle xmlns='urn:xmpp:jingle:1' action='%s' sid='%s'>%s</jingle></iq>", s.peer, name, s.id, inner))
}

func (s *softCall) info(name string) {
	s.action("session-info", "<"+name+" xmlns='urn:xmpp:jingle:apps:rtp:info:1'/>")
}

func (s *softCall) transfer(number string) {
	s.action("session-info", "<transfer xmlns='urn:xmpp:jingle:transfer:0' to='"+number+"@"+gatewayDomain+"'/>")
}

// want matches the stanzas that the client has received since the last check, and returns the last submatches.
// A message may overtake an IQ, so they need a pattern each.
func (s *softCall) want(patterns ...string) (m []string) {
	s.w.t.Helper()
	s.w.step("wait 300ms")
	var got []byte
	for _, p := range s.c.take() {
		got = p.AppendTo(got)
	}
	for _, pattern := range patterns {
		if m = regexp.MustCompile(pattern).FindStringSubmatch(string(got)); m == nil {
			s.w.t.Fatalf("%s got %s, want %s", s.c.session.JID(), got, pattern)
		}
	}
	return m
}

func (w *softphoneWorld) propose(c *client, number string) *softCall {
	w.calls++
	s := &softCall{w, c, fmt.Sprint("call", w.calls), number + "@" + gatewayDomain}
	c.take()
	s.message("propose", rtpAudio+renegotiates)
	return s
}

// dial places a call up to its INVITE, which must be for the number sent.
func (w *softphoneWorld) dial(c *client, number, sent string) (*softCall, *peerDialog, sipMessage) {
	w.t.Helper()
	s := w.propose(c, number)
	s.peer = s.want(`from="([^"]+@softphone[^"]+)"[^>]*><proceed`)[1]
	s.action("session-initiate", audioContent)
	d, invite := w.pbx.invited("INVITE", sent)
	return s, d, invite
}

// connect places a call that is answered at once.
func (w *softphoneWorld) connect(c *client, number string, headers ...string) (*softCall, *peerDialog) {
	w.t.Helper()
	s, d, invite := w.dial(c, number, number)
	d.reply(invite, "200 OK", audio("9000", "sendrecv"), headers...)
	d.expect("ACK")
	s.want(`session-accept.*</content></jingle>`)
	return s, d
}

// ring sends an INVITE for a line to node 1.
func (w *softphoneWorld) ring(from, line, sdp string, headers ...string) *peerDialog {
	d := w.pbx.dialog(1, from, line)
	if sdp != "" {
		headers = append(headers, sdpContent)
	}
	d.send("INVITE", sdp, headers...)
	return d
}

// ringing returns the incoming call that a client has been offered.
func (w *softphoneWorld) ringing(c *client, rest string) *softCall {
	w.t.Helper()
	s := &softCall{w: w, c: c}
	m := s.want(`from="([^"]+@softphone[^"]+)"[^>]*><propose [^>]*id="(\w+)"` + rest)
	s.peer, s.id = m[1], m[2]
	return s
}

func (s *softCall) answer() {
	s.w.t.Helper()
	s.message("proceed", renegotiates)
	s.want(`session-initiate.*<content`)
	s.action("session-accept", audioContent)
}
