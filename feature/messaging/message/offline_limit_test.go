package message_test

import (
	"fmt"
	"testing"

	"muster/feature/messaging/message/state"
	"muster/fsm/config"
	"muster/router/stanza"
)

// TestQueueLimit: the limit is exact unless a session receives the messages. One that never confirms has a fixed allowance.
func TestQueueLimit(t *testing.T) {
	tests := []struct {
		name, presence, to string
		sent, queued       int
	}{
		{"bound without presence", "", "bob@example.com", 8, 5},
		{"negative priority", "<presence><priority>-1</priority></presence>", "bob@example.com", 8, 5},
		{"negative priority, addressed", "<presence><priority>-1</priority></presence>", "bob@example.com/desk", 8, 8},
		{"online", "<presence/>", "bob@example.com", 5010, 5005},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			serve(t, func(s *server) {
				s.control.Must(config.SetEntry("offline.max_messages", "5", 0))
				alice, bob := s.online("alice@example.com/phone"), s.login("bob@example.com/desk")
				bob.deaf = true
				if tt.presence != "" {
					bob.send(tt.presence)
				}
				for i := range tt.sent {
					alice.send(fmt.Sprintf("<message type='chat' to='%s' id='m%d'><body>%d</body></message>", tt.to, i, i))
				}
				bounced := 0
				for _, p := range alice.take() {
					if p.Type == stanza.TypeError {
						bounced++
					}
				}
				if queued := len(state.Queue(s.messages.M, "bob@example.com")); queued != tt.queued || bounced != tt.sent-tt.queued {
					t.Errorf("%d queued and %d bounced, want %d and %d", queued, bounced, tt.queued, tt.sent-tt.queued)
				}
			})
		})
	}
}
