package scenarios_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	phones "muster/feature/identity/phones/state"
	"muster/fsm/config"
	"muster/internal/jid"
)

// The peers of the call control tests: a scripted PBX and a CSTA client.

const (
	cstaNamespace = "http://www.ecma-international.org/standards/ecma-323/csta/ed3"
	cstaType      = "Content-Type: application/csta+xml"
	sdpContent    = "Content-Type: application/sdp"
	callPatience  = 2 * time.Minute
)

// userAgent is a SIP peer that hides retransmissions and 100 responses, and keeps messages until a test asks for them.
type userAgent struct {
	*phone
	t     *testing.T
	inbox []sipMessage
	seen  map[string]bool
}

func (o *office) userAgent(node uint32) *userAgent {
	return &userAgent{phone: o.phone(node), t: o.t, seen: map[string]bool{}}
}

// next returns the first message that matches.
func (a *userAgent) next(match func(sipMessage) bool) sipMessage {
	a.t.Helper()
	for {
		if i := slices.IndexFunc(a.inbox, match); i >= 0 {
			m := a.inbox[i]
			a.inbox = slices.Delete(a.inbox, i, i+1)
			return m
		}
		m := a.receive()
		if key := m.first + m.headers["Call-ID"] + m.headers["CSeq"]; !a.seen[key] && !strings.HasPrefix(m.status(), "100") {
			a.seen[key], a.inbox = true, append(a.inbox, m)
		}
	}
}

// invited returns the dialog that the next request with that method starts for a number.
func (a *userAgent) invited(method, number string) (*peerDialog, sipMessage) {
	a.t.Helper()
	m := a.next(func(m sipMessage) bool { return strings.HasPrefix(m.first, method+" sip:"+number+"@") })
	return &peerDialog{a: a, id: m.headers["Call-ID"], local: m.headers["To"] + ";tag=pbx", remote: m.headers["From"], node: m.from.String(), uri: "sip:callcontrol@example.com"}, m
}

func (a *userAgent) dialog(node uint32, from, to string) *peerDialog {
	return &peerDialog{a: a, id: rand.Text(), local: "<sip:" + from + "@example.com>;tag=peer", remote: "<sip:" + to + "@example.com>", node: a.o.at[node], uri: "sip:" + to + "@example.com"}
}

type peerDialog struct {
	host                         string // of its Contact; empty: the agent's IP address and port
	a                            *userAgent
	id, local, remote, node, uri string
	seq                          int
	via                          string // of the last request
}

func (d *peerDialog) contact() string {
	return "Contact: <sip:peer@" + cmp.Or(d.host, d.a.conn.LocalAddr().String()) + ">"
}

func (d *peerDialog) send(method, body string, headers ...string) {
	d.a.t.Helper()
	if method != "ACK" && method != "CANCEL" {
		d.seq++
	}
	if method != "CANCEL" {
		d.via = "Via: SIP/2.0/UDP " + d.a.conn.LocalAddr().String() + ";branch=z9hG4bK" + rand.Text()
	}
	d.a.to = d.node
	d.a.phone.send(method+" "+d.uri, append(headers, d.via, "From: "+d.local, "To: "+d.remote, "Call-ID: "+d.id, fmt.Sprintf("CSeq: %d %s", d.seq, method), d.contact()), body)
}

// final returns the final response to the last request, and acknowledges an accepted INVITE.
func (d *peerDialog) final(method, status string, texts ...string) sipMessage {
	d.a.t.Helper()
	m := d.a.next(func(m sipMessage) bool {
		return m.headers["Call-ID"] == d.id && m.headers["CSeq"] == fmt.Sprint(d.seq, " ", method) && strings.HasPrefix(m.first, "SIP/") && m.status()[0] != '1'
	})
	if method == "INVITE" && m.status()[0] == '2' {
		d.remote = m.headers["To"]
		d.send("ACK", "")
	}
	if !strings.HasPrefix(m.status(), status) {
		d.a.t.Fatalf("%s: want %s, got %+v", method, status, m)
	}
	return d.a.contains(m, texts...)
}

func (d *peerDialog) ask(method, body, status string, headers ...string) sipMessage {
	d.a.t.Helper()
	d.send(method, body, headers...)
	return d.final(method, status)
}

// contains requires texts in a message's headers, written as "Name:value", or in its body.
func (a *userAgent) contains(m sipMessage, texts ...string) sipMessage {
	a.t.Helper()
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(m.headers)+m.body, text) {
			a.t.Fatalf("no %q in %+v", text, m)
		}
	}
	return m
}

// expect returns the dialog's next request with that method.
func (d *peerDialog) expect(method string, texts ...string) sipMessage {
	d.a.t.Helper()
	return d.a.contains(d.a.next(func(m sipMessage) bool { return m.headers["Call-ID"] == d.id && strings.HasPrefix(m.first, method+" ") }), texts...)
}

func (d *peerDialog) reply(m sipMessage, status, sdp string, headers ...string) {
	d.a.t.Helper()
	for _, name := range []string{"Via", "From", "Call-ID", "CSeq"} {
		headers = append(headers, name+": "+m.headers[name])
	}
	if sdp != "" {
		headers = append(headers, sdpContent)
	}
	headers = append(headers, "To: "+d.local, d.contact(), "Content-Length: "+strconv.Itoa(len(sdp)))
	if _, err := d.a.conn.WriteTo([]byte("SIP/2.0 "+status+"\r\n"+strings.Join(headers, "\r\n")+"\r\n\r\n"+sdp), m.from); err != nil {
		d.a.t.Fatal(err)
	}
}

// accepts answers the dialog's next request with that method with 200.
func (d *peerDialog) accepts(method, sdp string, texts ...string) {
	d.a.t.Helper()
	d.reply(d.expect(method, texts...), "200 OK", sdp)
}

// cancelled completes the cancellation of an INVITE.
func (d *peerDialog) cancelled(invite sipMessage) {
	d.a.t.Helper()
	d.accepts("CANCEL", "")
	d.reply(invite, "487 Request Terminated", "")
	d.expect("ACK")
}

// audio returns a session description. A phone's port is its number.
func audio(port, direction string) string {
	return "v=0\r\no=- 1 1 IN IP4 192.0.2.1\r\ns=-\r\nc=IN IP4 192.0.2.1\r\nt=0 0\r\nm=audio " + port + " RTP/AVP 0\r\na=" + direction + "\r\n"
}

// callOffice is a cluster with call control, in which alice has line 8001 and bob 8002.
type callOffice struct {
	*office
	pbx *userAgent
}

func newCallOffice(t *testing.T, nodes uint32, settings ...string) *callOffice {
	o := &callOffice{office: newOffice(t, nodes)}
	o.pbx = o.userAgent(1)
	o.trust("127.0.0.1")
	o.line("alice", "8001")
	o.line("bob", "8002")
	o.configure("enabled=true", "allowed_numbers=8XXX +1!", "blocked_numbers=+1900!", "dialog_events=false", "trunks="+o.pbx.conn.LocalAddr().String()+"/udp")
	o.configure(settings...)
	return o
}

func (o *callOffice) line(name, number string) {
	o.must(phones.LineEntry(jid.MustParse(name+"@"+domain), number))
}

func (o *callOffice) configure(settings ...string) {
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		o.must(config.SetEntry("callcontrol."+name, value, 0))
	}
}

func (o *callOffice) await(what string, condition func() bool) {
	o.t.Helper()
	for deadline := time.Now().Add(callPatience); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			o.t.Fatal("timed out: " + what)
		}
	}
}

func cstaBody(service, content string) string {
	return "<" + service + ` xmlns="` + cstaNamespace + `">` + content + "</" + service + ">"
}

func element(name, content string) string { return "<" + name + ">" + content + "</" + name + ">" }

func connection(name, call string) string {
	return element(name, element("callID", call)+element("deviceID", "tel:8001"))
}

func callTo(number string) string {
	return element("callingDevice", "tel:8001") + element("calledDirectoryNumber", number)
}

var callIDElement = regexp.MustCompile(`<callID>(.*?)<`)

func callIDOf(m sipMessage) string { return callIDElement.FindStringSubmatch(m.body)[1] }

type cstaClient struct{ *peerDialog }

// session opens a CSTA session and monitors a line.
func (o *callOffice) session(node uint32, name, line string, headers ...string) cstaClient {
	o.t.Helper()
	c := cstaClient{o.userAgent(node).dialog(node, name, name)}
	c.send("INVITE", cstaBody("RequestSystemStatus", ""), append(headers, cstaType, "Supported: timer")...)
	c.final("INVITE", "200", "<systemStatus>normal<", "Session-Expires:")
	if line != "" {
		c.request("MonitorStart", element("monitorObject", element("deviceObject", "tel:"+line)))
	}
	return c
}

func (c cstaClient) begin(service, content string) {
	c.a.t.Helper()
	c.send("INFO", cstaBody(service, content), cstaType)
}

func (c cstaClient) succeeds(service string, texts ...string) sipMessage {
	c.a.t.Helper()
	return c.final("INFO", "200", append(texts, "<"+service+"Response")...)
}

func (c cstaClient) request(service, content string, texts ...string) sipMessage {
	c.a.t.Helper()
	c.begin(service, content)
	return c.succeeds(service, texts...)
}

func (c cstaClient) refused(service, content, code string) {
	c.a.t.Helper()
	c.begin(service, content)
	c.final("INFO", "200", "<CSTAErrorCode", ">"+code+"<")
}

// event confirms the next event, which must have that name.
func (c cstaClient) event(name string, texts ...string) sipMessage {
	c.a.t.Helper()
	m := c.expect("INFO", append(texts, "<"+name+"Event")...)
	c.reply(m, "200 OK", "")
	return m
}

// connect answers both legs of a call from line 8001 that is being placed, and checks flow III of RFC 3725.
func (o *callOffice) connect(c cstaClient, number string) (desk, far *peerDialog) {
	o.t.Helper()
	c.event("ServiceInitiated")
	desk, invite := o.pbx.invited("INVITE", "8001")
	o.pbx.contains(invite, "From:<sip:"+number+"@", "Content-Length:0")
	desk.reply(invite, "200 OK", audio("8001", "sendrecv"))
	desk.expect("ACK", "c=IN IP4 0.0.0.0")
	c.event("Originated")
	far, invite = o.pbx.invited("INVITE", number)
	o.pbx.contains(invite, "From:<sip:8001@")
	far.reply(invite, "180 Ringing", "")
	c.event("Delivered")
	far.reply(invite, "200 OK", audio(number, "sendrecv"))
	desk.accepts("INVITE", audio("8001", "sendrecv"), "m=audio "+number)
	far.expect("ACK", "m=audio 8001", "a=sendrecv")
	c.event("Established")
	return desk, far
}

func (o *callOffice) call(c cstaClient, number string) (id string, desk, far *peerDialog) {
	o.t.Helper()
	id = callIDOf(c.request("MakeCall", callTo("tel:"+number)))
	desk, far = o.connect(c, number)
	return id, desk, far
}
