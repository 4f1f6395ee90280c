package scenarios_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"muster/auth"
	"muster/edges"
	"muster/edges/sip"
	"muster/feature/presence/composed"
	"muster/fsm/config"
	"muster/internal/admin/composedapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/rpc"
	"muster/internal/security/certs"
	"muster/internal/testutil/freeport"
	"muster/monitor"
)

// office is a cluster whose nodes listen for SIP on this machine, and a phone that speaks it by hand over UDP.
type office struct {
	*world
	t        *testing.T
	at       map[uint32]string
	tlsAt    map[uint32]string
	mutualAt map[uint32]string
	ca       *certs.CA
	certs    *certs.Source
	files    certs.Files
	roots    *x509.CertPool
	services map[uint32]monitor.Service
	tag      string // of what alice's phone published last
}

func newOffice(t *testing.T, n uint32, before ...any) *office {
	o := &office{t: t, at: map[uint32]string{}, tlsAt: map[uint32]string{}, mutualAt: map[uint32]string{}, services: map[uint32]monitor.Service{}}
	o.certify()
	o.world = newCluster(t, n, append(before, func(n *node) {
		o.at[n.id], o.tlsAt[n.id], o.mutualAt[n.id] = freeport.Address(t), freeport.Address(t), freeport.Address(t)
		s, err := sip.Edge().Open(&edges.Node{ID: n.id, Name: host(n.id), Addresses: map[string]string{"listen": o.at[n.id], "tls_listen": o.tlsAt[n.id], "mutual_tls_listen": o.mutualAt[n.id]}, State: n.machine, Certs: certs.NewSet(o.certs, "", nil),
			Live: n.router.Live(), Router: n.router, Features: n.features, Logger: slog.New(slog.DiscardHandler), Key: []byte("key"),
			Auth:         auth.New(auth.Options{State: n.machine, Live: n.router.Live(), Key: []byte("key"), Logger: slog.New(slog.DiscardHandler)}),
			Listen:       func(a string) (net.Listener, error) { return net.Listen("tcp", a) },
			ListenPacket: func(a string) (net.PacketConn, error) { return net.ListenPacket("udp", a) }})
		if err != nil {
			t.Fatal(err)
		}
		o.services[n.id] = s
	})...)
	o.real = true
	o.connected()
	for _, s := range o.services {
		if err := s.Start(context.Background()); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		for _, s := range o.services {
			_ = s.Stop(context.Background())
		}
		o.close()
	})
	o.addUser("alice", false)
	o.addUser("bob", false)
	return o
}

// certify makes the nodes' certificate.
func (o *office) certify() {
	ca, err := certs.NewCA("test", time.Now())
	if err != nil {
		o.t.Fatal(err)
	}
	o.ca, o.roots = ca, x509.NewCertPool()
	o.roots.AppendCertsFromPEM(ca.PEM())
	o.files = certs.Files{Cert: filepath.Join(o.t.TempDir(), "cert.pem"), Key: filepath.Join(o.t.TempDir(), "key.pem")}
	o.issue(domain)
	if o.certs, err = certs.Open(o.files, slog.New(slog.DiscardHandler)); err != nil {
		o.t.Fatal(err)
	}
}

// issue writes a certificate of the nodes to their files.
func (o *office) issue(names ...string) {
	cert, key, err := o.ca.Issue(time.Now(), names...)
	if err == nil {
		err = certs.WriteFiles(o.files.Cert, o.files.Key, cert, key)
	}
	if err != nil {
		o.t.Fatal(err)
	}
}

// connected waits until each node reaches each other one.
func (o *office) connected() {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for from, n := range o.nodes {
		for to := range o.nodes {
			for from != to {
				once, done := context.WithTimeout(ctx, 200*time.Millisecond)
				_, err := n.router.CallNode(once, to, rpc.Node[[]byte, []byte]("are you there"), nil)
				done()
				if fault.Is(err, fault.NotSupported) { // an answer
					break
				}
				if ctx.Err() != nil {
					o.t.Fatalf("node %d does not reach node %d: %v", from, to, err)
				}
			}
		}
	}
}

func (o *office) trust(networks string) { o.must(config.SetEntry("sip.trunks", networks, 0)) }

// phone is a peer over UDP.
type phone struct {
	o     *office
	conn  net.PacketConn
	to    string
	n     int
	told  int          // number of the last notification
	early []sipMessage // notifications that came before an answer

	authorization string // of the last login
}

func (o *office) phone(node uint32) *phone {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() { _ = conn.Close() })
	return &phone{o: o, conn: conn, to: o.at[node]}
}

// sipMessage is what came, taken apart.
type sipMessage struct {
	first   string // the status or request line
	headers map[string]string
	body    string
	from    net.Addr
}

func (m sipMessage) status() string { return strings.TrimPrefix(m.first, "SIP/2.0 ") }

// send writes a request line and headers of its own, and adds those that every request needs and it has not.
func (p *phone) send(request string, headers []string, body string) {
	p.o.t.Helper()
	p.n++
	method, _, _ := strings.Cut(request, " ")
	all := strings.Join(headers, "\r\n")
	for _, h := range []string{
		fmt.Sprintf("Via: SIP/2.0/UDP %s;branch=z9hG4bK%s%d;rport", p.conn.LocalAddr(), p.id(), p.n),
		"From: <sip:alice@example.com>;tag=a1", "To: <sip:alice@example.com>", "Call-ID: call-" + p.id(),
		fmt.Sprintf("CSeq: %d %s", p.n, method), "Max-Forwards: 70", fmt.Sprintf("Content-Length: %d", len(body))} {
		name, _, _ := strings.Cut(h, ":")
		if !strings.Contains("\r\n"+all, "\r\n"+name+":") {
			all += "\r\n" + h
		}
	}
	b := request + " SIP/2.0\r\n" + strings.TrimPrefix(all, "\r\n") + "\r\n\r\n" + body
	to, err := net.ResolveUDPAddr("udp", p.to)
	if err == nil {
		_, err = p.conn.WriteTo([]byte(b), to)
	}
	if err != nil {
		p.o.t.Fatal(err)
	}
}

func (p *phone) id() string {
	_, port, _ := net.SplitHostPort(p.conn.LocalAddr().String())
	return port
}

// receive returns the next message that comes.
func (p *phone) receive() sipMessage {
	p.o.t.Helper()
	b := make([]byte, 64<<10)
	_ = p.conn.SetReadDeadline(time.Now().Add(30 * time.Second))
	n, from, err := p.conn.ReadFrom(b)
	if err != nil {
		p.o.t.Fatalf("nothing came: %v", err)
	}
	head, body, _ := bytes.Cut(b[:n], []byte("\r\n\r\n"))
	lines := strings.Split(string(head), "\r\n")
	m := sipMessage{first: lines[0], headers: map[string]string{}, body: string(body), from: from}
	for _, l := range lines[1:] {
		name, v, _ := strings.Cut(l, ":")
		m.headers[name] = strings.TrimSpace(v)
	}
	return m
}

func (p *phone) ask(request string, headers []string, body string) sipMessage {
	p.o.t.Helper()
	p.send(request, headers, body)
	m := p.receive()
	for ; strings.HasPrefix(m.first, "NOTIFY "); m = p.receive() { // it was under way
		p.early = append(p.early, m)
	}
	return m
}

const offHook = `<presence xmlns="urn:ietf:params:xml:ns:pidf" entity="sip:8001@192.0.2.7" xmlns:e="urn:ietf:params:xml:ns:pidf:status:rpid" xmlns:dm="urn:ietf:params:xml:ns:pidf:data-model">` +
	`<dm:person><e:activities><e:on-the-phone/></e:activities></dm:person><tuple id="8001"><status><basic>open</basic></status><contact>sip:8001@192.0.2.7</contact></tuple></presence>`

func event(more ...string) []string {
	return append([]string{"Event: presence", "Content-Type: application/pidf+xml"}, more...)
}

// TestPublish is RFC 3903 as a publisher sees it: first, refreshed, changed and removed state, each at another node.
func TestPublish(t *testing.T) {
	o := newOffice(t, 3)
	o.trust("127.0.0.1")
	o.befriend("alice", "bob")
	bob := o.login("bob/pad")
	bob.send("<presence/>")
	steps := []struct {
		node    uint32
		expires string
		body    string
		tag     string // "last", or one of its own
		want    string
		shown   string // what bob's client gets then
	}{
		{1, "600", offHook, "", "200 OK", "On the phone"},
		{2, "600", "", "last", "200 OK", ""},
		{3, "600", strings.Replace(offHook, "e:on-the-phone", "e:away", 1), "last", "200 OK", "Away"},
		{1, "600", "", "1.NEVER.SEEN", "412 Conditional Request Failed", ""},
		{1, "0", "", "last", "200 OK", "unavailable"},
		{2, "600", "", "last", "412 Conditional Request Failed", ""},
	}
	last := ""
	for i, s := range steps {
		headers := event("Expires: " + s.expires)
		switch s.tag {
		case "":
		case "last":
			headers = append(headers, "SIP-If-Match: "+last)
		default:
			headers = append(headers, "SIP-If-Match: "+s.tag)
		}
		got := o.phone(s.node).ask("PUBLISH sip:alice@example.com", headers, s.body)
		if got.status() != s.want {
			t.Fatalf("step %d: %s, want %s (%v)", i, got.status(), s.want, got.headers)
		}
		if tag := got.headers["SIP-ETag"]; tag != "" {
			if tag == last || got.headers["Expires"] != s.expires {
				t.Errorf("step %d: tag %s after %s, expires %s", i, tag, last, got.headers["Expires"])
			}
			last = tag
		}
		if s.shown != "" {
			bob.eventually(s.shown)
		}
	}
}

// TestPublisherBeginsAnew: a call manager that has forgotten its tags says a phone's state again. What it said before is over, and the user's other phones stay.
func TestPublisherBeginsAnew(t *testing.T) {
	o := newOffice(t, 2)
	o.trust("127.0.0.1")
	publish := func(node uint32, text string, headers ...string) (tag string) {
		t.Helper()
		got := o.phone(node).ask("PUBLISH sip:alice@example.com", event(append(headers, "Expires: 600")...), text)
		if got.status() != "200 OK" {
			t.Fatalf("%+v", got)
		}
		return got.headers["SIP-ETag"]
	}
	idle := strings.Replace(offHook, "e:on-the-phone", "e:unknown", 1)
	first := publish(1, offHook)
	publish(2, strings.Replace(idle, "<contact>sip:8001", "<contact>sip:mobile", 1))
	publish(2, strings.Replace(idle, "@192.0.2.7", "@192.0.2.8", 2))                   // the other node of the call manager
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(time.Millisecond) { // the node that is asked hears of it soon
		page := o.do("presence.explain", []string{"user=alice@example.com"}).(*composedapi.Explained)
		if page.State == composed.Available && len(page.Inputs) == 2 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%+v", page)
		}
	}
	if got := o.phone(1).ask("PUBLISH sip:alice@example.com", event("SIP-If-Match: "+first), offHook); !strings.HasPrefix(got.status(), "412") {
		t.Errorf("%+v", got)
	}
	for range 40 { // one that begins anew all the time leaves nothing behind
		publish(1, idle)
	}
}

// eventually waits until the client got a stanza that holds a text.
func (c *client) eventually(text string) {
	c.w.t.Helper()
	deadline := time.Now().Add(30 * time.Second)
	for {
		c.mu.Lock()
		var all []string
		for _, p := range c.seen {
			all = append(all, string(p.AppendTo(nil)))
		}
		c.mu.Unlock()
		switch {
		case strings.Contains(strings.Join(all, "\n"), text):
			return
		case time.Now().After(deadline):
			c.w.t.Fatalf("no %q among\n%s", text, strings.Join(all, "\n"))
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// TestRefusals: each broken request gets the answer that its RFC has for it, with what helps its sender.
func TestRefusals(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.0/8 ::1")
	p := o.phone(1)
	const publish = "PUBLISH sip:alice@example.com"
	for name, c := range map[string]struct {
		request string
		headers []string
		body    string
		want    string
		header  string // "Name: value" that the answer has
	}{
		"no such user":      {"PUBLISH sip:nobody@example.com", event(), offHook, "404", ""},
		"a foreign domain":  {"PUBLISH sip:alice@example.org", event(), offHook, "404", ""},
		"another event":     {publish, []string{"Event: message-summary"}, offHook, "489", "Allow-Events: dialog, presence, presence.winfo"},
		"no event":          {publish, nil, offHook, "489", "Allow-Events: dialog, presence, presence.winfo"},
		"another type":      {publish, []string{"Event: presence", "Content-Type: text/plain"}, "hello", "415", "Accept: application/pidf+xml, application/cpim-pidf+xml"},
		"too short":         {publish, event("Expires: 5"), offHook, "423", "Min-Expires: 60"},
		"no number":         {publish, event("Expires: soon"), offHook, "400", ""},
		"nothing":           {publish, event(), "", "400", ""},
		"no document":       {publish, event(), "<a", "400", ""},
		"unknown extension": {publish, event("Require: teleport"), offHook, "420", "Unsupported: teleport"},
		"telephone number":  {"PUBLISH tel:+15551234", event(), offHook, "416", ""},
		"another CSeq":      {publish, event("CSeq: 900 SUBSCRIBE"), offHook, "400", ""},
		"no tag":            {publish, event("From: <sip:alice@example.com>"), offHook, "400", ""},
		"compressed":        {publish, event("Content-Encoding: br"), offHook, "415", "Accept-Encoding: deflate, gzip, identity"},
		"a call": {"INVITE sip:alice@example.com", []string{"Contact: <sip:bob@127.0.0.1>", "Content-Type: application/sdp"},
			"v=0\r\nm=audio 4000 RTP/AVP 0\r\n", "488", "Warning: *"},
		"no way back":     {"INVITE sip:alice@example.com", nil, "", "400", ""},
		"a transfer":      {"REFER sip:alice@example.com", nil, "", "405", "Allow: *"},
		"no such session": {"BYE sip:alice@example.com", []string{"To: <sip:alice@example.com>;tag=1"}, "", "481", ""},
		"a picture":       {"MESSAGE sip:bob@example.com", []string{"Content-Type: image/png"}, "x", "415", "Accept: text/plain, message/cpim, application/im-iscomposing+xml"},
		"a broken From":   {publish, event("From: <sip:alice@example.com"), offHook, "400", "Call-ID: *"},
		"no such CSeq":    {publish, event("CSeq: many PUBLISH"), offHook, "400", "From: *"},
		"a body cut off":  {publish, event("Content-Length: 5000"), offHook, "400", "To: *"},
		"what can you do": {"OPTIONS sip:example.com", nil, "", "200", "Allow-Events: *"},
		"by address":      {"PUBLISH sip:alice@127.0.0.1", event(), offHook, "200", "SIP-ETag: *"},
		"the older type":  {publish, []string{"Event: presence", "Content-Type: application/cpim-pidf+xml"}, offHook, "200", "Expires: 3600"},
	} {
		got := p.ask(c.request, c.headers, c.body)
		for strings.HasPrefix(got.status(), "100") {
			got = p.receive()
		}
		key, value, _ := strings.Cut(c.header, ": ")
		if have, ok := got.headers[key]; !strings.HasPrefix(got.status(), c.want) || key != "" && (!ok || value != "*" && have != value) {
			t.Errorf("%s: %s with %v; want %s with %s", name, got.status(), got.headers, c.want, c.header)
		}
	}
}

// notified waits for a notification, answers it, and returns it; one that is sent again is answered again.
func (p *phone) notified() sipMessage {
	p.o.t.Helper()
	for {
		var m sipMessage
		if len(p.early) > 0 {
			m, p.early = p.early[0], p.early[1:]
		} else {
			m = p.receive()
		}
		if !strings.HasPrefix(m.first, "NOTIFY ") {
			p.o.t.Fatalf("%s came instead of a notification", m.first)
		}
		p.answer(m, "200 OK")
		var number int
		fmt.Sscan(m.headers["CSeq"], &number)
		if number > p.told {
			p.told = number
			return m
		}
	}
}

// answer answers a request.
func (p *phone) answer(m sipMessage, status string) {
	p.o.t.Helper()
	answer := "SIP/2.0 " + status + "\r\n"
	for _, h := range []string{"Via", "From", "To", "Call-ID", "CSeq"} {
		answer += h + ": " + m.headers[h] + "\r\n"
	}
	if _, err := p.conn.WriteTo([]byte(answer+"Content-Length: 0\r\n\r\n"), m.from); err != nil {
		p.o.t.Fatal(err)
	}
}

// subscribe begins a subscription to alice, or with to, the To of an earlier answer, goes on with it.
func (p *phone) subscribe(to string, headers ...string) sipMessage {
	p.o.t.Helper()
	if to != "" {
		headers = append(headers, "To: "+to)
	}
	return p.ask("SUBSCRIBE sip:alice@example.com", append(headers, "From: <sip:8002@example.net>;tag=w", "Contact: <sip:8002@"+p.conn.LocalAddr().String()+">"), "")
}

func (o *office) publish(node uint32, activity string) {
	o.t.Helper()
	headers := event("Expires: 600")
	if o.tag != "" {
		headers = append(headers, "SIP-If-Match: "+o.tag)
	}
	got := o.phone(node).ask("PUBLISH sip:alice@example.com", headers, strings.Replace(offHook, "on-the-phone", activity, 1))
	if got.status() != "200 OK" {
		o.t.Fatalf("publish: %s", got.status())
	}
	o.tag = got.headers["SIP-ETag"]
}

// TestSubscribe is RFC 3856 and 6665 as a watcher sees them.
func TestSubscribe(t *testing.T) {
	o := newOffice(t, 2)
	o.trust("127.0.0.1")
	w := o.phone(1)
	got := w.subscribe("", "Event: presence", "Expires: 600", "Accept: application/pidf+xml")
	if got.status() != "200 OK" || got.headers["Expires"] != "600" || !strings.Contains(got.headers["Contact"], o.at[1]) {
		t.Fatalf("%+v", got)
	}
	first := w.notified()
	if first.headers["Event"] != "presence" || !strings.HasPrefix(first.headers["Subscription-State"], "active;expires=") ||
		!strings.Contains(first.body, "<basic>closed</basic>") || first.headers["From"] != got.headers["To"] {
		t.Fatalf("%+v", first)
	}
	o.publish(2, "on-the-phone")
	if m := w.notified(); !strings.Contains(m.body, "on-the-phone") {
		t.Fatalf("%+v", m)
	}
	w.to = o.at[2] // the other node goes on with it
	if m := w.subscribe(got.headers["To"], "Event: presence", "Expires: 600"); m.status() != "200 OK" {
		t.Fatalf("%+v", m)
	}
	for !strings.Contains(w.notified().headers["Contact"], o.at[2]) { // one of the first node's may have been under way
	}
	if m := w.subscribe(got.headers["To"], "Event: presence", "Expires: 0"); m.status() != "200 OK" {
		t.Fatalf("%+v", m)
	}
	for w.notified().headers["Subscription-State"] != "terminated;reason=timeout" { // one may have been under way
	}
	for want, headers := range map[string][]string{
		"481": {"Event: presence", "To: " + got.headers["To"]},
		"489": {"Event: weather"},
		"406": {"Event: presence", "Accept: text/html"},
	} {
		if m := w.subscribe("", headers...); !strings.HasPrefix(m.status(), want) {
			t.Errorf("%q: %s, want %s", headers, m.status(), want)
		}
	}
}

// TestDeadNodes: the node that holds a phone's publication dies, and the one that holds a watcher. The watcher is told by another one.
func TestDeadNodes(t *testing.T) {
	o := newOffice(t, 4)
	o.trust("127.0.0.1")
	home, _ := o.nodes[1].router.HomeOf(jid.MustParse("alice@example.com"))
	var others []uint32
	for id := range o.nodes {
		if id != home.Node && id != home.Backup {
			others = append(others, id)
		}
	}
	w := o.phone(others[0])
	if m := w.subscribe("", "Event: presence", "Expires: 600"); m.status() != "200 OK" {
		t.Fatalf("%+v", m)
	}
	w.notified()
	o.publish(others[1], "on-the-phone")
	if m := w.notified(); !strings.Contains(m.body, "on-the-phone") {
		t.Fatalf("%+v", m)
	}
	for _, n := range o.nodes { // what only a dead node had is lost, until the phone says it again
		for deadline := time.Now().Add(30 * time.Second); len(n.router.Soft().Heads(jid.MustParse("alice@example.com"))) < 2; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("node %d does not know the publication and the subscription", n.id)
			}
		}
	}
	for _, id := range []uint32{home.Node, others[0]} {
		_ = o.services[id].Stop(context.Background())
		o.die(id)
		o.down(id)
	}
	if m := w.notified(); !strings.Contains(m.body, "on-the-phone") {
		t.Fatalf("%+v", m)
	}
	o.publish(others[1], "away")
	for !strings.Contains(w.notified().body, "away") { // both deaths may have had it told that nothing changed
	}
}

// TestOtherEvents: a lamp that shows a call (RFC 4235), and who watches (RFC 3857).
func TestOtherEvents(t *testing.T) {
	o := newOffice(t, 2)
	o.trust("127.0.0.1")
	lamp, list, watcher := o.phone(1), o.phone(2), o.phone(1)
	for p, event := range map[*phone]string{lamp: "dialog", list: "presence.winfo"} {
		if m := p.subscribe("", "Event: "+event, "Expires: 600"); m.status() != "200 OK" {
			t.Fatalf("%s: %+v", event, m)
		}
	}
	if m := lamp.notified(); m.headers["Content-Type"] != "application/dialog-info+xml" || !strings.Contains(m.body, `version="0"`) || strings.Contains(m.body, "confirmed") {
		t.Fatalf("%+v", m)
	}
	if m := list.notified(); m.headers["Content-Type"] != "application/watcherinfo+xml" || !strings.Contains(m.body, `version="0"`) || strings.Contains(m.body, "<watcher ") {
		t.Fatalf("%+v", m)
	}
	o.publish(2, "alerting")
	if m := lamp.notified(); !strings.Contains(m.body, `version="1"`) || !strings.Contains(m.body, "<state>early</state>") {
		t.Fatalf("%+v", m)
	}
	o.do("presence.override", []string{"user=alice@example.com", "state=do-not-disturb"}) // the lamp is about calls
	o.publish(2, "on-the-phone")
	if m := lamp.notified(); !strings.Contains(m.body, "<state>confirmed</state>") {
		t.Fatalf("%+v", m)
	}
	if m := watcher.subscribe("", "Event: presence", "Expires: 600"); m.status() != "200 OK" {
		t.Fatalf("%+v", m)
	}
	if m := list.notified(); !strings.Contains(m.body, `status="active">sip:8002@example.net</watcher>`) {
		t.Fatalf("%+v", m)
	}
}

// TestOverload: who comes while too much is under way is told when to come again.
func TestOverload(t *testing.T) {
	o := newOffice(t, 3)
	o.trust("127.0.0.1")
	o.must(config.SetEntry("sip.max_requests", "1", 0))
	home, _ := o.nodes[1].router.HomeOf(jid.MustParse("alice@example.com"))
	node := home.Node%3 + 1
	o.die(home.Node) // and nobody says so: what is asked there waits
	waiting, other := o.phone(node), o.phone(node)
	for i := 0; ; i++ {
		if i%100 == 0 {
			waiting.send("PUBLISH sip:alice@example.com", event("Expires: 60"), offHook)
		}
		m := other.ask("OPTIONS sip:example.com", nil, "")
		if strings.HasPrefix(m.status(), "503") {
			if m.headers["Retry-After"] != "5" {
				t.Errorf("%+v", m)
			}
			break
		}
	}
	if m := waiting.receive(); !strings.HasPrefix(m.status(), "504") && !strings.HasPrefix(m.status(), "503") {
		t.Errorf("%+v", m)
	}
}

// TestTLS: a watcher behind a firewall is notified over the connection that it made.
func TestTLS(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	c, err := tls.Dial("tcp", o.tlsAt[1], &tls.Config{RootCAs: o.roots, ServerName: domain})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(30 * time.Second))
	const request = "SUBSCRIBE sip:alice@example.com SIP/2.0\r\nVia: SIP/2.0/TLS 127.0.0.1:1;branch=z9hG4bK1\r\nFrom: <sip:8002@example.net>;tag=w\r\n" +
		"To: <sip:alice@example.com>\r\nCall-ID: 1\r\nCSeq: 1 SUBSCRIBE\r\nMax-Forwards: 70\r\nContact: <sip:8002@127.0.0.1:1;transport=tls>\r\nEvent: presence\r\nContent-Length: 0\r\n\r\n"
	for _, part := range []string{request[:90], request[90:]} { // a stream has no packets
		if _, err := c.Write([]byte(part)); err != nil {
			t.Fatal(err)
		}
	}
	var got strings.Builder
	for b := make([]byte, 4096); !strings.Contains(got.String(), "NOTIFY sip:8002@127.0.0.1:1"); {
		n, err := c.Read(b)
		if err != nil {
			t.Fatalf("%v after %s", err, got.String())
		}
		got.Write(b[:n])
	}
	if !strings.HasPrefix(got.String(), "SIP/2.0 200 OK") {
		t.Errorf("%s", got.String())
	}
}

// TestMutualTLS: a call manager is trusted by the name in its certificate. Others log in, and without a certificate nobody comes in.
func TestMutualTLS(t *testing.T) {
	o := newOffice(t, 1)
	o.must(config.SetEntry("sip.authorities", string(o.ca.PEM()), 0))
	o.must(config.SetEntry("sip.trunk_names", "cucm1.example.net cucm2.example.net", 0))
	for name, want := range map[string]string{"cucm2.example.net": "200", "laptop.example.net": "401", "": ""} {
		conf := &tls.Config{RootCAs: o.roots, ServerName: domain}
		if name != "" {
			source, err := o.ca.IssueSource(time.Now(), name)
			if err != nil {
				t.Fatal(err)
			}
			conf.Certificates = []tls.Certificate{*source.Certificate()}
		}
		c, err := tls.Dial("tcp", o.mutualAt[1], conf)
		if err != nil {
			t.Fatal(err)
		}
		_ = c.SetDeadline(time.Now().Add(30 * time.Second))
		_, _ = fmt.Fprintf(c, "PUBLISH sip:alice@example.com SIP/2.0\r\nVia: SIP/2.0/TLS 127.0.0.1:1;branch=z9hG4bK%s\r\nFrom: <sip:8002@example.net>;tag=w\r\n"+
			"To: <sip:alice@example.com>\r\nCall-ID: 1%s\r\nCSeq: 1 PUBLISH\r\nMax-Forwards: 70\r\nEvent: presence\r\nContent-Type: application/pidf+xml\r\nContent-Length: %d\r\n\r\n%s", name, name, len(offHook), offHook)
		b := make([]byte, 4096)
		n, _ := c.Read(b)
		if got := string(b[:n]); !strings.HasPrefix(strings.TrimPrefix(got, "SIP/2.0 "), want) || want == "" && n > 0 {
			t.Errorf("%q: %s; want %s", name, got, want)
		}
		_ = c.Close()
	}
}

// TestRefusedNotifications: what a watcher answers decides whether it is told again, and when (RFC 6665 section 4.2.2).
func TestRefusedNotifications(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	for answer, again := range map[string]bool{
		"503 Overloaded\r\nRetry-After: 1": true,
		"491 Request Pending":              true,
		"503 Service Unavailable":          true,
		"404 Not Found":                    false,
		"481 No Such Subscription":         false,
		"489 Bad Event\r\nRetry-After: 1":  false,
	} {
		w := o.phone(1)
		first := w.subscribe("", "Event: presence", "Expires: 600")
		w.answer(w.receive(), answer)
		if again {
			if m := w.notified(); !strings.HasPrefix(m.headers["Subscription-State"], "active") {
				t.Errorf("%q: %+v", answer, m)
			}
		}
		want := map[bool]string{true: "200", false: "481"}[again]
		for deadline := time.Now().Add(30 * time.Second); ; { // it ends soon after the answer
			got := w.subscribe(first.headers["To"], "Event: presence", "Expires: 600")
			if strings.HasPrefix(got.status(), want) {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%q: a renewal gets %s, want %s", answer, got.first, want)
			}
			for _, m := range w.early { // a renewal that came in the moment of the end began it anew
				w.answer(m, answer)
			}
			w.early = nil
		}
	}
}
