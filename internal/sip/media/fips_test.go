package media

import (
	"strings"
	"testing"

	"muster/internal/fault"
	"muster/internal/security/fips"
)

func TestFIPSRefusesCalls(t *testing.T) {
	if !fips.Enabled() {
		t.Skip("needs GODEBUG=fips140=only")
	}
	if _, err := new(Bridge).Open(Options{}); !strings.Contains(fault.Public(err), "not available in FIPS mode") {
		t.Error(err)
	}
}
