// Package operatetest provides an Operator backed by an in-memory state machine, without Raft or a network, for tests
// of the administrative interfaces. The server never uses it.
package operatetest

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	"muster/cmd/internal/node/operate"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/internal/jid"
	"muster/internal/model/tracing"
	"muster/internal/operation"
	"muster/internal/silence"
	"muster/log"
	"muster/monitor"
	"muster/monitor/health"
	"muster/replication"
	"muster/replication/pki"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Domain is the world's IM domain.
const Domain = "example.test"

// World is a cluster of the nodes node1 (publisher, the one that answers) and node2.
type World struct {
	Faults   []monitor.Fault
	Unfit    string // why a link, the disk or replication keeps node1 from serving
	Witness  bool   // node1 reports the verdict of a witness
	Rig      *fsmtest.Rig
	Operator *operate.Operator
	Alarms   *health.Alarms
	Services []monitor.ServiceStatus
	Health   []replication.NodeHealth
	Report   replication.Report
	Messages Log // the message log; the fields above are the control log's
	Rows     []presencestore.Row
	Backup   func(w io.Writer, req adminapi.BackupRequest) error
	Reload   error
	Live     operate.Liveness
	Logins   adminapi.Logins     // what the nodes say of logins
	Traces   tracing.Traces      // and of messages
	Asked    adminapi.LoginQuery // and what they were asked last

	Certificates []adminapi.Certificate
	Directory    bool // people may have their passwords in a company's

	mu     sync.Mutex
	fails  []error // what the next proposals fail with
	Ended  []string
	Actors map[string]bool // who proposed

	Checkers   []health.Checker
	Figures    []adminapi.Figures        // of the other nodes
	NodeAlarms map[string][]health.Alarm // likewise
}

// Log is what the nodes say of a log beside the control log.
type Log struct {
	Nodes   []replication.NodeHealth
	Digests replication.Report

	Released []uint32 // nodes that were to give up their votes
	Refuse   []error  // what keeps them from it, one each
}

// Name implements operate.Log.
func (*Log) Name() string { return replication.MessageLog }

// Health implements operate.Log.
func (l *Log) Health(context.Context) []replication.NodeHealth { return l.Nodes }

// CompareDigests implements operate.Log.
func (l *Log) CompareDigests(context.Context) (replication.Report, error) { return l.Digests, nil }

// Release implements operate.Log.
func (l *Log) Release(_ context.Context, node uint32) error {
	l.Released = append(l.Released, node)
	if len(l.Refuse) < len(l.Released) {
		return nil
	}
	return l.Refuse[len(l.Released)-1]
}

// New returns a world at the newest cluster version.
func New(tb testing.TB) *World {
	tb.Helper()
	return NewAt(tb, log.NewestVersion)
}

// NewAt returns a world at a cluster version; node2 can run no higher one.
func NewAt(tb testing.TB, version log.ClusterVersion) *World {
	w := &World{Messages: Log{Digests: replication.Report{Equal: true}}, Rig: fsmtest.New(tb, modules.Control()...), Alarms: health.NewAlarms("node1", slog.New(slog.DiscardHandler)), Actors: map[string]bool{}}
	w.Services = []monitor.ServiceStatus{
		{Name: operate.Essential, State: monitor.Started, Since: fsmtest.Start},
		{Name: "client-connections", State: monitor.Starting, Reason: "waits for the control log", Since: fsmtest.Start},
	}
	token := cluster.HashToken([]byte("t"))
	w.Rig.Must(
		cluster.InitEntry(cluster.Init{ID: "c-1", Name: "Test", CACert: []byte("PEM"), Version: version, Node: member("node1", "10.0.0.1")}),
		cluster.TokenEntry(token, fsmtest.Start.Add(time.Hour)),
		cluster.JoinEntry(token, member("node2", "10.0.0.2")),
		cluster.StartEntry(1, "1.0", log.NewestVersion), cluster.StartEntry(2, "1.0", version),
		config.AddDomainEntry(Domain),
	)
	w.Certificates = []adminapi.Certificate{{For: "clients", Names: []string{Domain}, NotAfter: fsmtest.Start.Add(1000 * time.Hour)}}
	w.Live = operate.Liveness{Now: fsmtest.Start.Add(time.Hour), Observer: 1, SilentAfter: 3 * time.Second,
		Nodes: map[uint32]operate.NodeLiveness{1: {GoodSince: fsmtest.Start}, 2: {GoodSince: fsmtest.Start}}}
	w.Operator = operate.New(operate.Parts{
		Self: 1, Name: "node1", Release: "1.0", State: w.Rig.M, Proposer: w, Replication: controlLog{w}, Logs: []operate.Log{&w.Messages}, Router: w, EndSessions: w.endSessions, Presence: presence{w},
		Runner: runner{w}, Alarms: w.Alarms, Directory: func(string) bool { return w.Directory }, Certificates: func() []adminapi.Certificate { return w.Certificates }, Reload: func() error { return w.Reload },
		Topology: func() monitor.Topology { return monitor.Topology{Self: 1, Nodes: cluster.Nodes(w.Rig.M)} },
		NewToken: func(life time.Duration) (*log.Entry, pki.Token) {
			t := pki.NewToken([32]byte{1})
			return cluster.TokenEntry(cluster.HashToken(t.Secret), time.Now().Add(life)), t
		},
		Backup: func(_ context.Context, out io.Writer, req adminapi.BackupRequest, _ func(int64)) error {
			if w.Backup == nil {
				return errors.New("no backup")
			}
			return w.Backup(out, req)
		},
		Liveness: func() operate.Liveness { return w.Live }, MessageVersion: w.Rig.M.Version,
		Logins: func(ctx context.Context, q adminapi.LoginQuery) adminapi.Logins {
			silence.Note(ctx, w.Logins.Missing...)
			w.Asked = q
			return w.Logins
		},
		Figures: func(context.Context) []adminapi.Figures {
			return append([]adminapi.Figures{{Node: "node1", Started: fsmtest.Start, Certificates: w.Certificates}}, w.Figures...)
		},
		Checkers: func() []health.Checker { return w.Checkers },
		HearAlarms: func() {
			members := map[string]bool{}
			for _, n := range cluster.Nodes(w.Rig.M) {
				members[n.Name] = n.Up
			}
			var answers []health.Statement
			for node, alarms := range w.NodeAlarms {
				answers = append(answers, health.Statement{Node: node, Active: alarms})
			}
			w.Alarms.Hear(members, answers)
		},
		Seal: func(_, secret string) ([]byte, error) { return []byte(secret), nil },
		Open: func(name string) (string, error) {
			stored, _ := cluster.Secret(w.Rig.M, name)
			return string(stored), nil
		},
		Logger: slog.New(slog.DiscardHandler),
		Trace:  func(context.Context, tracing.TraceQuery) tracing.Traces { return w.Traces },
	})
	return w
}

func member(name, host string) cluster.Member {
	return cluster.Member{Name: name, ClusterAddr: host + ":7400", Addrs: map[string]string{"client": host + ":5222"}, Software: "1.0", NewestVersion: log.NewestVersion}
}

// Executor returns a new executor of the built-in operations that discards audit entries.
func (w *World) Executor() *operation.Executor {
	x := &operation.Executor{Logger: slog.New(slog.DiscardHandler), Domains: func() []string { return config.Domains(w.Rig.M) },
		Record: func(context.Context, string, string, error) error { return nil }}
	x.Transaction = w.Operator.Transaction
	w.Operator.Register(x)
	return x
}

// Serve opens the administrative socket and returns its data folder.
func (w *World) Serve(tb testing.TB) string {
	tb.Helper()
	dir, err := os.MkdirTemp("", "op") // a socket's path must be short
	if err != nil {
		tb.Fatal(err)
	}
	ln, err := http.ListenSocket(dir)
	if err != nil {
		tb.Fatal(err)
	}
	srv := http.Serve(ln, http.Admin(w.Executor(), w.Rig.M), nil, slog.New(slog.DiscardHandler))
	tb.Cleanup(func() {
		_ = srv.Stop(context.Background()) // a test's end
		_ = os.RemoveAll(dir)
	})
	return dir
}

// FailNext makes the next proposals fail with these errors, one each.
func (w *World) FailNext(errs ...error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.fails = append(w.fails, errs...)
}

// Propose implements operate.Proposer.
func (w *World) Propose(ctx context.Context, entries ...*log.Entry) ([]fsm.Result, error) {
	if staged, err := operate.Stage(ctx, entries); staged {
		return make([]fsm.Result, len(entries)), err
	}
	by := operation.CallerOf(ctx)
	for _, e := range entries {
		e.Stamp(1, by.Name, by.Surface, time.Now())
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.fails) > 0 {
		err := w.fails[0]
		w.fails = w.fails[1:]
		return nil, err
	}
	for _, e := range entries {
		w.Actors[e.Actor] = true
	}
	return w.Rig.Apply(entries...), nil
}

// Fallback makes a step of a node's fallback, as the leader would, and reports whether it was accepted.
func (w *World) Fallback(node uint32, away int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	n, _ := cluster.NodeByID(w.Rig.M, node)
	if n.Failover == nil || n.Failover.Fallback == cluster.NoCause && away == cluster.Slots {
		return false // nobody has asked for it yet
	}
	return w.Rig.Apply(cluster.FallbackStepEntry(node, away, cluster.OnRequest))[0].Err == nil
}

// ReadIndex implements operate.Replication.
func (w *World) ReadIndex(context.Context) (uint64, error) { return w.Rig.M.Applied(), nil }

// WaitIndex implements operate.Replication.
func (w *World) WaitIndex(context.Context, uint64) error { return nil }

// Name implements operate.Log.
func (w *World) Name() string { return replication.ControlLog }

// CompareDigests implements operate.Log.
func (w *World) CompareDigests(context.Context) (replication.Report, error) { return w.Report, nil }

// Release implements operate.Log.
func (w *World) Release(context.Context, uint32) error { return nil }

// Count implements operate.Presence.
func (w *World) Count() int { return len(w.Rows) }

// Each implements operate.Presence.
func (w *World) Each(node uint32, fn func(presencestore.Row) bool) {
	for _, r := range w.Rows {
		if r.Node == node && !fn(r) {
			return
		}
	}
}

// EndSessions implements operate.Router.
func (w *World) EndSessions(user jid.JID, resource string, _ stanza.StreamCondition, _ string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.Ended = append(w.Ended, user.WithResource(resource).String())
}

// Unsettled implements operate.Router.
func (*World) Unsettled(string) bool { return false }

// AwaitSettled implements operate.Router.
func (*World) AwaitSettled(context.Context, ...string) error { return nil }

// Verdict implements operate.Services.
func (w *World) Verdict() monitor.NodeVerdict {
	switch {
	case w.Unfit != "":
		return monitor.NodeVerdict{Reason: w.Unfit, Unfit: w.Unfit, Faults: w.Faults}
	case w.Witness:
		return monitor.NodeVerdict{Reason: monitor.ReasonWitness, Faults: w.Faults}
	}
	for _, s := range w.Services {
		if s.State != monitor.Started {
			return monitor.NodeVerdict{Reason: s.Name + ": " + s.Reason, Faults: w.Faults}
		}
	}
	return monitor.NodeVerdict{Ready: true, Faults: w.Faults}
}

// world's own lists stand behind these methods, whose names are taken by fields.
type (
	presence   struct{ *World }
	controlLog struct{ *World }
	runner     struct{ *World }
)

// Rows implements operate.Presence.
func (p presence) Rows(user jid.JID) []presencestore.Row {
	var out []presencestore.Row
	for _, r := range p.World.Rows {
		if r.User == user {
			out = append(out, r)
		}
	}
	return out
}

// Health implements operate.Log.
func (h controlLog) Health(context.Context) []replication.NodeHealth { return h.World.Health }

// Report implements operate.Services.
func (r runner) Report() []monitor.ServiceStatus { return r.Services }

func (w *World) endSessions(_ context.Context, who jid.JID) error {
	w.EndSessions(who.Bare(), who.Resource, stanza.StreamReset, "")
	return nil
}
