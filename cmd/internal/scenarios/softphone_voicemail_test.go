package scenarios_test

import (
	"fmt"
	"strings"
	"testing"

	"muster/internal/operation"
)

func TestSoftphoneSubscribesToMailboxes(t *testing.T) {
	subscribed := func(w *softphoneWorld, line string) *peerDialog {
		w.t.Helper()
		d, m := w.pbx.invited("SUBSCRIBE", line)
		w.pbx.contains(m, "Event:message-summary", "Expires:1800")
		d.reply(m, "200 OK", "", "Expires: 1800")
		d.uri = "sip:softphone@example.com"
		return d
	}
	notify := func(d *peerDialog, count int, status string) {
		d.a.t.Helper()
		d.ask("NOTIFY", fmt.Sprintf("Messages-Waiting: yes\r\nVoice-Message: %d/0\r\n", count), status,
			"Event: message-summary", "Subscription-State: active;expires=1800", "Content-Type: application/simple-message-summary")
	}

	wantAlarm := func(w *softphoneWorld, want bool) {
		w.t.Helper()
		if got := w.alarms(); strings.Contains(got, "softphone-voicemail") != want {
			w.t.Errorf("alarms %s; want softphone-voicemail: %t", got, want)
		}
	}

	withSoftphone(t, "the next home node reads the count again", func(w *softphoneWorld) {
		w.steps("home bob 2", "set softphone.voicemail_pilot 7000", "wait 61s")
		w.pbx.inbox = nil
		s, first := &softCall{w: w, c: w.bob}, subscribed(w, "8002")
		notify(first, 2, "200")
		s.want(`waiting="true" new="2"`)

		w.steps("kill 2", "wait 6s")
		second := subscribed(w, "8002")
		notify(second, 5, "200")
		s.want(`new="5"`)

		first.node = second.node
		notify(first, 9, "481")

		w.steps("delete bob", "wait 61s")
		second.expect("SUBSCRIBE", "Expires:0")
	})
	withSoftphone(t, "a PBX without the event package", func(w *softphoneWorld) {
		w.steps("set softphone.voicemail_pilot 7000", "wait 61s")
		d, m := w.pbx.invited("SUBSCRIBE", "8001")
		d.reply(m, "489 Bad Event", "")
		w.step("wait 1s")
		wantIn(w.t, fmt.Sprint(w.do("softphone.test", nil).(*operation.TestReport)), "subscribed to 0 of 1 mailboxes", "responds 489")
	})
	withSoftphone(t, "a PBX that does not respond", func(w *softphoneWorld) {
		w.steps("set softphone.voicemail_pilot 7000", "wait 4m")
		wantAlarm(w, false)
		w.step("wait 3m")
		wantAlarm(w, true)

		w.steps("set softphone.trunks 127.0.0.1:5091", "wait 61s")
		wantAlarm(w, false)
	})
}
