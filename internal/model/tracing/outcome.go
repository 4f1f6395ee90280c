package tracing

import "slices"

// The values of TraceStep.What.
const (
	Accepted  = "accepted"                     // it is in the message log
	Refused   = "refused"                      // its sender was sent an error
	Left      = "left to the recipient's node" // which refuses it, unless it knows better than the sender's
	Delivered = "delivered"                    // it was sent to a client
	Confirmed = "confirmed"                    // a client has it, or it was removed from the queue

	ReturnedByPeer = "returned by the peer cluster" // which had accepted it
)

// Outcome is what became of a message.
type Outcome string

// The outcomes.
const (
	Rejected     Outcome = "rejected" // it was never accepted
	Bounced      Outcome = "bounced"  // it was accepted, and then returned to its sender
	Queued       Outcome = "queued"
	QueuedPeer   Outcome = "queued-peer"
	QueuedRemote Outcome = "queued-remote"
	SentToPeer   Outcome = "sent-to-peer"
	SentToRemote Outcome = "sent-to-remote"
	Received     Outcome = "received"
	Dequeued     Outcome = "dequeued" // no node remembers how it left the queue
	Deleted      Outcome = "deleted"
)

// Outcome sums up the trace.
func (t *Trace) Outcome() Outcome {
	switch {
	case t.bounced():
		return Bounced
	case !t.Kept && !t.Gone:
		return Rejected
	case t.Waits && t.ToPeer != "":
		return QueuedPeer
	case t.Waits && t.Remote:
		return QueuedRemote
	case t.Waits:
		return Queued
	case len(t.Steps) > 0 && t.ToPeer != "":
		return SentToPeer
	case len(t.Steps) > 0 && t.Remote:
		return SentToRemote
	case slices.ContainsFunc(t.Steps, isConfirmation):
		return Received
	case t.Gone:
		return Deleted
	}
	return Dequeued
}

// ShownSteps returns the steps for a reader. The acceptance comes first, although the recipient's node can be quicker
// than the sender's. A bounced message's removal from the queue is left out, because it reads like a delivery.
func (t *Trace) ShownSteps() []TraceStep {
	steps := slices.Clone(t.Steps)
	if i := slices.IndexFunc(steps, func(s TraceStep) bool { return s.What == Accepted }); i > 0 {
		steps = slices.Concat(steps[i:i+1], steps[:i], steps[i+1:])
	}

	if t.bounced() {
		return slices.DeleteFunc(steps, isConfirmation)
	}
	return steps
}

func isConfirmation(s TraceStep) bool { return s.What == Confirmed }

func (t *Trace) bounced() bool {
	return slices.ContainsFunc(t.Steps, func(s TraceStep) bool {
		refusedLater := s.What == Refused && s.Number != 0
		return refusedLater || s.What == ReturnedByPeer
	})
}
