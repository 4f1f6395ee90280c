package xmpp

import (
	"muster/router/stanza"
)

// maxHeld is how many stanzas an inactive client is spared at once; then it gets them.
const maxHeld = 500

// setQuiet takes the client's word that somebody, or nobody, looks at it (XEP-0352).
func (s *session) setQuiet(quiet bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.quiet = quiet
	if !quiet {
		s.releaseHeld()
		s.kick()
	}
}

// Asleep implements router.Sleeper.
func (s *session) Asleep() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.quiet || s.st == nil
}

// holdable reports whether a client that nobody looks at can do without the stanza for now.
func holdable(p *stanza.Packet) bool {
	switch p.Kind {
	case stanza.KindPresence:
		return p.Type == "" || p.Type == stanza.TypeUnavailable
	case stanza.KindMessage:
		return p.Type != stanza.TypeError && onlyChatState(p)
	}
	return false
}

// onlyChatState reports whether a message says no more than that somebody is typing (XEP-0085 section 5.5).
func onlyChatState(p *stanza.Packet) bool {
	state := false
	for _, c := range p.Children {
		switch {
		case c.Space == stanza.NSChatStates:
			state = true
		case c.Space == stanza.NSHints, c.Space == stanza.NSStanzaID, c.Space == stanza.NSDelay:
		case c.Space == stanza.NSClient && c.Local == "thread":
		default:
			return false
		}
	}
	return state
}
