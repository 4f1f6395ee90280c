package node

import (
	"context"
	"crypto/tls"
	"errors"
	nethttp "net/http"

	"muster/auth/names"
	"muster/cmd/internal/node/operate"
	"muster/edges"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/edges/proxy"
	"muster/internal/fault"
	"muster/internal/security/certs"
	"muster/log"
	"muster/monitor"
	"muster/monitor/health"
	"muster/router"
)

// routerService is the name of the service below all others; it cannot be stopped by itself.
const routerService = operate.Essential

// openServices makes the edges and the runner that decides when they run.
func (n *Node) openServices() error {
	n.proxies = proxy.New(n.live, n.logger)
	n.openAuth()
	clients, err := n.openClients()
	if err != nil {
		return err
	}
	others, err := n.openEdges()
	if err != nil {
		return err
	}
	n.hearers, n.carriers = partsAs[edges.Hears](n), partsAs[edges.CallCarrier](n)
	n.runner = monitor.NewRunner(monitor.Options{
		Source: source{n}, Alarms: n.alarms, Logger: n.logger,
		Oldest: uint32(log.ServingVersion), Newest: uint32(log.NewestVersion),
		Services: append([]monitor.Service{
			&monitor.Func{Label: routerService, Gates: monitor.FeatureGates(), StartFn: n.startRouter, StopFn: n.router.Stop, HealthFn: n.routerHealth},
			clients,
		}, others...),
	})
	return nil
}

// startRouter makes this node a home: its start is committed, so that all that
// was committed before is applied here, then the router begins. A publisher
// that starts in spite of a closed gate has no quorum to commit to: it serves
// what its last incarnation left, read-only, and starts anew when the leader is heard.
func (n *Node) startRouter(ctx context.Context) error {
	if err := n.awaitClock(ctx); err != nil {
		return err
	}
	err := n.proposeStart(ctx)
	switch {
	case err == nil:
	case n.controlProgress.caughtUp() || n.incarnation() == 0:
		return err
	default:
		n.logger.Warn("router_starts_read_only", "error", err)
		n.onFenced()
	}
	n.routing.Store(true) // from here on the router hears of changes; what was before it reads itself
	return n.router.Start()
}

// routerHealth shows why the router serves less than everything.
func (n *Node) routerHealth() monitor.Health {
	h := monitor.Health{State: monitor.Started}
	if n.group.LeaderContact() > router.IsolationAfter {
		h.Reason = "no contact with the control log's leader: read-only"
	}
	return h
}

// serve opens the health pages and the administrative socket; both answer while services wait.
func (n *Node) serve() error {
	n.registerOperations()
	n.background.Go(func() { n.auth.Run(n.ctx) })
	if address := n.o.Config.HTTPSListen; address != "" {
		ln, err := n.listen(address)
		if err != nil {
			return &fault.Error{Code: fault.Unavailable, Op: "node.start", Subject: address,
				Text: "cannot listen on " + address + " (https.listen): is the port in use?", Err: err}
		}
		public := http.Public(pages{n}, n.authorizeMonitoring, n.samples, append(closedWhile(n.clientsClosed, n.routes()), n.openConsole()...)...)
		public = n.clients.WebHandler(n.proxies.Handler(public))
		n.servers = append(n.servers, http.Serve(n.clients.ForWeb(ln), public, n.live.TLS().HTTPS("https", &tls.Config{
			GetCertificate:              n.certs.GetCertificate,
			DynamicRecordSizingDisabled: true, // a batch of stanzas is one record
		}), n.logger))
	}
	if n.o.NoAdmin {
		return nil
	}
	ln, err := http.ListenSocket(n.o.Config.Data)
	if err != nil {
		return err
	}
	socket := nethttp.NewServeMux()
	socket.Handle("/", http.Admin(n.router.Executor(), n.machine))
	socket.HandleFunc("GET /admin/diagnosis", n.answerDiagnosis) // only here: who can open the socket has the data folder as well
	socket.HandleFunc("/admin/recovery", n.answerRecovery)
	n.servers = append(n.servers, http.Serve(ln, socket, nil, n.logger))
	return nil
}

// HTTPS returns the address of the health pages; "" if there are none.
func (n *Node) HTTPS() string {
	if n.o.Config.HTTPSListen == "" || len(n.servers) == 0 {
		return ""
	}
	return n.servers[0].Addr().String()
}

// Operator returns what an administrator of this node can do.
func (n *Node) Operator() *operate.Operator {
	return operate.New(operate.Parts{
		Self: n.identity.NodeID, Name: n.identity.Name, Release: n.o.Release, State: n.machine, Proposer: proposer{n}, Replication: n.group, Logs: []operate.Log{n.messages},
		Router: n.router, Presence: n.hot, Runner: served{n.runner, n}, Alarms: n.alarms, Certificates: n.shownCertificates, Reload: n.ReloadCertificates,
		Run: n.run, Certs: n.certs, Figures: n.askAboutFigures, Activity: part[operate.Activity](n), Seal: vault{n}.Seal,
		CertificateFiles: certs.Files{Cert: n.o.Config.Cert, Key: n.o.Config.Key, Passphrase: n.o.Config.CertPassphrase},
		NewToken:         n.keeper.NewToken, Backup: n.backup, Liveness: n.liveness, Logins: n.askAboutLogins, Directory: n.people.Serves,
		Aliases: part[names.Index](n), PeerRosters: part[operate.PeerRosters](n), LDAPAccounts: part[operate.LDAPAccounts](n),
		Trace: n.traceMessages, Logger: n.logger, EndSessions: n.endSessions, ClientNames: clientNamer{n}.ClientNames,
		Open:           vault{n}.Open,
		ServedDomains:  n.servedDomains,
		MessageVersion: n.messageMachine.Version,
		DiskForecast:   n.diskForecast.Load,
		DrainFiles:     n.drainFiles,
		Topology:       n.topology,
		Drain:          n.requestDrain,
		Checkers:       func() []health.Checker { return partsAs[health.Checker](n) },
		HearAlarms:     n.hearAlarms,
		Checklist:      part[operate.Checklist](n),
		Hardening:      n.askAboutHardening,
		CheckNetwork:   true,
	})
}

// pages is what the health pages show.
type pages struct{ n *Node }

var _ http.Health = pages{}

// Live implements http.Health.
func (p pages) Live() error { return errors.Join(p.n.machine.Halted(), p.n.messageMachine.Halted()) }

// Verdict implements http.Health.
func (p pages) Verdict() monitor.NodeVerdict { return p.n.Verdict() }

// Replication implements http.Health.
func (p pages) Replication(ctx context.Context) (adminapi.Replication, error) {
	return p.n.Operator().Replication(ctx)
}
