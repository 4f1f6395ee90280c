// Package federation implements XMPP federation policy and routing to external components. It decides which remote
// domains users may communicate with; edges/s2s speaks the wire protocols.
//
// It registers two transports with the outbound queue (feature/federation/remote): s2s and external components.
//
// Invariant: nothing is exchanged with a server that the settings do not allow.
//
// Scenario tests are in cmd/internal/scenarios/federation_test.go, cmd/internal/scenarios/components_test.go,
// cmd/internal/scenarios/s2s_test.go and cmd/internal/scenarios/transports_xmpp_test.go.
package federation

import (
	"cmp"
	"context"
	"strings"

	rosterstate "muster/feature/contacts/roster/state"
	"muster/feature/federation/remote"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/monitor/health"
	"muster/router"
	"muster/router/stanza"
)

// The settings.
var (
	policy = config.Enum("federation.policy", closed, []string{closed, listed, open}, config.Cluster,
		"XMPP federation (s2s) policy: no remote domains (off), only those in federation.partners, or all (open).")
	partners = config.String("federation.partners", "", checkDomains, config.Cluster,
		"Remote domains allowed to federate when federation.policy is partners. *.example.com matches all subdomains. Empty: none.").List(config.Spaces).Long().Consistent(notOverSIP)
	refused = config.String("federation.refused", "", checkDomains, config.Cluster,
		"Remote domains denied federation regardless of federation.policy. Empty: none.").List(config.Spaces).Long()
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
		name, wildcard := strings.CutPrefix(part, "*.")
		if below, ok := strings.CutSuffix(domain, normalDomain(name)); ok && (wildcard && strings.HasSuffix(below, ".") || !wildcard && below == "") {
			return true
		}
	}
	return false
}

// normalDomain returns a domain of a setting as JIDs have it: an internationalized one may be written with A-labels.
func normalDomain(name string) string {
	if j, err := jid.New("", name, ""); err == nil {
		return j.Domain
	}
	return strings.ToLower(name)
}

// Feature federates.
type Feature struct {
	r     *router.Router
	queue *remote.Feature
	ways  router.S2SEdge
	sip   func(domain string) bool          // see ExcludeSIP
	hosts func(domain string) []router.Item // what the cluster serves below a domain

	uploadHosts func() (hosts []string, configured bool) // see UseUploads

	peers      Peers
	peerMails  peerMails
	dialback   dialback
	components components
	mails      mails
	answers    answers
	informed   informed
	nested     nested
	contacts   Contacts
	errands    chan struct{} // one for each that is under way
}

var _ health.Reporter = (*Feature)(nil)

// New returns the feature and registers its transports.
func New(queue *remote.Feature) *Feature {
	f := &Feature{queue: queue, errands: make(chan struct{}, maxErrands)}
	f.components.lanes = map[string]*lane{}
	queue.Register(router.Transport{Name: "component", Domains: f.componentNames, SendOnce: f.sendToComponent, Serves: f.meshComponent})
	queue.Register(router.Transport{Name: "s2s",
		Serves: func(domain string) bool { return f.ways.Send != nil && f.Talks(domain) },
		Send:   f.send,
		Retry: func(domain string) {
			if f.ways.Seen != nil {
				f.ways.Seen(domain)
			}
		}})
	queue.Observe(func(c *router.Ctx, p *stanza.Packet) bool { f.contactShown(c, p); return false })
	return f
}

// Federate takes how other servers are reached.
func (f *Feature) Federate(ways router.S2SEdge) { f.ways = ways }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.r, f.hosts = reg.Router(), reg.Router().ServiceItems
	if f.r.MessageLog() == nil {
		return nil // no message log: nothing could wait
	}
	reg.Watch(user.Table, f.userChanged)
	reg.Watch(rosterstate.Rosters, f.contactsChanged)
	reg.OnRow(f.rowChanged)
	reg.OnRehome(f.catchUp)
	reg.OnCallNode(askNested, f.takeNested)
	reg.Describe(router.Domain, router.Description{Revise: f.revise(router.Domain)})
	reg.Describe(router.Account, router.Description{Revise: f.revise(router.Account)})
	reg.OnCallNode(askStreams, f.streams)
	reg.OnCallNode(askHand, f.taken)
	reg.OnCallNode(askAppend, f.appended)
	reg.OnCallNode(askProgress, f.progress)
	reg.OnCallNode(askReplace, f.replace)
	reg.OnRehome(f.closeReplaced)
	reg.OnCallNode(askConnected, f.here)
	reg.OnCallNode(askAnswered, f.answered)
	reg.Parts.InterceptIQ = f.delegate
	reg.AdvertiseWhile(func() bool { return f.r.Live().String(delegations) != "" }, router.Domain, stanza.NSDelegation)
	return nil
}

// Open reports whether the cluster talks to any other server.
func (f *Feature) Open() bool {
	if strings.TrimSpace(f.r.Live().String(gateways)) != "" {
		return true
	}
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
func (f *Feature) Reaches(domain string) bool { return f.Talks(domain) || f.meshComponent(domain) }

func (f *Feature) talksWith(live *config.Live, domain string) bool {
	if domain == "" || within(live.String(refused), domain) || f.r.IsLocalDomain(domain) || f.mailed(domain) || f.meshComponent(domain) || f.queue.IsPeerDomain(domain) || f.overSIP(domain) {
		return false
	}
	return federates(live, domain) || within(live.String(gateways), domain)
}

// federates reports whether federation.policy allows a domain.
func federates(live *config.Live, domain string) bool {
	switch live.String(policy) {
	case open:
		return true
	case listed:
		return within(live.String(partners), domain)
	}
	return false
}

// Seen ends the backoff for a remote server that has just connected.
func (f *Feature) Seen(domain string) {
	queued := false
	f.queue.EachQueue(func(owner jid.JID, _ int) { queued = queued || owner.Domain == domain })
	if queued {
		f.queue.Reachable(domain)
	}
}

// Receive maps email addresses to JIDs and passes one sender's stanzas to remote.Feature.Receive.
func (f *Feature) Receive(ctx context.Context, ps []*stanza.Packet, again bool) (dealt int, err error) {
	all := make([]*stanza.Packet, 0, len(ps))
	for _, p := range ps {
		p, refusal := f.resolveRecipient(ctx, p)
		if refusal == nil && (fromGateway(p) || !f.gatewayOnly(p.From.Domain)) {
			all = append(all, p)
			continue
		}
		if len(all) > 0 {
			break // in its turn
		}
		if reply := p.ErrorReply(cmp.Or(refusal, stanza.NewError(stanza.ServiceUnavailable, ""))); reply != nil && p.Kind != stanza.KindPresence {
			f.ways.Send(reply, ignore)
		}
		return 1, nil
	}
	return f.queue.Receive(ctx, all, again)
}
