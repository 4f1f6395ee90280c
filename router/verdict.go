package router

import "muster/router/stanza"

// Verdict is a filter's decision on an inbound stanza. The zero value is Pass.
type Verdict struct {
	drop   bool
	err    *stanza.Error
	reason FilterReason
}

// Filter decisions for which the stanza's sender gets no error.
var (
	Pass = Verdict{}           // accept the stanza
	Drop = Verdict{drop: true} // discard the stanza silently
)

// Bounce returns a filter decision that rejects a stanza and sends its sender the given error. A stanza that must not
// be answered with an error is dropped silently.
func Bounce(err *stanza.Error) Verdict { return Verdict{drop: true, err: err} }

// Err returns the error for the sender, or nil for Pass and Drop.
func (v Verdict) Err() *stanza.Error { return v.err }

// Passes reports whether the stanza is accepted.
func (v Verdict) Passes() bool { return !v.drop }

// FilterReason says why a filter rejects a message. It is for the message trace, and never reaches the sender.
type FilterReason uint8

// The reasons. The zero value means that the filter gave none.
const (
	FilteredInactive FilterReason = iota + 1 // the recipient is disabled or suspended
	FilteredBot
	FilteredWall
	FilteredBlock
	FilteredPrivacyList
)

// Because returns the decision with a reason.
func (v Verdict) Because(reason FilterReason) Verdict {
	v.reason = reason
	return v
}

// Reason returns the reason that the filter gave.
func (v Verdict) Reason() FilterReason { return v.reason }

// Stopper tells what blocked a stanza: an ethical wall or a message filter.
type Stopper uint8

// The compliance controls that can block a stanza.
const (
	ByWall   Stopper = iota
	ByFilter         // an admission filter, such as the compliance server's, rejected the stanza with a stanza error
)

// Rejection tells why a message was not delivered.
type Rejection uint8

// The causes of a rejection.
const (
	RejectedOutbound  Rejection = iota // by the stage SenderBlocks, Content or SenderPolicy
	RejectedAdmission                  // by an admission filter
	RejectedInbound                    // by a stage of the recipient; a persisted message is still in the queue
	RejectedNoSession                  // no session can receive it, and it is not persisted
	RejectedNoAccount
)
