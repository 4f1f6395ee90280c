package node

import (
	"io"
	nethttp "net/http"
	"regexp"
	"strings"
	"testing"

	"muster/cmd/internal/nodetest"
)

func TestMonitoringNeedsAToken(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		l := newLab(t, "local")
		want := func(code int, details bool, header ...string) {
			t.Helper()
			for path, sign := range map[string]string{"/metrics": "muster_sessions", "/health/replication": `"nodes"`} {
				r, err := nethttp.NewRequestWithContext(t.Context(), nethttp.MethodGet, "https://"+l.HTTPS()+path, nil)
				l.check(err)
				for i := 0; i < len(header); i += 2 {
					r.Header.Set(header[i], header[i+1])
				}
				res, err := l.web.RoundTrip(r)
				l.check(err)
				body, _ := io.ReadAll(res.Body)
				res.Body.Close()

				wantCode := map[string]int{"/metrics": code, "/health/replication": 200}[path]
				if res.StatusCode != wantCode || strings.Contains(string(body), sign) != details {
					t.Errorf("%s with %v: %d %.200s", path, header, res.StatusCode, body)
				}
			}
		}

		want(200, true)
		want(401, false, "Via", "1.1 proxy")
		want(401, false, "Via", "1.1 proxy", "Authorization", "Bearer wrong")

		created := l.admin("POST", "/operations/token.create", `{"name":"prometheus","role":"reader"}`)
		token := regexp.MustCompile(`"token":\s*"([^"]+)"`).FindStringSubmatch(created)[1]
		want(200, true, "Via", "1.1 proxy", "Authorization", "Bearer "+token)
		l.admin("POST", "/operations/token.revoke", `{"name":"prometheus"}`)
		want(401, false, "Via", "1.1 proxy", "Authorization", "Bearer "+token)
	})
}
