// Package postgres is the external message archive in PostgreSQL: it exports compliance records and archived messages,
// serves MAM and compliance searches from there, applies retention and legal holds, and implements blocking mode.
//
// Callers: cmd/internal/modules plugs it into feature/messaging/archive, feature/operations/migration and feature/compliance.
//
// Invariants: a message has one row, because the rows and the export's progress commit together. The replicated cursor
// advances only after that commit, and the nodes remove only what is below it. A read that PostgreSQL cannot serve
// completely fails with a retryable fault. Only the cluster that owns the database writes to it.
package postgres

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/log"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

// Feature is the external archive.
type Feature struct {
	router *router.Router
	hub    *outside.Hub
	vault  router.Secrets
	logs   Logs

	restoreWindow func(control fsm.Reader) time.Duration
	schema        func() int // to migrate to; tests lower it to get the databases of earlier releases

	control, messages fsm.Reader
	log               router.Proposer                            // of messages
	change            func(context.Context, ...*log.Entry) error // proposes to the control log
	live              *config.Live
	logger            *slog.Logger
	client            *client
	jobs              *jobs.Runner

	blocked  atomic.Pointer[blockage] // nil: the last write succeeded
	recovery atomic.Pointer[recovery] // as of this node's last transaction, for the status
	counts   counts
	stopped  atomic.Bool
}

var (
	_ health.Reporter    = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
)

// New returns the feature. It must be set up after all features whose filters may rewrite or reject a message.
// Deleted rows stay in PostgreSQL for restoreWindow, the time that backups reach back.
func New(restoreWindow func(fsm.Reader) time.Duration) *Feature {
	return &Feature{restoreWindow: restoreWindow, schema: newestSchema}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.vault, f.hub, f.logs = reg.Env().Secrets, reg.Env().Outside, router.Part[Logs](reg.Env())
	r := reg.Router()
	f.router, f.control, f.messages, f.log, f.live, f.logger = r, r.State(), r.Messages(), r.MessageLog(), r.Live(), r.Logger()
	f.change, f.jobs = r.Propose, r.Jobs()
	f.client = newClient(f.hub, f.live, f.password)
	if f.messages == nil {
		return nil
	}
	reg.Schedule(f.exporting())
	reg.Pipeline.Escrow.Add(&gate{f: f})
	reg.OnCallNode(askStatus, f.answerStatus)
	reg.OnStop(func(context.Context) {
		f.stopped.Store(true)
		f.client.close()
	})
	return nil
}

func (f *Feature) configured() bool { return f.messages != nil && f.live.String(setServers) != "" }

func (f *Feature) password() string {
	password, _ := f.openSecret(secretName) // without it, the server's rejection names the remedy
	return password
}

func (f *Feature) openSecret(name string) (string, error) {
	return f.vault.Open(name)
}

// read runs a query for a user. Its failure is not held against the server, because a slow search says little about it,
// and because nothing on this node might clear the failure.
func (f *Feature) read(ctx context.Context, work func(ctx context.Context, conn *pgx.Conn) error) error {
	return f.client.do(outside.Optional(ctx), readLane, work)
}

// checkReadable refuses a database that is not this cluster's, or lacks messages below a number.
func (f *Feature) checkReadable(ctx context.Context, conn *pgx.Conn, below uint64) (*progress, error) {
	p, err := readProgress(ctx, conn, false)
	if err != nil {
		return nil, err
	}
	if err := p.checkReader(identityOf(f.control)); err != nil {
		return nil, err
	}
	return p, p.checkComplete(below)
}

func unavailable(op, text string, cause error) error {
	return &fault.Error{Code: fault.Unavailable, Op: op, Text: text, Err: cause}
}
