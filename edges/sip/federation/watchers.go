package federation

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/agenda"
	"muster/edges/sip/dialog"
	"muster/edges/sip/stack"
	"muster/edges/sip/wire"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/sip/pidf"
	"muster/internal/sip/sipdomain"
	"muster/router/stanza"
)

// Inbound subscriptions (RFC 8048 section 5.3). The dialog is a row of the control log; its owner sends the NOTIFY requests.

const (
	longestSubscription = 8 * time.Hour
	// seqTick makes NOTIFY's CSeq rise across owners without storing it: a new owner starts at the dialog's age in
	// ticks, and no owner gets more than seqLead ahead of that.
	seqTick = 100 * time.Millisecond
	seqLead = 5
	// seqJump is added after a 500 response, which is how a watcher rejects a CSeq that is too low.
	seqJump = 100
)

// contentHash identifies the content of a NOTIFY.
type contentHash [16]byte

// fedWatcher is the owner's state of an inbound subscription. Only step uses the fields that are not atomic.
type fedWatcher struct {
	agenda.Task
	key  sipdomain.DialogKey
	peer *fedPeer

	seq, lead uint32      // of the last NOTIFY; what was added to it after rejections
	seen      uint32      // CSeq of the last SUBSCRIBE that a NOTIFY has answered
	shown     contentHash // of the last NOTIFY that was accepted
	notBefore int64       // Unix milliseconds: the peer's Retry-After
	forgetAt  int64       // Unix milliseconds: when to stop waiting for the last state of a deleted dialog; 0 while it exists
	dead      bool        // the watcher no longer knows the dialog

	unsubscribed atomic.Bool
	deleted      atomic.Pointer[sipdomain.Dialog]
}

func (r *fedRun) subscribe(q *fedIncoming) *sip.Response {
	if wire.Token(q, "Event") != "presence" {
		return wire.With(wire.Respond(q.Request, wire.StatusBadEvent, "Bad Event"), "Allow-Events", "presence")
	}
	if _, ok := wire.AcceptedType(q.Request, pidf.ContentType); !ok {
		return wire.With(wire.Respond(q.Request, sip.StatusNotAcceptable, "Not Acceptable"), "Accept", pidf.ContentType)
	}
	expires, res := r.granted(q)
	if res != nil {
		return res
	}
	res, leg := r.accepted(q)
	if leg == nil {
		return res
	}
	wire.With(res, "Expires", strconv.Itoa(int(expires/time.Second)))
	id := sha256.Sum256([]byte(leg.CallID + "\x00" + wire.TagOf(q.From().Params)))
	key := sipdomain.DialogKey{User: q.user, Watcher: q.remote, ID: base64.RawURLEncoding.EncodeToString(id[:12])}
	d := r.feature.Dialog(key)
	switch {
	case d == nil && q.inside:
		return dialog.Unknown(q.Request)
	case d != nil && restored(d).Receive(q.Request) == dialog.Stale:
		return dialog.OutOfOrder(q.Request)
	case d != nil && expires == 0:
		if w := r.watcher(key, q.peer); w != nil {
			w.unsubscribed.Store(true)
		}
		if err := r.feature.DeleteDialog(q.ctx, d); err != nil {
			return q.failed(err)
		}
		return res
	case d == nil:
		d = &sipdomain.Dialog{DialogKey: key, CallID: leg.CallID, Local: leg.Local, Remote: leg.Remote, Routes: leg.Routes, Event: q.GetHeader("Event").Value(), Began: time.Now()}
	}
	d.Target, d.Seen, d.Expires = leg.Target, q.CSeq().SeqNo, time.Now().Add(expires)
	if !q.inside && r.isFull(q.user) {
		return wire.RetryLater(wire.Respond(q.Request, sip.StatusServiceUnavailable, "Too Many Subscriptions"))
	}
	if expires == 0 {
		r.fetch(q.peer, d)
		return res
	}
	if !q.inside && r.feature.Access(q.user, q.remote) == sipdomain.Denied {
		if err := r.feature.ReceiveSIP(q.ctx, stanza.WithInner(stanza.KindPresence, stanza.TypeSubscribe, "", q.remote, q.user, nil)); err != nil {
			return q.failed(err)
		}
	}
	if err := r.feature.PutDialog(q.ctx, d); err != nil {
		return q.failed(err)
	}
	return res
}

// granted returns the duration of a subscription, or the refusal.
func (r *fedRun) granted(q *fedIncoming) (time.Duration, *sip.Response) {
	h := q.GetHeader("Expires")
	if h == nil {
		return time.Hour, nil // RFC 3856 section 6.4
	}
	n, err := strconv.ParseUint(strings.TrimSpace(h.Value()), 10, 32)
	asked, least := time.Duration(n)*time.Second, r.Live.Duration(stack.SetMinExpires)
	switch {
	case err != nil:
		return 0, wire.Respond(q.Request, sip.StatusBadRequest, "Bad Expires")
	case asked != 0 && asked < least:
		return 0, wire.With(wire.Respond(q.Request, sip.StatusIntervalToBrief, "Interval Too Brief"), "Min-Expires", strconv.Itoa(int(least/time.Second)))
	}
	return min(asked, longestSubscription), nil
}

func (r *fedRun) isFull(u jid.JID) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(r.dialogs) >= r.Live.Int(setFederationLimit) || len(r.watchers[u]) >= stack.MaxWatchers
}

// fetch answers a SUBSCRIBE with Expires: 0. The user is not asked, so the watcher needs an earlier or automatic approval.
func (r *fedRun) fetch(peer *fedPeer, d *sipdomain.Dialog) {
	w := &fedWatcher{key: d.DialogKey, peer: peer}
	r.count.busy.Add(1)
	r.soon(func() {
		defer r.count.busy.Add(-1)
		_, body := w.render(d, r.feature.FetchAccess(d.User, d.Watcher))
		_, _ = w.notify(d, "terminated;reason=timeout", body) // the watcher can ask again
	})
}

// watcher returns the state of a dialog that this node owns, created and woken if necessary; nil for another node's.
func (r *fedRun) watcher(k sipdomain.DialogKey, peer *fedPeer) *fedWatcher {
	if !r.owns(k.Watcher) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if i := slices.IndexFunc(r.watchers[k.User], func(w *fedWatcher) bool { return w.key == k && w.peer == peer }); i >= 0 {
		return r.watchers[k.User][i]
	}
	w := &fedWatcher{key: k, peer: peer}
	w.Task = peer.agenda.NewTask(w.step)
	r.watchers[k.User] = append(r.watchers[k.User], w)
	r.dialogs++
	peer.inbound.Add(1)
	w.Wake()
	return w
}

// adopt takes over a stored dialog if this node owns it, and deletes it if its domain was removed meanwhile.
func (r *fedRun) adopt(k sipdomain.DialogKey) {
	if !r.owns(k.Watcher) {
		return
	}
	if peer := r.peer(k.Watcher.Domain); peer != nil {
		r.watcher(k, peer)
		return
	}
	r.mu.Lock()
	ending := slices.ContainsFunc(r.watchers[k.User], func(w *fedWatcher) bool { return w.key == k })
	r.mu.Unlock()
	if d := r.feature.Dialog(k); d != nil && !ending {
		r.soon(func() { _ = r.delete(d) }) // the next reconcile tries again
	}
}

func (r *fedRun) delete(d *sipdomain.Dialog) error {
	ctx, cancel := context.WithTimeout(r.ctx, handleTime)
	defer cancel()
	return r.feature.DeleteDialog(ctx, d)
}

func (r *fedRun) dialogChanged(k sipdomain.DialogKey, deleted func() *sipdomain.Dialog) {
	peer := r.peer(k.Watcher.Domain)
	if peer == nil {
		return
	}
	if w := r.watcher(k, peer); w != nil {
		var last *sipdomain.Dialog
		if deleted != nil {
			last = deleted()
		}
		w.deleted.Store(last)
		w.Wake()
	}
}

func (s *federation) isWatched(u jid.JID) (watched bool) {
	s.ifActive(func(r *fedRun) {
		r.mu.Lock()
		defer r.mu.Unlock()
		watched = len(r.watchers[u]) > 0
	})
	return watched
}

func (r *fedRun) wakeWatchers(u jid.JID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, w := range r.watchers[u] {
		w.Wake()
	}
}

// forget drops the owner's state. It returns step's result.
func (w *fedWatcher) forget() time.Time {
	r := w.peer.r
	r.mu.Lock()
	removed := removeFrom(r.watchers, w.key.User, w)
	if removed {
		r.dialogs--
		w.peer.inbound.Add(-1)
	}
	r.mu.Unlock()
	if w.Task.Step = idleStep; removed && !w.peer.removed.Load() && r.feature.Dialog(w.key) != nil {
		r.adopt(w.key) // in case the dialog or its ownership came back meanwhile
	}
	return time.Time{}
}

func idleStep() time.Time { return time.Time{} }

// removeFrom removes an element from a map of lists, and reports whether it was there.
func removeFrom[T comparable](lists map[jid.JID][]T, key jid.JID, one T) bool {
	i := slices.Index(lists[key], one)
	if i < 0 {
		return false
	}
	if lists[key] = slices.Delete(lists[key], i, i+1); len(lists[key]) == 0 {
		delete(lists, key)
	}
	return true
}

func (w *fedWatcher) step() time.Time {
	r := w.peer.r
	if r.partitioned(w.key.Watcher) {
		return time.Time{}
	}
	if !r.owns(w.key.Watcher) {
		return w.forget()
	}
	d := r.feature.Dialog(w.key)
	switch {
	case d == nil:
		return w.ended()
	case w.dead || !time.Now().Before(d.Expires) || r.peerOf(w.key.Watcher) != w.peer: // the last: its domain was removed, or it has an account here now
		if err := r.delete(d); err != nil {
			return w.Backoff(0)
		}
		w.deleted.Store(d) // dialogChanged does not find the watchers of a removed domain
		return time.Now()
	}
	w.forgetAt = 0
	state, body := w.render(d, r.feature.Access(d.User, d.Watcher))
	sum := sha256.Sum256(append([]byte(state), body...))
	if contentHash(sum[:]) == w.shown && w.seen == d.Seen {
		return d.Expires
	}
	if at := w.earliest(d); time.Now().Before(at) {
		return at
	}
	res, err := w.notify(d, state+";expires="+strconv.Itoa(int(time.Until(d.Expires)/time.Second)), body)
	switch {
	case err == nil && res.IsSuccess():
		w.shown, w.seen, w.Failures = contentHash(sum[:]), d.Seen, 0
		return d.Expires
	case err == nil && slices.Contains(wire.EndsSubscription, res.StatusCode):
		w.dead = true
		return time.Now()
	case err == nil:
		if res.StatusCode == sip.StatusInternalServerError {
			w.seq, w.lead = w.seq+seqJump, w.lead+seqJump
		}
		w.notBefore = time.Now().Add(wire.RetryAfter(res)).UnixMilli()
	}
	w.shown = contentHash{} // it may have arrived
	return w.Backoff(0)
}

// earliest returns when the next NOTIFY may be sent.
func (w *fedWatcher) earliest(d *sipdomain.Dialog) time.Time {
	at := d.Began.Add(time.Duration(int64(w.seq)-int64(w.lead)-seqLead) * seqTick)
	return time.UnixMilli(max(at.UnixMilli(), w.notBefore))
}

// ended sends the final NOTIFY of a deleted dialog.
func (w *fedWatcher) ended() time.Time {
	d := w.deleted.Load()
	if w.forgetAt == 0 {
		w.forgetAt = time.Now().Add(agenda.LongestBackoff).UnixMilli()
	}
	switch at := time.UnixMilli(w.forgetAt); {
	case d == nil && time.Now().Before(at): // the change has not arrived yet; after a snapshot it never does
		return at
	case d != nil && !w.dead:
		w.terminate(d)
	}
	return w.forget()
}

// terminate leaves the watcher with the user offline. If it is lost, the subscription expires at the watcher.
func (w *fedWatcher) terminate(d *sipdomain.Dialog) {
	reason := "noresource"
	if w.unsubscribed.Load() || !time.Now().Before(d.Expires) {
		reason = "timeout"
	} else if !user.IsLocal(w.peer.r.State, d.User) {
		reason = "deactivated" // the user has moved: subscribe again at once (RFC 6665 section 4.1.3)
	}
	_, _ = w.notify(d, "terminated;reason="+reason, w.document(d, nil))
}

// render returns the subscription's state and document. A denied or blocked watcher sees the user offline.
func (w *fedWatcher) render(d *sipdomain.Dialog, access sipdomain.Access) (state string, body []byte) {
	r := w.peer.r
	switch access {
	case sipdomain.Pending:
		return "pending", nil
	case sipdomain.Denied:
		return "active", w.document(d, nil)
	}
	doc := r.presence.Concealed(d.User, d.Watcher)
	if doc == nil {
		doc = r.presence.Document(d.User)
	}
	return "active", w.document(d, doc)
}

// document writes composed presence in the peer's profile; nil is offline.
func (w *fedWatcher) document(d *sipdomain.Dialog, composed *pidf.Document) []byte {
	entity, _ := wire.HeaderURI(d.Local)
	state, note := sipdomain.Summarize(composed)
	return w.peer.domain().Profile.Document(wire.WithoutParams(entity), state, note).Write(false)
}

func (w *fedWatcher) notify(d *sipdomain.Dialog, state string, body []byte) (*sip.Response, error) {
	if _, err := w.peer.connect(); err != nil { // an outage must not use up CSeq numbers
		return nil, err
	}
	if w.seq == 0 {
		w.seq = uint32(max(time.Since(d.Began), 0) / seqTick)
	}
	leg := restored(d)
	leg.Seq = w.seq
	w.seq++
	return w.peer.do(leg.Next(sip.NOTIFY, body, "Event", d.Event, "Subscription-State", state, "Content-Type", pidf.ContentType))
}

// restored returns the dialog of a stored subscription.
func restored(d *sipdomain.Dialog) *dialog.Dialog {
	leg := dialog.Restore(dialog.Dialog{CallID: d.CallID, Local: d.Local, Remote: d.Remote, Target: d.Target, Routes: d.Routes}, d.Seen)
	return &leg
}
