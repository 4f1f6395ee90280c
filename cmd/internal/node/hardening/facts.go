package hardening

import (
	"maps"
	"net"
	"os"
	"slices"

	"muster/cmd/internal/bootstrap"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/storage/encryption"
	"muster/monitor/health"
)

var (
	ruleDisk = health.Declare(health.Condition{Name: "hardening-disk", Scope: health.Node, Group: groupDisk, Severity: health.Unknown, Page: "settings?search=hardening",
		Passed: "%s: the data directory and any swap space are encrypted", Title: "%s: no disk encryption was detected",
		Effect: "Messages, files and keys are plain text on these disks, unless a hypervisor or SAN encrypts them.",
		Remedy: "Use LUKS or fscrypt. If the disks are encrypted otherwise, run muster settings set hardening.attest_disk STATEMENT --node %s."})
	rulePrivate = health.Declare(health.Condition{Name: "hardening-permissions", Scope: health.Node, Group: groupDisk, Severity: health.Critical,
		Passed: "%s: only the service user can open the data directory", Title: "%s: other users may be able to open the data directory",
		Effect: "Whoever can read it has all messages and keys.", Remedy: "On %s, run chmod 700 %s."})
	ruleListeners = health.Declare(health.Condition{Name: "hardening-listeners", Scope: health.Node, Group: groupPorts, Severity: health.Critical,
		Passed: "%s: no SIP, component, web service or SOCKS5 listener is open to the network without TLS", Title: "%s: listeners without TLS are open to the network",
		Effect: "Their traffic can be read and altered.", Remedy: "In musterd.yaml on %s, set them to off or to a loopback address, and restart the node."})
	ruleFirewall = health.Declare(health.Condition{Name: "hardening-firewall", Scope: health.Node, Group: groupPorts, Severity: health.Unknown, Page: "settings?search=hardening",
		Title: "%s: the firewall cannot be tested", Effect: "The cluster port may be open to all networks.",
		Remedy: "Restrict it, then run muster settings set hardening.attest_firewall STATEMENT --node %s."})
)

// Facts are what only a node itself knows.
type Facts struct {
	Node       string
	Data       string   // the data directory
	Unproven   []string // storage that is not known to be encrypted, or why that could not be determined
	Exposure   string   // the data directory's mode if others have access, or why it could not be read
	Plaintext  []string // listeners
	SelfSigned bool     // a server certificate is
}

// Inspect returns the facts of this host and its configuration file.
func Inspect(c bootstrap.Config) Facts {
	f := Facts{Data: c.Data}
	var err error
	if f.Unproven, err = encryption.Local().Unproven(c.Data); err != nil {
		f.Unproven = append(f.Unproven, err.Error())
	}
	if info, err := os.Stat(c.Data); err != nil {
		f.Exposure = err.Error()
	} else if info.Mode().Perm()&0o077 != 0 {
		f.Exposure = info.Mode().String()
	}
	for _, edge := range slices.Sorted(maps.Keys(c.Edges)) {
		for _, l := range c.Edges[edge] {
			if host, _, _ := net.SplitHostPort(l.Address); l.Plaintext && l.Address != "" && !isLoopback(host) {
				f.Plaintext = append(f.Plaintext, edge+"."+l.Key+" ("+l.Address+")")
			}
		}
	}
	return f
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

func (f Facts) results(state fsm.Reader, n cluster.Node) []health.Result {
	return []health.Result{
		attest(ruleDisk.Result(len(f.Unproven) == 0, n.Name).Because(health.List(f.Unproven)), state, attestDisk, n.ID),
		rulePrivate.Result(f.Exposure == "", n.Name, f.Data).Because(f.Exposure),
		ruleListeners.Result(len(f.Plaintext) == 0 || n.Witness, n.Name).Because(health.List(f.Plaintext)), // a witness starts no edge
		attest(ruleFirewall.Result(false, n.Name), state, attestFirewall, n.ID),
	}
}
