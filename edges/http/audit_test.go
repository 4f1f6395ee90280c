package http

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/internal/fault"
	"muster/internal/operation"
)

// notes records audit entries.
type notes struct{ all []string }

// handler serves op as the administrative socket does.
func (n *notes) handler(op Operator) nethttp.Handler {
	x := &operation.Executor{Logger: slog.New(slog.DiscardHandler), Record: func(_ context.Context, what, subject string, outcome error) error {
		n.all = append(n.all, fmt.Sprintf("%s: %s (%v)", what, subject, fault.CodeOf(outcome)))
		return nil
	}}
	Register(x, op)
	return Admin(x, nil)
}

func adminRequest(method, path string, body io.Reader) *nethttp.Request {
	return httptest.NewRequestWithContext(operation.As(context.Background(), operation.Caller{Role: operation.Administrator}), method, path, body)
}

// TestChangesAreNoted: the audit log says in words what was changed, by which right, and never a password.
func TestChangesAreNoted(t *testing.T) {
	for _, tt := range []struct {
		method, path, body string
		refuse             fault.Code
		want               string
	}{
		{"GET", "/admin/users/a@b", "", 0, ""},
		{"DELETE", "/admin/users/a@b", "", 0, "user.delete: a@b (unknown)"},
		{"DELETE", "/admin/users/a@b", "", fault.NotFound, "user.delete: a@b (not-found)"},
		{"PATCH", "/admin/users/a@b", `{"im":false,"password":"secret"}`, 0, "user.change: a@b -IM, new password (unknown)"},
		{"POST", "/admin/users", `[{"jid":"a@b","password":"secret"},{"jid":"c@b","password":"secret"},{"jid":"d@b","password":"secret"},{"jid":"e@b","password":"secret"}]`, 0,
			"user.create: a@b, c@b, d@b and 1 more (unknown)"},
	} {
		n, op := &notes{}, &operator{}
		if tt.refuse != 0 {
			op.err = fault.New(tt.refuse, "x", "", "no")
		}
		n.handler(op).ServeHTTP(httptest.NewRecorder(), adminRequest(tt.method, tt.path, strings.NewReader(tt.body)))
		if got := strings.Join(n.all, "; "); got != tt.want {
			t.Errorf("%s %s: noted %q, want %q", tt.method, tt.path, got, tt.want)
		}
	}
}
