package scenarios_test

import (
	"strings"
	"testing"
)

func TestSIPLockout(t *testing.T) {
	o := newOffice(t, 1)
	o.trust("")
	p := o.phone(1)
	const request = "OPTIONS sip:alice@example.com"
	// A sender with a forged UDP source address never sees a challenge, so it has no nonce for that address.
	blind := `Authorization: Digest username="alice", realm="example.com", nonce="00.00", uri="sip:alice@example.com", response="00", qop=auth, nc=00000001, cnonce="c"`
	for range 10 {
		p.ask(request, []string{blind}, "")
	}
	for i, want := range []string{"401", "401", "401", "401", "401", "503"} {
		if got := p.login(request, "wrong", nil, "").status(); !strings.HasPrefix(got, want) {
			t.Fatalf("attempt %d: %s, want %s", i+1, got, want)
		}
	}
}
