package bots

import (
	"context"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/jid"
)

// The account's home node assigns the turns of a sender's requests in their order of arrival. The node that has the
// request does the waiting, so no actor holds a queue, and a turn survives a failover.

const (
	burstTime      = 50 * time.Second // whose messages a sender may post at once
	maxWait        = 20 * time.Second // for a turn
	sendTimeout    = 15 * time.Second // of one RPC; covers a failover
	requestTimeout = 28 * time.Second // ends before the HTTP server's write timeout
	maxWaiting     = 1000             // requests on one node, each with at most MaxText

	// delayPrefix and a duration are the reply to a request above the rate limit. No stanza ID has a space.
	delayPrefix = "delay "
)

var errRateLimited = refusal(fault.Overloaded, "rate limit exceeded (bots.message_rate); try again later")

// turn is a request's state under the rate limit.
type turn struct {
	MaxWait time.Duration // the home node reserves a turn that is due within this time
	Due     bool          // the request has waited for its turn
}

// submit returns the ID of the committed stanza. If the request has to wait, allowed is asked again afterwards.
func (f *Feature) submit(ctx context.Context, account jid.JID, s submission, allowed func() error) (string, error) {
	// A sender that times out may never retry, so its disconnection does not cancel the message.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), requestTimeout)
	defer cancel()
	s.Turn = &turn{}
	if f.waiting.Add(1) <= maxWaiting {
		s.Turn.MaxWait = maxWait
	}
	defer f.waiting.Add(-1)
	reply, err := f.call(ctx, account, s)
	duration, limited := strings.CutPrefix(reply, delayPrefix)
	if !limited {
		return reply, err
	}
	delay, err := time.ParseDuration(duration)
	deadline, _ := ctx.Deadline()
	if err != nil || delay > s.Turn.MaxWait || delay >= time.Until(deadline) {
		return "", errRateLimited
	}
	select {
	case <-time.After(delay):
	case <-f.stopped:
		return "", refusal(fault.Unavailable, "this node is stopping; try again, or use another node")
	}
	if err := allowed(); err != nil {
		return "", err
	}
	s.Turn.Due = true
	return f.call(ctx, account, s)
}

func (f *Feature) call(ctx context.Context, account jid.JID, s submission) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	reply, err := f.r.Call(ctx, account, callSend, s)
	if fault.Is(err, fault.Timeout) {
		err = refusal(fault.Unavailable, "the cluster did not confirm the message in time; try again with the same idempotency key")
	}
	return reply, err
}

// postponed replies to a request whose turn has not come, and reports whether it did.
func (f *Feature) postponed(s submission, reply func(string, error)) bool {
	if s.Turn != nil && s.Turn.Due {
		return false
	}

	var wait time.Duration
	if s.Turn != nil {
		wait = s.Turn.MaxWait
	}
	perSecond := f.r.Live().Int(messageRate)
	delay, _ := f.limiter.Reserve(bucket{s.Identity, perSecond}, perSecond, wait, time.Now())
	if delay == 0 {
		return false
	}

	if s.Turn == nil {
		reply("", errRateLimited)
	} else {
		reply(delayPrefix+delay.String(), nil)
	}
	return true
}

// bucket is the key of a sender's rate limit. It includes the rate, so that a changed setting starts with a full burst.
type bucket struct {
	identity  string
	perSecond int64
}
