package node

import (
	"cmp"
	"crypto/rand"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	nethttp "net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	ber "github.com/go-asn1-ber/asn1-ber"
	"github.com/go-ldap/ldap/v3"
	"github.com/icholy/digest"

	"muster/auth"
	"muster/cmd/internal/callmanager"
	"muster/cmd/internal/modules"
	"muster/cmd/internal/nodetest"
	roles "muster/feature/identity/roles/state"
	"muster/feature/telephony/callcontrol"
	"muster/feature/telephony/cucm"
	"muster/feature/telephony/phones"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/network/sockets"
	"muster/internal/operation"
	"muster/internal/testutil/xmpptest"
	"muster/log"
	"muster/router/presencestore"
)

const labPassword = "correct-horse"

var labUser = jid.MustParse("lea@x.test")

// lab is a node with all listeners on the loopback interface, and the peers that the revocation tests simulate.
type lab struct {
	*phoned
	tls      *tls.Config // of every simulated peer, as client and as server
	web      *nethttp.Transport
	partner  net.Listener
	ldap     *sync.Map // attributes of the user's LDAP entry; nil without a directory
	settings map[string]string

	bindError atomic.Pointer[ldap.Error] // the result of LDAP binds; nil: success
}

func newLab(t *testing.T, account string) *lab {
	ca := nodetest.NewCA(t)
	c := nodetest.Config(t, "n1", nodetest.Domain, ca)
	(&machine{t: t, conf: &c}).seedRelease(log.NewestVersion)
	for _, listeners := range c.Edges {
		for i := range listeners {
			listeners[i].Address = nodetest.Address(t)
		}
	}
	l := &lab{phoned: &phoned{t: t}}
	source, err := ca.IssueSource(time.Now(), "peer.test", "127.0.0.1")
	l.check(err)
	l.tls = &tls.Config{RootCAs: ca.Pool(), ServerName: "x.test", Certificates: []tls.Certificate{*source.Certificate()}}
	l.web, l.partner = nodetest.Transport(l.tls.Clone()), nodetest.Listen(l.t)
	l.web.DisableKeepAlives = true
	l.start(Options{Config: c, Logger: nodetest.Logger(), Edges: modules.Edges()})
	nodetest.AwaitReady(l.t, l)
	l.settings = map[string]string{
		"c2s.unlimited_networks": "127.0.0.0/8", "components.domains": "bot.x.test", "files.address": "https://" + l.HTTPS(),
		"sip.trunks": "127.0.0.2", "sip.trunk_names": "peer.test", "sip.authorities": string(ca.PEM()),
		"federation.policy": "partners", "federation.partners": "peer.test", "federation.authorities": string(ca.PEM()),
		"federation.hosts": "peer.test=" + l.partner.Addr().String(), "ldap.authorities": string(ca.PEM()),
		"ldap.kind": "active-directory", "ldap.base": "dc=test", "ldap.accounts_interval": "1s",
	}
	bob := user.User{Name: "bob@x.test", IM: true, Presence: true, Admin: true}
	bob.SHA256, bob.SHA1 = l.verifiers(labPassword)
	entries := []*log.Entry{user.CreateEntry(bob), user.CreateEntry(user.User{Name: labUser.String(), IM: true, Presence: true, Admin: account != "help-desk"})}
	for name, value := range l.settings {
		entries = append(entries, config.SetEntry(name, value, 0))
	}
	l.commit(entries...)
	switch account {
	case "ldap":
		l.startLDAP()
		return l
	case "cucm":
		l.startCUCM()
	case "help-desk":
		l.commit(roles.SetEntry(labUser.String(), operation.HelpDesk))
	}
	l.setPassword(labPassword)
	return l
}

func (l *lab) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *lab) commit(entries ...*log.Entry) { l.check(l.router.Propose(l.t.Context(), entries...)) }

func (l *lab) user() user.User {
	u, _ := user.Get(l.State(), labUser.String())
	return u
}

func (l *lab) verifiers(password string) (a, b user.Verifier) {
	a, b, err := auth.NewVerifiers(l.State(), password, 4096)
	l.check(err)
	return a, b
}

func (l *lab) setPassword(password string) {
	a, b := l.verifiers(password)
	l.commit(user.PasswordEntry(labUser.String(), a, b))
}

func (l *lab) startCUCM() {
	cm, err := callmanager.Listen("127.0.0.1:0", callmanager.Options{Named: []string{"lea"}, People: 2, Password: "secret"})
	l.check(err)
	l.cm = cm
	l.t.Cleanup(func() { cm.Close() })
	l.do("sync.password", url.Values{"password": {"secret"}})
	l.set("cucm.user", "muster")
	l.set("cucm.certificate", string(cm.Certificate))
	l.set("cucm.servers", cm.Address)
	l.await("CUCM is never read", func() bool { return l.status().State == cucm.StateGood })
}

func (l *lab) changeCUCM(changes ...string) {
	for _, what := range changes {
		l.cm.Change(what, "lea")
	}
	l.wake()
}

// startLDAP serves a directory that accepts every bind and answers every search with its one entry.
func (l *lab) startLDAP() {
	l.ldap = &sync.Map{}
	for name, value := range map[string]string{"sAMAccountName": "lea", "objectGUID": "first", "userAccountControl": "512",
		"accountExpires": "9223372036854775807", "pwdLastSet": "133000000000000000"} {
		l.ldap.Store(name, value)
	}
	l.listenLDAP(func(*ber.Packet) (map[string]ldapEntry, int) {
		e := ldapEntry{}
		for name, value := range l.ldap.Range {
			e[name.(string)] = value.(string)
		}
		return map[string]ldapEntry{"cn=lea,dc=test": e}, 0
	})
}

// ldapEntry has an entry's attributes. Several values are separated by "|".
type ldapEntry map[string]string

// ldapSearch answers a search request with entries by DN and a result code.
type ldapSearch func(request *ber.Packet) (map[string]ldapEntry, int)

func (l *lab) listenLDAP(search ldapSearch) {
	ln := tls.NewListener(nodetest.Listen(l.t), l.tls)
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			go l.serveLDAP(c, search)
		}
	}()
	l.set("ldap.servers", "ldaps://"+ln.Addr().String())
}

func (l *lab) serveLDAP(c net.Conn, search ldapSearch) {
	defer c.Close()
	text := func(s string) *ber.Packet {
		return ber.NewString(ber.ClassUniversal, ber.TypePrimitive, ber.TagOctetString, s, "")
	}
	group := func(class ber.Class, tag ber.Tag, children ...*ber.Packet) *ber.Packet {
		p := ber.Encode(class, ber.TypeConstructed, tag, nil, "")
		for _, child := range children {
			p.AppendChild(child)
		}
		return p
	}
	for p, err := ber.ReadPacket(c); err == nil; p, err = ber.ReadPacket(c) {
		send := func(tag ber.Tag, children ...*ber.Packet) {
			_, _ = c.Write(group(ber.ClassUniversal, ber.TagSequence, p.Children[0], group(ber.ClassApplication, tag, children...)).Bytes())
		}
		done, code, diagnostic := ber.Tag(ldap.ApplicationBindResponse), 0, ""
		if p.Children[1].Tag == ldap.ApplicationSearchRequest {
			var found map[string]ldapEntry
			found, code = search(p.Children[1])
			for dn, e := range found {
				attributes := ber.NewSequence("")
				for name, values := range e {
					set := group(ber.ClassUniversal, ber.TagSet)
					for value := range strings.SplitSeq(values, "|") {
						set.AppendChild(text(value))
					}
					attributes.AppendChild(group(ber.ClassUniversal, ber.TagSequence, text(name), set))
				}
				send(ldap.ApplicationSearchResultEntry, text(dn), attributes)
			}
			done = ldap.ApplicationSearchResultDone
		} else if e := l.bindError.Load(); e != nil {
			code, diagnostic = int(e.ResultCode), e.Err.Error()
		}
		send(done, ber.NewInteger(ber.ClassUniversal, ber.TypePrimitive, ber.TagEnumerated, code, ""), text(""), text(diagnostic))
	}
}

// labConn is a peer's end of a text protocol.
type labConn struct {
	*xmpptest.Stream
	l *lab
}

func (l *lab) conn(c net.Conn) *labConn { return &labConn{xmpptest.New(l.t, c), l} }

// dial connects from the loopback address 127.0.0.host.
func (l *lab) dial(address string, host byte, secure bool) *labConn {
	var c net.Conn
	l.await(address+" is not open", func() bool {
		var err error
		c, err = (&sockets.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, host)}}).DialContext(l.t.Context(), "tcp", address)
		return err == nil
	})
	if secure {
		c = tls.Client(c, l.tls)
	}
	return l.conn(c)
}

func submatch(pattern, text string) string {
	if m := regexp.MustCompile(pattern).FindStringSubmatch(text); m != nil {
		return m[1]
	}
	return ""
}

// staysOpen probes whether the server has closed a stream whose reader ignores stream errors.
func staysOpen(r io.Reader) func() bool {
	var closed atomic.Bool
	go func() {
		_, _ = io.Copy(io.Discard, r)
		closed.Store(true)
	}()
	return func() bool { return !closed.Load() }
}

func sasl2(mechanism, response, more string) string {
	return xmpptest.SASL2(mechanism, response, "d4565fa7-4d72-4749-b3d3-740edbf87770", more)
}

func (l *lab) stream() *labConn { return l.streamOf("lea") }

func (l *lab) streamOf(name string) *labConn {
	c := l.dial(l.o.Config.ClientTLSListen, 1, true)
	c.Exchange(xmpptest.Header("client", "to='x.test' from='"+name+"@x.test'"), "</stream:features>")
	return c
}

func (l *lab) session(resource string) *labConn { return l.sessionOf("lea", resource) }

func (l *lab) sessionOf(name, resource string) *labConn {
	c := l.streamOf(name)
	c.Exchange(sasl2("PLAIN", "\x00"+name+"\x00"+labPassword, ""), "</stream:features>")
	c.Bind(resource)
	return c
}

func (c *labConn) pings() bool {
	got, _ := c.Try("<iq type='get' id='pong' to='x.test'><ping xmlns='urn:xmpp:ping'/></iq>", "pong|<stream:error")
	return got == "pong"
}

func (l *lab) component() *labConn {
	list := l.post("component.list", l.tokenOf("bob@x.test", "components"), "{}")
	c := l.dial(l.o.Config.Addresses("component")["listen"], 1, false)
	id := c.Exchange(xmpptest.Header("component:accept", "to='bot.x.test'"), ` id="(.*?)"`)
	c.Exchange(fmt.Sprintf("<handshake>%x</handshake>", sha1.Sum([]byte(id+submatch(`"secret": ?"(.*?)"`, list)))), "<handshake/>")
	return c
}

var partnerHeader = xmpptest.Header("server", "from='peer.test' to='x.test' id='1'")

func (l *lab) inbound() *labConn {
	c := l.dial(l.o.Config.Addresses("server")["tls_listen"], 1, true)
	c.Exchange(partnerHeader, "</stream:features>")
	c.Exchange("<db:result from='peer.test' to='x.test'>key</db:result>", `['"]valid`)
	return c
}

// acceptAsPartner waits for the node's next s2s connection.
func (l *lab) acceptAsPartner() net.Conn {
	defer time.AfterFunc(nodetest.Timeout, func() { l.partner.Close() }).Stop()
	raw, err := l.partner.Accept()
	l.check(err)
	l.t.Cleanup(func() { raw.Close() })
	return raw
}

func (l *lab) outbound() *labConn {
	l.sessionOf("bob", "desk").Exchange("<message type='chat' to='eve@peer.test'><body>hello</body></message>", "")
	raw := l.acceptAsPartner()
	c := l.conn(raw)
	c.Exchange(partnerHeader+"<stream:features><starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/></stream:features>", "<starttls.*?>")
	c.Exchange("<proceed xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>", "")
	c.Conn = tls.Server(raw, l.tls)
	c.Exchange(partnerHeader+"<stream:features/>", "result>")
	c.Exchange("<db:result from='peer.test' to='x.test' type='valid'/>", "hello")
	return c
}

func (l *lab) https(method, path, body string, headers ...string) *nethttp.Response {
	r, err := nethttp.NewRequestWithContext(l.t.Context(), method, "https://"+l.HTTPS()+path, strings.NewReader(body))
	l.check(err)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	res, err := l.web.RoundTrip(r)
	l.check(err)
	l.t.Cleanup(func() { res.Body.Close() })
	return res
}

func (l *lab) gets(path string, headers ...string) func() bool {
	return func() bool { return l.https("GET", path, "", headers...).StatusCode == nethttp.StatusOK }
}

func (l *lab) follows(path string, headers ...string) func() bool {
	res := l.https("GET", path, "", headers...)
	if res.Header.Get("Content-Type") != "text/event-stream" {
		l.t.Fatal(path, res.Status)
	}
	return staysOpen(res.Body)
}

func (l *lab) cookie() string {
	res := l.https("POST", "/console/login", "name=lea&password="+labPassword, "Content-Type", "application/x-www-form-urlencoded")
	return submatch("(.*?);", res.Header.Get("Set-Cookie"))
}

func (l *lab) token(name string) string { return l.tokenOf(labUser.String(), name) }

func (l *lab) tokenOf(owner, name string) string {
	secret := rand.Text()
	l.commit(roles.TokenEntry(roles.Token{Hash: roles.HashToken(secret), Name: name, Owner: owner, Role: operation.Administrator, Expires: time.Now().Add(time.Hour)}))
	return "Bearer " + secret
}

func (l *lab) post(name, token, input string) string {
	body, err := io.ReadAll(l.https("POST", "/api/operations/"+name, input, "Authorization", token, "Content-Type", "application/json").Body)
	l.check(err)
	return string(body)
}

func (l *lab) childToken(parent string) string {
	var made struct{ Token string }
	l.check(json.Unmarshal([]byte(l.post("token.create", parent, `{"name":"child"}`)), &made))
	return "Bearer " + made.Token
}

// sipPeer is a phone or a trunk with one dialog.
type sipPeer struct {
	*labConn
	user                    jid.JID
	id, transport, password string
	to                      string // the To header, if it is not the user
	seq                     int
	authName                string // for digest authentication; "": the local part
}

func (l *lab) phone() *sipPeer {
	password := l.do("phone.password", &phones.Who{User: labUser.String()}).(*phones.Login).Password
	return &sipPeer{labConn: l.dial(l.o.Config.Addresses("sip")["listen"], 1, false), user: labUser, id: rand.Text(), transport: "TCP", password: password}
}

func (l *lab) trunk() *sipPeer {
	return &sipPeer{labConn: l.dial(l.o.Config.Addresses("sip")["listen"], 2, false), user: jid.MustParse("bob@x.test"), id: rand.Text(), transport: "TCP"}
}

func (l *lab) tlsTrunk() *sipPeer {
	return &sipPeer{labConn: l.dial(l.o.Config.Addresses("sip")["mutual_tls_listen"], 1, true), user: jid.MustParse("bob@x.test"), id: rand.Text(), transport: "TLS"}
}

func (p *sipPeer) contact() string { return "sip:phone@" + p.LocalAddr().String() }

func (p *sipPeer) message(method, headers, body string) string {
	to := p.to
	if to == "" {
		to = "<sip:" + p.user.String() + ">"
	}
	return fmt.Sprintf("%s %s SIP/2.0\r\nVia: SIP/2.0/%s %s;branch=z9hG4bK%s\r\nMax-Forwards: 70\r\nFrom: <sip:%s>;tag=1\r\nTo: %s\r\n"+
		"Call-ID: %s\r\nCSeq: %d %s\r\nContact: <%s>\r\n%sContent-Length: %d\r\n\r\n%s",
		method, submatch("<(.*)>", to), p.transport, p.LocalAddr(), rand.Text(), p.user, to, p.id, p.seq, method, p.contact(), headers, len(body), body)
}

// request answers one digest challenge and returns the final response from its status code on, or "" if the connection ends.
func (p *sipPeer) request(method, headers, body string) string {
	p.seq++
	read, _ := p.Try(p.message(method, headers, body), "^(.*?SIP/2.0 [2-6].*?\r\n)\r\n")
	response := submatch("(?s)SIP/2.0 ([2-6].*)", read)
	p.Unread(submatch("(?s)(NOTIFY sip:.*?)SIP/2.0 [2-6]", read)) // it may precede the response (RFC 6665 section 4.1.2.4)
	if !strings.HasPrefix(response, "401") || p.password == "" || strings.Contains(headers, "Authorization") {
		return response
	}
	challenge, err := digest.ParseChallenge(submatch("WWW-Authenticate: (.*)\r", response))
	p.l.check(err)
	credentials, err := digest.Digest(challenge, digest.Options{Method: method, URI: "sip:" + p.user.String(), Username: cmp.Or(p.authName, p.user.Local), Password: p.password})
	p.l.check(err)
	return p.request(method, headers+"Authorization: "+credentials.String()+"\r\n", body)
}

func (p *sipPeer) must(method, headers, body string) string {
	response := p.request(method, headers, body)
	if !strings.HasPrefix(response, "200") {
		p.l.t.Fatal(method, response)
	}
	return response
}

// online reports whether the phone has a session that receives messages.
func (p *sipPeer) online() bool {
	sum := sha256.Sum256([]byte(p.contact()))
	_, ok := p.l.router.PresenceStore().Row(p.user, fmt.Sprintf("phone-%x", sum[:3]))
	return ok
}

// stored reports whether the cluster holds the peer's subscription or publication.
func (p *sipPeer) stored() bool {
	return slices.ContainsFunc(p.l.router.Soft().Rows(p.user), func(row presencestore.Row) bool { return strings.Contains(string(row.Presence), p.id) })
}

func (p *sipPeer) register() func() bool {
	p.must("REGISTER", "", "")
	return p.online
}

func (p *sipPeer) invite() func() bool {
	p.to = "<sip:bob@x.test>"
	p.to = submatch("\nTo: (.*)\r", p.must("INVITE", "", ""))
	p.Exchange(p.message("ACK", "", ""), "")
	return p.online
}

func (p *sipPeer) controlCalls() func() bool {
	p.l.commit(config.SetEntry("callcontrol.enabled", "true", 0))
	p.l.do("phone.line", &phones.Line{User: p.user.String(), Number: "8001"})
	p.to = "<sip:" + p.user.String() + ">"
	p.to = submatch("\nTo: (.*)\r", p.must("INVITE", "Content-Type: application/csta+xml\r\n",
		"<RequestSystemStatus xmlns='http://www.ecma-international.org/standards/ecma-323/csta/ed3'/>"))
	p.Exchange(p.message("ACK", "", ""), "")
	return func() bool {
		var status callcontrol.Status
		p.l.check(p.l.router.Executor().Call(operation.As(p.l.t.Context(), operation.Caller{Role: operation.Reader}), "callcontrol.status", nil, &status))
		return len(status.Nodes) == 1 && status.Nodes[0].Sessions == 1
	}
}

func (p *sipPeer) subscribe() func() bool {
	p.must("SUBSCRIBE", "Event: presence\r\n", "")
	go func() { // an unanswered NOTIFY would end the subscription
		for reply := ""; ; {
			headers, ok := p.Try(reply, "NOTIFY sip:.*?\r\n(.*?CSeq:.*?\r\n)")
			if !ok {
				return
			}
			reply = "SIP/2.0 200 OK\r\n" + headers + "Content-Length: 0\r\n\r\n"
		}
	}()
	return p.stored
}

func (p *sipPeer) publish() func() bool {
	p.must("PUBLISH", "Event: presence\r\nContent-Type: application/pidf+xml\r\n",
		"<presence xmlns='urn:ietf:params:xml:ns:pidf' entity='sip:"+p.id+"@x.test'><tuple id='t'><status><basic>open</basic></status></tuple></presence>")
	return p.stored
}
