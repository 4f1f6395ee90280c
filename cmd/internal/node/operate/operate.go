// Package operate implements a node's own administrative operations, which package adminapi declares.
// It converts requests into log entries, proposes them, and reads the replicated state for display.
//
// Callers: cmd/internal/node registers an Operator with the executor, which authorizes and audits.
// Invariants: a change is confirmed only after this node has applied it; every entry records who requested it;
// decisions that belong to the state machine are not made here.
package operate

import (
	"context"
	"io"
	"log/slog"
	"time"

	"muster/auth/names"
	"muster/cmd/internal/node/hardening"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/internal/operation"
	"muster/internal/security/certs"
	"muster/internal/storage/forecast"
	"muster/log"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
	"muster/replication/pki"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Essential is the service that cannot be stopped by itself: without it a node is nobody's home.
const Essential = "router"

// Proposer writes to the control log.
type Proposer interface {
	Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error)
}

// Log is what administration needs of each log's group.
type Log interface {
	Name() string
	Health(ctx context.Context) []replication.NodeHealth
	CompareDigests(ctx context.Context) (replication.Report, error)
	Release(ctx context.Context, node uint32) error
}

// State is the control log's machine.
type State interface {
	fsm.Reader
	Check(e *log.Entry) error
	Trial() *fsm.Trial
}

// Replication is what it needs of the control log's group besides.
type Replication interface {
	Log
	ReadIndex(ctx context.Context) (uint64, error)
	WaitIndex(ctx context.Context, index uint64) error
}

// Router is what administration needs of the router.
type Router interface {
	EndSessions(user jid.JID, resource string, cond stanza.StreamCondition, text string)
	Unsettled(name string) bool
	AwaitSettled(ctx context.Context, names ...string) error
}

// Presence is what lists of sessions need of the hot store.
type Presence interface {
	Count() int
	Rows(user jid.JID) []presencestore.Row
	Each(node uint32, fn func(presencestore.Row) bool)
}

// Services is what the data monitor tells of the services.
type Services interface {
	Report() []monitor.ServiceStatus
	Verdict() monitor.NodeVerdict
}

// Parts is what an Operator works with.
type Parts struct {
	Self         uint32
	Name         string
	Release      string
	State        State
	Proposer     Proposer
	Replication  Replication
	Logs         []Log // the logs beside the control log
	Router       Router
	Presence     Presence
	Aliases      names.Index  // nil: imports find users only by JID
	PeerRosters  PeerRosters  // nil: no peer clusters
	LDAPAccounts LDAPAccounts // nil: no LDAP
	Runner       Services
	Alarms       *health.Alarms
	Certificates func() []adminapi.Certificate // that the node uses, that of clients first
	Reload       func() error
	Run          func(ctx context.Context, name string) (any, error) // an operation, without any input; nil: none can
	Certs        *certs.Set                                          // this node's certificates; may be nil
	Figures      func(ctx context.Context) []adminapi.Figures        // asks all nodes
	Activity     Activity                                            // may be nil
	Seal         func(name, secret string) ([]byte, error)           // encrypts a secret for the log
	NewToken     func(life time.Duration) (*log.Entry, pki.Token)
	Backup       func(ctx context.Context, w io.Writer, req adminapi.BackupRequest, begin func(size int64)) error
	Liveness     func() Liveness
	Logins       func(ctx context.Context, q adminapi.LoginQuery) adminapi.Logins // asks all nodes
	Directory    func(domain string) bool                                         // its people may have their passwords in the company's directory; nil: nobody has
	Trace        func(ctx context.Context, q tracing.TraceQuery) tracing.Traces   // asks all nodes
	Logger       *slog.Logger

	CertificateFiles certs.Files // named in musterd.yaml

	Open          func(name string) (string, error) // decrypts a stored secret
	ServedDomains func() []string                   // those that remote servers connect to; may be nil

	EndSessions func(ctx context.Context, who jid.JID) error // of a bare or full JID, also on failed nodes

	ClientNames func(ctx context.Context, users ...jid.JID) map[string]string // by full JID; asks all nodes; may be nil

	MessageVersion func() log.ClusterVersion // in force in the message log

	DiskForecast func() *forecast.Forecast // of this node; may be nil

	DrainFiles func(ctx context.Context, node uint32, acceptLoss bool) error // nil error: the node can be removed
	Topology   func() monitor.Topology
	Drain      func(ctx context.Context, node uint32, on bool) error // begins or ends the drain of a node's clients

	Checkers     func() []health.Checker                              // the features and edges that have checks
	HearAlarms   func()                                               // asks all nodes for their alarms now
	Checklist    Checklist                                            // may be nil
	Hardening    func(ctx context.Context) map[string]hardening.Facts // by the name of each node that answers
	CheckNetwork bool                                                 // checks may connect to the nodes' client ports and query DNS
}

// Operator carries out administrators' requests on one node.
type Operator struct {
	p Parts

	executor *operation.Executor // from Register; it resolves the names inside a request's body
}

// New returns an Operator.
func New(p Parts) *Operator { return &Operator{p: p} }

// propose writes entries; the log names the request's sender. What the sender demands of the state counts when they are applied.
func (o *Operator) propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	if c, ok := http.ConditionOf(ctx); ok {
		e, err := fsm.If(c, entries...)
		if err != nil {
			return nil, err
		}
		entries = []*log.Entry{e}
	}
	return o.p.Proposer.Propose(ctx, entries...)
}

// change writes one entry and returns its index, or why it was rejected.
func (o *Operator) change(ctx context.Context, e *log.Entry) (adminapi.Done, error) {
	res, err := o.propose(ctx, e)
	if err != nil {
		return adminapi.Done{}, err
	}
	return adminapi.Done{Index: res[0].Index}, res[0].Err
}

// nodeID returns the id of the member of that name; "" is this node.
func (o *Operator) nodeID(name string) (uint32, error) {
	if name == "" {
		return o.p.Self, nil
	}
	n, ok := cluster.NodeByName(o.p.State, name)
	if !ok {
		return 0, fault.New(fault.NotFound, "admin.node", name, "there is no node "+name+"; muster node list shows them")
	}
	return n.ID, nil
}

// names maps node ids to names.
func (o *Operator) names() map[uint32]string {
	out := map[uint32]string{}
	for _, n := range cluster.Nodes(o.p.State) {
		out[n.ID] = n.Name
	}
	return out
}

// current waits until this node has applied all that was confirmed so far; a
// cluster without a majority shows what this node has.
func (o *Operator) current(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if index, err := o.p.Replication.ReadIndex(ctx); err == nil {
		_ = o.p.Replication.WaitIndex(ctx, index) // late: shown as it is
	}
}
