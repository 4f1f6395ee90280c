package scenarios_test

import (
	"bytes"
	"compress/zlib"
	"crypto/md5"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"muster/feature/identity/phones/state"
	"muster/feature/presence/composed"
	"muster/feature/telephony/phones"
	"muster/fsm/config"
	"muster/internal/admin/composedapi"
	"muster/internal/jid"
	"muster/internal/security/certs"
)

// poll waits until a condition holds.
func (o *office) poll(what string, holds func() bool) {
	o.t.Helper()
	for deadline := time.Now().Add(30 * time.Second); !holds(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			o.t.Fatalf("timed out: %s", what)
		}
	}
}

// becomes waits until alice's composed presence has a state and a number of sources.
func (o *office) becomes(want composed.State, inputs int) {
	o.t.Helper()
	o.poll(fmt.Sprintf("%s from %d sources", want, inputs), func() bool {
		got := o.do("presence.explain", []string{"user=alice@example.com"}).(*composedapi.Explained)
		return got.State == want && len(got.Inputs) == inputs
	})
}

// expect sends a request and checks the start of the response's status.
func (p *phone) expect(status, request, body string, headers ...string) sipMessage {
	p.o.t.Helper()
	m := p.ask(request, headers, body)
	if !strings.HasPrefix(m.status(), status) {
		p.o.t.Fatalf("%s with %q: %s, want %s", request, headers, m.status(), status)
	}
	return m
}

func (p *phone) contact() string { return "Contact: <sip:phone@" + p.conn.LocalAddr().String() + ">" }

// next returns the next request with a method, skipping all else.
func (p *phone) next(method string) sipMessage {
	p.o.t.Helper()
	for {
		if m := p.receive(); strings.HasPrefix(m.first, method+" ") {
			return m
		}
	}
}

func TestSIPHostNames(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	p := o.phone(1)
	check := func(want map[string]string) {
		t.Helper()
		for host, status := range want {
			p.expect(status, "PUBLISH sip:alice@"+host, offHook, event()...)
			p.expect(status, "MESSAGE sip:bob@"+host, "Hello", "Content-Type: text/plain")
		}
	}
	check(map[string]string{"presence.example.com": "200", "Example.COM.": "200", "[::1]:5060": "200", host(1): "200", "imp.example.net": "404", "notexample.com": "404"})
	o.must(config.SetEntry("sip.host_names", "IMP.example.net", 0))
	check(map[string]string{"imp.example.net": "200", host(1): "200", "presence.example.com": "404"})
	p.expect("200", "OPTIONS sip:imp.example.net", "", "CSeq: 77 \t OPTIONS")
	o.must(config.SetEntry("sip.host_names", "", 0))
	o.trust("")
	if m := p.login("MESSAGE sip:bob@branch.example.com", o.phonePassword(), []string{"Content-Type: text/plain"}, "Hello"); !strings.HasPrefix(m.status(), "404") {
		t.Errorf("a phone's message to a subdomain: %s", m.status())
	}
}

// TestSIPEscapedNames is XEP-0106 in digest user names, URIs and documents. Every challenge has its own nonce, so a
// fixed cnonce is no replay.
func TestSIPEscapedNames(t *testing.T) {
	o := newOffice(t, 1)
	for local, c := range map[string]struct {
		uri, entity string
		logins      []string
	}{
		`o\27brien`:     {"o'brien", "o&#39;brien", []string{"o'brien", "O'Brien@example.com", "o%27brien", `o\27brien`}},
		`j\40a\26b\20c`: {"j%40a&b%20c", "j%40a&amp;b%20c", []string{"j@a&b c", "j@a&b c@example.com"}},
	} {
		o.addUser(local, false)
		shown := o.do("phone.rotate", []string{"user=" + local + "@example.com"}).(*phones.Login)
		if shown.User != c.logins[0] {
			t.Errorf("the user name for the phone is %s, want %s", shown.User, c.logins[0])
		}
		uri := "sip:" + c.uri + "@example.com"
		for _, name := range c.logins {
			p := o.phone(1)
			headers := []string{"From: <" + uri + ">;tag=1", "To: <" + uri + ">", p.contact(), "Event: presence"}
			nonce := regexp.MustCompile(`nonce="(.*?)"`).FindStringSubmatch(p.expect("401", "SUBSCRIBE "+uri, "", headers...).headers["WWW-Authenticate"])[1]
			hash := func(parts ...string) string { return fmt.Sprintf("%x", md5.Sum([]byte(strings.Join(parts, ":")))) }
			p.expect("200", "SUBSCRIBE "+uri, "", append(headers, fmt.Sprintf(`Authorization: Digest username="%s", realm="example.com", nonce="%s", uri="%s", qop=auth, nc=00000001, cnonce="c", response="%s"`,
				name, nonce, uri, hash(hash(name, domain, shown.Password), nonce, "00000001", "c", "auth", hash("SUBSCRIBE", uri))))...)
			if m := p.notified(); !strings.Contains(m.body, `entity="sip:`+c.entity+`@example.com"`) || !strings.HasPrefix(m.headers["Contact"], "<sip:"+c.uri+"@") {
				t.Errorf("%+v", m)
			}
		}
	}
	p := o.registeredPhone(1)
	for _, name := range []string{"o'brien", "o%5C27brien"} {
		o.phone(1).expect("200", "MESSAGE sip:alice@example.com", "Hello", "From: <sip:"+name+"@example.com>;tag=1", "Content-Type: text/plain")
		if m := p.taken("200 OK"); !strings.HasPrefix(m.headers["From"], "<sip:o'brien@example.com>") {
			t.Errorf("%+v", m)
		}
	}
}

// TestSIPLinesAndCalls: publications of different lines and calls coexist, and a restarted publisher replaces its own.
func TestSIPLinesAndCalls(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	o.must(state.LineEntry(jid.MustParse("alice@example.com"), "+8001"))
	p, lamp := o.phone(1), o.phone(1)
	const publish = "PUBLISH sip:alice@example.com"
	idle := strings.Replace(offHook, "e:on-the-phone", "e:unknown", 1)
	p.expect("200", publish, offHook, event()...)
	p.expect("200", publish, strings.Replace(idle, "<contact>sip:8001", "<contact>sip:8002", 1), event()...)
	o.becomes(composed.OnThePhone, 2)
	p.expect("200", publish, strings.Replace(idle, `id="8001"`, `id="restarted"`, 1), event()...)
	o.becomes(composed.Available, 2)

	const number = "sip:%2B8001@example.com"
	lamp.expect("200", "SUBSCRIBE "+number+";user=phone", "", "To: <"+number+">", "Event: dialog", lamp.contact())
	if m := lamp.notified(); !strings.Contains(m.body, `entity="`+number+`"`) {
		t.Fatalf("%+v", m)
	}
	calls := func(id, state string) {
		t.Helper()
		if id != "" {
			state = `<dialog id="` + id + `"><state>` + state + `</state></dialog>`
		}
		p.expect("200", publish, `<dialog-info xmlns="urn:ietf:params:xml:ns:dialog-info" version="0" state="full" entity="sip:8001@192.0.2.7">`+state+`</dialog-info>`,
			"Event: dialog", "Content-Type: application/dialog-info+xml")
	}
	calls("long", "confirmed")
	if m := lamp.notified(); !strings.Contains(m.body, "confirmed") || !strings.Contains(m.body, `entity="`+number+`"`) {
		t.Fatalf("%+v", m)
	}
	for i := range 40 { // more ended calls than a user may have publications
		calls(fmt.Sprint(i), "terminated")
	}
	o.becomes(composed.OnThePhone, 32)
	calls("", "")
	o.becomes(composed.Available, 3)
}

// TestSIPBindingsAcrossNodes: any node lists, moves and removes a binding, and a registered phone ranks below an idle client.
func TestSIPBindingsAcrossNodes(t *testing.T) {
	o := newOffice(t, 2)
	o.trust("127.0.0.1")
	o.befriend("alice", "bob")
	desk, bob, p := o.login("alice/desk"), o.login("bob/pad"), o.phone(1)
	bob.send("<presence/>")
	desk.send("<presence><show>away</show><idle xmlns='urn:xmpp:idle:1' since='2020-01-01T08:00:00Z'/></presence>")
	const register = "REGISTER sip:example.com"
	for _, remove := range []string{p.contact(), "Contact: *"} {
		p.to = o.at[1]
		p.expect("200", register, "", p.contact()+`;+sip.instance="<urn:uuid:1>"`)
		o.becomes(composed.Away, 2)
		bob.eventually("<status>Away</status>")
		p.to = o.at[2]
		o.poll("the other node lists the binding", func() bool { return p.expect("200", register, "").headers["Contact"] != "" })
		if m := p.expect("200", register, "", remove, "Expires: 0", "CSeq: 0 REGISTER"); m.headers["Contact"] == "" {
			t.Error("a delayed request removed the binding")
		}
		if m := p.expect("200", register, "", remove, "Expires: 0"); m.headers["Contact"] != "" {
			t.Errorf("%+v", m)
		}
		o.becomes(composed.Away, 1)
		o.poll("the Status resource ends", func() bool {
			_, shown := o.nodes[1].router.PresenceStore().Row(jid.MustParse("alice@example.com"), composed.Resource)
			return !shown
		})
	}
}

// TestSIPPath is RFC 3327, and outbound TLS with the configured CAs and a client certificate.
func TestSIPPath(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	bob, p, proxy := o.login("bob/pad"), o.phone(1), o.phone(1)
	const register, contact = "REGISTER sip:example.com", "sip:alice@127.0.0.1:1"
	p.expect("400", register, "", "Contact: <"+contact+">", "Path: <")
	path := "<sip:" + proxy.conn.LocalAddr().String() + ";lr>;x=1, <sip:inner.invalid;lr>"
	if m := p.expect("200", register, "", "Contact: <"+contact+">", "Require: path", "Path: "+path); m.headers["Path"] != path {
		t.Errorf("%+v", m)
	}
	bob.chat("alice@example.com", "1", "one")
	if m := proxy.taken("200 OK"); m.headers["Route"] != path || !strings.HasPrefix(m.first, "MESSAGE "+contact+" ") {
		t.Errorf("%+v", m)
	}

	other, err := certs.NewCA("other", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	o.must(config.SetEntry("sip.authorities", string(other.PEM()), 0))
	edge := o.trunk("edge.example.net")
	p.expect("200", register, "", "Contact: <"+contact+">", "Path: <sip:"+edge.ln.Addr().String()+";transport=tls;lr>")
	bob.chat("alice@example.com", "2", "two")
	if m := edge.called().read(); m.first != "" {
		t.Fatalf("a proxy with an untrusted certificate received %+v", m)
	}
	o.must(config.SetEntry("sip.authorities", string(o.ca.PEM()), 0))
	for {
		c := edge.called()
		if m := c.read(); m.first != "" {
			if m.body != "two" || c.ConnectionState().PeerCertificates[0].VerifyHostname(domain) != nil {
				t.Errorf("%+v", m)
			}
			c.answer(m, "200 OK")
			return
		}
	}
}

// TestSIPNATRebinding: a refresh from a new address replaces the NOTIFY that is pending for the old one.
func TestSIPNATRebinding(t *testing.T) {
	o := newOffice(t, 1)
	password, old, moved := o.phonePassword(), o.phone(1), o.phone(1)
	headers := []string{"Event: presence", "Call-ID: nat", "Contact: <sip:alice@10.0.0.1>"}
	first := old.login("SUBSCRIBE sip:alice@example.com", password, headers, "")
	old.next("NOTIFY")
	moved.n = old.n
	if m := moved.login("SUBSCRIBE sip:alice@example.com", password, append(headers, "To: "+first.headers["To"]), ""); m.status() != "200 OK" {
		t.Fatalf("%+v", m)
	}
	moved.notified() // fails before the old transaction's 32 seconds are over
	o.do("presence.override", []string{"user=alice@example.com", "state=busy"})
	if m := moved.notified(); !strings.Contains(m.body, "<rpid:busy/>") {
		t.Errorf("%+v", m)
	}
}

// TestSIPLargeList: a compressed list of the maximum size is served over UDP and can be refreshed at the domain's URI.
func TestSIPLargeList(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	const size = 250
	var body bytes.Buffer
	w := zlib.NewWriter(&body)
	fmt.Fprint(w, `<resource-lists xmlns="urn:ietf:params:xml:ns:resource-lists"><list>`)
	for i := range size {
		name := fmt.Sprint(strings.Repeat("x", 70), i)
		o.addUser(name, false)
		fmt.Fprintf(w, `<entry uri="sip:%s@example.com"/>`, name)
	}
	fmt.Fprint(w, `</list></resource-lists>`)
	_ = w.Close()
	p := o.phone(1)
	headers := []string{"Event: presence", "Supported: eventlist", p.contact()}
	first := p.expect("200", "SUBSCRIBE sip:example.com", body.String(), append(headers, "To: <sip:example.com>", "Content-Type: application/resource-lists+xml", "Content-Encoding: deflate")...)
	m := p.notified()
	if n := strings.Count(m.body, "<resource "); n != size || !strings.Contains(m.body, `fullState="true"`) || strings.Contains(m.headers["Content-Type"], `boundary="`) {
		t.Fatalf("%d entries, %v", n, m.headers)
	}
	for entities := map[string]bool{}; ; m = p.notified() {
		if strings.Count(m.body, `state="active"`) != strings.Count(m.body, " cid=") {
			t.Fatalf("an active instance has no document: %s", m.body)
		}
		for _, e := range regexp.MustCompile(`entity="[^"]*"`).FindAllString(m.body, -1) {
			entities[e] = true
		}
		if len(entities) == size {
			break
		}
	}
	p.expect("200", "SUBSCRIBE sip:example.com", "", append(headers, "To: "+first.headers["To"])...)
}

// TestSIPListForLinphone: a list reports members who have only an XMPP client, in the form that Linphone reads.
func TestSIPListForLinphone(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("127.0.0.1")
	p := o.phone(1)
	p.expect("200", "SUBSCRIBE sip:rls@example.com", `<resource-lists xmlns="urn:ietf:params:xml:ns:resource-lists"><list><entry uri="sip:bob@example.com"/></list></resource-lists>`,
		"Event: presence", "Supported: eventlist", p.contact(), "Content-Type: application/resource-lists+xml", "User-Agent: Linphonec/5.1.65")
	p.notified()
	o.login("bob/pad").send("<presence><show>dnd</show></presence>")
	m := p.notified()
	cid := regexp.MustCompile(`cid="(.*?)"`).FindStringSubmatch(m.body)
	if m.headers["Event"] != "Presence" || cid == nil || !strings.Contains(m.body, "Content-Id: "+cid[1]+"\r\n") || !strings.Contains(m.body, "<rpid:busy/>") {
		t.Errorf("%+v", m)
	}
}
