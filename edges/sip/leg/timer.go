package leg

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/emiago/sipgo/sip"

	"muster/edges/sip/wire"
)

const (
	defaultSessionTime = 30 * time.Minute
	minSessionTime     = 90 * time.Second // RFC 4028 section 4
	maxSessionTime     = 24 * time.Hour   // that a peer's Min-SE may demand

	statusSessionTooShort = 422
)

// SessionTimer is a negotiated session interval.
type SessionTimer struct {
	Interval time.Duration
	ByPeer   bool // the peer refreshes the session, else this node does
}

// NegotiateTimer reads the session timer of an INVITE or UPDATE (RFC 4028 section 9); res is the refusal.
func NegotiateTimer(r *sip.Request, shortest time.Duration) (t SessionTimer, res *sip.Response) {
	seconds := func(text string, absent time.Duration) (time.Duration, bool) {
		text, _, _ = strings.Cut(text, ";")
		n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 32)
		if text == "" {
			return absent, true
		}
		return time.Duration(n) * time.Second, err == nil
	}
	header := cmp.Or(wire.Header(r, "Session-Expires"), wire.Header(r, "x"))
	least, leastOK := seconds(wire.Header(r, "Min-SE"), 0)
	longest := max(defaultSessionTime, shortest, least)
	asked, askedOK := seconds(header, longest)
	supported := false
	for _, h := range append(r.GetHeaders("Supported"), r.GetHeaders("Require")...) {
		for tag := range strings.SplitSeq(h.Value(), ",") {
			supported = supported || strings.EqualFold(strings.TrimSpace(tag), wire.TimerExtension)
		}
	}
	switch {
	case !leastOK || !askedOK || least > maxSessionTime:
		return t, wire.Respond(r, sip.StatusBadRequest, "Bad Session Interval")
	case asked < shortest:
		return t, wire.With(wire.Respond(r, statusSessionTooShort, "Session Interval Too Small"), "Min-SE", strconv.Itoa(max(90, int(shortest/time.Second))))
	}
	byServer := strings.Contains(strings.ToLower(strings.ReplaceAll(header, " ", "")), ";refresher=uas")
	return SessionTimer{min(asked, longest), supported && !byServer}, nil
}

// Header returns a Session-Expires value.
func (t SessionTimer) Header(refresher string) string {
	return strconv.Itoa(int(t.Interval/time.Second)) + ";refresher=" + refresher
}

// Confirm adds the timer to the 2xx response to the request that it was negotiated from.
func (t SessionTimer) Confirm(res *sip.Response) *sip.Response {
	wire.With(res, "Supported", wire.TimerExtension)
	if t.ByPeer {
		return wire.With(wire.With(res, "Require", wire.TimerExtension), "Session-Expires", t.Header("uac"))
	}
	return wire.With(res, "Session-Expires", t.Header("uas"))
}

// Due returns when the session expires if the peer refreshes it, and otherwise when this node must refresh it.
func (t SessionTimer) Due(renewed time.Time) time.Time {
	if t.ByPeer {
		return renewed.Add(t.Interval)
	}
	return renewed.Add(t.Interval / 2)
}

// GrantedTimer reads the session timer of a 2xx response to our INVITE (RFC 4028 section 7.2). If there is none, this
// node refreshes at the default interval, which detects a peer that has lost the dialog.
func GrantedTimer(res *sip.Response) SessionTimer {
	header := strings.ToLower(strings.ReplaceAll(cmp.Or(wire.Header(res, "Session-Expires"), wire.Header(res, "x")), " ", ""))
	seconds, _, _ := strings.Cut(header, ";")
	n, err := strconv.ParseUint(seconds, 10, 32)
	if err != nil {
		return SessionTimer{Interval: defaultSessionTime}
	}
	return SessionTimer{max(time.Duration(n)*time.Second, minSessionTime), strings.Contains(header, ";refresher=uas")}
}
