package checks

import "testing"

func TestTargetResolvesToAdvertisedAddress(t *testing.T) {
	for address, want := range map[string]bool{"127.0.0.1:5222": true, "127.0.0.1:5223": false, "192.0.2.1:5222": false} {
		if got := resolvesTo(t.Context(), "localhost:5222", []string{address}); got != want {
			t.Errorf("%s: %v, want %v", address, got, want)
		}
	}
}
