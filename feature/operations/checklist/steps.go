package checklist

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"

	compliance "muster/feature/records/state"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/phrase"
	"muster/internal/security/certs"
	"muster/monitor/health"
	"muster/router"
)

const minVoters = 3 // with fewer, the loss of any voter ends the quorum

var (
	titleVoters       = phrase.New("checklist.voters", "Add a third node or a witness")
	titleUploads      = phrase.New("checklist.uploads", "Set the public name for the web chat and file uploads")
	titleCertificates = phrase.New("checklist.certificates", "Install a certificate from your CA")
	titleAlarms       = phrase.New("checklist.alarms", "Set and test an alarm destination")
	titleCompliance   = phrase.New("checklist.compliance", "Decide on compliance recording")
	titleRetention    = phrase.New("checklist.retention", "Decide how long messages are retained")
	titleBackups      = phrase.New("checklist.backups", "Schedule and verify backups")

	textVoters     = phrase.New("checklist.voters.few", "Automatic failover requires three voting nodes, and the cluster has %d. Run muster node token here, then muster setup on the new host.")
	textTemporary  = phrase.New("checklist.certificates.temporary", "%s uses the temporary certificate from setup, which clients do not trust. Run muster certs request, then muster certs install.")
	textLacking    = phrase.New("checklist.certificates.lacking", "The certificate of %s lacks %s, so browsers and servers that connect to these names reject it. Run muster certs request, then muster certs install, or dismiss this item if nothing connects to them.")
	textSilent     = phrase.New("checklist.certificates.silent", "node %s did not report its certificates; check the node with muster status")
	textNoRecord   = phrase.New("checklist.compliance.off", "Messages are not recorded for compliance. Set compliance.enabled to true before users log in, or to false if you need no such record.")
	textForever    = phrase.New("checklist.retention.undecided", "Messages and uploaded files are retained forever until you decide. Set archive.max_age to a period such as 2y, or to 0 to retain them.")
	textUnresolved = phrase.New("checklist.uploads.unresolved", "Upload URLs use the name %s, which is not in DNS, so file transfers fail. Add the records from muster domain list --dns, or correct cluster.public_name.")
	textElsewhere  = phrase.New("checklist.uploads.elsewhere", "Upload URLs use the name %s, which does not point to a node. Set cluster.public_name to a name that reaches the nodes, or dismiss this item if the name is their load balancer.")
	textWrongPort  = phrase.New("checklist.uploads.wrong-port", "Upload URLs use port %s, which is not the HTTPS port of the nodes at %s. Correct cluster.public_name or files.address, or dismiss this item if a proxy forwards that port.")
	textUncovered  = phrase.New("checklist.uploads.uncovered", "Upload URLs use the name %s, which the certificate of %s lacks, so clients reject them. Install a certificate with that name.")
	textOneNode    = phrase.New("checklist.uploads.one-node", "Each file link names a single node, and fails while that node is down. Set cluster.public_name to a name that points to all nodes.")
	textNoHTTPS    = phrase.New("checklist.uploads.no-https", "No node has an HTTPS port, so file transfers fail. Set https.listen in musterd.yaml.")
)

// step declares an item. Its name never changes.
type step struct {
	name, title, page string
	probe             Probe
}

// steps lists the items in the order of the manual: the certificate needs the names of the nodes and of uploads.
func (f facts) steps() []step {
	return []step{
		{"voters", titleVoters.Text(), "nodes", f.voters},
		{"uploads", titleUploads.Text(), "integrations/public-name", f.uploads},
		{"certificates", titleCertificates.Text(), "certificates", f.completeCertificates},
		{"alarms", titleAlarms.Text(), "integrations/alarms", f.Alarms},
		{"compliance", titleCompliance.Text(), "settings?search=compliance", f.compliance},
		{"retention", titleRetention.Text(), "settings?search=archive.max_age", f.retention},
		{"backups", titleBackups.Text(), "backups", f.Backups},
		{"employees", titleEmployees.Text(), "integrations/employees", f.employees},
		{"accounts", titleAccounts.Text(), "do/directory.connect", f.accounts},
		{"contacts", titleContacts.Text(), "do/directory.rule", f.contacts},
		{"login", titleLogin.Text(), "do/user.activity", f.login},
	}
}

func (f facts) voters(context.Context) (string, error) {
	if n := f.host.Voters(); n < minVoters {
		return textVoters.Text(n), nil
	}
	return "", nil
}

func (f facts) compliance(context.Context) (string, error) {
	if f.undecided(compliance.Enabled.Name()) {
		return textNoRecord.Text(), nil
	}
	return "", nil
}

func (f facts) retention(context.Context) (string, error) {
	if f.undecided("archive.max_age") {
		return textForever.Text(), nil
	}
	return "", nil
}

// undecided reports whether no administrator has set a setting, not even to its default.
func (f facts) undecided(setting string) bool {
	_, source, _ := config.Effective(f.state, setting, 0)
	return source == "default"
}

func (f facts) serving() []cluster.Node { return cluster.Serving(cluster.Nodes(f.state)) }

// judgeCertificates returns the first problem of the nodes that answer. Only without one does it fail for a silent node.
func (f facts) judgeCertificates(nodes []cluster.Node, problemOf func(cluster.Node, []Certificate) string) (_ string, silent error) {
	for _, n := range nodes {
		if all := f.certificates()[n.Name]; len(all) == 0 {
			silent = fault.New(fault.Unavailable, "checklist.list", n.Name, textSilent.Text(n.Name))
		} else if problem := problemOf(n, all); problem != "" {
			return problem, nil
		}
	}
	return "", silent
}

func (f facts) serverCertificates(context.Context) (string, error) {
	return f.judgeCertificates(f.serving(), func(n cluster.Node, all []Certificate) string {
		for _, c := range all {
			if certs.IsTemporary(c.Leaf) {
				return textTemporary.Text(n.Name)
			} else if c.Problem != "" {
				return c.Problem
			}
		}
		return ""
	})
}

// completeCertificates also requires every name by which a node is reached.
func (f facts) completeCertificates(ctx context.Context) (string, error) {
	if problem, _ := f.serverCertificates(ctx); problem != "" {
		return problem, nil
	}

	return f.judgeCertificates(f.serving(), func(n cluster.Node, all []Certificate) string {
		missing := f.host.CertificateNames(n)
		for _, c := range all {
			missing = certs.Missing(c.Leaf, missing)
		}
		if len(missing) > 0 {
			return textLacking.Text(n.Name, strings.Join(missing, ", "))
		}
		return ""
	})
}

func (f facts) uploads(ctx context.Context) (_ string, unknown error) {
	if on, _, _ := config.Effective(f.state, "files.enabled", 0); on == "false" {
		return "", nil
	}
	hosts, configured := f.UploadHosts()
	if len(hosts) == 0 {
		return textNoHTTPS.Text(), nil
	}
	nodes := f.serving()
	for _, host := range hosts {
		if !configured && len(nodes) > 1 && len(named(nodes, host)) == 1 {
			return textOneNode.Text(), nil
		}

		problem, err := f.uploadHost(ctx, host, f.configuredPort())
		if problem != "" {
			return problem, nil
		}
		unknown = cmp.Or(unknown, err)
	}
	return "", unknown
}

// uploadHost checks a name in upload URLs, and the port if files.address sets the name.
// It cannot tell a load balancer from an unrelated host, so it accepts neither.
func (f facts) uploadHost(ctx context.Context, host, port string) (string, error) {
	nodes, err := f.nodesAt(ctx, host)
	if dns, ok := errors.AsType[*net.DNSError](err); ok && dns.IsNotFound {
		return textUnresolved.Text(host), nil
	} else if err != nil {
		return "", err
	}
	listens := func(n cluster.Node) bool { return strings.HasSuffix(router.PublicAddr(n, "https"), ":"+port) }
	switch {
	case len(nodes) == 0 && port != "" && health.IsTestDomain(host):
		return "", nil
	case len(nodes) == 0:
		return textElsewhere.Text(host), nil
	case port != "" && !slices.ContainsFunc(nodes, listens):
		return textWrongPort.Text(port, host), nil
	case len(nodes) == 1 && len(f.serving()) > 1:
		return textOneNode.Text(), nil
	}
	return f.judgeCertificates(nodes, func(n cluster.Node, all []Certificate) string {
		if !slices.ContainsFunc(all, func(c Certificate) bool { return c.Leaf.VerifyHostname(host) == nil }) {
			return textUncovered.Text(host, n.Name)
		}
		return ""
	})
}

// configuredPort returns the port of files.address; "" if that is not set.
func (f facts) configuredPort() string {
	address, _, _ := config.Effective(f.state, "files.address", 0)
	u, err := url.Parse(address)
	if err != nil || u.Host == "" {
		return ""
	}
	return cmp.Or(u.Port(), "443")
}

// nodesAt returns the nodes that a name points to. As in the health check, reserved test domains are not looked up.
func (f facts) nodesAt(ctx context.Context, host string) ([]cluster.Node, error) {
	if health.IsTestDomain(host) {
		return named(f.serving(), host), nil
	}
	targets, err := f.host.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	nodes := slices.DeleteFunc(f.serving(), func(n cluster.Node) bool {
		own, _ := f.host.LookupHost(ctx, httpsHost(n)) // a node without an address is no target
		return !slices.ContainsFunc(own, func(ip string) bool { return slices.Contains(targets, ip) })
	})
	return nodes, ctx.Err()
}

func named(nodes []cluster.Node, host string) []cluster.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n cluster.Node) bool { return httpsHost(n) != host })
}

func httpsHost(n cluster.Node) string {
	host, _, _ := net.SplitHostPort(router.PublicAddr(n, "https"))
	return host
}
