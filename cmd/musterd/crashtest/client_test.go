//go:build crash && linux

package crashtest

import (
	"bytes"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/target"
	"muster/cmd/musterbench/wire"
)

// Times of a client.
const (
	loginTime = 10 * time.Second
	replyTime = 20 * time.Second // longer than the server's own limit for a change
	retryTime = 200 * time.Millisecond
)

// event is one presence that a client was sent.
type event struct {
	at        time.Time
	from      string // full JID
	available bool
	status    string
}

// person is a user with one client without stream management, which logs in again at the same node.
type person struct {
	client.Session
	user     target.User
	node     *node  // where it logs in
	resource string // of its session
	home     string // name of the home node

	waits  map[string]chan []byte
	events []event
	view   map[string]event // last presence by full JID
	status string
	ids    atomic.Int64
}

func newPerson(local, password string, n *node) *person {
	p := &person{user: target.User{Local: local, Domain: domain, Password: target.Secret(password)}, node: n, resource: "desk",
		waits: map[string]chan []byte{}, view: map[string]event{}}
	p.SessionOptions = client.SessionOptions{Owner: p, JID: p.user.JID(), Unmanaged: true, SetupTimeout: replyTime, WriteTimeout: replyTime}
	return p
}

// full is the address of the session.
func (p *person) full() string { return p.user.JID() + "/" + p.resource }

// login logs in once at n, by direct TLS.
func login(n *node, user target.User, resource string) (*client.Conn, error) {
	return loginWith(n, user, resource, "SCRAM-SHA-1")
}

func loginWith(n *node, user target.User, resource, mechanism string) (*client.Conn, error) {
	return client.Login(context.Background(), n.options(mechanism, resource, loginTime), user)
}

// Login implements client.Owner.
func (p *person) Login(context.Context, string, uint32) (*client.Conn, client.Managed, error) {
	conn, err := login(p.node, p.user, p.resource)
	return conn, client.Managed{}, err
}

// Server implements client.Owner.
func (p *person) Server() string { return p.node.name }

// firstRequest is the ID of the roster request that precedes initial presence.
const firstRequest = "first"

// NewSession implements client.Owner.
func (p *person) NewSession() [][]byte {
	clear(p.view)
	return [][]byte{client.IQ("get", firstRequest, "", client.RosterQuery)}
}

// Connected implements client.Owner.
func (*person) Connected(bool) {}

// Disconnected implements client.Owner.
func (p *person) Disconnected(bool, error) time.Duration {
	for id, w := range p.waits {
		close(w)
		delete(p.waits, id)
	}
	return retryTime
}

// sendPresence needs the lock.
func (p *person) sendPresence() {
	stanza := `<presence/>`
	if p.status != "" {
		stanza = `<presence><status>` + p.status + `</status></presence>`
	}
	_ = p.Write([]byte(stanza)) // the next session sends it again
}

func (p *person) send(stanza string) error {
	p.Lock()
	defer p.Unlock()
	return p.Write([]byte(stanza))
}

// say changes the status text of the client's presence.
func (p *person) say(status string) {
	p.Lock()
	defer p.Unlock()
	if p.status = status; p.Online() {
		p.sendPresence()
	}
}

// iq sends a request and returns the answer; an error if none came.
func (p *person) iq(kind, payload string) ([]byte, error) {
	id := fmt.Sprintf("q%d", p.ids.Add(1))
	wait := make(chan []byte, 1)
	p.Lock()
	p.waits[id] = wait
	p.Unlock()
	if err := p.send(fmt.Sprintf(`<iq type='%s' id='%s'>%s</iq>`, kind, id, payload)); err != nil {
		return nil, err
	}
	select {
	case frame, ok := <-wait:
		if !ok {
			return nil, client.ErrOffline
		}
		return frame, nil
	case <-time.After(replyTime):
		return nil, fmt.Errorf("%s: no answer within %v", p.full(), replyTime)
	}
}

// Receive implements client.Owner.
func (p *person) Receive(frame []byte) {
	switch kind, id := string(wire.Attr(frame, "type")), string(wire.Attr(frame, "id")); {
	case wire.Named(frame, "presence"):
		p.notice(frame, kind)
	case !wire.Named(frame, "iq"):
	case kind == "set" || kind == "get":
		_ = p.Write(client.IQ("result", id, "", ""))
	case id == firstRequest && kind == "error":
		p.Disconnect()
	case id == firstRequest:
		p.SetOnline()
		p.sendPresence()
	default:
		if w := p.waits[id]; w != nil {
			delete(p.waits, id)
			w <- bytes.Clone(frame)
		}
	}
}

func (p *person) notice(frame []byte, kind string) {
	if kind != "" && kind != "unavailable" {
		return
	}
	e := event{at: time.Now(), from: string(wire.Attr(frame, "from")), available: kind == "", status: string(wire.Text(frame, "status"))}
	p.events = append(p.events, e)
	p.view[e.from] = e
}

// online reports whether the session has sent its presence.
func (p *person) online() bool {
	p.Lock()
	defer p.Unlock()
	return p.Online()
}

// sees returns the last presence of a full JID.
func (p *person) sees(full string) (event, bool) {
	p.Lock()
	defer p.Unlock()
	e, ok := p.view[full]
	return e, ok && e.available
}

// unavailableSince counts the unavailable presences of a full JID after a moment.
func (p *person) unavailableSince(full string, at time.Time) int {
	p.Lock()
	defer p.Unlock()
	n := 0
	for _, e := range p.events {
		if e.from == full && !e.available && e.at.After(at) {
			n++
		}
	}
	return n
}

// lossesSince counts the connections lost after a moment.
func (p *person) lossesSince(at time.Time) int {
	p.Lock()
	defer p.Unlock()
	n := 0
	for _, o := range p.Outages() {
		if o.Lost.After(at) {
			n++
		}
	}
	return n
}

var (
	itemPattern = regexp.MustCompile(`<item [^>]*>`)
	jidPattern  = regexp.MustCompile(` jid=['"]([^'"]*)`)
	namePattern = regexp.MustCompile(` name=['"]([^'"]*)`)
)

// contacts reads the names of a roster answer, by address.
func contacts(answer []byte) map[string]string {
	out := map[string]string{}
	for _, item := range itemPattern.FindAll(answer, -1) {
		if j := jidPattern.FindSubmatch(item); j != nil {
			name := ""
			if n := namePattern.FindSubmatch(item); n != nil {
				name = string(n[1])
			}
			out[string(j[1])] = name
		}
	}
	return out
}

// fetchItems logs in at n beside the person's own session and returns its whole roster, to compare.
func (p *person) fetchItems(n *node) (string, error) {
	answer, err := p.rosterAnswer(n)
	if err != nil {
		return "", err
	}
	var items []string
	for _, item := range itemPattern.FindAll(answer, -1) {
		items = append(items, string(item))
	}
	slices.Sort(items)
	return strings.Join(items, "\n"), nil
}

// fetchRoster logs in at n beside the person's own session and returns the names of its contacts.
func (p *person) fetchRoster(n *node) (map[string]string, error) {
	answer, err := p.rosterAnswer(n)
	if err != nil {
		return nil, err
	}
	return contacts(answer), nil
}

func (p *person) rosterAnswer(n *node) ([]byte, error) {
	conn, err := login(n, p.user, "check-"+n.name)
	if err != nil {
		return nil, err
	}
	defer conn.Logout(2 * time.Second)
	return conn.Ask(replyTime, "get", "", client.RosterQuery, nil)
}

// String names the session in messages.
func (p *person) String() string { return strings.TrimSuffix(p.full(), "/desk") + " at " + p.node.name }
