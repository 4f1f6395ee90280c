package pubsub

import (
	"muster/feature/messaging/pubsub/state"
	"muster/feature/records/capture"
	"muster/feature/records/e2ee"
	"muster/fsm"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// UseRecorder has published items recorded for compliance. Call it before Setup.
func (f *Feature) UseRecorder(r *capture.Recorder) { f.recorder = r }

// recordThen records a publication, if that is required, and then carries it out. Private nodes have no other reader.
func (q *request) recordThen(publish func() *stanza.Error) *stanza.Error {
	if !q.service() && state.Private(q.node) {
		return publish()
	}
	e := q.f.recorder.Publication(q.c, q.iq, q.c.User())
	if e == nil {
		return publish()
	}
	q.c.ProposeMessage(q.pending(func(_ *router.Ctx, res fsm.Result) {
		if res.Err != nil {
			q.refuse(stanza.FromFault(res.Err))
		} else if refusal := publish(); refusal != nil {
			q.refuse(refusal)
		}
	}), e)
	return nil
}

// hidesKeys reports whether a node has encryption keys that a JID is not given, so that its client sends plain text.
// The owner's clients get them: one that found no device list would replace the stored one.
func hidesKeys(r *router.Router, owner jid.JID, n state.Node, who jid.JID) bool {
	return e2ee.IsKeyNode(n.Name) && !n.Service && who.Bare() != owner && e2ee.Refused(r)
}
