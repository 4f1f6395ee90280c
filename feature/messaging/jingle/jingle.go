// Package jingle reads and writes the signaling of calls: Jingle RTP sessions (XEP-0166, XEP-0167) and Jingle Message
// Initiation (XEP-0353).
//
// Callers: the calls feature, the conversation list and push notifications. Reading any other stanza allocates nothing.
package jingle

import (
	"crypto/rand"
	"slices"
	"strings"

	"muster/internal/jid"
	"muster/internal/model/signaling"
	"muster/internal/model/softphone"
	"muster/router/stanza"
)

const (
	nsRTP = "urn:xmpp:jingle:apps:rtp:1"
	// nsMessage1 is from an interim revision of XEP-0353, in which the callee sends accept instead of proceed.
	nsMessage1 = "urn:xmpp:jingle-message:1"
)

// NSDuty is the namespace of duties. Its element <duty/> in a proposal names the duty that was called.
const NSDuty = "urn:muster:duty:0"

// Signal is the meaning of one stanza for a call.
type Signal struct {
	Action signaling.Action
	ID     string
	Media  signaling.Media
	Reason string // a condition of XEP-0166 section 7.4, or empty
}

var (
	messageActions = map[string]signaling.Action{
		"propose": signaling.Propose, "proceed": signaling.Proceed, "reject": signaling.Reject, "retract": signaling.End, "finish": signaling.End,
	}
	iqActions  = map[string]signaling.Action{"session-initiate": signaling.Initiate, "session-accept": signaling.Accept, "session-terminate": signaling.End}
	conditions = strings.Fields(`alternative-session busy cancel connectivity-error decline expired failed-application failed-transport general-error
		gone incompatible-parameters media-error security-error success timeout unsupported-applications unsupported-transports`)
)

// Read returns a stanza's signal. Offers of other applications, such as file transfer, have none, but the later stanzas
// of those sessions cannot be told from a call's.
func Read(p *stanza.Packet) (s Signal, ok bool) {
	if p.IsError() {
		return s, false
	}
	for _, ch := range p.Children {
		var next Signal
		switch {
		case p.Kind == stanza.KindMessage && (ch.Space == stanza.NSJingleMessage || ch.Space == nsMessage1) && p.Type != stanza.TypeGroupchat:
			el := p.Element(ch)
			next = Signal{messageActions[ch.Local], el.Attr("id"), mediaOf(el), reasonOf(el)}
			if ch.Space == nsMessage1 && ch.Local == "accept" {
				next.Action = signaling.Proceed
			}
		case p.Kind == stanza.KindIQ && ch.Space == stanza.NSJingle && ch.Local == "jingle" && p.IsRequest():
			next = readIQ(p.Element(ch))
		}
		switch {
		case next.Action.Offers() && next.Media != 0: // no other child may hide it from the policy
			return next, true
		case next.Action != 0 && !next.Action.Offers() && !ok:
			s, ok = next, true
		}
	}
	return s, ok
}

// ProposesCall reports whether a message makes the recipient's devices ring.
func ProposesCall(p *stanza.Packet) bool {
	s, _ := Read(p)
	return s.Action == signaling.Propose
}

// Retracted returns the ID of the proposal that a message retracts.
func Retracted(p *stanza.Packet) (id string, ok bool) {
	s, _ := Read(p)
	return s.ID, s.Action == signaling.End && (p.Has(stanza.NSJingleMessage, "retract") || p.Has(nsMessage1, "retract"))
}

// AnsweredElsewhere returns the ID of a proposal that the softphone gateway retracts because another phone has taken
// the call. It also reads archived messages while the softphone is off.
func AnsweredElsewhere(p *stanza.Packet) (id string, ok bool) {
	if parent, ok := strings.CutPrefix(p.From.Domain, softphone.Subdomain); !ok || parent != p.To.Domain {
		return "", false
	}

	s, _ := Read(p)
	id, ok = Retracted(p)
	return id, ok && s.Reason == softphone.AnsweredElsewhere.Condition
}

// Answered returns the ID of the proposal that a message accepts or declines.
func Answered(p *stanza.Packet) (id string, ok bool) {
	s, _ := Read(p)
	return s.ID, s.Action == signaling.Proceed || s.Action == signaling.Reject
}

// Finishes reports whether a message announces the end of an answered call.
func Finishes(p *stanza.Packet) bool {
	return p.Has(stanza.NSJingleMessage, "finish") || p.Has(nsMessage1, "finish")
}

func readIQ(el *stanza.Element) Signal {
	s, action := Signal{Action: signaling.Update, ID: el.Attr("sid"), Reason: reasonOf(el)}, el.Attr("action")
	if a, ok := iqActions[action]; ok {
		s.Action = a
	}
	switch action {
	case "session-info":
		if len(el.Elements()) > 0 { // not a ping: it may come from a device that did not get the call
			return Signal{}
		}
	case "session-initiate", "session-accept", "content-add", "content-accept", "content-modify", "description-info":
		for _, content := range el.All(stanza.NSJingle, "content") {
			media, idle := mediaOf(content), content.Attr("senders") == "none"
			switch {
			case action != "content-modify" && idle && media == signaling.Video: // reserved by a voice call, to which the policy still applies
				s.Media |= signaling.Audio
			case action != "content-modify":
				s.Media |= media
			case idle:
			case isScreen(content):
				s.Media |= signaling.Screen
			default:
				s.Media |= media
			}
		}
	}
	return s
}

func mediaOf(parent *stanza.Element) (m signaling.Media) {
	for _, description := range parent.All(nsRTP, "description") {
		switch {
		case description.Attr("media") != "video":
			m |= signaling.Audio
		case isScreen(parent) || isScreen(description):
			m |= signaling.Screen
		default:
			m |= signaling.Video
		}
	}
	return m
}

// isScreen recognizes a shared screen by the content's name, or by the category "slides" of RFC 4796.
func isScreen(el *stanza.Element) bool {
	return strings.HasPrefix(el.Attr("name"), "screen") ||
		slices.ContainsFunc(el.Elements(), func(e *stanza.Element) bool { return e.Local == "category" && e.Attr("name") == "slides" })
}

func reasonOf(el *stanza.Element) string {
	if reason := el.Find(stanza.NSJingle, "reason"); reason != nil {
		for _, e := range reason.Elements() {
			if slices.Contains(conditions, e.Local) {
				return e.Local
			}
		}
	}
	return ""
}

// Terminate returns a session-terminate request.
func Terminate(from, to jid.JID, id, condition string) *stanza.Packet {
	b := stanza.NewBuilder("").Open("jingle", stanza.NSJingle, "action", "session-terminate", "sid", id).Open("reason", "").Leaf(condition, "")
	return stanza.WithInner(stanza.KindIQ, stanza.TypeSet, rand.Text(), from, to, b.Bytes())
}

// Cancel returns a retract or reject message. It uses both namespaces, because a call's row does not store the proposal's.
func Cancel(from, to jid.JID, name, id string) *stanza.Packet {
	return Message(from, to, name, id, 0).With(stanza.NewBuilder("").Leaf(name, nsMessage1, "id", id).Bytes())
}

// Message returns the XEP-0353 message with an element name. Only a proposal has media.
func Message(from, to jid.JID, name, id string, media signaling.Media) *stanza.Packet {
	b := stanza.NewBuilder("").Open(name, stanza.NSJingleMessage, "id", id)
	if media&signaling.Audio != 0 {
		b.Leaf("description", nsRTP, "media", "audio")
	}
	if media&^signaling.Audio != 0 {
		b.Leaf("description", nsRTP, "media", "video")
	}
	return stanza.WithInner(stanza.KindMessage, stanza.TypeChat, rand.Text(), from, to, b.Bytes())
}
