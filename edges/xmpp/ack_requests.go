package xmpp

import (
	"slices"
	"time"

	"muster/router/stanza"
)

// This file decides when the server requests an acknowledgement (XEP-0198 section 4). Each request costs a read and a
// wake-up, and its answer often a session record, so stanzas that are never rerouted share one.

// askPace says when unacknowledged stanzas call for a request.
type askPace struct {
	stanzas   int           // from which the request goes with the next write
	withWrite time.Duration // after the last request, from when the next one goes with any write
	alone     time.Duration // after the last request, from when the sweep writes the next one
}

var (
	promptPace  = askPace{stanzas: 5, withWrite: time.Second / 5}
	relaxedPace = askPace{stanzas: 32, withWrite: 5 * time.Second, alone: 10 * time.Second}
)

// needsPromptAck reports whether something follows from a stanza's acknowledgement, or from its absence. Nothing does
// for available presence and IQ responses.
func needsPromptAck(p *stanza.Packet) bool {
	switch p.Kind {
	case stanza.KindPresence:
		return p.Type != ""
	case stanza.KindIQ:
		return p.IsRequest()
	}
	return true
}

// pace returns the pace for the unacknowledged stanzas; false if there is none, or a request is open.
func (m *management) pace() (askPace, bool) {
	switch {
	case m.asked || len(m.unacked) == 0:
		return askPace{}, false
	case len(m.unacked) >= relaxedPace.stanzas || slices.ContainsFunc(m.unacked, needsPromptAck):
		return promptPace, true
	}
	return relaxedPace, true
}

// asksWithWrite reports whether a request goes with the stanzas that are being written.
func (m *management) asksWithWrite(now time.Time) bool {
	pace, ok := m.pace()
	return ok && (len(m.unacked) >= pace.stanzas || !m.asks.IsZero() && now.Sub(m.asks) >= pace.withWrite)
}

// asksAlone reports whether the sweep sends a request in a write of its own.
func (m *management) asksAlone(now time.Time) bool {
	pace, ok := m.pace()
	return ok && (pace.alone == 0 || now.Sub(m.asks) >= pace.alone)
}

// ask returns a request for an acknowledgement.
func (m *management) ask(st *stream) []byte {
	m.asked, m.asks = true, time.Now()
	st.asked.CompareAndSwap(0, m.asks.UnixNano())
	return []byte(`<r xmlns='` + stanza.NSSM + `'/>`)
}
