//go:build chaos && linux

package crashtest

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/textproto"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
	"muster/internal/sip/pidf"
)

const (
	workloadUsers   = 7                // one per workload
	workloadStep    = 6 * time.Second  // between two transactions of a workload
	transactionTime = 20 * time.Second // for one transaction
	maxOutage       = 3 * time.Minute  // without a successful transaction
)

var partnerUser = target.User{Local: "remote", Domain: partnerDomain, Password: "secret-remote"}

// workload repeats one transaction, in a new session at each node in turn. Every transaction has a unique ID for its
// resources, JIDs and Call-IDs, so that state which is never released accumulates.
type workload struct {
	name                 string
	transaction          func(v *visit) error
	user                 target.User
	attempted, succeeded atomic.Int64
}

func (s *soak) workloads() []*workload {
	all := []*workload{{name: "login", transaction: resumeAndQuery}, {name: "room", transaction: temporaryRoom}, {name: "upload", transaction: uploadAndDownload},
		{name: "sip", transaction: s.sipTrunk}, {name: "federation", transaction: s.federatedChat}, {name: "churn", transaction: churnUser}, {name: "bulk", transaction: bulkWrites}}
	for i, w := range all {
		w.user = s.users[i].user
	}
	return all
}

func (w *workload) String() string {
	return fmt.Sprintf("%s %d/%d", w.name, w.succeeded.Load(), w.attempted.Load())
}

// run fails the test after maxOutage, or if a quarter of the transactions failed. A restart breaks those in progress.
func (w *workload) run(ctx context.Context, c *testCluster) {
	last := time.Now()
	for i := 0; ctx.Err() == nil; i++ {
		n := c.nodes[i%len(c.nodes)]
		if ready, _, _ := n.ready(); !ready {
			n = c.nodes[0]
		}
		err := inSession(n, w.user, fmt.Sprintf("%s-%06d", w.name, i), w.transaction)
		if w.attempted.Add(1); err == nil {
			w.succeeded.Add(1)
			last = time.Now()
		} else {
			fmt.Printf("%s %s failed at %s: %v\n", time.Now().Format(time.TimeOnly), w.name, n.name, err)
		}
		if time.Since(last) > maxOutage {
			c.t.Errorf("%s has not succeeded for %v", w.name, maxOutage)
			return
		}
		time.Sleep(workloadStep)
	}
	if 4*w.succeeded.Load() <= 3*w.attempted.Load() {
		c.t.Errorf("too few transactions succeeded: %v", w)
	}
}

// visit is a short client session. After an error, send and expect do nothing.
type visit struct {
	conn    *client.Conn
	options client.Options
	node    *node
	user    target.User
	id      string
	err     error
}

// inSession logs in, sends presence, runs fn and logs out. It returns the errors of fn and of the session.
func inSession(n *node, user target.User, id string, fn func(*visit) error) (err error) {
	v := &visit{node: n, user: user, id: id, options: n.options("SCRAM-SHA-256", id, entryTime)}
	v.options.TLS = v.options.TLS.Clone()
	v.options.TLS.ServerName = user.Domain
	if v.conn, err = client.Login(context.Background(), v.options, user); err != nil {
		return err
	}
	defer func() { v.conn.Logout(entryTime) }()
	_ = v.conn.SetDeadline(time.Now().Add(transactionTime))
	v.iq("get", `<query xmlns='jabber:iq:roster'/>`)
	v.send(`<presence/>`)
	v.expect("presence", id)
	err = fn(v)
	return errors.Join(v.err, err)
}

func (v *visit) send(format string, args ...any) {
	if v.err == nil {
		v.err = v.conn.Send(fmt.Appendf(nil, format, args...))
	}
}

// expect waits for a stanza that contains text and is no error.
func (v *visit) expect(name, text string) {
	for found := false; !found && v.err == nil; {
		frame, err := v.conn.Await(func([]byte) bool { return true }) // Await itself skips only a few frames
		if v.conn.Reply(frame, client.Caps{}) {                       // the answer to a ping confirms the messages before it
			continue
		}
		found = err == nil && wire.Named(frame, name) && bytes.Contains(frame, []byte(text))
		if err != nil || found && string(wire.Attr(frame, "type")) == "error" {
			v.err = fmt.Errorf("%s waiting for <%s> with %.40q: %v %.400s", v.user.JID(), name, text, err, frame)
		}
	}
}

func (v *visit) iq(kind, payload string) {
	id := rand.Text()
	v.send(`<iq type='%s' id='%s'>%s</iq>`, kind, id, payload)
	v.expect("iq", id)
}

func (v *visit) chat(to *visit, body string) {
	v.send(`<message type='chat' to='%s'><body>%s</body></message>`, to.conn.JID, body)
	to.expect("message", body)
}

// randomText returns text that the stores cannot compress.
func randomText(size int) string {
	b := make([]byte, size*3/4)
	rand.Read(b)
	return base64.RawStdEncoding.EncodeToString(b)
}

// resumeAndQuery breaks the connection, resumes the session at the first node and queries the message archive.
func resumeAndQuery(v *visit) error {
	id, err := v.conn.Enable()
	if err != nil {
		return err
	}
	v.conn.Close()
	v.options.Address = v.node.cluster.nodes[0].Addresses.ClientTLS
	conn, managed, err := client.ManagedLogin(context.Background(), v.options, v.user, id, 0)
	if err != nil {
		return err
	}
	v.conn = conn
	if !managed.Resumed {
		return fmt.Errorf("the session is gone: %s", managed.Answer)
	}
	_ = conn.SetDeadline(time.Now().Add(transactionTime))
	v.iq("set", `<query xmlns='urn:xmpp:mam:2'/>`)
	return nil
}

// temporaryRoom creates a MUC room and talks in it. The logout destroys it.
func temporaryRoom(v *visit) error {
	room := v.id + "@conference." + domain
	v.send(`<presence to='%s/owner'><x xmlns='http://jabber.org/protocol/muc'/></presence>`, room)
	v.expect("presence", room)
	v.send(`<iq type='set' id='unlock' to='%s'><query xmlns='http://jabber.org/protocol/muc#owner'><x xmlns='jabber:x:data' type='submit'/></query></iq>`, room)
	v.expect("iq", "unlock")
	v.send(`<message type='groupchat' id='hello' to='%s'><body>hello</body></message>`, room)
	v.expect("message", "hello")
	return nil
}

func uploadAndDownload(v *visit) error {
	c := v.node.cluster
	u := &uploads{web: &http.Client{Transport: c.web.Transport, Timeout: transactionTime}}
	if err := u.one(v.conn, v.node); err != nil {
		return err
	}
	response, err := u.web.Get(urlAt(c.nodes[0], u.accepted[0].url))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err := io.ReadAll(response.Body); err != nil || !bytes.Equal(body, u.accepted[0].content) {
		return fmt.Errorf("download: %s, %d bytes, %v", response.Status, len(body), err)
	}
	return nil
}

// federatedChat exchanges directed presence and messages with the partner's user.
func (s *soak) federatedChat(v *visit) error {
	return inSession(s.partner, partnerUser, v.id, func(remote *visit) error {
		v.chat(remote, "outbound "+v.id)
		remote.chat(v, "inbound "+v.id)
		remote.send(`<presence to='%s'/>`, v.conn.JID)
		v.expect("presence", remote.conn.JID)
		return nil
	})
}

// churnUser creates a user, who subscribes to a contact, stores a vCard and chats, and deletes that user.
func churnUser(v *visit) error {
	one, user := v.node.cluster.nodes[0], target.User{Local: v.id, Domain: domain, Password: "secret-churn"}
	if err := v.node.createUsers(user); err != nil {
		return err
	}
	err := inSession(v.node, user, v.id, func(guest *visit) error {
		guest.send(`<presence type='subscribe' to='%s'/>`, v.user.JID())
		v.expect("presence", user.JID())
		v.send(`<presence type='subscribed' to='%s'/>`, user.JID())
		guest.expect("presence", v.conn.JID)
		guest.iq("set", `<vCard xmlns='vcard-temp'><FN>`+v.id+`</FN></vCard>`)
		guest.chat(v, "from "+v.id)
		v.iq("set", `<query xmlns='jabber:iq:roster'><item subscription='remove' jid='`+user.JID()+`'/></query>`)
		return nil
	})
	return errors.Join(err, one.call(commandTime, http.MethodDelete, "/users/"+user.JID(), nil, nil))
}

// bulkWrites adds about 350 MB an hour to the message log and 100 MB to the control log, so that both are compacted
// repeatedly.
func bulkWrites(v *visit) error {
	for range 6 {
		v.chat(v, randomText(100_000))
		v.iq("set", `<query xmlns='jabber:iq:private'><bulk xmlns='urn:example:soak'>`+randomText(30_000)+`</bulk></query>`)
	}
	return nil
}

// sipTrunk publishes the user's line state, fetches it with SUBSCRIBE, removes it, and sends the user a MESSAGE.
func (s *soak) sipTrunk(v *visit) error {
	conn, err := net.DialTimeout("tcp", s.sip[v.node], entryTime)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(transactionTime))
	trunk := &sipPeer{conn: conn, in: textproto.NewReader(bufio.NewReader(conn)), from: v.user.JID(), to: v.user.JID()}
	busy := []string{"on-the-phone"}
	line := pidf.Document{Entity: "sip:" + v.user.JID(), Activities: busy, Tuples: []pidf.Tuple{{ID: "line", Open: true, Activities: busy}}}
	published := trunk.request("PUBLISH", string(line.Write(true)), "Event: presence", "Expires: 60", "Content-Type: "+pidf.ContentType)
	trunk.request("SUBSCRIBE", "", "Event: presence", "Expires: 0", "Accept: "+pidf.ContentType)
	for trunk.err == nil && !trunk.notified {
		trunk.read()
	}
	trunk.request("PUBLISH", "", "Event: presence", "Expires: 0", "SIP-If-Match: "+published.Get("SIP-ETag"))
	trunk.from = s.users[0].user.JID()
	if trunk.request("MESSAGE", "page "+v.id, "Content-Type: text/plain"); trunk.err == nil {
		v.expect("message", "page "+v.id)
	}
	return trunk.err
}

// sipPeer is a SIP trunk on one TCP connection. After an error, request does nothing.
type sipPeer struct {
	conn     net.Conn
	in       *textproto.Reader
	from, to string
	notified bool // a NOTIFY had a presence document
	err      error
}

// request sends an out-of-dialog request and returns the headers of its 2xx response.
func (p *sipPeer) request(method, body string, headers ...string) textproto.MIMEHeader {
	if p.err == nil {
		_, p.err = fmt.Fprintf(p.conn, "%[1]s sip:%[2]s SIP/2.0\r\nVia: SIP/2.0/TCP %[4]s;branch=z9hG4bK%[5]s\r\nMax-Forwards: 70\r\n"+
			"From: <sip:%[3]s>;tag=%[5]s\r\nTo: <sip:%[2]s>\r\nCall-ID: %[5]s\r\nCSeq: 1 %[1]s\r\nContact: <sip:%[4]s;transport=tcp>\r\n%[6]s\r\nContent-Length: %[7]d\r\n\r\n%[8]s",
			method, p.to, p.from, p.conn.LocalAddr(), rand.Text(), strings.Join(headers, "\r\n"), len(body), body)
	}
	for p.err == nil {
		line, header := p.read()
		switch status, response := strings.CutPrefix(line, "SIP/2.0 "); {
		case !response || strings.HasPrefix(status, "1"):
		case strings.HasPrefix(status, "2"):
			return header
		default:
			p.err = fmt.Errorf("%s: %s", method, status)
		}
	}
	return nil
}

// read reads one message, and answers it if it is a NOTIFY.
func (p *sipPeer) read() (line string, h textproto.MIMEHeader) {
	if line, p.err = p.in.ReadLine(); p.err != nil {
		return "", nil
	}
	if h, p.err = p.in.ReadMIMEHeader(); p.err != nil {
		return "", nil
	}
	size, _ := strconv.Atoi(h.Get("Content-Length"))
	body := make([]byte, size)
	if _, p.err = io.ReadFull(p.in.R, body); p.err == nil && strings.HasPrefix(line, "NOTIFY ") {
		p.notified = bytes.Contains(body, []byte("<presence"))
		_, p.err = fmt.Fprintf(p.conn, "SIP/2.0 200 OK\r\nVia: %s\r\nFrom: %s\r\nTo: %s\r\nCall-ID: %s\r\nCSeq: %s\r\nContent-Length: 0\r\n\r\n",
			h.Get("Via"), h.Get("From"), h.Get("To"), h.Get("Call-ID"), h.Get("CSeq"))
	}
	return line, h
}
