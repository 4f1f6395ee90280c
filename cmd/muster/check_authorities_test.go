package main

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/fsm/config"
	"muster/internal/security/certs"
)

func TestCheckReportsExpiredCAs(t *testing.T) { nodetest.Run(t, testCheckReportsExpiredCAs) }

func testCheckReportsExpiredCAs(t *testing.T) {
	s, value := newShell(t), ""
	for _, age := range []int{50, 0} { // years
		ca, err := certs.NewCA("test", time.Now().AddDate(-age, 0, 0))
		if err != nil {
			t.Fatal(err)
		}
		value += string(ca.PEM())
		s.w.Rig.Must(config.SetEntry("notify.authorities", value, 0))
		if out, _, _ := s.run("check"); strings.Contains(out, "notify.authorities have expired") != (age > 0) {
			t.Errorf("newest certificate %d years old: %s", age, out)
		}
	}
}
