package federation

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/admin/federationapi"
	"muster/internal/draft"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/internal/rpc"
	"muster/monitor/health"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("federation.status", operation.Reader, "Show s2s streams and outbound queues on all nodes.", f.opStatus),
		operation.New("federation.test", operation.Reader, "Test federation with a remote domain and show each step's result.", f.opTest),
		federationapi.OpDNS.Handle(f.opDNS),
		f.componentList(),
		operation.New("component.test", operation.Reader, "Check that each external component is connected.", f.opComponentTest),
	}
}

// Status is what the nodes know of other servers.
type Status struct {
	Policy  string    `json:"policy"`
	Streams []Stream  `json:"streams"`
	Waiting []Waiting `json:"waiting"`
}

// Stream is a stream of a node with another server.
type Stream struct {
	Domain    string    `json:"domain"`
	Direction string    `json:"direction"` // "from" the other server, "to" it, or "both"
	Node      string    `json:"node"`
	State     string    `json:"state"`
	Since     time.Time `json:"since"`
}

// Waiting is how many messages wait for people of a domain.
type Waiting struct {
	Domain   string `json:"domain"`
	Messages int    `json:"messages"`
	Peer     string `json:"peer,omitempty"` // the peer cluster that has the recipients
}

// askStreams asks a node for its streams.
const askStreams rpc.Node[rpc.None, []Stream] = "federation.streams"

func (f *Feature) streams(rpc.None) []Stream {
	all := []Stream{}
	name := ""
	if n, ok := cluster.NodeByID(f.r.State(), f.r.Node()); ok {
		name = n.Name
	}
	if f.ways.Links != nil {
		f.ways.Links(func(domain, direction, state string, since time.Time) {
			all = append(all, Stream{domain, direction, name, state, since})
		})
	}
	return all
}

const askTime = 3 * time.Second

func (f *Feature) opStatus(ctx context.Context, _ *operation.None) (*Status, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	s := &Status{Policy: f.r.Live().String(policy), Streams: []Stream{}, Waiting: []Waiting{}}
	for _, part := range f.r.CallNodes(ctx, askStreams, rpc.None{}) {
		s.Streams = append(s.Streams, part...)
	}
	slices.SortFunc(s.Streams, func(a, b Stream) int {
		return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Direction, b.Direction), cmp.Compare(a.Node, b.Node))
	})
	waiting := map[Waiting]int{}
	f.queue.EachQueue(func(owner jid.JID, messages int) {
		waiting[Waiting{Domain: owner.Domain, Peer: f.r.PeerName(owner)}] += messages
	})
	for w, n := range waiting {
		w.Messages = n
		s.Waiting = append(s.Waiting, w)
	}
	slices.SortFunc(s.Waiting, func(a, b Waiting) int { return cmp.Or(cmp.Compare(a.Domain, b.Domain), cmp.Compare(a.Peer, b.Peer)) })
	return s, nil
}

// Domain names another server.
type Domain struct {
	Domain string `json:"domain" label:"Remote domain" arg:"" help:"Remote domain, such as partner.example."`
}

// Steps are what was tried.
type Steps struct {
	operation.Verdict
	Steps []Step `json:"steps"`
}

// Step is an operation.Step under the JSON names of federation.test.
type Step struct {
	Step         string `json:"step"`
	OK           bool   `json:"ok"`
	Milliseconds int64  `json:"milliseconds"`
	Problem      string `json:"problem,omitempty"`
}

func (f *Feature) opTest(ctx context.Context, in *Domain) (*Steps, error) {
	report, err := f.testDomain(ctx, in)
	if err != nil {
		return nil, err
	}
	out := &Steps{Failed: report.Failed}
	for _, s := range report.Steps {
		out.Steps = append(out.Steps, Step{s.Step, s.OK, s.Milliseconds, s.Result})
	}
	return out, nil
}

func (f *Feature) testDomain(ctx context.Context, in *Domain) (*operation.TestReport, error) {
	other, err := jid.Parse(in.Domain)
	if err != nil || !other.IsDomain() {
		return nil, fault.New(fault.BadRequest, "federation.test", in.Domain, in.Domain+" is not a valid domain")
	}
	domain := other.Domain
	live := f.r.Live().With(draft.Settings(ctx))
	out := &operation.TestReport{Failed: !f.talksWith(live, domain)}
	allowed := operation.Step{Step: "the settings allow " + domain, OK: !out.Failed}
	if !allowed.OK {
		allowed.Result = f.silence(live, domain)
	}
	out.Steps = append(out.Steps, allowed)
	if f.ways.Probe == nil || !allowed.OK {
		return out, nil
	}
	f.ways.Probe(ctx, domain, func(step string, took time.Duration, err error) {
		s := operation.Step{Step: step, OK: err == nil, Milliseconds: took.Milliseconds()}
		if err != nil {
			s.Result = fault.Public(err)
		}
		out.Steps = append(out.Steps, s)
		out.Failed = !s.OK // the last step decides: after one server of the domain comes the next
	})
	return out, nil
}

// silence says why this cluster does not talk to a domain.
func (f *Feature) silence(live *config.Live, domain string) string {
	switch {
	case f.Component(domain) != "":
		return "it is the domain of an external component: see muster component list"
	case f.r.IsLocalDomain(domain) || f.r.Serves(domain):
		return "it is a local domain"
	case f.overSIP(domain):
		return "it is federated over SIP: see sipfederation.domains"
	case within(live.String(refused), domain):
		return "it is listed in federation.refused"
	case live.String(policy) == closed:
		return "federation is off: turn it on with federation.policy, and add the domain to federation.partners"
	case live.String(policy) == listed:
		return "it is not listed in federation.partners"
	}
	return "it is a local email domain: see federation.email_domains"
}

// unreachedTime is for how long a partner may be away without an alarm: servers are upgraded.
const unreachedTime = 15 * time.Minute

// Alarms implements health.Reporter.
func (f *Feature) Alarms() []health.Alarm {
	if f.r == nil {
		return nil
	}
	return append(f.sharedMails(), f.unreached()...)
}

// unreached are alarms for partners that this node has not reached for a while, and for whom messages wait. Other domains
// have none: with an open policy people write to whatever they mistype.
func (f *Feature) unreached() (out []health.Alarm) {
	if f.ways.Links == nil {
		return nil
	}
	lost := map[string]string{}
	f.ways.Links(func(domain, _, state string, since time.Time) {
		if why, failed := strings.CutPrefix(state, "failed: "); failed && time.Since(since) > unreachedTime && within(f.r.Live().String(partners), domain) {
			lost[domain] = textFederationPartner.Text(domain, since.UTC().Format("2006-01-02 15:04"), why)
		}
	})
	if len(lost) == 0 {
		return nil
	}
	waiting := map[string]bool{}
	f.queue.EachQueue(func(owner jid.JID, _ int) { waiting[owner.Domain] = true })
	for _, domain := range slices.Sorted(maps.Keys(lost)) {
		if waiting[domain] {
			out = append(out, alarmPartner.Of(domain).Alarm(lost[domain]))
		}
	}
	return out
}

// browsers are the ways by which clients in browsers connect, as the DNS calls them, with the setting for each and where every node has it.
var browsers = []struct{ name, setting, scheme, path string }{
	{"_xmpp-client-websocket", "web.address", "wss://", "/xmpp-websocket"},
	{"_xmpp-client-xbosh", "web.bosh_address", "https://", "/http-bind"},
}

// webRecords tell clients in browsers where to connect, if they ask the DNS and not for host-meta (XEP-0156).
func (f *Feature) webRecords(domain string) (out []federationapi.Record) {
	for _, way := range browsers {
		at, _, _ := config.Effective(f.r.State(), way.setting, 0)
		all := []string{at}
		if at == "" {
			all = nil
			for _, n := range cluster.Nodes(f.r.State()) {
				if address := n.Addrs["https"]; address != "" {
					all = append(all, way.scheme+address+way.path)
				}
			}
		}
		for _, address := range all {
			out = append(out, federationapi.Record{Record: "_xmppconnect." + jid.ASCIIDomain(domain) + `. 3600 IN TXT "` + way.name + "=" + address + `"`})
		}
	}
	return out
}

// publicDomains returns the domains that remote servers connect to, and those of them that users' addresses have.
func (f *Feature) publicDomains() (domains, ofUsers []string) {
	for _, domain := range f.r.IMDomains() {
		domains = append(domains, domain)
		for _, host := range f.hosts(domain) { // such as conference.example.com: rooms
			if f.r.Serves(host.JID.Domain) {
				domains = append(domains, host.JID.Domain)
			}
		}
	}
	ofUsers = slices.Clone(f.r.IMDomains())
	for domain := range strings.FieldsSeq(strings.ToLower(f.r.Live().String(mailDomains))) {
		if !slices.Contains(domains, domain) && !strings.HasPrefix(domain, "*") {
			domains, ofUsers = append(domains, domain), append(ofUsers, domain)
		}
	}
	return domains, ofUsers
}

// ServedDomains returns the IM, service and email domains, which the server certificate must cover for federation.
func (f *Feature) ServedDomains() []string {
	domains, _ := f.publicDomains()
	return domains
}

// opDNS lists SRV records of all nodes that others can reach, for each domain, and where browsers connect.
func (f *Feature) opDNS(ctx context.Context, _ *operation.None) (*federationapi.Records, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	domains, _ := f.publicDomains()
	out := &federationapi.Records{Records: f.nodeRecords(cluster.Nodes(f.r.State()))}
	for _, domain := range domains {
		if f.r.IsLocalDomain(domain) {
			out.Records = append(out.Records, f.webRecords(domain)...)
			if f.inUploadURLs(jid.ASCIIDomain(domain)) {
				out.Records = append(out.Records, uploadRecords(ctx, jid.ASCIIDomain(domain), cluster.Nodes(f.r.State()), net.DefaultResolver.LookupNetIP)...)
			}
		}
	}

	serving := cluster.Serving(cluster.Nodes(f.r.State()))
	out.Records = append(out.Records, publicRecords(ctx, config.PublicHost(f.r.State()), serving, net.DefaultResolver.LookupNetIP)...)
	return out, nil
}

// nodeRecords returns the SRV records that point to nodes, and the address records that those need.
func (f *Feature) nodeRecords(nodes []cluster.Node) []federationapi.Record {
	domains, ofUsers := f.publicDomains()
	var more []srvService
	if jabber, _, _ := config.Effective(f.r.State(), "jabber.enabled", 0); jabber == "true" {
		more = []srvService{{cupLogin, "https", nil}}
	}
	if partners, _, _ := config.Effective(f.r.State(), "sipfederation.domains", 0); partners != "" {
		more = append(more, srvService{"_sipfederationtls", "sip_federation", ofUsers})
	}

	all := records(domains, f.r.IsLocalDomain, nodes, more...)
	for i, r := range all {
		first := i == 0 || all[i-1].Name != r.Name
		if first && strings.HasPrefix(r.Name, cupLogin) {
			all[i].Note = textCupLogin.Text()
		}
	}
	return all
}

const cupLogin = "_cuplogin"

var textCupLogin = phrase.New("dns.cuplogin", "_cuplogin is only for Cisco Jabber before 12.9. Later versions need _cisco-uds, which points to CUCM.")

// srvService is the name of an SRV record, with the listener that it points to.
type srvService struct {
	name, listener string
	domains        []string // that get the record; nil: all for s2s, otherwise those with clients
}

// records returns the lines for the zones of domains; clients: whether a domain has people. A node that is known by a number
// gets a name below the first domain, since a service record needs one.
func records(domains []string, clients func(domain string) bool, nodes []cluster.Node, more ...srvService) []federationapi.Record {
	services := []srvService{{"_xmpp-client", "client", nil}, {"_xmpps-client", "client-tls", nil}, {"_xmpp-server", "server", nil}, {"_xmpps-server", "server-tls", nil}}
	out, names := []federationapi.Record{}, []federationapi.Record{}
	for _, domain := range domains {
		for _, s := range slices.Concat(services, more) {
			wanted := strings.HasSuffix(s.name, "-server") || clients(domain)
			if s.domains != nil {
				wanted = slices.Contains(s.domains, domain)
			}
			if !wanted {
				continue
			}
			for _, n := range nodes {
				host, port, err := net.SplitHostPort(n.Addrs[s.listener])
				if err != nil {
					continue
				}
				if address, err := netip.ParseAddr(host); err == nil {
					kind := "AAAA"
					if address = address.Unmap(); address.Is4() {
						kind = "A"
					}
					host = strings.ToLower(n.Name) + "." + jid.ASCIIDomain(domains[0])
					name := federationapi.Record{Record: host + ". 3600 IN " + kind + " " + address.String(), Name: host, Host: address.String()}
					if !slices.Contains(names, name) {
						names = append(names, name)
					}
				}

				name, host := s.name+"._tcp."+jid.ASCIIDomain(domain), strings.TrimSuffix(host, ".")
				out = append(out, federationapi.Record{Record: name + ". 3600 IN SRV 10 10 " + port + " " + host + ".", Name: name, Host: strings.ToLower(host), Port: port})
			}
		}
	}
	return append(out, names...)
}
