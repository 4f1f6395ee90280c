package message_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/messaging/message/state"
	"muster/fsm/config"
	"muster/router/stanza"
)

// TestWrittenTogether: what a client sends while its last message is being written goes into one record, and what is only of the moment does not overtake it.
func TestWrittenTogether(t *testing.T) {
	serve(t, func(s *server) {
		alice, bob := s.online("alice@example.com/phone"), s.online("bob@example.com/desk")
		s.log.held = make(chan struct{})
		want := []string{}
		for i := range 8 {
			hint := ""
			if i == 4 {
				hint = "<no-store xmlns='urn:xmpp:hints'/>"
			}
			want = append(want, fmt.Sprint(i))
			alice.send(fmt.Sprintf("<message type='chat' to='bob@example.com'><body>%d</body>%s</message>", i, hint))
		}
		bob.want()
		close(s.log.held)
		bob.want(want...)
		if got := s.log.records; !slices.Equal(got, []int{1, 3, 3}) {
			t.Errorf("records of %v messages", got)
		}
	})
}

// TestTogetherAtTheLimit: of messages that go into the log together, exactly those are refused that have no room in the offline queue.
func TestTogetherAtTheLimit(t *testing.T) {
	serve(t, func(s *server) {
		s.control.Must(config.SetEntry("offline.max_messages", "5", 0))
		alice := s.online("alice@example.com/phone")
		s.log.held = make(chan struct{})
		for i := range 8 {
			alice.send(fmt.Sprintf("<message type='chat' to='bob@example.com' id='m%d'><body>%d</body></message>", i, i))
		}
		close(s.log.held)
		var refused []string
		for _, p := range alice.take() {
			if p.Type == stanza.TypeError {
				refused = append(refused, p.ID)
			}
		}
		if !slices.Equal(refused, []string{"m5", "m6", "m7"}) || len(state.Queue(s.messages.M, "bob@example.com")) != 5 {
			t.Errorf("refused are %v", refused)
		}
		s.online("bob@example.com/desk").want("0", "1", "2", "3", "4")
		time.Sleep(time.Second)
		synctest.Wait()
	})
}
