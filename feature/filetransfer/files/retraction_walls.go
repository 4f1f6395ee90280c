package files

import (
	"context"
	"time"

	message "muster/feature/messaging/message/state"
	"muster/feature/messaging/revision"
	"muster/router"
	"muster/router/jobs"
	"muster/router/stanza"
)

// maxWalledRetractions is how many may wait on a node for their first attempt, and how many for a retry.
const maxWalledRetractions = 256

// walledRetractions ends downloads for the retractions that an ethical wall keeps out of the message log. They are
// not persisted: the sender gets an error and still has the message, and so can retract it again.
type walledRetractions struct {
	f         *Feature
	waiting   chan *message.Message
	wake      jobs.Signal
	retractor retractor
}

func (f *Feature) scheduleWalledRetractions(reg *router.Registry) {
	w := &walledRetractions{
		f:         f,
		waiting:   make(chan *message.Message, maxWalledRetractions),
		wake:      jobs.NewSignal(),
		retractor: retractor{f: f, limit: maxWalledRetractions},
	}

	reg.Pipeline.Stopped.Add(func(c *router.Ctx, p *stanza.Packet, by router.Stopper) {
		if by == router.ByWall {
			w.add(c, p)
		}
	})

	// A room refuses a user whom a wall has removed like any other non-occupant.
	reg.Pipeline.Observe.Add(func(c *router.Ctx, p *stanza.Packet) {
		if p.Type == stanza.TypeGroupchat && f.r.BehindWall(c.User()) {
			w.add(c, p)
		}
	})

	reg.Schedule(router.Job{
		Name:     "files/walled-retractions",
		Where:    jobs.EveryNode,
		MaxRetry: retractionRetry,
		Wake:     w.wake,
		Step:     w.step,
		Event:    "files_retraction_failed",
	})
}

func (w *walledRetractions) add(c *router.Ctx, p *stanza.Packet) {
	if c.Session == nil || !revision.IsRetraction(p) {
		return
	}
	if w.f.r.Messages() == nil {
		return
	}

	m := &message.Message{Time: time.Now(), From: c.User().String(), To: p.To.Bare().String(), XML: p.AppendTo(nil)}
	select {
	case w.waiting <- m:
		w.wake.Send()
	default:
		w.f.logger().Warn("files_retraction_abandoned", "user", m.From, "to", m.To, "error", "the queue is full")
	}
}

func (w *walledRetractions) step(ctx context.Context) (more bool, err error) {
	return w.retractor.step(ctx, w.take)
}

func (w *walledRetractions) take() (due []*message.Message, more bool) {
	select {
	case m := <-w.waiting:
		return []*message.Message{m}, true
	default:
		return nil, false
	}
}
