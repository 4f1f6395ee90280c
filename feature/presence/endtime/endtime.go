// Package endtime has the XMPP element that says when a presence state ends, and the setting that publishes such times.
//
// Callers: the presence features add and read the element, and the outbound queue removes it.
//
// Invariants: only the server writes the element; no end time leaves the cluster and its peers.
//
// Scenario tests are in cmd/internal/scenarios/end_times_test.go.
package endtime

import (
	"time"

	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/router/stanza"
)

// Namespace is that of <until at='…'/> and of <absence/>.
const Namespace = "urn:muster:presence:0"

const nsChat = "urn:muster:chat"

// Published is the setting that shows end times.
var Published = config.Bool("presence.end_times", false, config.Cluster,
	"Show contacts when a meeting, an out-of-office period, a timed status, an override or an endpoint's state ends. Meetings within five minutes of each other then count as one, and an out-of-office period is also shown while the user is offline. Subjects are never shown, and federated domains get no end times.")

// Element returns the child element for an end time; nil for the zero time.
func Element(end time.Time) []byte {
	if end.IsZero() {
		return nil
	}
	return stanza.NewBuilder("").Leaf("until", Namespace, "at", Format(end)).Bytes()
}

// Format returns an end time in UTC, as in RFC 3339; "" for the zero time.
func Format(end time.Time) string {
	if end.IsZero() {
		return ""
	}
	return end.UTC().Format(time.RFC3339)
}

// Of returns the end time of a presence; zero if it has none.
func Of(p *stanza.Packet) time.Time { return timeIn(p, Namespace, "until") }

// Expiry returns when the server is to clear a status of the web chat; zero for never.
func Expiry(p *stanza.Packet) time.Time { return timeIn(p, nsChat, "expires") }

func timeIn(p *stanza.Packet, space, local string) time.Time {
	child, ok := p.Child(space, local)
	if !ok {
		return time.Time{}
	}

	at, _ := time.Parse(time.RFC3339, p.Element(child).Attr("at")) // a malformed time is none
	return at
}

// IsTiming reports whether a child of a presence is an end time, an expiry or an absence.
func IsTiming(child *stanza.Child) bool {
	return child.Space == Namespace || child.Space == nsChat && child.Local == "expires"
}

// Completer publishes the expiry of a client's status as its end time.
type Completer struct{}

// Complete implements presence.Completer.
func (Completer) Complete(r fsm.Reader, _ jid.JID, p *stanza.Packet) *stanza.Packet {
	p = p.Without(func(child *stanza.Child) bool { return child.Space == Namespace })
	if expiry := Expiry(p); !expiry.IsZero() && Published.Get(r, 0) {
		return p.With(Element(expiry))
	}
	return p
}

// Withhold returns a presence as a federated domain gets it: without end times, and with only an absence's message.
func Withhold(p *stanza.Packet) *stanza.Packet {
	absence, absent := p.Child(Namespace, "absence")
	if !absent {
		return p.Without(IsTiming)
	}

	status := stanza.NewBuilder("").TextElement("status", "", p.Element(absence).Text()).Bytes()
	isStatus := func(child *stanza.Child) bool { return child.Space == stanza.NSClient && child.Local == "status" }
	return p.Without(IsTiming).Without(isStatus).With(status)
}
