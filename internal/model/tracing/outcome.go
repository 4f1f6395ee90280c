package tracing

import (
	"cmp"
	"slices"
)

// The values of TraceStep.What.
const (
	Accepted  = "accepted"                     // it is in the message log
	Refused   = "refused"                      // its sender was sent an error
	Left      = "left to the recipient's node" // which refuses it, unless it knows better than the sender's
	Delivered = "delivered"                    // it was sent to a client
	Confirmed = "confirmed"                    // a client has it, or it was removed from the queue

	LeftToArchive  = "left to the archive"          // a client that loads the archive by itself has logged in
	ReturnedByPeer = "returned by the peer cluster" // which had accepted it
)

// Outcome is what became of a message.
type Outcome string

// The outcomes.
const (
	Rejected       Outcome = "rejected" // it was never accepted
	Bounced        Outcome = "bounced"  // it was accepted, and then returned to its sender
	Queued         Outcome = "queued"
	QueuedPeer     Outcome = "queued-peer"
	QueuedRemote   Outcome = "queued-remote"
	QueuedDeleted  Outcome = "queued-deleted"  // the recipient's account is deleted
	QueuedInactive Outcome = "queued-inactive" // the recipient cannot log in
	QueuedPriority Outcome = "queued-priority" // all of the recipient's clients have a negative priority
	InArchive      Outcome = "in-archive"
	InConversation Outcome = "in-conversation" // with a duty
	SentToPeer     Outcome = "sent-to-peer"
	SentToRemote   Outcome = "sent-to-remote"
	Received       Outcome = "received"
	Dequeued       Outcome = "dequeued" // no node remembers how it left the queue
	Deleted        Outcome = "deleted"
)

// Outcome sums up the trace. Confirmed alone proves no delivery, because a discarded message has that step too.
func (t *Trace) Outcome() Outcome {
	switch {
	case t.Duty != "":
		return InConversation
	case t.bounced():
		return Bounced
	case !t.Kept && !t.Gone:
		return Rejected
	case t.Waits && t.ToPeer != "":
		return QueuedPeer
	case t.Waits && t.Remote:
		return QueuedRemote
	case t.Waits:
		return cmp.Or(t.Obstacle, Queued)
	case t.has(Confirmed) && t.ToPeer != "":
		return SentToPeer
	case t.has(Confirmed) && t.Remote:
		return SentToRemote
	case t.has(LeftToArchive):
		return InArchive
	case t.has(Delivered) && t.has(Confirmed):
		return Received
	case t.Gone:
		return Deleted
	}
	return Dequeued
}

// ShownSteps returns the steps for a reader. The acceptance comes first, although the recipient's node can be quicker
// than the sender's. A removal from the queue is left out unless it was a delivery, because it reads like one.
func (t *Trace) ShownSteps() []TraceStep {
	steps := slices.Clone(t.Steps)
	if i := slices.IndexFunc(steps, func(s TraceStep) bool { return s.What == Accepted }); i > 0 {
		steps = slices.Concat(steps[i:i+1], steps[:i], steps[i+1:])
	}

	if slices.Contains([]Outcome{Received, SentToPeer, SentToRemote}, t.Outcome()) {
		return steps
	}
	return slices.DeleteFunc(steps, func(s TraceStep) bool { return s.What == Confirmed })
}

// Shown returns What for a reader, to whom a message that is left to be refused is refused.
func (s TraceStep) Shown() string {
	if s.What == Left {
		return Refused
	}
	return s.What
}

func (t *Trace) has(what string) bool {
	return slices.ContainsFunc(t.Steps, func(s TraceStep) bool { return s.What == what })
}

func (t *Trace) bounced() bool {
	return slices.ContainsFunc(t.Steps, func(s TraceStep) bool {
		refusedLater := s.What == Refused && s.Number != 0
		return refusedLater || s.What == ReturnedByPeer
	})
}
