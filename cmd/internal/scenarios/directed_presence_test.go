package scenarios_test

import (
	"strings"
	"testing"
	"time"

	"muster/internal/testutil/slow"
)

// TestDirectedPresenceThroughLongSleep: clients sleep beyond the grace period while nodes stop or crash. The sender,
// cat, is at node 2, and the recipient, bob, at node 3.
func TestDirectedPresenceThroughLongSleep(t *testing.T) {
	slow.Test(t)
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

// TestDirectedPresenceToReusedJID: after the sender's crash, only the account that had the presence gets it again.
func TestDirectedPresenceToReusedJID(t *testing.T) {
	for name, sameAccount := range map[string]bool{"reused before": true, "reused afterwards": false} {
		t.Run(name, func(t *testing.T) {
			withUsers(t, 3, func(t *testing.T, w *world) {
				recreate := func() *client {
					w.steps("delete dog", "wait 1m", "users dog", "home dog 1")
					dog := w.login("dog/desk")
					dog.send("<presence/>")
					return dog
				}
				w.steps("users cat dog", "home cat 2")
				dog, cat := recreate(), w.managedAt(2, "cat", "desk")
				cat.send("<presence to='dog@example.com'/>")
				time.Sleep(time.Second)
				if !sameAccount {
					dog = recreate()
				}

				w.steps("kill 2", "wait 1m")
				dog.take()
				cat.resume(3)
				time.Sleep(5 * time.Second)
				if got := dog.lastFrom("cat@example.com/desk"); (got != nil && got.Type == "") != sameAccount {
					t.Errorf("dog gets %v", got)
				}
			})
		})
	}
}
