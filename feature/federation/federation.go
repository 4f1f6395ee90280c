// Package federation lets people of this cluster write to those of other XMPP
// servers, and decides with which servers. cmd/musterd hands it to the router;
// edges/server carries the stanzas.
//
// Each address of another server is a place of the router: one node of the
// cluster sends to it, and takes what it sends, in order. A message for it that
// lasts waits in the message log until the other server has confirmed it; so it
// outlives the node that accepted it, and the one that sends it.
//
// Invariants: a message that was acknowledged reaches the other server or comes
// back as an error; nothing is exchanged with a server that the settings do not allow.
package federation

import (
	"strings"
	"time"

	message "muster/feature/message/state"
	rosterstate "muster/feature/roster/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/monitor"
	"muster/router"
	"muster/router/stanza"
)

// The settings.
var (
	policy = config.Enum("federation.policy", closed, []string{closed, listed, open}, config.Cluster,
		"XMPP federation (s2s) policy: no remote domains (off), only those in federation.partners, or all (open).")
	partners = config.String("federation.partners", "", checkDomains, config.Cluster,
		"Remote domains allowed to federate, space-separated. *.example.com matches all subdomains.").List(config.Spaces).Long()
	refused = config.String("federation.refused", "", checkDomains, config.Cluster,
		"Remote domains denied federation regardless of federation.policy, space-separated.").List(config.Spaces).Long()
	patience = config.Duration("federation.patience", 48*time.Hour, time.Minute, 30*24*time.Hour, config.Cluster,
		"Maximum time a message is queued for an unreachable remote domain before it bounces.")
)

// The values of federation.policy.
const (
	closed = "off"
	listed = "partners"
	open   = "open"
)

type domainsError string

func (e domainsError) Error() string { return string(e) }

const errDomains = domainsError("must be domains separated by blanks: partner.example *.corp.example")

func checkDomains(text string) error {
	for part := range strings.FieldsSeq(text) {
		name := strings.TrimPrefix(part, "*.")
		if name == "" || len(name) > 253 || strings.ContainsAny(name, "*/@:,;=\"'<>&") {
			return errDomains
		}
	}
	return nil
}

// within reports whether a list names a domain.
func within(list, domain string) bool {
	for part := range strings.FieldsSeq(list) {
		part = strings.ToLower(part)
		if above, all := strings.CutPrefix(part, "*"); part == domain || all && strings.HasSuffix(domain, above) {
			return true
		}
	}
	return false
}

// Keep deals for good with a stanza of another server's user (message.Feature.KeepFrom, rooms.Feature.TakeFrom): false if it
// is none of its own. number is that of a message that it wrote to the log, which nothing may overtake.
type Keep func(c *router.Ctx, p *stanza.Packet, done func(c *router.Ctx, number uint64, err error)) bool

// Feature federates.
type Feature struct {
	r     *router.Router
	keeps []Keep
	ways  router.Abroad
	told  told
	hosts func(domain string) []router.Item // what the cluster serves below a domain

	woken struct { // whose place was told last that something waits, and of which record; of the goroutine that tells of changes
		record uint64
		to     string
	}
	components components
	mails      mails
	answers    answers
	informed   informed
	nested     nested
	contacts   Contacts
	heard      func(c *router.Ctx, p *stanza.Packet) bool // nil: nobody listens
	errands    chan struct{}                              // one for each that is under way
}

var (
	_ router.Feature   = (*Feature)(nil)
	_ monitor.Reporter = (*Feature)(nil)
)

// New returns the feature.
func New(keeps ...Keep) *Feature {
	return &Feature{keeps: keeps, errands: make(chan struct{}, maxErrands)}
}

// Heard has fn see, at its sender's place, what other servers send of the moment: presence, requests, answers. What it returns
// true for goes no further.
func (f *Feature) Heard(fn func(c *router.Ctx, p *stanza.Packet) bool) *Feature {
	f.heard = fn
	return f
}

// Name implements router.Feature.
func (*Feature) Name() string { return "federation" }

// Federate takes how other servers are reached.
func (f *Feature) Federate(ways router.Abroad) { f.ways = ways }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r, f.hosts = reg.Router(), reg.HostItems
	if f.r.MessageLog() == nil {
		return nil // no message log: nothing could wait
	}
	reg.Serve(router.Host{Name: "federation", Serves: f.serves, Domains: f.componentNames, Receive: f.send, Keeps: true})
	reg.OnAsk(askReceive, f.received)
	reg.OnAsk(askReceiveAll, f.receivedAll)
	reg.Watch(message.Messages, f.kept)
	reg.Watch(user.Table, f.userChanged)
	reg.Watch(rosterstate.Rosters, f.contactsChanged)
	reg.OnRow(f.rowChanged)
	reg.OnRehome(f.wakeAll)
	reg.OnRehome(f.catchUp)
	reg.OnAskNode(askNested, f.takeNested)
	reg.ReviseFeatures(router.Domain, f.revise(router.Domain))
	reg.ReviseFeatures(router.Account, f.revise(router.Account))
	reg.OnAskNode(askStreams, f.streams)
	reg.OnAskNode(askHand, f.taken)
	reg.OnAskNode(askConnected, f.here)
	reg.OnAskNode(askBack, f.back)
	reg.OnAskNode(askAnswered, f.answered)
	reg.TakeIQ(f.delegate)
	reg.AdvertiseWhile(func() bool { return f.r.Live().String(delegations) != "" }, router.Domain, stanza.NSDelegation)
	reg.OnAskNode(askWake, func([]byte) []byte { f.wakeAll(); return nil })
	reg.Once(router.Job{Name: "federation", Run: f.look})
	return nil
}

// serves reports whether addresses of a domain are reached through other servers, or are a program's. It is asked last: no
// other host has the domain.
func (f *Feature) serves(domain string) bool {
	return f.ways.Carry != nil && f.Talks(domain) || f.Component(domain) != ""
}

// Open reports whether the cluster talks to any other server.
func (f *Feature) Open() bool {
	switch f.r.Live().String(policy) {
	case open:
		return true
	case listed:
		return strings.TrimSpace(f.r.Live().String(partners)) != ""
	}
	return false
}

// Talks reports whether the cluster talks to the server of a domain.
func (f *Feature) Talks(domain string) bool { return f.talksWith(f.r.Live(), domain) }

// Reaches reports whether stanzas may be sent to a remote or component domain.
func (f *Feature) Reaches(domain string) bool { return f.Talks(domain) || f.Component(domain) != "" }

func (f *Feature) talksWith(live *config.Live, domain string) bool {
	if domain == "" || within(live.String(refused), domain) || f.r.IsLocalDomain(domain) || f.mailed(domain) || f.Component(domain) != "" {
		return false
	}
	switch live.String(policy) {
	case open:
		return true
	case listed:
		return within(live.String(partners), domain)
	}
	return false
}

// kept wakes the place of somebody abroad for whom a message waits, if it is on this node.
func (f *Feature) kept(ch fsm.Change) {
	m, ok := message.DecodeNew(ch)
	if record := m.Number >> fsm.OrdinalBits; !ok || f.woken.record == record && f.woken.to == m.To {
		return // it has seen the whole record
	} else if ok {
		f.woken.record, f.woken.to = record, m.To
	}
	if to, err := jid.Parse(m.To); err == nil {
		f.wake(to)
	}
}

func (f *Feature) wake(to jid.JID) {
	if f.r.IsLocalDomain(to.Domain) || !f.r.KeepsFor(to.Domain) {
		return
	}
	if node, ok := f.r.PlaceHome(to); ok && node == f.r.Node() {
		_ = f.r.Summon(to, f.pump) // else it is woken again by wakeAll
	}
}

// wakeAll goes through all who wait for something, after a change of homes.
func (f *Feature) wakeAll() {
	if f.Open() || f.r.Live().String(componentDomains) != "" {
		f.eachAbroad(func(owner jid.JID, _ int) { f.wake(owner) })
	}
}

// eachAbroad calls fn with everybody on other servers for whom messages wait.
func (f *Feature) eachAbroad(fn func(owner jid.JID, messages int)) {
	if f.r.MessageLog() == nil {
		return
	}
	message.EachInbox(f.r.Messages(), func(owner string, messages int) {
		if to, err := jid.Parse(owner); err == nil && !f.r.IsLocalDomain(to.Domain) {
			fn(to, messages)
		}
	})
}
