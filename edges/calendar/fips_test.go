package calendar

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"muster/internal/outside"
	"muster/internal/security/fips"
	"muster/internal/security/tlspolicy"
)

func TestFIPSRefusesNTLM(t *testing.T) {
	if !fips.Enabled() {
		t.Skip("needs GODEBUG=fips140=only")
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "" {
			t.Errorf("the client sent %s", got)
		}
		w.Header().Set("WWW-Authenticate", "NTLM")
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer server.Close()
	a := &authenticator{user: `A\b`, password: "secret", open: func() *outside.Transport { return outside.NewHub(outside.Options{}).Transport(tlspolicy.Link{}) }}
	defer a.close()
	if _, err := a.post(t.Context(), server.URL, http.Header{}, nil); err == nil || !strings.Contains(err.Error(), "NTLM authentication is not available in FIPS mode") {
		t.Error(err)
	}
}
