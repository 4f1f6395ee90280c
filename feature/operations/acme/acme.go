// Package acme obtains and renews the cluster's server certificate from an ACME server (RFC 8555), with HTTP-01
// challenges and external account binding (EAB).
//
// Callers: cmd/internal/modules lists it, and the node implements Store. The control log's leader orders; every node
// answers the challenges.
//
// Invariants: nothing is contacted and no port is open until acme.directory is set; an attempt is committed before it
// starts, so no crash or failover shortens the backoff; a certificate that is installed during an order is not replaced by it.
package acme

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"time"

	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

const renewJob = "acme"

// Store is the node's access to the certificate that muster certs install gives to all nodes.
type Store interface {
	// CertificateNames returns the names of muster certs request, and the IM domains without which Install fails.
	CertificateNames() (all, required []string)
	// InstalledCertificate returns the zero value if none is installed.
	InstalledCertificate() (Installed, error)
	// InstallCertificate validates and installs a PEM chain with its key. It fails with fault.Stale if the installed
	// certificate is no longer the given one.
	InstallCertificate(ctx context.Context, chainAndKey []byte, replaces Installed) error
}

// Installed describes the certificate that is installed for all nodes.
type Installed struct {
	Leaf   *x509.Certificate
	At     time.Time // of the installation
	ByACME bool
	Tag    string // fsm.Condition.Tag of its row
}

// serverCertificate provides the certificate that this node serves.
type serverCertificate interface{ Certificate() *tls.Certificate }

// Feature is the ACME client.
type Feature struct {
	router    *router.Router
	secrets   router.Secrets
	hub       *outside.Hub
	store     Store // nil in a router without a node
	served    serverCertificate
	responder *responder
}

var (
	_ operation.Declarer = (*Feature)(nil)
	_ health.Reporter    = (*Feature)(nil)
	_ health.Checker     = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	env := reg.Env()
	f.router, f.secrets, f.hub = reg.Router(), env.Secrets, env.Outside
	f.store, f.served = router.Part[Store](env), router.Part[serverCertificate](env)
	f.responder = newResponder(f.router.Logger())
	reg.Schedule(router.Job{Name: renewJob, Where: jobs.ControlLeader, Step: f.renewIfDue, Pause: f.untilNextAttempt,
		Tables: []fsm.AnyTable{config.SettingTable, config.DomainTable, cluster.SecretTable}, AfterRestore: true, OwnAlarm: true, Event: "acme_failed"})
	reg.Schedule(router.Job{Name: "acme-listener", Where: jobs.EveryNode, Step: f.listen, Begin: func() func() { return f.responder.close },
		Tables: []fsm.AnyTable{config.SettingTable}, Wake: f.responder.ended, FirstRetry: time.Second, MaxRetry: 5 * time.Second, OwnAlarm: true})
	reg.OnCallNode(askNode, f.answerNode)
	return nil
}

func (f *Feature) enabled() bool {
	return f.store != nil && setDirectory.Get(f.router.State(), 0) != ""
}

func (f *Feature) listen(context.Context) (more bool, err error) {
	address := ""
	if node, _ := cluster.NodeByID(f.router.State(), f.router.Node()); f.enabled() && !node.Witness {
		address = setListen.Get(f.router.State(), node.ID)
	}
	return false, f.responder.listenOn(address)
}
