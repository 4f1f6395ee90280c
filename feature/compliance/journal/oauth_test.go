//go:build crash

package journal

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"muster/fsm/config"
	"muster/internal/outside"
)

// testOAuth follows the requests and replies of Microsoft's identity platform for the client credentials grant.
func testOAuth(t *testing.T, r *mailRig) {
	var requests, status atomic.Int32
	token := func(n int32) string { return fmt.Sprint(n, strings.Repeat("eyJ0eXAiOiJKV1Qi", 120)) }
	endpoint := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case status.Load() != 0:
			w.WriteHeader(int(status.Load()))
		case q.PostFormValue("grant_type") != "client_credentials" || q.PostFormValue("scope") != "https://outlook.office365.com/.default" ||
			q.PostFormValue("client_id") != "app" || q.PostFormValue("client_secret") != "muster":
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprint(w, `{"error":"invalid_client","error_description":"AADSTS7000222: the secret has expired\r\nTrace ID: 1"}`)
		default:
			fmt.Fprintf(w, `{"token_type":"Bearer","expires_in":3599,"access_token":%q}`, token(requests.Add(1)))
		}
	}))
	defer endpoint.Close()

	accept := func(n int32) {
		if err := os.WriteFile(filepath.Join(r.dir, "token"), []byte(token(n)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	tested := func(want string) {
		t.Helper()
		if report, err := r.test(t.Context(), nil); err != nil || !strings.Contains(fmt.Sprint(report), want) || strings.Contains(fmt.Sprint(report), "eyJ") {
			t.Errorf("the test says %+v, %v; want %q", report, err, want)
		}
	}
	authorities, _, _ := config.Effective(r.control, "journal.authorities", 0)
	r.set("journal.authorities", authorities+"\n"+string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: endpoint.Certificate().Raw})))
	r.set("journal.token_url", endpoint.URL+"/tenant/oauth2/v2.0/token")
	r.set("journal.client_id", "app")
	accept(1)

	status.Store(http.StatusServiceUnavailable)
	tested("HTTP status 503")
	status.Store(0)
	for _, text := range []string{"a", "b"} {
		r.chat(alice, bob, text)
		r.now = r.now.Add(day)
		r.sends(text)
	}
	if requests.Load() != 1 {
		t.Errorf("%d tokens were requested for two emails", requests.Load())
	}

	accept(2)
	r.chat(alice, bob, "c")
	r.now = r.now.Add(day)
	if r.fails("535"); r.system.Suspended() != nil {
		t.Error("a refused token from the cache has suspended the credentials")
	}
	r.sends("c")
	tested("535") // a test requests a token of its own

	r.vault = fixedVault("expired")
	r.chat(alice, bob, "d")
	r.now = r.now.Add(day)
	if r.fails("AADSTS7000222"); r.system.Status().State != outside.Suspended {
		t.Errorf("after a wrong client secret: %s", r.system.Status().State)
	}
}
