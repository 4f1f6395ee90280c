package revision

import (
	"testing"

	message "muster/feature/messaging/message/state"
)

func TestUnknownRetractionReadsPartOfLongChat(t *testing.T) {
	const length, ann, ben = 10 * retractionReach, "ann@example.com", "ben@example.com"
	read := 0
	chat := listSource{length: length, at: func(i int) *message.Message {
		read++
		return &message.Message{Number: uint64(i + 1), From: ben, To: ann}
	}}
	view := View{ctx: t.Context(), src: chat, owner: ann, split: true}

	xml := `<message type="chat"><retract xmlns="` + nsRetract + `" id="unknown"/></message>`
	found := view.RetractedBy(&message.Message{Number: length + 1, From: ann, To: ben, XML: []byte(xml)})
	if len(found) > 0 || read < retractionReach || read > retractionReach+100 {
		t.Errorf("found %d messages after reading %d", len(found), read)
	}
}
