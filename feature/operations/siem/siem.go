// Package siem sends audit entries and login events to a SIEM, as syslog over TLS (RFC 5425).
//
// Callers: package auth reports logins, and the router the audit entries that it could not commit. Both go through this
// node's spool into the replicated outbound queue (fsm/audit), which the control log's leader sends.
//
// Invariants: a login never waits for the network or for an fsync; an event leaves the queue only after the receiver has
// read it; every dropped event is counted; nothing is written or sent until siem.server is set.
package siem

import (
	"context"
	"strings"
	"time"

	"muster/auth"
	"muster/auth/history"
	"muster/fsm"
	"muster/fsm/audit"
	"muster/fsm/audit/auditpb"
	"muster/fsm/config"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/internal/process/pause"
	"muster/internal/security/certs"
	"muster/internal/security/tlspolicy"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

const (
	sendJob = "siem"

	collectTime     = 250 * time.Millisecond // during which a node's events are collected into one log entry
	commitTimeout   = 10 * time.Second
	auditDelay      = time.Second // between a change and its audit entry, at most
	farewellTimeout = 15 * time.Second
	maxLoginText    = 256    // bytes of each text of a login event
	maxRound        = 20_000 // events per connection
	maxRoundBytes   = 4 << 20
)

var setAuthorities = config.Certificates("siem.authorities",
	"CA certificates (PEM) for verifying siem.server. Empty: use tls.trusted_cas and the system's CAs.")

// Feature is the export to a SIEM.
type Feature struct {
	router *router.Router
	system *outside.System
	certs  *certs.Set // nil: no client certificate
	spool  *spool
	server string // that the send job used last; owned by that job

	fallback tlspolicy.Fallback
}

var (
	_ router.AuditSpool  = (*Feature)(nil)
	_ auth.Events        = (*Feature)(nil)
	_ health.Reporter    = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
)

// New returns the feature.
func New() *Feature { return &Feature{} }

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	env := reg.Env()
	f.router, f.certs = reg.Router(), router.Part[*certs.Set](env)
	f.spool = openSpool(env.FS, env.DataDir, f.router.Logger())
	f.system = env.Outside.System(outside.Spec{Name: "siem", Test: "muster test siem", OwnAlarm: true,
		Backoff: pause.Backoff{First: time.Second, Max: 15 * time.Second},
		Config:  func() outside.Config { return outside.Config{Servers: strings.Fields(f.queue().Server)} }})
	reg.Schedule(router.Job{Name: "siem-spool", Where: jobs.EveryNode, Step: f.commit, Wake: f.spool.filled,
		Begin: func() func() { return f.spool.closeFile }, FirstRetry: time.Second, MaxRetry: 5 * time.Second})
	reg.Schedule(router.Job{Name: sendJob, Where: jobs.ControlLeader, Step: f.send, Tables: []fsm.AnyTable{audit.StatusTable},
		Begin: f.beginSending, FirstRetry: time.Second, MaxRetry: time.Second, AfterRestore: true, OwnAlarm: true})
	reg.OnCallNode(askProblem, f.answerProblem)
	return nil
}

func (f *Feature) queue() audit.Queue { return audit.QueueOf(f.router.State()) }

// LoginEvent implements auth.Events.
func (f *Feature) LoginEvent(v history.Visit) {
	if f.router.Live().String(audit.Server) == "" {
		return
	}
	clip := func(s string) string { return strings.Clone(fsm.Text(s[:min(len(s), maxLoginText)])) }
	e := &auditpb.Queued{Class: auditpb.Queued_LOGIN, Time: v.At.UnixNano(), User: clip(v.User), From: clip(v.Address),
		Client: clip(v.Client), Mechanism: clip(v.Mechanism), Reason: clip(v.Reason)}
	if v.Reason != "" {
		e.Class = auditpb.Queued_FAILED_LOGIN
	}
	f.spool.add(e)
}

// SpoolAudit implements router.AuditSpool.
func (f *Feature) SpoolAudit(n audit.Event) {
	if f.queue().Server != "" {
		f.spool.add(audit.ForQueue(n))
	}
}

// commit moves the oldest batch from the spool to the outbound queue.
func (f *Feature) commit(ctx context.Context) (more bool, err error) {
	if f.spool.collecting() {
		jobs.Signal(nil).Wait(ctx, collectTime)
	}
	b := f.spool.oldest()
	if b == nil {
		return false, nil
	}
	b.Node = f.router.Node()
	ctx, cancel := context.WithTimeout(ctx, commitTimeout)
	defer cancel()
	if err := f.router.Propose(ctx, audit.BatchEntry(b)); err != nil {
		return false, err
	}
	f.spool.removeOldest()
	return true, nil
}

func (f *Feature) beginSending() (end func()) {
	f.server = f.queue().Server
	return f.system.Polling()
}

// tellFormerServer sends the queue, which then has the audit entry of the change, to the receiver that siem.server
// named before. It tries once and removes nothing, so a receiver that is gone delays its successor only briefly.
func (f *Feature) tellFormerServer(ctx context.Context) {
	former := f.server
	if f.server = f.queue().Server; former == "" || f.server == "" || f.server == former {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, farewellTimeout)
	defer cancel()
	jobs.Signal(nil).Wait(ctx, auditDelay)
	err := f.receiver(f.router.Live(), former).deliver(ctx, func() []byte {
		frames, _ := f.nextRound()
		return frames
	})
	if err != nil {
		f.router.Logger().Warn("siem_former_server_unreachable", "server", former, "error", err)
	}
}

// send delivers the oldest queued events, and then removes them.
func (f *Feature) send(ctx context.Context) (more bool, err error) {
	f.tellFormerServer(ctx)
	if err := f.system.Wait(ctx); err != nil || f.queue().Len() == 0 { // new events wake the job during the backoff
		return false, err
	}
	var last uint64
	err = f.system.Do(ctx, func(ctx context.Context, server string) error {
		return f.receiver(f.router.Live(), server).deliver(ctx, func() (frames []byte) {
			frames, last = f.nextRound()
			return frames
		})
	})
	if err == nil {
		err = f.remove(ctx, last)
	}
	return err == nil, err
}

// nextRound returns the frames of the oldest queued events, and the last one's sequence number.
func (f *Feature) nextRound() (frames []byte, last uint64) {
	from, count := originOf(f.router.State()), 0
	audit.EachQueued(f.router.State(), func(number uint64, e *auditpb.Queued) bool {
		frames, last = from.appendFrame(frames, number, e), number
		count++
		return count < maxRound && len(frames) < maxRoundBytes
	})
	return frames, last
}

func (f *Feature) remove(ctx context.Context, through uint64) error {
	for f.queue().Removed < through {
		ctx, cancel := context.WithTimeout(ctx, commitTimeout)
		err := f.router.Propose(ctx, audit.RemoveEntry(through))
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}
