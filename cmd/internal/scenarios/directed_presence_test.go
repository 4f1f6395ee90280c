package scenarios_test

import (
	"strings"
	"testing"
	"time"
)

// TestDirectedPresenceThroughLongSleep: clients sleep beyond the grace period while nodes stop or crash. The sender,
// cat, is at node 2, and the recipient, bob, at node 3.
func TestDirectedPresenceThroughLongSleep(t *testing.T) {
	for i, script := range []string{
		"direct; read; kill 2; sleep; read; cat 1",
		"direct; read; kill 2; sleep; bob 1; cat 1",
		"direct; kill 3; sleep; bob 1",
		"direct; read; stop 2; sleep; cat 1",
		"direct; read; stop 3; sleep; bob 1",
		"direct; read; kill 2; sleep; kill 3; sleep; bob 1; cat 1",
		"direct; read; kill 2; sleep; kill 3; sleep; cat 1; bob 1",
		"direct; read; kill 2; sleep; cat 1; kill 3; sleep; bob 1",
	} {
		t.Run(script, func(t *testing.T) {
			withWatcher(t, 1+i%3, func(_ *testing.T, bob *watchingClient) { playSleep(bob, script) })
		})
	}
}

func playSleep(bob *watchingClient, script string) {
	w := bob.w
	w.steps("users cat", "home cat 2")
	cat := w.managedAt(2, "cat", "desk")
	bob.want[cat.conn.s.JID()] = "directed"

	for step := range strings.SplitSeq(script, "; ") {
		switch words := strings.Fields(step); words[0] {
		case "direct":
			cat.send("<presence to='bob@example.com'><status>directed</status></presence>")
		case "read":
			bob.apply(0)
			bob.acknowledge()
		case "sleep":
			time.Sleep(time.Minute)
		case "stop":
			w.handOver(number(words, 1))
			w.finishStop(number(words, 1))
		case "cat":
			cat.resume(number(words, 1))
		case "bob":
			bob.resume(number(words, 1))
		default:
			w.step(step)
		}
		time.Sleep(5 * time.Second)
	}
	bob.apply(0)
}
