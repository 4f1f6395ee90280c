package node

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"

	"muster/edges/http/adminapi"
	"muster/feature/operations/checklist"
	"muster/fsm/cluster"
)

// checklistHost is the node as the installation checklist sees it.
type checklistHost struct {
	*net.Resolver
	n *Node
}

var _ checklist.Host = checklistHost{}

// Voters implements checklist.Host.
func (h checklistHost) Voters() int {
	return min(len(h.n.group.Status().Voters), len(h.n.messages.Status().Voters))
}

// ServerCertificates implements checklist.Host.
func (h checklistHost) ServerCertificates(ctx context.Context) map[string][]checklist.Certificate {
	byNode := map[string][]checklist.Certificate{}
	for _, f := range h.n.askAboutFigures(ctx) {
		for _, c := range f.Certificates {
			if c.For == "clients" {
				byNode[f.Node] = append(byNode[f.Node], checklist.Certificate{Leaf: reportedLeaf(c), Problem: c.Problem})
			}
		}
	}
	return byNode
}

// CertificateNames implements checklist.Host.
func (h checklistHost) CertificateNames(node cluster.Node) []string {
	return h.n.Operator().CertificateNamesOf(node)
}

// reportedLeaf rebuilds a certificate's names and issuer, which nodes of earlier releases report too.
func reportedLeaf(c adminapi.Certificate) *x509.Certificate {
	leaf := &x509.Certificate{Issuer: pkix.Name{CommonName: c.Issuer}}
	for _, name := range c.Names {
		if ip := net.ParseIP(name); ip != nil {
			leaf.IPAddresses = append(leaf.IPAddresses, ip)
		} else {
			leaf.DNSNames = append(leaf.DNSNames, name)
		}
	}
	return leaf
}
