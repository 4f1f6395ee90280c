package callcontrol

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/agenda"
	"muster/edges/sip/dialog"
	"muster/edges/sip/leg"
	"muster/edges/sip/stack"
	"muster/edges/sip/subscriber"
	"muster/edges/sip/wire"
	"muster/internal/sip/csta"
	"muster/internal/sip/pidf"
)

const (
	dialogExpires = 10 * time.Minute // also the longest time for which a PBX restart goes unnoticed
	dialogRetry   = time.Minute      // while dialog events are off or no trunk is configured
)

var dialogPackage = subscriber.Package{Event: "dialog", Accept: pidf.DialogContentType, Refused: 10 * time.Minute, Versioned: true}

// lineWatch is a subscription to the dialog events of a line (RFC 4235).
type lineWatch struct {
	subscriber.Subscription
	b       *Backend
	run     leg.Sender
	line    string
	report  func([]csta.Call)
	stopped atomic.Bool
	dialogs csta.Dialogs // guarded by the subscription's lock, which keeps reports in order

	// Only the step uses these.
	callID  string
	trunk   stack.Flow
	untried []stack.Flow // the trunks for the next initial SUBSCRIBE, in order
	retry   time.Time    // the latest retry time among the trunks that have failed
}

// Watch implements csta.Backend.
func (b *Backend) Watch(line string, fn func([]csta.Call)) (stop func()) {
	run := b.host.Sender()
	if run == nil {
		return func() {}
	}
	w := &lineWatch{b: b, run: run, line: line, report: fn}
	w.Init(w, b.monitors.NewTask(w.step), dialogExpires)
	w.Wake()
	return func() {
		w.stopped.Store(true)
		w.Wake()
	}
}

func (w *lineWatch) step() time.Time {
	if w.stopped.Load() || w.run.Context().Err() != nil {
		w.unsubscribe(w.Close())
		return time.Time{}
	}
	if due := w.Due(); time.Now().Before(due) {
		return due
	}
	if len(w.untried) == 0 {
		w.untried = w.b.trunkFlows(w.run.Context())
	}
	if len(w.untried) == 0 || !w.b.Live.Bool(setDialogEvents) {
		w.unsubscribe(w.Restart())
		return time.Now().Add(agenda.Jitter(dialogRetry))
	}
	return w.Refresh()
}

func (w *lineWatch) unsubscribe(last *dialog.Request) {
	w.b.watches.Delete(w.callID)
	if w.untried = nil; w.run.Context().Err() != nil {
		return
	}
	if last != nil {
		w.Send(*last)
	}
	w.Lock()
	defer w.Unlock()
	w.clear()
}

// clear drops the calls of a subscription that has ended: they can no longer be followed.
func (w *lineWatch) clear() {
	if len(w.dialogs.Calls) > 0 {
		w.report(nil)
	}
	w.dialogs = csta.Dialogs{}
}

// Package implements subscriber.Owner.
func (*lineWatch) Package() *subscriber.Package { return &dialogPackage }

// NewDialog implements subscriber.Owner.
func (w *lineWatch) NewDialog() dialog.Dialog {
	w.clear()
	w.trunk, w.untried = w.untried[0], w.untried[1:]
	d := dialog.Start("<"+w.b.callerURI(w.line)+">", "<"+leg.NumberURI(w.line, w.trunk)+">")
	w.b.watches.Delete(w.callID)
	w.callID = d.CallID
	w.b.watches.Store(w.callID, w)
	return d
}

// Send implements subscriber.Owner.
func (w *lineWatch) Send(q dialog.Request) *sip.Response {
	return w.run.Do(leg.Addressed(w.run, q, w.trunk), leg.Timeout)
}

// Accepted implements subscriber.Owner.
func (w *lineWatch) Accepted() {
	w.untried = nil
	w.b.recordRefusal(0)
}

// Failed implements subscriber.Owner. After a 503 or a timeout it tries the next trunk (RFC 3263 section 4.3).
func (w *lineWatch) Failed(f subscriber.Failure) time.Time {
	untried := slices.DeleteFunc(w.untried, func(other stack.Flow) bool { return other.Source == w.trunk.Source })
	if w.untried = nil; f.Active {
		return f.Retry
	}
	w.clear()
	switch f.Status {
	case 0, sip.StatusServiceUnavailable:
		if f.Retry.After(w.retry) {
			w.retry = f.Retry
		}
		if w.untried = untried; len(untried) > 0 {
			return time.Now()
		}
		return w.retry
	case wire.StatusBadEvent, sip.StatusMethodNotAllowed, sip.StatusNotImplemented, sip.StatusForbidden, sip.StatusUnauthorized, sip.StatusProxyAuthRequired, sip.StatusIntervalToBrief:
		if w.b.recordRefusal(f.Status); f.RetryAfter == 0 {
			return time.Now().Add(agenda.Jitter(dialogPackage.Refused))
		}
	}
	return f.Retry
}

// recordRefusal sets the status for the alarm callcontrol-dialog-events; 0 clears it.
func (b *Backend) recordRefusal(status int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.eventsRefused, b.refusedAt = status, time.Now()
}

func (w *lineWatch) notified(q *stack.Request) (*sip.Response, func()) {
	return w.Notify(q.Request, func(n subscriber.Notification) *sip.Response {
		if n.State == subscriber.Terminated {
			defer w.clear()
		}
		if len(q.Body()) == 0 {
			return nil
		}
		if wire.Token(q, "Content-Type") != pidf.DialogContentType {
			return wire.With(wire.Respond(q.Request, sip.StatusUnsupportedMediaType, "Unsupported Media Type"), "Accept", pidf.DialogContentType)
		}
		gap, err := w.dialogs.Apply(q.Body())
		if err != nil {
			return wire.Refuse(q.Request, err)
		}
		if w.report(w.dialogs.Calls); gap && n.State != subscriber.Terminated { // a refresh brings the full state
			w.RefreshBy(time.Now())
		}
		return nil
	}), nil
}
