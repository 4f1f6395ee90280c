package simulation

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// token is a unique text that an account wrote: a chat message, a room message or a private note.
type token struct {
	number  int
	from    *account
	session *session
	to      string // a chat's recipient, by name
	room    string
	toDuty  bool   // a question to the duty
	changes *token // the message that it corrects or retracts
	retract bool
	report  bool // a receipt or a marker, which has no text

	sent, acked time.Time
	bouncedAt   time.Time
	first, end  int    // its window; end is 0 while the server may still handle it
	crossing    bool   // it may pass between clusters
	index       uint64 // the main cluster's message log had it by this index

	resent         bool // after a resumption
	sentAfterLogin bool // again, in a new session
	bounced        bool
	delivered      bool // to a client of its recipient, other than from the archive
	arrived        int  // like end, for its arrival in the other cluster
	audited        bool
	stranded       bool     // it had not reached the other cluster when its sender was deleted
	recipient      *account // whose archive must have it; set by its first audit
	rolledBack     bool     // a recovery or a restore may have lost it
	archiveExpired bool
	recordExpired  bool
}

var tokenPattern = regexp.MustCompile(`tok(\d+)x`)

func (t *token) text() string { return fmt.Sprintf("tok%dx", t.number) }

func (t *token) id() string { return fmt.Sprint("m-", t.number) }

func (t *token) String() string {
	return fmt.Sprintf("%s (from %v to %q at %s)", t.text(), t.from, t.to+t.room, clock(t.sent))
}

// accepted reports whether the server has taken responsibility for the token.
func (t *token) accepted() bool { return !t.acked.IsZero() && !t.bounced && !t.rolledBack }

func (w *world) newToken(from *account) *token {
	t := &token{number: len(w.tokens), from: from, sent: time.Now(), first: w.oldest}
	w.tokens = append(w.tokens, t)
	return t
}

// tokenOf returns the token of a message stanza, or nil.
func (m *model) tokenOf(message *element) *token {
	digits, ok := strings.CutPrefix(message.Attr("id"), "m-")
	if n, err := strconv.Atoi(digits); ok && err == nil && n < len(m.tokens) {
		return m.tokens[n]
	}
	return nil
}

func (m *model) windowOf(t *token) window {
	if t.end == 0 {
		return m.versions[t.first:]
	}
	return m.versions[t.first:t.end]
}

// transitOf is windowOf, extended by the time in the outbound queue.
func (m *model) transitOf(t *token) window {
	switch {
	case !t.crossing:
		return m.windowOf(t)
	case t.arrived == 0:
		return m.versions[t.first:]
	}
	return m.versions[t.first:t.arrived]
}

// sighting is a token in something that an account received.
type sighting struct {
	by    *account
	token *token
	where string
}

// sighted records all tokens in a text. They are judged between steps, when no change is in progress.
func (m *model) sighted(by *account, text string) {
	for _, match := range tokenPattern.FindAllStringSubmatch(text, -1) {
		n, _ := strconv.Atoi(match[1])
		m.sightings = append(m.sightings, sighting{by, m.tokens[n], text})
	}
}

func (w *world) judgeSightings() {
	for _, s := range w.sightings {
		w.count("sightings")
		check := "leak.content"
		for reader := s.by; reader != nil && check != ""; reader = reader.origin {
			check = w.objection(reader, s.token)
		}
		if check != "" {
			w.violate(check, "%v received %v: %.600s", s.by, s.token, s.where)
		}
	}
	w.sightings = nil
}

// objection returns the check that fails if an account sees a token, or "".
func (m *model) objection(reader *account, t *token) string {
	window := m.windowOf(t)
	entitled := func(f facts) bool { return t.to != "" && f.name(reader) == t.to }
	if t.room != "" { // later members read the history of the same room
		room := fact{kind: roomFact, name: t.room}
		window = m.versions[t.first:]
		entitled = func(f facts) bool {
			return t.room == peerRoom || f.has(reader.named(memberFact, t.room)) && m.windowOf(t).any(func(then facts) bool { return then[room] == f[room] })
		}
	}
	if t.toDuty { // later holders read the history
		window = m.versions[t.first:]
		entitled = func(f facts) bool { return f.has(reader.fact(dutyFact)) }
	}
	switch {
	case reader == t.from:
		return ""
	case !window.any(entitled) && t.crossing && m.versions[t.first:].any(entitled):
		return "leak.queued" // for an earlier holder of the JID
	case !window.any(entitled):
		return "leak.content"
	case window.all(func(f facts) bool { return f.walled(reader, t.from) }):
		return "wall.message"
	case t.room == "" && !t.toDuty && m.transitOf(t).all(func(f facts) bool { return f.blocks(reader, t.from) }):
		return "leak.blocked"
	}
	return ""
}
