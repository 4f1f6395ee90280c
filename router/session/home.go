package session

import (
	"muster/router/frame"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// Home is the interface through which an attached session calls its user's actor. The actor runs on the user's home
// node, which may be this node or another. Only Run blocks. Calls can be lost when the home node changes. The session
// then repeats them to the new home node.
type Home interface {
	// Input queues the client stanza with sequence number seq; p is nil if the protocol adapter already answered it. If
	// Input returns true, the actor is idle and the caller must call Run or Start.
	Input(seq uint64, p *stanza.Packet) (idle bool)
	// Run runs the actor on the caller's goroutine, which must hold no lock.
	Run()
	// Start runs the actor on another goroutine.
	Start()
	// End tells the actor that the session has ended. The actor first processes the stanzas already queued.
	End(e *Ending)
	// More requests the next batch of offline messages.
	More()
	// Pause asks the user's actor to hold back its output, and to answer with frame.OpPaused.
	Pause()
	// Confirmed tells the user's actor that the client has acknowledged an error reply to one of its messages.
	Confirmed(bounce *stanza.Packet)
	// Bounced reports that the session has the error reply for which the actor waits (frame.OpBounce).
	Bounced()
	// Published reports that the session's nth presence change has been written to the presence store.
	Published(n uint64, row presencestore.Position)
}

// remoteHome implements Home by sending frames to a user's actor on another node. Callers of its methods must hold the
// Session.mu mutex.
type remoteHome Session

func (h *remoteHome) send(f frame.Input) {
	f.Session = h.id
	_ = h.t.node.Send(h.homeNode, f.Kind, f.Encode())
}

// Input implements Home.
func (h *remoteHome) Input(seq uint64, p *stanza.Packet) bool {
	h.send(frame.Input{Kind: frame.KindInput, Seq: seq, Packet: p})
	return false
}

// Run implements Home.
func (*remoteHome) Run() {}

// Start implements Home.
func (*remoteHome) Start() {}

// End implements Home.
func (h *remoteHome) End(e *Ending) {
	for _, p := range e.Undelivered {
		h.send(frame.Input{Kind: frame.KindUndelivered, Packet: p})
	}
	h.send(frame.Input{Kind: frame.KindUnbind, Clean: e.Clean})
}

// More implements Home.
func (h *remoteHome) More() { h.send(frame.Input{Kind: frame.KindMore}) }

// Pause implements Home.
func (h *remoteHome) Pause() { h.send(frame.Input{Kind: frame.KindPause}) }

// Confirmed implements Home.
func (h *remoteHome) Confirmed(bounce *stanza.Packet) {
	h.send(frame.Input{Kind: frame.KindConfirmed, Packet: bounce})
}

// Bounced implements Home.
func (h *remoteHome) Bounced() { h.send(frame.Input{Kind: frame.KindBounced}) }

// Published implements Home.
func (h *remoteHome) Published(n uint64, row presencestore.Position) {
	h.send(frame.Input{Kind: frame.KindPublished, Seq: n, Row: row})
}
