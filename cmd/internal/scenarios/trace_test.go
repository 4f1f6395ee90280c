package scenarios_test

import (
	"testing"

	"muster/feature/messaging/message"
)

func TestTraceOfFederatedMessageToUnknownUser(t *testing.T) {
	withPartner(t, func(w *world, _ *partner) {
		w.fromPartner("<message type='chat' id='typo' from='pat@partner.example/x' to='nobody@example.com'><body>hello</body></message>")
		w.settle()

		var steps []message.Event
		for _, n := range w.nodes {
			journal := featureOf[*message.Feature](n).Journal()
			steps = append(steps, journal.Find(func(e *message.Event) bool { return e.ID == "typo" })...)
		}
		if len(steps) != 1 || steps[0].Reason != "there is no such user" {
			t.Errorf("want one refusal: %+v", steps)
		}
	})
}
