package sip

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/agenda"
	"muster/edges/sip/wire"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/router/presencestore"
)

// What follows a notification that was not taken.
const (
	retryNotify = 250 * time.Millisecond // after one that could not be sent, or was lost with its connection; twice as long after each further one
	maxFailures = 8                      // of these in a row, after which a subscription is over: half a minute
)

// watchKey names a subscription.
type watchKey struct {
	user     jid.JID
	resource string
}

// watch is a subscription that this node serves. One notification is under way
// at a time; what changes meanwhile is in the next one.
type watch struct {
	busy     bool
	due      bool // something may have changed
	always   bool // the watcher is told even if nothing has: it has just subscribed
	over     bool // it is no longer served
	begun    bool // it began at this node
	renewed  bool // the subscriber has refreshed it since the last notification was started
	moved    bool // that refresh came from another address
	failed   uint8
	outgoing uint64      // ID of the last notification in pending
	retry    *time.Timer // running between a failed notification and the next attempt
	seq      uint32
	count    uint32      // version of its next document
	told     uint64      // the rendering that it was shown last
	last     fingerprint // of what it was shown: the text of all of them would be most of the memory
	list     *listed     // of one that watches a list
	next     *rendering  // what it is shown next, from after the last change; nil: there is none yet
}

// watches are the subscriptions that this node serves.
type watches struct {
	mu      sync.Mutex
	all     map[watchKey]*watch
	lists   map[jid.JID]map[watchKey]bool // those that watch a list which somebody is in
	queue   []turn                        // of those that are told next
	telling bool                          // somebody works on the queue
}

// turn is a watcher's place in the queue.
type turn struct {
	watchKey
	w *watch
}

// presenceChanged tells those watchers of a user that this node serves.
func (s *service) presenceChanged(u jid.JID) {
	shown := sync.OnceValue(func() *rendering { return s.render(u) })
	rows, unknown := s.Router.Soft().Heads(u), []presencestore.Row(nil)
	ws := &s.watches
	ws.mu.Lock()
	for _, row := range rows {
		if row.Node != s.ID || !strings.HasPrefix(row.Resource, subscriptionPrefix) {
			continue
		}
		k := watchKey{u, row.Resource}
		if w := ws.all[k]; w == nil {
			unknown = append(unknown, row)
		} else if !strings.HasSuffix(row.Resource, listSuffix) {
			s.due(k, w, false, shown())
		}
	}
	ws.mu.Unlock()
	for _, row := range unknown {
		s.inherit(row)
	}
	s.memberChanged(u, shown)
}

// inherited begins to serve the subscriptions that this node took over from one that is gone.
func (s *service) inherited() {
	s.Router.Soft().Each(s.ID, func(row presencestore.Row) bool {
		if strings.HasPrefix(row.Resource, subscriptionPrefix) {
			s.inherit(row)
		}
		return true
	})
}

// inherit begins to serve a subscription of this node; false if it does already.
func (s *service) inherit(row presencestore.Row) bool {
	k := watchKey{row.User, row.Resource}
	if !s.serve(k) {
		return false
	}
	s.jobs.Enqueue(s.guard, func() { s.goOn(k) })
	return true
}

// goOn tells a watcher, who may have missed something, that this node has its subscription now.
func (s *service) goOn(k watchKey) {
	row, ok := s.Router.Soft().Row(k.user, k.resource)
	d, readable := readDialog(&row)
	if !ok || !readable || row.Node != s.ID {
		s.forget(k, nil)
		return
	}
	if s.isRevoked(d.Watcher, d.Grant) { // while no node served it
		s.last(k, d, "rejected")
		return
	}
	d.Turn++
	if s.keep(k.user, k.resource, row.Session, d, row.Since) == nil {
		s.wake(k, true, nil)
	}
}

// begin serves a new subscription. Its notifications wait for the call of accepted, which follows the response: a
// phone may answer an earlier one with 481, and so end the subscription.
func (s *service) begin(k watchKey) (accepted func()) {
	w := &watch{begun: true, busy: true, due: true, always: true}
	s.watches.mu.Lock()
	defer s.watches.mu.Unlock()
	s.watches.all[k] = w
	return func() { s.rest(k, w) }
}

// serve notes that an existing subscription is this node's; false if it was already.
func (s *service) serve(k watchKey) bool {
	s.watches.mu.Lock()
	defer s.watches.mu.Unlock()
	if s.watches.all[k] != nil {
		return false
	}
	s.watches.all[k] = &watch{}
	return true
}

// rowChanged follows a change of the soft state: it tells a watcher whose subscription ran out. It runs on the store's side.
func (s *service) rowChanged(c presencestore.Change) {
	if strings.HasSuffix(c.Resource, ".presence") { // who watches has changed
		for _, row := range s.Router.Soft().RowsOf(c.User, subscriptionPrefix) {
			if k := (watchKey{c.User, row.Resource}); row.Node == s.ID && strings.HasSuffix(row.Resource, ".presence.winfo") {
				s.wake(k, false, nil)
			}
		}
	}
	if c.After != nil || c.Before == nil || c.Before.Node != s.ID {
		return
	}
	d, ok := readDialog(c.Before)
	if !ok {
		return
	}
	if time.Now().After(c.Before.Since) { // else whoever ended it tells the watcher, or another node has it
		s.jobs.Enqueue(s.guard, func() { s.last(watchKey{c.User, c.Resource}, d, "timeout") })
	}
}

// wake has a watcher told, unless it knows already. shown, if not nil, is from after what has changed.
func (s *service) wake(k watchKey, always bool, shown *rendering) {
	ws := &s.watches
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if w := ws.all[k]; w != nil { // else it has ended
		s.due(k, w, always, shown)
	}
}

// due is wake for a subscription that is served. It is called with watches.mu held.
func (s *service) due(k watchKey, w *watch, always bool, shown *rendering) {
	w.due, w.always, w.next = true, w.always || always, shown
	if !w.busy {
		w.busy = true
		s.line(turn{k, w})
	}
}

// line puts a watcher at the end of the queue. It is called with watches.mu held.
func (s *service) line(t turn) {
	s.watches.queue = append(s.watches.queue, t)
	if !s.watches.telling {
		s.watches.telling = true
		go s.tellAll()
	}
}

// goOnTelling follows a place in the window.
func (s *service) goOnTelling() {
	s.watches.mu.Lock()
	defer s.watches.mu.Unlock()
	if len(s.watches.queue) > 0 && !s.watches.telling {
		s.watches.telling = true
		go s.tellAll()
	}
}

// tellAll works on the queue until it is empty, or too many have not answered yet.
func (s *service) tellAll() {
	ws := &s.watches
	for {
		ws.mu.Lock()
		if len(ws.queue) == 0 || s.pending.full() {
			if len(ws.queue) == 0 {
				ws.queue = nil
			}
			ws.telling = false
			ws.mu.Unlock()
			return
		}
		t := ws.queue[0]
		ws.queue[0] = turn{}
		ws.queue = ws.queue[1:]
		ws.mu.Unlock()
		done := false
		s.guard(func() {
			s.tell(t)
			done = true
		})
		if !done {
			s.forget(t.watchKey, t.w)
		}
	}
}

// tell notifies a watcher, if there is something that it does not know.
func (s *service) tell(t turn) {
	k, w := t.watchKey, t.w
	s.watches.mu.Lock()
	if w.over {
		s.watches.mu.Unlock()
		return
	}
	always, last, shown := w.always, w.last, w.next
	w.due, w.always, w.renewed, w.moved, w.next = false, false, false, false, nil
	if shown != nil && shown.at < w.told { // it has seen a later one
		shown = nil
	}
	s.watches.mu.Unlock()
	row, ok := s.Router.Soft().Row(k.user, k.resource)
	d, readable := readDialog(&row)
	if !ok || !readable || row.Node != s.ID || s.run.Load() == nil {
		s.forget(k, w)
		return
	}
	if d.Watcher.Local != "" && d.Watcher != k.user && !s.presence.Authorized(k.user, d.Watcher) {
		s.last(k, d, "rejected")
		return
	}
	if shown == nil {
		shown = s.render(k.user)
	}
	var now notice
	var number uint32
	news := true
	if d.isList() {
		now, news = s.listNotice(k, d, w, always, func() uint32 { number, _ = s.number(w, d); return number })
	} else if now = shown.notice(d); always || now.sum != last {
		now = now.about(d.Entity)
		number, now.version = s.number(w, d)
	} else {
		news = false
	}
	if !news {
		s.rest(k, w)
		return
	}
	if !d.carries(now) {
		s.Logger.Warn("sip_notify_too_large", "user", k.user, "event", eventName(d.Event), "to", d.Source, "bytes", now.size())
		s.last(k, d, "probation;retry-after=3600")
		return
	}
	left := int(time.Until(row.Since) / time.Second)
	id := s.notify(k.user, d, number, "active;expires="+strconv.Itoa(max(left, 0)), now, func(a answer) { s.heard(k, w, row.Session, shown.at, now.sum, a) })
	s.watches.mu.Lock()
	w.outgoing = id
	moved := w.moved
	s.watches.mu.Unlock()
	if moved { // while it was being sent
		s.pending.finish(id, answer{})
	}
}

// maxDatagramBody is the size of the largest body sent over UDP, in bytes. It leaves 8 KiB of a datagram for headers.
const maxDatagramBody = 56 << 10

// carries reports whether the subscription's transport can carry a notice.
func (d *subscription) carries(n notice) bool {
	return d.Transport != "UDP" || n.size() <= maxDatagramBody
}

// refreshed sends the full state after a refresh, without waiting for a backoff. If the subscriber has moved, as after a
// NAT rebinding, the notification to its old address is abandoned.
func (s *service) refreshed(k watchKey, moved bool) {
	ws := &s.watches
	ws.mu.Lock()
	w := ws.all[k]
	if w == nil {
		ws.mu.Unlock()
		return
	}
	if w.retry != nil && w.retry.Stop() {
		w.retry, w.busy = nil, false
	}
	w.renewed, w.moved, w.failed = true, w.moved || moved, 0
	outgoing := w.outgoing
	s.due(k, w, true, nil)
	ws.mu.Unlock()
	if moved {
		s.pending.finish(outgoing, answer{})
	}
}

// rest ends a watcher's turn; another one begins if something has changed meanwhile.
func (s *service) rest(k watchKey, w *watch) {
	s.watches.mu.Lock()
	defer s.watches.mu.Unlock()
	if w.busy = w.due; w.due {
		s.line(turn{k, w})
	}
}

// heard does what an answer to a notification asks for (RFC 6665 section 4.2.2, RFC 5057 section 5.1).
func (s *service) heard(k watchKey, w *watch, session, shown uint64, sum fingerprint, a answer) {
	if s.run.Load() == nil { // nobody could answer: the subscription goes on when the edge does, or at another node
		s.forget(k, w)
		return
	}
	ws := &s.watches
	ws.mu.Lock()
	if wire.Succeeded(a.status) {
		w.told, w.last, w.failed = shown, sum, 0
		ws.mu.Unlock()
		s.rest(k, w)
		return
	}
	again, end := afterFailure(a, w.failed)
	if w.renewed && (a.status == 0 || a.status == sip.StatusRequestTimeout) { // the refresh is newer than the silence
		again, end = 0, false
	}
	w.always, w.failed = true, min(w.failed+1, maxFailures) // the next notification has the full state
	if w.list != nil && again == 0 && !w.renewed {          // the rest of a long list would repeat the rejected full state without end
		w.due = false
	}
	if again > 0 { // it stays busy: what changes until then is in the next one
		w.retry = time.AfterFunc(again, func() {
			ws.mu.Lock()
			defer ws.mu.Unlock()
			w.due, w.retry = true, nil
			s.line(turn{k, w})
		})
	}
	ws.mu.Unlock()
	switch {
	case end:
		s.forget(k, w)
		s.jobs.Enqueue(s.guard, func() { s.Router.Soft().Delete(k.user, k.resource, session, nil, "") })
	case again == 0:
		s.rest(k, w)
	}
}

// afterFailure decides what follows a failed NOTIFY, given the number of consecutive failures before it: a retry, the
// end of the subscription, or neither, in which case the next change is sent as usual.
func afterFailure(a answer, failed uint8) (retry time.Duration, end bool) {
	switch {
	case a.status == sip.StatusCallTransactionDoesNotExists || a.status == wire.StatusBadEvent:
		return 0, true
	case a.again > 0:
		return min(a.again, wire.LongestPause), false
	case slices.Contains(wire.EndsSubscription, a.status):
		return 0, true
	case a.status == wire.StatusRequestPending: // RFC 3261 section 14.1, for the side that has not chosen the Call-ID
		return agenda.Jitter(time.Second), false
	case (a.status == 0 || a.status/100 == 5 && !wire.Rejected(a.status)) && failed+1 < maxFailures:
		return pause.Backoff{First: retryNotify}.Delay(int(failed) + 1), false
	}
	return 0, a.status == 0
}

// forget ends the service of a subscription. w, if not nil, is the one that is meant: another may have taken its place.
func (s *service) forget(k watchKey, w *watch) {
	s.watches.mu.Lock()
	defer s.watches.mu.Unlock()
	if have := s.watches.all[k]; have != nil && (w == nil || have == w) {
		if have.list != nil {
			s.watches.enlist(k, have, nil)
		}
		delete(s.watches.all, k)
		have.over, have.next = true, nil
	}
}

func eventName(event string) string {
	name, _, _ := strings.Cut(event, ";")
	return strings.ToLower(strings.TrimSpace(name))
}

// perTurn is how far notifications may be ahead of the time when another node goes on with a subscription.
const perTurn = 50

// number returns the number of the next notification, and the version of its document. Numbers go by time, ten a second, so that
// they still rise at a node that does not know the last one. Versions are counted from 0 (RFC 4235, RFC 3858), and at a node that
// goes on with a subscription from the notification's number: there were never more documents.
func (s *service) number(w *watch, d *subscription) (next, version uint32) {
	next = d.Turn*perTurn + uint32(time.Since(d.Began)/(100*time.Millisecond)) + 1
	if w == nil { // it never was served
		return next, next
	}
	s.watches.mu.Lock()
	defer s.watches.mu.Unlock()
	next = max(next, w.seq+1)
	if w.seq == 0 && !w.begun {
		w.count = next
	}
	w.seq, w.count = next, w.count+1
	return next, w.count - 1
}

// last ends a subscription: it tells the watcher what there is, and that it is the last it hears.
func (s *service) last(k watchKey, d *subscription, reason string) {
	s.watches.mu.Lock()
	w := s.watches.all[k]
	s.watches.mu.Unlock()
	number, version := s.number(w, d)
	if row, ok := s.Router.Soft().Row(k.user, k.resource); ok {
		s.Router.Soft().Delete(k.user, k.resource, row.Session, nil, "")
	}
	var shown notice
	switch {
	case reason == "rejected":
	case d.isList():
		if w == nil {
			w = &watch{}
		}
		shown, _ = s.listNotice(k, d, w, true, func() uint32 { return number })
		s.watches.mu.Lock()
		s.watches.enlist(k, w, nil)
		s.watches.mu.Unlock()
	default:
		shown = s.render(k.user).notice(d).about(d.Entity)
		shown.version = version
	}
	if !d.carries(shown) {
		shown = notice{}
	}
	s.forget(k, nil)
	s.notify(k.user, d, number, "terminated;reason="+reason, shown, func(answer) {})
}

// notify sends one notification, and waits for nothing: done hears what came of it. It returns the ID in pending.
func (s *service) notify(u jid.JID, d *subscription, seq uint32, state string, shown notice, done func(answer)) uint64 {
	run := s.run.Load()
	if run == nil {
		done(answer{})
		return 0
	}
	s.count.notified.Add(1)
	o := s.pending.begin(done)
	hop := s.hopOf(run, d.Flow)
	if hop.to.IsValid() && run.datagrams != nil {
		b := s.notification(u, d, seq, state, shown, hop.own, s.pending.branchOf(o))
		if run.datagrams.send(b, hop.to) != nil {
			s.pending.finish(o.id, answer{})
			return o.id
		}
		s.pending.sent(o, b, hop.to)
		return o.id
	}
	s.jobs.Enqueue(s.guard, func() {
		if err := s.post(run, u, d, seq, state, shown, hop.address, o); err != nil {
			s.Logger.Debug("sip_unsent", "method", sip.NOTIFY, "to", hop.address, "error", err)
			s.pending.finish(o.id, answer{})
		}
	})
	return o.id
}

// notification writes the request. host is where the watcher reaches this node.
func (s *service) notification(u jid.JID, d *subscription, seq uint32, state string, shown notice, host, branch string) []byte {
	size := 400 + len(d.Contact) + len(d.Local) + len(d.Remote) + len(d.CallID) + len(d.Event) + 2*len(host) + len(u.Local) + len(shown.kind) + len(shown.text) + len(shown.rest)
	b := slices.Grow((*texts.Get().(*[]byte))[:0], size)
	add := func(all ...string) {
		for _, text := range all {
			b = append(b, text...)
		}
	}
	add("NOTIFY ", d.Contact, " SIP/2.0\r\nVia: SIP/2.0/", d.Transport, " ", host, ";branch=", branch, ";rport\r\n")
	for _, route := range d.Routes {
		add("Route: ", route, "\r\n")
	}
	add("From: ", d.Local, "\r\nTo: ", d.Remote, "\r\nCall-ID: ", d.CallID, "\r\nCSeq: ")
	b = strconv.AppendUint(b, uint64(seq), 10)
	add(" NOTIFY\r\nMax-Forwards: 70\r\nEvent: ", d.Event, "\r\nSubscription-State: ", state, "\r\nContact: <sip:", wire.EscapedLocal(u), "@", host, ";transport=", sip.NetworkToLower(d.Transport), ">\r\n")
	if shown.kind != "" {
		add("Content-Type: ", shown.kind, "\r\n")
	}
	version := ""
	if shown.versioned {
		version = strconv.FormatUint(uint64(shown.version), 10)
	}
	if shown.list {
		add("Require: ", wire.ListExtension, "\r\n")
	}
	add("Content-Length: ")
	b = strconv.AppendInt(b, int64(len(shown.text)+len(version)+len(shown.rest)), 10)
	add("\r\n\r\n")
	b = append(b, shown.text...)
	add(version)
	return append(b, shown.rest...)
}
