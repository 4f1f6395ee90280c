package operation

import (
	"context"
	"log/slog"
	"testing"

	"muster/internal/fault"
	"muster/internal/jid"
)

type privileged map[string]bool

func (p privileged) Privileged(account jid.JID) bool { return p[account.String()] }

type targets struct {
	Users []string `json:"users" label:"Users" arg:"" account:"" help:"Users."`
}

// TestExecutorUnderFailures covers what a healthy node cannot show: lag, lost quorum and panics.
func TestExecutorUnderFailures(t *testing.T) {
	noQuorum := fault.New(fault.NoQuorum, "test", "", "")
	for name, tt := range map[string]struct {
		role            Role
		promoted        bool // on another node; this one learns it at the barrier
		panics          bool
		barrier, record error
		want            fault.Code
	}{
		"healthy":                      {role: HelpDesk},
		"no caller":                    {want: fault.Forbidden},
		"role granted on another node": {role: HelpDesk, promoted: true, want: fault.Forbidden},
		"roles cannot be confirmed":    {role: HelpDesk, barrier: noQuorum, want: fault.NoQuorum},
		"read cannot be audited":       {role: HelpDesk, record: noQuorum, want: fault.Unavailable},
		"administrator without quorum": {role: Administrator, barrier: noQuorum, record: noQuorum},
		"panic":                        {role: HelpDesk, panics: true, want: fault.Internal},
	} {
		t.Run(name, func(t *testing.T) {
			staff, audited := privileged{}, ""
			x := &Executor{Grantors: []Grantor{staff}, Logger: slog.New(slog.DiscardHandler),
				Barrier: func(context.Context) error { staff["bob@x.test"] = tt.promoted; return tt.barrier },
				Record:  func(_ context.Context, _, subject string, _ error) error { audited += subject; return tt.record }}
			o := New("test.read", HelpDesk, "Read.", func(_ context.Context, in *targets) (*targets, error) {
				if tt.panics {
					panic("test")
				}
				return in, nil
			}, Sensitive)
			out, err := x.Do(As(t.Context(), Caller{Role: tt.role}), o, &targets{[]string{"alice@x.test", "Bob@X.test"}})
			if fault.CodeOf(err) != tt.want || (out == nil) != (err != nil) || audited != "[alice@x.test bob@x.test]" {
				t.Errorf("got %v, %v; audited %q", out, err, audited)
			}
		})
	}
}

func TestRefusedURLIsAuditedWithoutPassword(t *testing.T) {
	var audited string
	x := &Executor{Logger: slog.New(slog.DiscardHandler), Record: func(_ context.Context, _, subject string, _ error) error { audited = subject; return nil }}
	for subject, want := range map[string]string{
		"outbound.proxy http://u:p@ss/w@proxy:3128": "outbound.proxy http://u:***@proxy:3128",
		"backup.destination sftp://muster@host:22":  "backup.destination sftp://muster@host:22",
	} {
		if err := x.Audit(t.Context(), "settings.set", subject, fault.New(fault.NotAcceptable, "test", "", "")); err != nil || audited != want {
			t.Errorf("audited %q, want %q: %v", audited, want, err)
		}
	}
}
