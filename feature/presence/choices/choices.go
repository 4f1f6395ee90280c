// Package choices reads what a user has chosen about status, absence and alerts. Each is an item of one private PEP node
// (XEP-0223), so it is in the control log, and follows a restore, a rename, an export and a move.
//
// Callers: packages presence, absence and interruption. The web chat publishes the items, and the absence operations publish one.
//
// Invariant: any client of the user can write the items, so a malformed one counts as no choice.
package choices

import (
	"strings"
	"time"

	"muster/fsm"
	"muster/internal/jid"
	"muster/log"
	"muster/router"
	"muster/router/stanza"
)

// Namespace is that of the items' payloads.
const Namespace = "urn:muster:chat"

// Node is the name of the PEP node.
const Node = Namespace + ":status"

const (
	statusItem   = "current"
	absenceItem  = "absence"
	alertsItem   = "alerts"
	emailItem    = "email"
	settingsItem = "settings"
)

// MaxText is the longest status message or absence message, in characters.
const MaxText = 200

// Items is the PEP node, which the pubsub feature stores.
type Items interface {
	// Item returns an item's payload and the time of its publication, which is zero without one.
	Item(r fsm.Reader, user jid.JID, id string) (xml []byte, published time.Time)
	PublishEntry(r fsm.Reader, user jid.JID, id string, xml []byte) *log.Entry

	// Table has the items, and Changed returns whose choices one of its changes concerns.
	Table() fsm.AnyTable
	Changed(ch fsm.Change) (user jid.JID, ok bool)
}

// Store reads and writes the choices.
type Store struct{ items Items }

// In returns the store that uses a PEP node.
func In(items Items) Store { return Store{items} }

// Watch registers fn for the users whose choices change.
func (s Store) Watch(reg *router.Registry, fn func(user jid.JID)) {
	reg.Watch(s.items.Table(), func(ch fsm.Change) {
		if u, ok := s.items.Changed(ch); ok {
			fn(u)
		}
	})
}

// read returns an item's payload, which is nil without one, and the time of its publication.
func (s Store) read(r fsm.Reader, user jid.JID, id string) (*stanza.Element, time.Time) {
	xml, published := s.items.Item(r, user, id)
	if len(xml) == 0 {
		return nil, published
	}

	payload, _ := stanza.ParseElement(xml) // nil if it is malformed
	return payload, published
}

// Message is a text that lasts until a time.
type Message struct {
	Text      string
	Until     time.Time // zero: until it is cleared. Its offset is that of the author
	Published time.Time
}

// Lasts reports whether the end has not come yet.
func (m Message) Lasts(now time.Time) bool { return m.Until.IsZero() || now.Before(m.Until) }

func messageIn(payload *stanza.Element, published time.Time) Message {
	text := []rune(strings.TrimSpace(payload.Text()))
	until, _ := time.Parse(time.RFC3339, payload.Attr("until")) // a malformed time is none
	return Message{string(text[:min(len(text), MaxText)]), until, published}
}

// Status is the status that the user has set in the web chat.
type Status struct {
	Message
	Show         string // Automatic, Available, away or dnd; empty: the user has chosen none
	DoNotDisturb bool
}

// The values of Status.Show that are no XMPP show values.
const (
	Automatic = "auto"
	Available = "free"
)

// StatusOf returns a user's status, even if it has expired.
func (s Store) StatusOf(r fsm.Reader, user jid.JID) Status {
	payload, published := s.read(r, user, statusItem)
	status := Status{Message: messageIn(payload, published)}
	switch show := payload.Attr("show"); show {
	case Automatic, Available, "away", "dnd":
		status.Show = show
		status.DoNotDisturb = show == "dnd"
	}
	return status
}

// ClearStatusEntry returns a user to the automatic status, without a message.
func (s Store) ClearStatusEntry(r fsm.Reader, user jid.JID) *log.Entry {
	return s.items.PublishEntry(r, user, statusItem, stanza.NewBuilder("").Leaf("status", Namespace, "show", Automatic).Bytes())
}

// BrowserAlertsOff reports whether a user has set "Notify me" to "Never" in the web chat.
func (s Store) BrowserAlertsOff(r fsm.Reader, user jid.JID) bool {
	payload, _ := s.read(r, user, settingsItem)
	return payload.Attr("notify") == "never"
}

// Absence is a leave. Without a text, there is none.
type Absence struct {
	Message
	Deputy jid.JID // zero: none
}

// AbsenceOf returns a user's absence, even if it has ended.
func (s Store) AbsenceOf(r fsm.Reader, user jid.JID) Absence {
	payload, published := s.read(r, user, absenceItem)
	absence := Absence{Message: messageIn(payload, published)}
	if payload.Attr("until") != "" && absence.Until.IsZero() { // it must not last for ever
		absence.Text = ""
	}
	if deputy, err := jid.Parse(payload.Attr("deputy")); err == nil {
		absence.Deputy = deputy.Bare()
	}
	return absence
}

// AbsenceEntry replaces a user's absence. The zero Absence clears it; the item stays, and dates that change.
func (s Store) AbsenceEntry(r fsm.Reader, user jid.JID, a Absence) *log.Entry {
	payload := stanza.NewBuilder("").Open("absence", Namespace)
	if !a.Until.IsZero() {
		payload.Attr("until", a.Until.Format(time.RFC3339))
	}
	if !a.Deputy.IsZero() {
		payload.Attr("deputy", a.Deputy.String())
	}

	return s.items.PublishEntry(r, user, absenceItem, payload.Text(a.Text).Bytes())
}
