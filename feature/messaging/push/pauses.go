package push

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"muster/feature/messaging/inbox"
	"muster/feature/messaging/jingle"
	"muster/feature/messaging/push/alert"
	"muster/feature/messaging/push/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/messaging/wanted"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

// While a user's alerts are paused, no notification is sent or kept. When the pause ends, one notification counts what
// the conversation list shows as unread. A node therefore only has to know who is paused and since when, and a new home
// node finds that out from the rule.

const (
	recheckPause = 10 * time.Minute     // at the latest, in case an end is not known and no event reports it
	summaryPace  = 5 * time.Millisecond // between two summaries, because many users' quiet hours end together
	summaryRetry = 30 * time.Second     // after the conversation list could not be read
	pauseSettle  = 2 * time.Second      // after a change, so that a status which is being replaced ends no pause
)

// pauses has the users who are owed a summary.
type pauses struct {
	mu      sync.Mutex
	users   map[jid.JID]*owed
	next    time.Time // earliest time of the next summary
	stopped bool

	silenced, summaries atomic.Uint64
}

type owed struct {
	since time.Time
	timer *time.Timer
	due   bool // the pause has ended, and the timer is set to the user's turn
}

func (f *Feature) setupPauses(reg *router.Registry) {
	f.rule.Watch(reg, f.pauseMayEnd, f.isOwed)
	f.rule.OnAttention(f.notifyAnyway)

	reg.OnStop(func(context.Context) {
		f.pauses.mu.Lock()
		defer f.pauses.mu.Unlock()
		f.pauses.stopped = true
		for _, o := range f.pauses.users { // order: each by itself
			o.timer.Stop()
		}
	})
}

// silenced applies the rule for interruptions to a notification that is about to be sent.
func (f *Feature) silenced(a alert.Alert) bool {
	if a.Attention {
		return false
	}

	about := a.Conversation
	if called, ok := a.Packet.Child(jingle.NSDuty, "duty"); ok && jingle.ProposesCall(a.Packet) {
		about = a.Packet.Element(called).Attr("jid")
	}

	pause, paused := f.rule.About(a.User, about)
	if paused {
		f.pauses.silenced.Add(1)
		f.owe(a.User, a.Time.Add(-time.Nanosecond), untilRecheck(pause.Until))
	}
	return paused
}

// silencedInBrowsers also applies the account's "Never", because a closed browser cannot end its subscription.
func (f *Feature) silencedInBrowsers(a alert.Alert) bool {
	return f.rule.BrowserAlertsOff(a.User) || f.silenced(a)
}

func untilRecheck(end time.Time) time.Duration {
	if end.IsZero() {
		return recheckPause
	}
	return min(max(time.Until(end), pauseSettle), recheckPause)
}

// owe notes that a user is owed a summary of the messages after a time, and when to look whether the pause has ended.
func (f *Feature) owe(u jid.JID, since time.Time, wait time.Duration) {
	f.pauses.mu.Lock()
	defer f.pauses.mu.Unlock()
	o := f.pauses.users[u]
	switch {
	case f.pauses.stopped:
	case o == nil:
		check := func() { f.r.Background(func() { f.checkPause(u) }) }
		f.pauses.users[u] = &owed{since: since, timer: time.AfterFunc(wait, check)}
	case since.Before(o.since):
		o.since = since
	}
}

func (f *Feature) isOwed(u jid.JID) bool {
	f.pauses.mu.Lock()
	defer f.pauses.mu.Unlock()
	return f.pauses.users[u] != nil
}

func (f *Feature) pauseMayEnd(u jid.JID) {
	f.pauses.mu.Lock()
	defer f.pauses.mu.Unlock()
	if o := f.pauses.users[u]; o != nil && !o.due && !f.pauses.stopped {
		o.timer.Reset(pauseSettle)
	}
}

// findPauses takes over the paused users for whom this node may have become the home node.
func (f *Feature) findPauses(ctx context.Context) {
	var last jid.JID
	state.Each(f.r.State(), func(u jid.JID, _ state.Service) {
		if home, _ := f.r.HomeOf(u); u == last || home.Node != f.r.Node() || ctx.Err() != nil || f.isOwed(u) {
			return
		}

		last = u
		if pause, paused := f.rule.Of(u); paused {
			f.owe(u, pause.Since, untilRecheck(pause.Until))
		}
	})
}

// checkPause sends a user's summary if the pause has ended and it is the user's turn.
func (f *Feature) checkPause(u jid.JID) {
	home, _ := f.r.HomeOf(u)
	pause, paused := f.rule.Of(u)

	p := &f.pauses
	p.mu.Lock()
	o := p.users[u]
	ready := false
	switch {
	case o == nil || p.stopped:
	case home.Node != f.r.Node() && paused:
		delete(p.users, u)
		go f.handOver(u)
	case paused:
		o.due = false
		o.timer.Reset(untilRecheck(pause.Until))
	case !o.due:
		turn := max(time.Until(p.next), 0)
		p.next, o.due = time.Now().Add(turn+summaryPace), true
		o.timer.Reset(turn)
	default:
		delete(p.users, u)
		ready = true
	}
	p.mu.Unlock()

	if ready {
		f.sumUp(u, o.since)
	}
}

func (f *Feature) sumUp(u jid.JID, since time.Time) {
	retry := func() {
		if home, _ := f.r.HomeOf(u); home.Node == f.r.Node() {
			f.owe(u, since, summaryRetry)
		}
	}

	err := f.r.RunInActor(u, func(c *router.Ctx) {
		f.inbox.Unread(c, since, func(c *router.Ctx, all []inbox.Unread, err error) {
			if err != nil {
				retry()
				return
			}
			f.sendSummary(c, all)
		})
	})
	if err != nil {
		retry()
	}
}

func (f *Feature) sendSummary(c *router.Ctx, all []inbox.Unread) {
	u := c.User()
	if count := f.countWanted(u, all, wanted.Web); count > 0 && f.browsers.Follows(u) {
		f.pauses.summaries.Add(1)
		f.browsers.Summary(summaryAlert(u, count), count)
	}

	count := f.countWanted(u, all, wanted.Phone)
	if count == 0 {
		return
	}
	for _, s := range state.List(c.State(), u) {
		f.pauses.summaries.Add(1)
		f.consider(c, s, summaryAlert(u, count), true)
	}
}

func summaryAlert(u jid.JID, count int) alert.Alert {
	body := stanza.NewBuilder("").TextElement("body", "", fmt.Sprint("Unread messages: ", count)).Bytes()
	return alert.Alert{User: u, Time: time.Now(), Packet: stanza.WithInner(stanza.KindMessage, stanza.TypeHeadline, "", jid.JID{Domain: u.Domain}, u, body)}
}

// countWanted counts the unread messages and invitations of which a kind of client is notified.
func (f *Feature) countWanted(u jid.JID, all []inbox.Unread, client wanted.Client) (count int) {
	for _, conversation := range all {
		count += conversation.Invitations
		switch f.levelOf(u, conversation, client) {
		case wanted.Always:
			count += conversation.Messages
		case wanted.OnMention:
			count += conversation.Mentions
		}
	}
	return count
}

func (f *Feature) levelOf(u jid.JID, conversation inbox.Unread, client wanted.Client) wanted.Level {
	switch {
	case client == wanted.Web:
		return conversation.BrowserLevel(f.r.State(), u)
	case conversation.Room:
		room, _ := jid.Parse(conversation.JID) // the list has valid JIDs
		stored, _ := rooms.Get(f.r.State(), room)
		return f.roomLevel(u, room, stored.Config.GetMembersOnly(), f.followed.hasManyMembers(f.r.State(), room))
	case wanted.Chat(f.r.State(), u, conversation.JID, client):
		return wanted.Always
	}
	return wanted.Never
}

// notifyAnyway alerts a user's devices of a granted request for attention, unless the chat is muted.
func (f *Feature) notifyAnyway(c *router.Ctx, request *stanza.Packet) {
	u, sender := c.User(), request.From.Bare().String()
	textless := request.Without(func(*stanza.Child) bool { return true })
	a := alert.Alert{User: u, Conversation: sender, Time: time.Now(), Packet: textless, Urgent: true, Attention: true}

	if f.browsers.Follows(u) && wanted.Chat(c.State(), u, sender, wanted.Web) {
		f.browsers.Message(a)
	}
	if wanted.Chat(c.State(), u, sender, wanted.Phone) {
		for _, s := range state.List(c.State(), u) {
			f.consider(c, s, a, true)
		}
	}
}
