package scenarios_test

import (
	"net/http"
	"testing"
	"time"
)

func TestMissedCallPush(t *testing.T) {
	ring := func(w alertWorld) {
		w.bob.send(callMessage(aliceJID, "propose", rtpAudio))
		w.wantBoth(0, "call")
	}
	giveUp := func(w alertWorld) { w.bob.send(callMessage(aliceJID, "retract", "")) }
	for name, play := range map[string]func(w alertWorld){
		"the caller gives up": func(w alertWorld) {
			ring(w)
			giveUp(w)
			w.wantPushed(`"missed":true`)
			w.wantApp("Missed call")
			if w.topics[0] == "" || w.topics[0] != w.topics[1] {
				w.t.Errorf("the service cannot replace the first notification: topics %q", w.topics)
			}
			giveUp(w)
			w.wantBoth(time.Minute)
		},
		"no call": func(w alertWorld) {
			giveUp(w)
			w.wantBoth(time.Minute)
		},
		"answered at the desk": func(w alertWorld) {
			ring(w)
			w.desk.send(callMessage(bobJID+"/pad", "proceed", ""))
			w.settle()
			giveUp(w)
			w.wantBoth(time.Minute)
		},
		"failover": func(w alertWorld) {
			ring(w)
			w.step("kill 2")
			w.step("wait 15s")
			giveUp(w)
			w.wantPushed(`"missed":true`)
		},
		"a failed notification is not retried": func(w alertWorld) {
			w.respond(http.StatusServiceUnavailable)
			ring(w)
			w.respond(http.StatusCreated)
			giveUp(w)
			time.Sleep(5 * time.Minute)
			w.wantPushed(`"missed":true`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withAlerts(t, func(w alertWorld) {
				w.startRecording(false)
				play(w)
			})
		})
	}
}
