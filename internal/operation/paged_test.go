package operation

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"muster/internal/fault"
)

type page struct {
	Of    string `json:"of" label:"Subject" help:"Subject."`
	After string `json:"after" label:"Token" help:"Token."`
}

func (p *page) AuditSubject() string { return p.Of }
func (p *page) Continues() bool      { return p.After != "" }

func TestPagedReadHasOneEntry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var audited bool
		var outage error
		x := &Executor{Logger: slog.New(slog.DiscardHandler), Record: func(context.Context, string, string, error) error {
			audited = true
			return outage
		}}
		o := New("test.export", Administrator, "Export.", func(_ context.Context, in *page) (*page, error) {
			if in.After == "invalid" {
				return nil, fault.New(fault.BadRequest, "test.export", "", "")
			}
			return in, nil
		}, Sensitive)

		for _, step := range []struct {
			name, caller string
			in           page
			pause        time.Duration
			outage       error
			want         bool
		}{
			{name: "first call", caller: "ann", in: page{"all", ""}, want: true},
			{name: "next call", caller: "ann", in: page{"all", "1"}, pause: pageTimeout},
			{name: "long export", caller: "ann", in: page{"all", "2"}, pause: pageTimeout},
			{name: "refused call", caller: "ann", in: page{"all", "invalid"}, want: true},
			{name: "another caller", caller: "bob", in: page{"all", "3"}, want: true},
			{name: "second export", caller: "ann", in: page{"all", ""}, want: true},
			{name: "resumed late", caller: "ann", in: page{"all", "1"}, pause: 2 * pageTimeout, want: true},
			{name: "another subject", caller: "ann", in: page{"one", "1"}, outage: fault.New(fault.NoQuorum, "test", "", ""), want: true},
			{name: "after a lost entry", caller: "ann", in: page{"one", "2"}, want: true},
		} {
			time.Sleep(step.pause)
			audited, outage = false, step.outage
			_, _ = x.Do(As(t.Context(), Caller{Name: step.caller, Role: Administrator}), o, &step.in)
			if audited != step.want {
				t.Errorf("%s: audited: %v", step.name, audited)
			}
		}
	})
}
