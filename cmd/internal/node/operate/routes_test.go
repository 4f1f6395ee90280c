package operate_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	nethttp "net/http"
	"net/http/httptest"
	"os"
	"reflect"
	"strings"
	"testing"

	"muster/cmd/internal/node/operate"
	"muster/cmd/internal/node/operate/operatetest"
	"muster/edges/http"
	"muster/edges/http/adminapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// recorder serves the built-in declarations with handlers that only record their input.
type recorder struct {
	calls, audit []string
	err          error
}

func describe(name string, in any) string {
	text, _ := json.Marshal(in) // plain data
	return name + " " + string(text)
}

func (r *recorder) executor() *operation.Executor {
	x := &operation.Executor{Logger: slog.New(slog.DiscardHandler), Record: func(_ context.Context, what, subject string, outcome error) error {
		r.audit = append(r.audit, fmt.Sprintf("%s: %s (%v)", what, subject, fault.CodeOf(outcome)))
		return nil
	}}
	declared := &operation.Executor{}
	operate.New(operate.Parts{}).Register(declared)
	for _, o := range declared.All() {
		x.Add(o.WithHandler(func(_ context.Context, in any) (any, error) {
			r.calls = append(r.calls, describe(o.Name, in))
			return reflect.New(o.Output()).Interface(), r.err
		}))
	}
	return x
}

func (r *recorder) handler() nethttp.Handler { return http.Admin(r.executor(), nil) }

func adminRequest(method, path string, body io.Reader) *nethttp.Request {
	return httptest.NewRequestWithContext(operation.As(context.Background(), operation.Caller{Role: operation.Administrator}), method, path, body)
}

func TestAdminRoutes(t *testing.T) {
	for _, tc := range []struct {
		method, path, body string
		status             int
		call               string // the operation that ran, with its input
	}{
		{"GET", "/admin/users", "", 200, `user.list {"Prefix":"","After":"","Limit":1000}`},
		{"GET", "/admin/users?prefix=a&after=b&limit=5", "", 200, `user.list {"Prefix":"a","After":"b","Limit":5}`},
		{"GET", "/admin/users?limit=0", "", 400, ""},
		{"GET", "/admin/users?limit=x", "", 400, ""},
		{"GET", "/admin/users?limit=99999999", "", 400, ""},
		{"POST", "/admin/users", `[{"jid":"a@b"},{"jid":"c@b"}]`, 200, `user.create {"body":[{"jid":"a@b"},{"jid":"c@b"}]}`},
		{"POST", "/admin/users", `[{"jid":"a@b","colour":"red"}]`, 400, ""},
		{"POST", "/admin/users", `{`, 400, ""},
		{"GET", "/admin/users/a@b.test", "", 200, `user.show {"user":"a@b.test"}`},
		{"GET", "/admin/users/a%2Fb@c", "", 200, `user.show {"user":"a/b@c"}`},
		{"PATCH", "/admin/users/a@b", `{"im":true}`, 200, `user.change {"user":"a@b","body":{"im":true}}`},
		{"PATCH", "/admin/users/a@b", ``, 400, ""},
		{"DELETE", "/admin/users/a@b", "", 200, `user.delete {"user":"a@b"}`},
		{"PUT", "/admin/users/a@b", "", 405, ""},
		{"POST", "/admin/contacts", `[{"user":"a","contact":"b"}]`, 200, `roster.import {"body":[{"user":"a","contact":"b"}]}`},
		{"POST", "/admin/contacts", `7`, 400, ""},
		{"GET", "/admin/settings?node=n2", "", 200, `settings.list {"Node":"n2"}`},
		{"PUT", "/admin/settings/x.y", `{"value":"1","node":"n"}`, 200, `settings.set {"Name":"x.y","TagNode":"","Body":{"value":"1","node":"n"}}`},
		{"PUT", "/admin/settings/x.y", `"1"`, 400, ""},
		{"DELETE", "/admin/settings/x.y?node=n", "", 200, `settings.reset {"Name":"x.y","Node":"n"}`},
		{"GET", "/admin/domains", "", 200, `domain.list {}`},
		{"PUT", "/admin/domains/a.test", "", 200, `domain.add {"Name":"a.test"}`},
		{"DELETE", "/admin/domains/a.test", "", 200, `domain.remove {"Name":"a.test"}`},
		{"GET", "/admin/nodes", "", 200, `node.list {}`},
		{"DELETE", "/admin/nodes/n1", "", 200, `node.remove {"Name":"n1","AcceptFileLoss":false}`},
		{"DELETE", "/admin/nodes/n1?accept_file_loss=true", "", 200, `node.remove {"Name":"n1","AcceptFileLoss":true}`},
		{"PUT", "/admin/publisher/n1", "", 200, `publisher.move {"Name":"n1"}`},
		{"POST", "/admin/tokens", "", 200, `node.token {"For":86400000000000}`},
		{"POST", "/admin/tokens?for=5m", "", 200, `node.token {"For":300000000000}`},
		{"POST", "/admin/tokens?for=-5m", "", 400, ""},
		{"POST", "/admin/tokens?for=9000h", "", 400, ""},
		{"GET", "/admin/groups", "", 200, `group.list {}`},
		{"PUT", "/admin/groups/g", `{"name":"other","nodes":["a"],"ha":true}`, 200, `group.put {"Name":"g","Body":{"name":"other","nodes":["a"],"ha":true}}`},
		{"PUT", "/admin/groups/g", `[]`, 400, ""},
		{"DELETE", "/admin/groups/g", "", 200, `group.remove {"Name":"g"}`},
		{"PUT", "/admin/assignment/mode/manual", "", 200, `assign.mode {"Mode":"manual"}`},
		{"POST", "/admin/assignment/users", `{"users":["a"],"node":"n"}`, 200, `assign.user {"body":{"users":["a"],"node":"n"}}`},
		{"POST", "/admin/assignment/users", ``, 400, ""},
		{"POST", "/admin/assignment/rebalance", "", 200, `assign.rebalance {}`},
		{"DELETE", "/admin/assignment/rebalance", "", 200, `assign.stop {}`},
		{"GET", "/admin/ha", "", 200, `ha.status {}`},
		{"POST", "/admin/ha/n1/failover", "", 200, `ha.failover {"Node":"n1"}`},
		{"POST", "/admin/ha/n1/fallback", "", 200, `ha.fallback {"Node":"n1"}`},
		{"POST", "/admin/ha/n1/recover", "", 404, ""},
		{"GET", "/admin/services", "", 200, `services.list {}`},
		{"POST", "/admin/services/s/start?node=n", "", 200, `services.start {"Name":"s","Node":"n"}`},
		{"POST", "/admin/services/s/stop", "", 200, `services.stop {"Name":"s","Node":""}`},
		{"POST", "/admin/services/s/kick", "", 404, ""},
		{"POST", "/admin/override?reason=why&for=1m", "", 200, `override.set {"Node":"","For":60000000000,"Reason":"why"}`},
		{"POST", "/admin/override?for=1y", "", 400, ""},
		{"DELETE", "/admin/override?node=n", "", 200, `override.end {"Node":"n"}`},
		{"GET", "/admin/alarms", "", 200, `alarm.list {}`},
		{"GET", "/admin/sessions?user=a@b&limit=3", "", 200, `sessions.list {"User":"a@b","Limit":3}`},
		{"GET", "/admin/sessions?limit=-1", "", 400, ""},
		{"DELETE", "/admin/sessions?address=a@b/c", "", 200, `sessions.end {"address":"a@b/c"}`},
		{"POST", "/admin/certificates/reload", "", 200, `certs.reload {}`},
		{"GET", "/admin/status", "", 200, `cluster.status {}`},
		{"GET", "/admin/replication", "", 200, `replication.status {}`},
		{"GET", "/admin/replication/digests", "", 200, `replication.compare {}`},
		{"GET", "/admin", "", 404, ""},
		{"GET", "/health/live", "", 404, ""},
	} {
		t.Run(tc.method+" "+tc.path, func(t *testing.T) {
			op, w := &recorder{}, httptest.NewRecorder()
			op.handler().ServeHTTP(w, adminRequest(tc.method, tc.path, strings.NewReader(tc.body)))
			if w.Code != tc.status {
				t.Errorf("status %d, want %d: %s", w.Code, tc.status, w.Body)
			}
			if got := strings.Join(op.calls, "; "); got != tc.call {
				t.Errorf("the call was %s, want %s", got, tc.call)
			}
		})
	}
}

func TestBatchesAreLimited(t *testing.T) {
	w := httptest.NewRecorder()
	body := "[" + strings.Repeat("{},", adminapi.MaxBatch) + "{}]"
	http.Admin(operatetest.New(t).Executor(), nil).ServeHTTP(w, adminRequest("POST", "/admin/users", strings.NewReader(body)))
	if w.Code != 413 {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}

func TestPathNamesTheGroup(t *testing.T) {
	c := adminapi.NewClient(operatetest.New(t).Serve(t))
	if _, err := adminapi.OpGroupPut.Do(t.Context(), c, adminapi.PutGroup{Name: "g", Body: adminapi.Group{Name: "other", Nodes: []string{"node1"}, HA: true}}); err != nil {
		t.Fatal(err)
	}
	got, err := adminapi.OpGroupShow.Do(t.Context(), c, adminapi.ByName{Name: "g"})
	if want := (adminapi.Group{Name: "g", Nodes: []string{"node1"}, HA: true}); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

// TestClientReachesEveryRoute: the node decodes the input that the client encodes, whatever characters it has.
func TestClientReachesEveryRoute(t *testing.T) {
	dir, err := os.MkdirTemp("", "op") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ln, err := http.ListenSocket(dir)
	if err != nil {
		t.Fatal(err)
	}
	op := &recorder{}
	defer http.Serve(ln, op.handler(), nil, slog.New(slog.DiscardHandler)).Stop(context.Background())
	for _, o := range op.executor().All() {
		if o.MediaType != "" {
			continue
		}
		in := reflect.New(o.Input())
		for field, value := range in.Elem().Fields() {
			switch value.Kind() {
			case reflect.String:
				value.SetString("a/b?c=d&e #%+{name} é " + field.Name)
			case reflect.Bool:
				value.SetBool(true)
			case reflect.Int, reflect.Int64:
				value.SetInt(7)
			}
		}
		op.calls = nil
		err := adminapi.NewClient(dir).Run(t.Context(), o, in.Interface(), nil)
		if got, want := strings.Join(op.calls, "; "), describe(o.Name, in.Interface()); err != nil || got != want {
			t.Errorf("the call was %s (%v), want %s", got, err, want)
		}
	}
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
			"user.create: a@b, c@b, d@b, e@b (unknown)"},
	} {
		op := &recorder{}
		if tt.refuse != 0 {
			op.err = fault.New(tt.refuse, "x", "", "no")
		}
		op.handler().ServeHTTP(httptest.NewRecorder(), adminRequest(tt.method, tt.path, strings.NewReader(tt.body)))
		if got := strings.Join(op.audit, "; "); got != tt.want {
			t.Errorf("%s %s: noted %q, want %q", tt.method, tt.path, got, tt.want)
		}
	}
}
