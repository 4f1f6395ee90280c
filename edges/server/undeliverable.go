package server

import (
	"errors"
	"strconv"
	"time"

	"muster/internal/fault"
)

// A server that does not accept a stanza closes the stream without naming the stanza. To find it, a doubtful stanza
// goes on trial: it is the only unconfirmed one on the stream. Doubtful are a stanza larger than any that the server has
// accepted, and those that were unconfirmed when it closed the stream with a stanza-related error.

const (
	safeBytes = 10_000          // every server accepts this size (RFC 6120 section 13.12)
	trialTime = 2 * time.Second // without stream management, a stream that stays open this long has accepted the stanza
	maxCuts   = 3               // connections that a large stanza on trial may break without a stream error
)

// stanzaErrors are the stream errors that one stanza can cause.
var stanzaErrors = map[string]bool{
	"policy-violation": true, "bad-format": true, "not-well-formed": true, "invalid-xml": true, "restricted-xml": true, "bad-namespace-prefix": true,
	"invalid-namespace": true, "unsupported-encoding": true, "unsupported-stanza-type": true, "improper-addressing": true, "invalid-from": true,
}

// peerError is the condition of a stream error that the remote server sent.
type peerError string

func (e peerError) Error() string { return string(e) }

// setLimit takes the stanza size limit that a stream advertises (XEP-0478); 0: none.
func (o *outbox) setLimit(bytes int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.limit = bytes
}

// large reports whether a stanza may exceed a limit that the server does not advertise. The caller holds mu.
func (o *outbox) large(one *parcel) bool {
	return o.limit == 0 && one.p.Size() > max(o.accepted, safeBytes)
}

// nextBatch takes the stanzas that may be written now, and those above the advertised limit. The caller holds mu.
func (o *outbox) nextBatch() (batch, oversized []*parcel) {
	for len(o.waiting) > 0 && o.trial == nil {
		one := o.waiting[0]
		switch {
		case o.limit > 0 && one.p.Size() > o.limit/2 && len(one.p.AppendTo(nil)) > o.limit: // Size is an estimate
			oversized = append(oversized, one)
		case !one.suspect && !o.large(one):
			batch = append(batch, one)
		case len(batch) > 0 || len(o.sent) > 0:
			return batch, oversized
		default:
			batch, o.trial = append(batch, one), one
		}
		o.waiting = o.waiting[1:]
	}
	if len(o.waiting) == 0 {
		o.waiting = nil
	}
	return batch, oversized
}

func (o *outbox) tooLarge(limit int) error {
	return fault.New(fault.TooLarge, "server.send", o.remote, o.remote+" accepts stanzas of at most "+strconv.Itoa(limit)+" bytes")
}

// acquit ends the trial on a stream without stream management; force: before trialTime has passed.
func (o *outbox) acquit(force bool) {
	o.mu.Lock()
	var done []*parcel
	if !o.managed && len(o.sent) > 0 && (force || time.Since(o.moved) >= trialTime) {
		done, o.sent = o.sent, nil
	}
	o.mu.Unlock()
	o.finish(done, nil)
}

// blame examines why a stream ended, and fails the stanza on trial if that was the cause. It reports whether the stream
// must not be resumed, because resumption would repeat the same stanzas.
func (o *outbox) blame(err error) bool {
	var condition peerError
	var own *streamEnd
	rejected := errors.As(err, &condition) && stanzaErrors[string(condition)]
	cut := err != nil && condition == "" && !errors.As(err, &own) && !fault.Is(err, fault.Timeout)
	o.mu.Lock()
	for _, one := range o.sent {
		one.suspect = one.suspect || rejected
	}
	one := o.trial
	if one != nil && cut && o.large(one) {
		one.cuts++
	}
	if one == nil || !rejected && one.cuts < maxCuts {
		o.mu.Unlock()
		return rejected
	}
	why := fault.New(fault.NotAcceptable, "server.send", o.remote, o.remote+" rejected this stanza ("+string(condition)+")")
	if o.large(one) {
		why = fault.New(fault.TooLarge, "server.send", o.remote, o.remote+" closed the stream on this stanza of "+strconv.Itoa(one.p.Size())+" bytes, which is probably too large")
	}
	o.sent = nil
	o.mu.Unlock()
	o.finish([]*parcel{one}, why)
	return true
}
