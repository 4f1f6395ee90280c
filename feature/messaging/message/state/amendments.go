package state

import (
	"bytes"
	"slices"

	"muster/fsm"
	"muster/log"
	"muster/router/stanza"
)

// A page of an archive needs all later retractions and corrections. The indexes therefore mark the other messages, which
// a search for amendments then skips without reading them. Rows from before log.AmendmentIndex have no mark.

// plainMark ends the value of such a message in archives and withTable. It is no Direction.
const plainMark = 0xff

// MayAmend reports, without parsing, whether a stanza can be a retraction or a correction. Log handlers use it, and
// stored marks depend on it.
func MayAmend(xml []byte) bool {
	return bytes.Contains(xml, []byte("urn:xmpp:message-retract:")) || bytes.Contains(xml, []byte(stanza.NSCorrect))
}

// mark is what a message appends to the values of its index rows.
type mark []byte

func markOf(tx *fsm.Tx, xml []byte) mark {
	if tx.Version() < log.AmendmentIndex || MayAmend(xml) {
		return nil
	}
	return mark{plainMark}
}

func (m mark) after(d Direction) []byte { return slices.Concat([]byte{byte(d)}, m) }

func isPlain(indexValue []byte) bool {
	return len(indexValue) > 0 && indexValue[len(indexValue)-1] == plainMark
}
