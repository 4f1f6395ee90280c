package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	acks "muster/feature/messaging/acknowledgements/state"
	message "muster/feature/messaging/message/state"
	record "muster/feature/records/state"
	"muster/internal/admin/roomsapi"
	"muster/internal/testutil/slow"
)

// acknowledgedPost returns the ID of a request of alice that bob and carol have acknowledged.
func (h hospital) acknowledgedPost() string {
	h.startRecording(false)
	h.openRoom("")
	id := h.capture(h.post("alice", "1", "Give 5 mg", "<request xmlns='"+nsAck+"'/>"), `<request [^>]*id='([^']+)'`)
	for _, name := range []string{"bob", "carol"} {
		h.want(h.send(name, "<iq type='set' id='a'><acknowledge xmlns='%s' room='%s' id='%s'/></iq>", nsAck, newsRoom, id), `type='result'`)
	}
	return id
}

func (h hospital) wantRequests(want int) {
	h.t.Helper()
	time.Sleep(61 * time.Minute) // for the job
	if got := acks.Count(h.messages, newsRoom); got != want {
		h.t.Errorf("%d requests are stored, want %d", got, want)
	}
}

func (h hospital) wantAcknowledgedBy(want ...string) {
	h.t.Helper()
	all := strings.Join(h.recorded(0), "\n")
	for _, name := range want {
		h.want(all, "acknowledgement "+name+">alice")
	}
	if got := strings.Count(all, "acknowledgement "); got != len(want) {
		h.t.Errorf("%d acknowledgements are recorded, want those of %v", got, want)
	}
}

// moveMessages takes all messages off the nodes, as an external archive does.
func (h hospital) moveMessages() {
	next := message.Last(h.messages) + 1
	h.mustMessage(record.CursorEntry("test", 0))
	h.mustMessage(record.CursorEntry("test", next))
	h.mustMessage(message.MoveEntry(next, 0))
}

func TestAcknowledgementsOutlastACorrection(t *testing.T) {
	slow.Test(t)
	inHospital(t, func(h hospital) {
		id := h.acknowledgedPost()
		h.post("alice", "2", "Give 5 mg.", "<replace xmlns='urn:xmpp:message-correct:0' id='1'/>")
		for _, step := range []func(){func() {}, h.moveMessages} {
			step()
			h.wantRequests(2)

			var got roomsapi.Acknowledgements
			err := h.router.Executor().Call(asOfficer("olga"), "room.acknowledgements", map[string]any{"room": newsRoom, "request": id}, &got)
			h.want(fmt.Sprintf("%+v %v", got, err), `Acknowledged:2 Asked:3 Replaced:true`, `bob@example.com Acknowledged:true`)
		}
	})
}

func TestAcknowledgementsEndWithTheirMessage(t *testing.T) {
	slow.Test(t)
	for cause, steps := range map[string][]string{
		"retention":   {"set retention.grace 0s", "set archive.max_age 1s", "wait 70s"},
		"destruction": {"do room.destroy room=" + newsRoom, "wait 2s"},
	} {
		for _, moved := range []bool{false, true} {
			t.Run(fmt.Sprint(cause, " moved=", moved), func(t *testing.T) {
				inHospital(t, func(h hospital) {
					h.acknowledgedPost()
					if moved {
						h.moveMessages()
					}
					h.wantRequests(1)
					h.steps(steps...)
					if cause == "retention" && !moved { // the rig does not run that job
						h.mustMessage(message.TrimEntry(message.Last(h.messages) + 1))
					}
					h.wantRequests(0)
					h.wantAcknowledgedBy()
				})
			})
		}
	}
}

func TestHoldCopiesAcknowledgements(t *testing.T) {
	slow.Test(t)
	for held, want := range map[string][]string{newsRoom: {"bob", "carol"}, "alice": {"bob", "carol"}, "carol": {"carol"}, "dave": nil} {
		t.Run(held, func(t *testing.T) {
			inHospital(t, func(h hospital) {
				h.acknowledgedPost()
				for range 2 {
					h.placeHold(map[string]any{"jids": []string{held}})
				}
				h.wantAcknowledgedBy(want...)
			})
		})
	}

	t.Run("before they are deleted", func(t *testing.T) {
		inHospital(t, func(h hospital) {
			h.acknowledgedPost()
			h.logs.Control.Must(record.PlaceEntry("case", "", "olga", []string{newsRoom}), record.SecureEntry("case", h.machine.Index()+1))
			h.steps("do room.destroy room=" + newsRoom)
			time.Sleep(time.Second)
			h.wantAcknowledgedBy()
			h.wantRequests(0)
			h.wantAcknowledgedBy("bob", "carol")
		})
	})
}
