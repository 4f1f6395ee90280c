package web

import (
	"context"
	"errors"
	"slices"
	"time"

	"muster/feature/messaging/archive"
	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/outside"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/router"
)

const (
	maxEvents        = 10_000 // messages whose recipients are not determined yet
	maxQueues        = 25_000 // subscriptions with pending notifications: two browsers for each user of a node
	maxConversations = 10     // pending for one subscription
	maxAttempts      = 8      // of one notification, which takes about 15 minutes
	callTimeout      = 5 * time.Second
)

var backoff = pause.Backoff{First: 10 * time.Second, Max: 5 * time.Minute}

// target names a subscription.
type target struct {
	user jid.JID
	node string
}

// post runs fn off the change feed, after the earlier ones. A replay has its own goroutine, and would overflow the queue.
func (s *Sender) post(a alert.Alert, fn func()) {
	if a.Replayed {
		fn()
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.events) == maxEvents || s.ctx.Err() != nil {
		s.dropped.Add(1)
		return
	}
	if s.events = append(s.events, fn); len(s.events) > 1 {
		return
	}
	s.running.Go(func() {
		for next := fn; next != nil; {
			s.r.Guard("web push", next)
			s.mu.Lock()
			s.events[0], next = nil, nil
			if s.events = s.events[1:]; len(s.events) > 0 && s.ctx.Err() == nil {
				next = s.events[0]
			}
			s.mu.Unlock()
		}
	})
}

// enqueue queues a notification. It replaces a pending one of the same conversation, unless it is a withdrawal.
func (s *Sender) enqueue(t target, n *notification) {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue, running := s.queues[t]
	if n.Kind != kindRead {
		queue = slices.DeleteFunc(queue, func(old *notification) bool { return old.JID == n.JID && (!n.Missed || old.Kind == "call") })
	}
	if len(queue) == maxConversations || !running && len(s.queues) == maxQueues || s.ctx.Err() != nil {
		s.dropped.Add(1)
		return
	}
	if s.queues[t] = append(queue, n); !running {
		s.running.Go(func() {
			for n := s.next(t); n != nil; n = s.next(t) {
				s.deliver(t, n)
			}
		})
	}
}

// next removes a subscription's oldest notification. Without one, it deletes the queue.
func (s *Sender) next(t target) *notification {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue := s.queues[t]
	if len(queue) == 0 || s.ctx.Err() != nil {
		delete(s.queues, t)
		return nil
	}
	s.queues[t] = queue[1:]
	return queue[0]
}

func (s *Sender) deliver(t target, n *notification) {
	defer panics.Recover(s.r.Logger(), "web_push_panicked", nil)
	for attempts := 1; ; attempts++ {
		err := s.attempt(t, n, attempts == 1) // by a later attempt, the text may have been retracted
		if err == nil {
			return
		}
		if attempts == maxAttempts || n.Kind == kindRead { // a withdrawal must not delay new notifications
			s.dropped.Add(1)
			return
		}
		select {
		case <-time.After(max(backoff.Delay(attempts), outside.RetryAfter(err))):
		case <-s.ctx.Done():
			return
		}
		if n.Kind == "call" && s.hasMissedCall(t, n.JID) {
			return
		}
	}
}

// hasMissedCall reports whether a subscription's queue has a missed call, which makes an earlier call's retry obsolete.
func (s *Sender) hasMissedCall(t target, conversation string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.queues[t], func(n *notification) bool { return n.Missed && n.JID == conversation })
}

// attempt returns nil if the notification was sent or is no longer due.
func (s *Sender) attempt(t target, n *notification, withText bool) error {
	if restore.Pending(s.r.State()) { // the browser belongs to the original cluster
		return nil
	}

	sub, host, ok := s.subscription(t)
	if !ok || s.watching(t.user, sub) || n.Kind == kindRead && s.withdrawsItself(t.user, sub) {
		return nil
	}
	service := s.services.get(host)
	select {
	case service.slots <- struct{}{}:
		defer func() { <-service.slots }()
	case <-s.ctx.Done():
		return nil
	}
	sub, _, ok = s.subscription(t) // the wait may have been long
	if !ok || n.Kind != kindRead && (n.alert.Obsolete(s.r) || !s.r.May(n.author, router.Route, t.user) || !s.r.Accepts(t.user, n.alert.Packet).Passes() || s.silenced(n.alert)) {
		return nil
	}
	if n.Kind == "room" && archive.ForwardCrossesWall(s.r, n.alert.Packet, n.author, t.user) {
		return nil
	}
	if room := n.alert.Packet.From.Bare(); n.Kind == "room" && s.r.Resolve(room).Class == router.ServiceJID {
		ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
		join, read, err := s.rooms.Admits(ctx, room, t.user, n.password)
		if cancel(); !join {
			return err
		}
		withText = withText && read
	}
	err := s.send(service, t.user.Domain, sub.Browser, n, s.payload(*n, sub.Browser.Language, withText))
	if errors.Is(err, errGone) {
		s.remove(t.user, sub)
		return nil
	}
	if err == nil {
		s.delivered(t, sub, n)
	}
	return err
}

// subscription returns a subscription that may be used now. It deletes one whose login has ended.
func (s *Sender) subscription(t target) (sub state.Service, host string, ok bool) {
	r := s.r.State()
	all := state.Browsers(r, t.user)
	i := slices.IndexFunc(all, func(sub state.Service) bool { return sub.Node == t.node })
	if account, _ := user.Get(r, t.user.String()); i < 0 || !account.Active() || !s.Enabled() {
		return sub, "", false
	}
	if sub = all[i]; !s.loggedIn(r, t.user, sub.Browser) {
		s.remove(t.user, sub)
		return sub, "", false
	}
	host, ok = s.Host(sub.Browser)
	return sub, host, ok
}

func (s *Sender) remove(u jid.JID, sub state.Service) {
	ctx, cancel := context.WithTimeout(s.ctx, callTimeout)
	defer cancel()
	_ = s.r.Propose(ctx, state.DisableEntry(u, sub.JID, sub.Node)) // on failure, the next notification tries again
}

// watching reports whether the browser has a connected, visible tab.
func (s *Sender) watching(u jid.JID, sub state.Service) bool {
	for _, row := range s.r.PresenceStore().Rows(u) {
		if row.Session != 0 && alert.Owns(sub, row.Resource) && !s.asleep(s.ctx, row.Node, row.Session) {
			return true
		}
	}
	return false
}
