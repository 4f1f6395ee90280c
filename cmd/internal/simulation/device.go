package simulation

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"muster/internal/fault"
)

const smNamespace = " xmlns='urn:xmpp:sm:3'"

// The kinds of devices that differ from a phone or a desk, which have stream management (XEP-0198) and a fixed resource.
const (
	webClient   = "web"     // the server generates its resource
	basicClient = "basic"   // it has no stream management
	auditor     = "auditor" // both, and its negative priority keeps messages from it
)

// device is an XMPP client that is configured for one JID of an account.
type device struct {
	w       *world
	account *account // nil for a health probe
	credentials
	kind string

	stream     *stream     // nil while disconnected
	session    *session    // nil while logged out
	unfinished *unfinished // not nil: it has lost its session, and logs in again
	connecting bool
	asleep     bool // it reconnects only when it is next used
	roster     rosterCache
	archive    archiveCache
}

// session is the state that a resumption keeps.
type session struct {
	device   *device
	id, jid  string
	cluster  *cluster
	first    int // the oldest version in force at its login
	hosts    []*host
	handled  int // stanzas from the server
	acked    int // stanzas that the server has handled
	unacked  []outgoing
	heard    time.Time           // when the server last acknowledged, or owed nothing
	replies  map[string]*element // by stanza ID
	results  map[string][]*element
	status   string
	presence map[string]string // status by full JID
	rooms    map[string]*occupancy
	requests map[string]*roomRequest
	received map[*token]*delivery
	outdated map[string]time.Time // since when each status in presence has been outdated
	asked    []*request

	resetByRoom bool

	withdrawn   map[string]withdrawal // by full JID
	calm        time.Time             // see noteCalm
	calmVersion int

	arrivals
	departure
	visibility
}

type outgoing struct {
	xml   string
	token *token // may be nil
}

func (w *world) newDevice(a *account, c credentials, kind string) *device {
	return &device{w: w, account: a, credentials: c, kind: kind}
}

func (d *device) managed() bool { return d.kind != basicClient && d.kind != auditor }

func (d *device) generatesResource() bool { return d.kind == webClient || d.kind == auditor }

func (d *device) label() string { return userJID(d.name) + "/" + d.kind }

func (d *device) String() string { return fmt.Sprintf("%s of %v", d.label(), d.account) }

// device returns the device of the enabled account that has a name now, or nil.
func (w *world) device(name, kind string) *device {
	a := w.holder(name)
	if a == nil || !w.facts().enabled(a) {
		return nil
	}
	c := credentials{name, w.facts()[a.fact(passwordFact)]}
	for _, d := range w.devices {
		if d.account == a && d.credentials == c && d.kind == kind {
			return d
		}
	}
	d := w.newDevice(a, c, kind)
	w.devices = append(w.devices, d)
	return d
}

// online is device for a connected one. It makes one attempt to resume or log in.
func (w *world) online(name, kind string) *device {
	d := w.device(name, kind)
	if d == nil {
		return nil
	}
	d.asleep = false
	await(time.Second, func() bool { return !d.connecting })
	if d.session != nil {
		d.reconnect()
	}
	if d.session == nil {
		d.reconnect()
	}
	if d.stream == nil {
		return nil
	}
	return d
}

// reconnect resumes the session, or logs in if there is none, at any ready node.
func (d *device) reconnect() {
	if d.stream != nil || d.connecting {
		return
	}
	if m := d.w.balance(d.w.clusterOf(d.account), d.label()); m != nil {
		if err := d.connect(m); err != nil {
			d.w.notef("%v cannot connect to %s: %v", d, m.Name, err)
		}
	}
}

func (d *device) connect(m *machine) error {
	d.connecting = true
	defer func() { d.connecting = false }()
	first := d.w.oldest
	s, err := d.w.dial(m, d.credentials, d.kind)
	if err == errRefused {
		d.forgetSession()
	}
	if err != nil {
		return err
	}
	if d.account != nil && !d.w.versions[first:].any(d.authorized) {
		d.w.violate("revoked.login", "%s accepted the revoked credentials of %v", m.Name, d)
	}
	if d.session != nil {
		err = d.resume(s, m)
	} else {
		err = d.bind(s, first)
	}
	if err != nil {
		s.close()
		return err
	}
	_ = s.tcp.SetDeadline(time.Time{})
	d.session.movedTo(m)
	go d.listen(s)
	return nil
}

func (d *device) authorized(f facts) bool {
	return slices.ContainsFunc(d.w.accounts, func(a *account) bool {
		return (a.is(d.account) || d.account.is(a)) && f.enabled(a) && d.credentials == credentials{f.name(a), f[a.fact(passwordFact)]}
	})
}

func (d *device) bind(s *stream, first int) error {
	resource := "<resource>" + d.kind + "</resource>"
	if d.generatesResource() {
		resource = ""
	}
	bound, err := s.negotiate("<iq type='set' id='bind'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'>"+resource+"</bind></iq>", "iq")
	var enabled *element
	if err == nil && d.managed() {
		enabled, err = s.negotiate("<enable"+smNamespace+" resume='true'/>", "enabled")
	}
	if err != nil {
		return err
	}

	d.w.count("logins")
	d.stream = s
	d.session = &session{device: d, id: enabled.Attr("id"), jid: bound.Value("bind", "jid"), cluster: s.cluster, first: first,
		replies: map[string]*element{}, results: map[string][]*element{}, presence: map[string]string{},
		rooms: map[string]*occupancy{}, requests: map[string]*roomRequest{}, received: map[*token]*delivery{},
		withdrawn: map[string]withdrawal{}, calm: time.Now(), calmVersion: first}

	if d.account != nil {
		d.w.sessions = append(d.w.sessions, d.session)
		d.send("<iq type='set' id='carbons'><enable xmlns='urn:xmpp:carbons:2'/></iq>", nil)
		d.requestRoster()
	}
	d.announce()
	d.catchUp()
	return nil
}

func (d *device) listen(s *stream) {
	for {
		e, err := s.read()
		switch {
		case d.stream != s:
			return
		case err == nil && e.Name == "error" && e.Child("reset") != nil && d.account != nil:
			d.reset()
			return
		case err != nil || e.Name == "error":
			d.disconnect()
			return
		case e.Name == "a":
			d.acknowledged(e)
		case e.Name == "r":
			d.acknowledge()
		default:
			d.session.handled++
			d.receive(e)
		}
	}
}

func (d *device) acknowledge() {
	if d.managed() {
		d.session.confirmDeliveries()
		d.stream.write(fmt.Sprintf("<a%s h='%d'/>", smNamespace, d.session.handled))
	}
}

func (d *device) acknowledged(e *element) {
	s := d.session
	h, _ := strconv.Atoi(e.Attr("h"))
	if h < s.acked || h > s.acked+len(s.unacked) {
		d.w.violate("loss.count", "%v received h=%d after h=%d, with %d stanzas unacknowledged", d, h, s.acked, len(s.unacked))
		return
	}
	for _, o := range s.unacked[:h-s.acked] {
		if o.token != nil {
			o.token.acked, o.token.end = time.Now(), len(d.w.versions)
		}
	}
	s.acked, s.unacked, s.heard = h, s.unacked[h-s.acked:], time.Now()
}

func (d *device) receive(e *element) {
	d.w.sighted(d.account, string(e.AppendXML(nil)))
	d.checkArrival(e)
	if _, awaited := d.session.replies[e.Attr("id")]; awaited {
		d.session.replies[e.Attr("id")] = e
	}
	switch e.Name {
	case "iq":
		d.roster.update(e)
		if kind := e.Attr("type"); kind == "get" || kind == "set" {
			d.send(string((&element{Name: "iq"}).Set("type", "result").Set("id", e.Attr("id")).Set("to", e.Attr("from")).AppendXML(nil)), nil)
		} else {
			d.session.noteAnswer(e)
		}
	case "presence":
		d.receivePresence(e)
	case "message":
		d.receiveMessage(e)
	}
	d.session.noteListening()
}

// send queues a stanza until it is acknowledged. Without a session it does nothing.
func (d *device) send(xml string, t *token) {
	s := d.session
	if s == nil {
		return
	}

	s.noteRequest(xml)
	if !d.managed() {
		d.stream.write(xml)
		return
	}

	if s.unacked = append(s.unacked, outgoing{xml, t}); len(s.unacked) == 1 {
		s.heard = time.Now()
	}
	if d.stream != nil {
		d.stream.write(xml + "<r" + smNamespace + "/>")
	}
}

// exchange sends a stanza and waits for one with the same ID. Only a permanent error is certain.
func (d *device) exchange(id, xml string) (*element, error) {
	if d == nil || d.stream == nil {
		return nil, errNotTried
	}
	s, stream := d.session, d.stream
	s.replies[id] = nil
	defer delete(s.replies, id)
	d.send(xml, nil)
	await(clientTimeout, func() bool { return s.replies[id] != nil || d.stream != stream })
	switch reply := s.replies[id]; {
	case reply == nil:
		return nil, fault.New(fault.Timeout, "xmpp", id, "no reply")
	case reply.Attr("type") != "error":
		return reply, nil
	case reply.Child("error").Attr("type") == "wait":
		return reply, fault.New(fault.Unavailable, "xmpp", id, string(reply.Child("error").AppendXML(nil)))
	default:
		return reply, fault.New(fault.NotAllowed, "xmpp", id, string(reply.Child("error").AppendXML(nil)))
	}
}

// ask sends an IQ; to may be empty. d may be nil.
func (d *device) ask(kind, to, payload string) (*element, error) {
	if d == nil {
		return nil, errNotTried
	}
	id := d.w.unique("q")
	if to != "" {
		to = " to='" + to + "'"
	}
	return d.exchange(id, fmt.Sprintf("<iq type='%s' id='%s'%s>%s</iq>", kind, id, to, payload))
}

// supervise gives up a silent connection, resumes a disconnected session, and replaces a lost one.
func (d *device) supervise() {
	if d.session == nil && d.unfinished == nil || d.asleep {
		return
	}
	if d.stream != nil && len(d.session.unacked) > 0 && time.Since(d.session.heard) > clientTimeout {
		d.disconnect()
	}
	if d.stream == nil {
		go d.reconnect()
	}
}
