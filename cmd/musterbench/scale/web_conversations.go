package scale

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"muster/cmd/musterbench/wire"
)

const (
	nsInbox     = "urn:xmpp:inbox:1"
	nsDisplayed = "urn:xmpp:mds:displayed:0"

	recentConversations = 100 // that the page lists even if they are read
)

// conversations is what a web chat knows of its user's archive.
type conversations struct {
	chat, last  string // JID and newest archive ID of the open chat, which is the most recent one
	position    string // archive ID up to which nothing is missing
	marker      string // the newest read marker
	listedRooms []string
	unread      []string // JIDs of chats, until the login is complete
	gap         *gap     // nil unless a resumption is in progress
}

// gap collects what decides whether a resumed session has missed something.
type gap struct {
	received, archived []string // archive IDs after the position
	changed            bool
}

// takeMessage handles a result of a request, a read marker or a chat message.
func (t *tab) takeMessage(frame []byte) {
	if query := cmp.Or(attrOf(frame, "details", "queryid"), attrOf(frame, "result", "queryid")); query != "" {
		if r := t.requests[query]; r != nil && r.result != nil {
			r.result(frame)
		}
		return
	}
	if attrOf(frame, "items", "node") == nsDisplayed {
		t.takeMarker(frame)
		return
	}

	id := attrOf(frame, "stanza-id", "id")
	if id == "" || string(wire.Attr(frame, "type")) != "chat" {
		return
	}
	t.chat, _, _ = strings.Cut(string(wire.Attr(frame, "from")), "/")
	t.last = id
	if t.gap != nil {
		t.gap.received = append(t.gap.received, id)
	} else {
		t.position = id
	}
}

func (t *tab) takeMarker(frame []byte) { t.marker = attrOf(frame, "stanza-id", "id") }

// list reads the conversation list, given the request for its first page.
func (t *tab) list(first string) {
	t.listedRooms, t.unread = nil, nil
	entries := 0
	take := func(frame []byte) {
		entries++
		jid := attrOf(frame, "entry", "jid")
		if attrOf(frame, "details", "type") == "groupchat" {
			t.listedRooms = append(t.listedRooms, jid)
			return
		}
		if entries == len(t.listedRooms)+1 {
			t.chat, t.last = jid, attrOf(frame, "entry", "id")
			t.position = t.last
		}
		if attrOf(frame, "entry", "unread") != "0" {
			t.unread = append(t.unread, jid)
		}
	}

	var next func(fin []byte)
	next = func(fin []byte) {
		if after := string(wire.Text(fin, "last")); after != "" {
			stanza := strings.Replace(first, "</max>", "</max><after>"+after+"</after>", 1)
			if entries >= recentConversations {
				stanza = strings.Replace(stanza, "unread-only='false'", "unread-only='true'", 1)
			}
			t.ask(&webRequest{stanza: stanza, result: take, done: next})
		}
	}
	t.ask(&webRequest{stanza: first, result: take, done: next})
}

// checkMissed reads the list again if the archive or the read markers have something that the session did not receive.
func (t *tab) checkMissed() {
	g, marker := &gap{}, t.marker
	t.gap = g
	archived := func(frame []byte) {
		if !bytes.HasPrefix(wire.Attr(forwarded(frame), "from"), []byte(t.JID+"/")) {
			g.archived = append(g.archived, attrOf(frame, "result", "id"))
		}
	}
	archiveRead := func(fin []byte) {
		g.changed = g.changed || attrOf(fin, "fin", "complete") != "true" || attrOf(fin, "fin", "stable") == "false"
		t.position = cmp.Or(string(wire.Text(fin, "last")), t.position)
	}
	markersRead := func(items []byte) {
		g.changed = g.changed || items == nil || attrOf(items, "stanza-id", "id") != marker
	}

	for _, stanza := range t.values().Expand(t.page.Check...) {
		if strings.Contains(stanza, nsDisplayed) {
			t.ask(&webRequest{stanza: stanza, once: true, done: markersRead})
		} else {
			t.ask(&webRequest{stanza: stanza, once: true, result: archived, done: archiveRead})
		}
	}
	t.steps = append(t.steps, func() {
		if g.changed || slices.ContainsFunc(g.archived, func(id string) bool { return !slices.Contains(g.received, id) }) {
			t.sendAll(t.page.Reload)
		}
	})
}

// openUnread loads the chats whose messages arrived between two sessions. A message that the list does not show as
// unread stays missing, because no user would look for it.
func (t *tab) openUnread() {
	if len(t.unread) == 0 {
		return
	}

	lacking := map[string][]string{} // message IDs by sender
	for _, m := range t.Ledger.Outstanding(0, t.Ledger.Count()) {
		if m.To == t.JID {
			lacking[m.From] = append(lacking[m.From], m.ID)
		}
	}
	for chat, ids := range lacking {
		if slices.Contains(t.unread, chat) {
			t.loadChat(chat, "", ids)
		}
	}
}

// loadChat pages backwards through a chat until it has found some messages.
func (t *tab) loadChat(chat, before string, lacking []string) {
	take := func(frame []byte) {
		message := forwarded(frame)
		lacking = slices.DeleteFunc(lacking, func(id string) bool { return id == string(wire.Attr(message, "id")) })
		t.Ledger.Retrieve(t.JID, message, attrOf(frame, "result", "id"), time.Now())
	}
	next := func(fin []byte) {
		if first := string(wire.Text(fin, "first")); first != "" && len(lacking) > 0 && attrOf(fin, "fin", "complete") != "true" {
			t.loadChat(chat, first, lacking)
		}
	}

	v := t.values()
	v.Chat, v.Before = chat, before
	t.ask(&webRequest{stanza: v.Expand(t.page.Open)[0], result: take, done: next})
}

// forwarded returns an archive result from its inner message on.
func forwarded(result []byte) []byte { return result[1+bytes.Index(result[1:], []byte("<message ")):] }
