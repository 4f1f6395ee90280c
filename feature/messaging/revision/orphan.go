package revision

import (
	message "muster/feature/messaging/message/state"
	"muster/fsm"
)

// IsOrphan reports whether m is a correction without an earlier version in its conversation. Clients display it as a
// message of its own (XEP-0308). Each entry examined is taken from budget. The result is false if an earlier version may
// lie beyond the budget or in the external archive.
func IsOrphan(r fsm.Reader, conversation message.Range, m *message.Message, budget *int) bool {
	if *budget <= 0 || !message.MayAmend(m.XML) {
		return false
	}
	h := readHeader(m, conversation.Owner)
	if moved, _ := message.Moved(r); h == nil || h.replaces == "" || moved.Number > 0 && !message.IsExtended(r) {
		return false
	}
	v, orphan := View{owner: conversation.Owner}, true
	conversation.Before, conversation.Reverse = h.at, true
	message.Walk(r, conversation, func(earlier *message.Message) bool {
		*budget--
		e := v.bySameAuthor(earlier, h)
		orphan = *budget > 0 && (e == nil || !e.hasText || !e.has(h.replaces) && e.replaces != h.replaces && e.archiveID != h.replaces)
		return orphan
	})
	return orphan
}
