package softphone

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/agenda"
	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/subscriber"
	"muster/edges/sip/wire"
)

// A user's home node subscribes to the mailbox of the user's line (RFC 3842). Each SUBSCRIBE brings the current count,
// so a report that was sent while the cluster was down is not missed.

const (
	mailboxExpires = 30 * time.Minute      // also bounds the time for which a PBX restart goes unnoticed
	mailboxSpacing = 20 * time.Millisecond // between initial SUBSCRIBE requests
	mailboxWindow  = 16                    // SUBSCRIBE requests in flight
	mailboxReview  = time.Minute           // between two comparisons with the users' lines
	mailboxSettle  = 2 * time.Second       // after a change, so that an import does not cause a comparison per user
	mailboxOutage  = 5 * time.Minute       // without any subscription, until the alarm
)

var summaryPackage = subscriber.Package{Event: "message-summary", Accept: summaryType, Refused: time.Hour}

// mailboxes are the subscriptions between a start and a stop of the edge.
type mailboxes struct {
	g        *Gateway
	run      leg.Sender
	agenda   agenda.Agenda
	review   agenda.Task
	byCallID sync.Map
	flows    stack.Trunks           // not the gateway's: a trunk that fails a SUBSCRIBE may still take calls
	count    atomic.Int64           // of byLine
	failure  atomic.Pointer[string] // the last one
	accepted atomic.Bool            // the PBX has accepted a subscription, so it has the event package

	// In Unix milliseconds.
	paused atomic.Int64 // until when, because the PBX lacks the event package
	outage atomic.Int64 // the first unexpected failure since the last success; 0: none

	mu     sync.Mutex
	byLine map[string]*mailbox
	trunks string // the setting for which they were created
}

// mailbox is the subscription for one line.
type mailbox struct {
	subscriber.Subscription
	all   *mailboxes
	line  string
	ended atomic.Bool

	// Only the step uses these.
	callID      string
	trunk, next stack.Flow
}

// WatchMailboxes starts the subscriptions. They end with the edge.
func (g *Gateway) WatchMailboxes() {
	all := &mailboxes{g: g, run: g.host.Sender(), byLine: map[string]*mailbox{}}
	all.agenda.Guard, all.agenda.Window = g.host.Guard, mailboxWindow
	all.review = all.agenda.NewTask(all.compare)
	g.mailboxes.Store(all)
	g.ReviewMailboxes()
}

// ReviewMailboxes follows a change of users, home nodes or settings.
func (g *Gateway) ReviewMailboxes() {
	if all := g.mailboxes.Load(); all != nil {
		all.review.WakeAt(time.Now().Add(mailboxSettle))
	}
}

func (all *mailboxes) compare() time.Time {
	wanted, trunks := map[string]bool{}, trunkSetting(all.g.Live)
	if all.g.enabled() && trunks != "" {
		wanted = all.g.sw.Mailboxes()
	}

	all.mu.Lock()
	defer all.mu.Unlock()
	moved := trunks != all.trunks
	all.trunks = trunks
	if moved || len(wanted) == 0 {
		all.paused.Store(0)
		all.failure.Store(nil)
		all.accepted.Store(false)
		all.outage.Store(0)
	}

	at := time.Now()
	for line, m := range all.byLine {
		if moved || !wanted[line] {
			delete(all.byLine, line)
			m.ended.Store(true)
			m.Wake()
		}
	}
	for line := range wanted {
		if all.byLine[line] == nil {
			m := &mailbox{all: all, line: line}
			m.Init(m, all.agenda.NewTask(m.step), mailboxExpires)
			all.byLine[line] = m
			m.WakeAt(at)
			at = at.Add(mailboxSpacing)
		}
	}
	all.count.Store(int64(len(all.byLine)))
	return time.Now().Add(mailboxReview)
}

func (all *mailboxes) tally() (established, wanted int) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, m := range all.byLine {
		if m.Established() {
			established++
		}
	}
	return established, len(all.byLine)
}

// lasting returns the last failure if no subscription is left after mailboxOutage; "" otherwise.
func (all *mailboxes) lasting() string {
	since, failure := all.outage.Load(), all.failure.Load()
	if since == 0 || failure == nil || time.Since(time.UnixMilli(since)) < mailboxOutage {
		return ""
	}
	if established, _ := all.tally(); established > 0 {
		return ""
	}
	return *failure
}

// summary describes the subscriptions for muster test softphone; "" if there are none.
func (all *mailboxes) summary() string {
	established, wanted := all.tally()
	if wanted == 0 {
		return ""
	}

	text := fmt.Sprintf("subscribed to %d of %d mailboxes", established, wanted)
	if failure := all.failure.Load(); failure != nil && established < wanted {
		text += "; last failure: " + *failure + "; the other counts change only with an unsolicited NOTIFY"
	}
	return text
}

func (m *mailbox) step() time.Time {
	if m.ended.Load() {
		m.all.byCallID.Delete(m.callID)
		if last := m.Close(); last != nil {
			m.all.run.Send(leg.Addressed(m.all.run, *last, m.trunk)) // it would expire anyway
		}
		return time.Time{}
	}
	if due := m.Due(); time.Now().Before(due) {
		return due
	}
	if until := time.UnixMilli(m.all.paused.Load()); time.Now().Before(until) && !m.Established() {
		return until.Add(agenda.Jitter(mailboxExpires / 2))
	}

	trunks := m.all.g.flowsOf(m.all.run.Context(), &m.all.flows)
	if len(trunks) == 0 {
		return time.Now().Add(agenda.Jitter(mailboxReview))
	}
	m.next = trunks[0]
	return m.Refresh()
}

// Package implements subscriber.Owner.
func (*mailbox) Package() *subscriber.Package { return &summaryPackage }

// NewDialog implements subscriber.Owner.
func (m *mailbox) NewDialog() dialog.Dialog {
	m.trunk = m.next
	d := dialog.Start("<"+m.all.g.lineURI(m.line)+">", "<"+leg.NumberURI(m.line, m.trunk)+">")

	m.all.byCallID.Delete(m.callID)
	m.callID = d.CallID
	m.all.byCallID.Store(m.callID, m)
	return d
}

// Send implements subscriber.Owner.
func (m *mailbox) Send(q dialog.Request) *sip.Response {
	return m.all.run.Do(leg.Addressed(m.all.run, q, m.trunk), stack.TrunkTimeout)
}

// Accepted implements subscriber.Owner.
func (m *mailbox) Accepted() {
	m.all.flows.Responded(m.trunk.Source, true)
	m.all.accepted.Store(true)
	m.all.outage.Store(0)
}

// Failed implements subscriber.Owner. After a 503 or a timeout, all new subscriptions go to the next trunk.
func (m *mailbox) Failed(f subscriber.Failure) time.Time {
	text := m.trunk.Source + " does not respond"
	if f.Response != nil {
		text = fmt.Sprintf("%s responds %d to SUBSCRIBE", m.trunk.Source, f.Status)
	}
	m.all.failure.Store(&text)

	down := f.Status == 0 || f.Status == sip.StatusServiceUnavailable
	m.all.flows.Responded(m.trunk.Source, !down)
	if down || m.all.accepted.Load() { // a PBX that has always refused may send unsolicited notifications instead
		m.all.outage.CompareAndSwap(0, time.Now().UnixMilli())
	}
	if slices.Contains([]int{wire.StatusBadEvent, sip.StatusMethodNotAllowed, sip.StatusNotImplemented}, f.Status) {
		m.all.paused.Store(time.Now().Add(summaryPackage.Refused).UnixMilli())
	}

	if f.Active {
		return f.Retry
	}
	return f.Retry.Add(time.Duration(m.all.count.Load()) * mailboxSpacing) // retries are no faster than the first round
}

// subscribed returns the subscription that a NOTIFY belongs to, or nil.
func (g *Gateway) subscribed(q *stack.Request) *mailbox {
	all := g.mailboxes.Load()
	if all == nil {
		return nil
	}

	found, _ := all.byCallID.Load(string(*q.CallID()))
	m, _ := found.(*mailbox)
	return m
}

// notified handles a NOTIFY of the subscription. The random Call-ID and tag authenticate it.
func (m *mailbox) notified(q *stack.Request) *sip.Response {
	return m.Notify(q.Request, func(subscriber.Notification) *sip.Response {
		if len(q.Body()) == 0 { // the PBX does not know the state
			return nil
		}

		refusal := m.all.g.storeSummary(q, m.line)
		if refusal != nil && refusal.StatusCode >= sip.StatusInternalServerError {
			m.RefreshBy(time.Now().Add(agenda.Jitter(agenda.LongestBackoff))) // brings the count again
		}
		return refusal
	})
}
