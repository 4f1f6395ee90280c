package config

import "testing"

// TestSince checks that each setting requires a newer cluster version than any release without that setting supports.
func TestSince(t *testing.T) {
	for name, want := range map[string]int{"archive.max_age": 1, "test.any": 1, "rooms.history": 2, "backup.daily": 3, "sip.gateway_tls": 4, "compliance.retention": 5, "turn.port": 6,
		"tls.profile": 7, "jabber.cucm_tokens": 8, "chat.email": 9, "search.groups": 10, "archive.invented_today": 11} {
		if got := int(since(name)); got != want {
			t.Errorf("%s is known from version %d on, want %d", name, got, want)
		}
	}
}
