// Package journal mails the compliance record to an archiving service: one email for each conversation and UTC day.
//
// Callers: cmd/internal/modules gives it the compliance feature's record format and the uploaded files.
//
// Invariants: the replicated cursor passes a conversation only after the SMTP server has accepted it, or it is listed as
// refused; the nodes keep every record until then. An email that is sent again has the same Message-ID, and emails with
// different records never share one. Nothing is sent without verified TLS.
package journal

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/format/email"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/metric"
	"muster/internal/process/pause"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

// Files opens uploaded files.
type Files interface {
	Evidence(ctx context.Context, id string) (name string, content io.ReadCloser, err error)
}

// Feature is journaling.
type Feature struct {
	tokens   email.Tokens
	describe func(fsm.Reader, *compliance.Record) any
	files    Files
	hub      *outside.Hub
	vault    router.Secrets
	router   *router.Router

	control, messages fsm.Reader
	log               router.Proposer // of messages
	live              *config.Live
	logger            *slog.Logger
	system            *outside.System
	job               func() jobs.Status // on this node

	emails, omitted atomic.Uint64
}

var (
	_ health.Reporter    = (*Feature)(nil)
	_ metric.Source      = (*Feature)(nil)
	_ operation.Declarer = (*Feature)(nil)
)

// New returns the feature. describe returns a record as JSON exports have it.
func New(describe func(fsm.Reader, *compliance.Record) any, files Files) *Feature {
	return &Feature{describe: describe, files: files}
}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.vault, f.hub = reg.Env().Secrets, reg.Env().Outside
	r := reg.Router()
	f.router, f.control, f.messages, f.log, f.live, f.logger = r, r.State(), r.Messages(), r.MessageLog(), r.Live(), r.Logger()
	f.job = func() jobs.Status { return r.Jobs().Status(jobName) }
	f.register()
	if f.messages != nil {
		reg.Schedule(f.sending())
		reg.OnCallNode(askStatus, f.answerStatus)
	}
	return nil
}

func (f *Feature) register() {
	f.system = f.hub.System(outside.Spec{Name: "journal", Test: "muster test journal", OwnAlarm: true,
		Backoff: pause.Backoff{First: time.Second, Max: 5 * time.Minute},
		Config: func() outside.Config {
			if !f.configured() {
				return outside.Config{}
			}
			c := outside.Config{Servers: []string{f.live.String(setServer)}}
			if user := f.live.String(setUser); user != "" {
				c.Credentials = user + "\x00" + f.password() + f.live.String(setTokenURL) + f.live.String(setClientID)
			}
			return c
		}})
}

func (f *Feature) configured() bool { return f.messages != nil && f.live.String(setServer) != "" }

func (f *Feature) password() string {
	password, _ := f.vault.Open(secretName) // without it, the login names the remedy
	return password
}
