// Package webchat is the model of what the web chat sends at a login and a resumption, and of how it connects.
//
// The load generator follows it, and testdata/browser/chat-login.mjs checks that the page does the same. Both read
// page.json.
package webchat

import (
	_ "embed"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"time"

	"muster/cmd/musterbench/client"
)

//go:embed page.json
var current []byte

// Pages holds the models, by the value of --login.
var Pages = map[string]*Page{"webchat": parse(current)}

// Page is the behavior of the web chat. Its stanzas are templates for Values.Expand.
type Page struct {
	Login      [][]string // a round begins when the previous one is answered
	Resumption []string
	Check      []string // with Resumption: asks what the session has missed
	Reload     []string // follows if it has missed something
	Open       string   // loads a page of a chat

	Retried    []string // namespaces of the requests that are repeated after a temporary failure
	Features   []string // those that cause work for the server, sorted
	Connection Connection

	Caps client.Caps `json:"-"` // of Features
}

// Connection describes how a page finds a node.
type Connection struct {
	HeadStart   Millis // after which the next node is tried as well
	ConnectTime Millis // for the WebSocket to open
	LoginTime   Millis
	HiddenDelay Millis   // at most, before a hidden tab reconnects
	Pauses      []Millis // by the number of failed rounds over all nodes
	QueuedTime  Millis   // a connection that is closed later than this was in a login queue
	BusyPauses  []Millis // at most, by the number of times that a node has closed a queued connection
	MaxPatience Millis   // for an acknowledgement from a slow node
}

// Millis is a time in milliseconds.
type Millis int

// Duration converts the time.
func (m Millis) Duration() time.Duration { return time.Duration(m) * time.Millisecond }

func parse(source []byte) *Page {
	var p Page
	if err := json.Unmarshal(source, &p); err != nil {
		panic(err)
	}

	p.Caps = client.NewCaps("urn:muster:chat", "web", "Muster chat", p.Features...)
	return &p
}

// Values fills the templates for one user.
type Values struct {
	Local, Domain string
	Stranger      string   // JID of a recent chat partner who is not a contact
	Rooms         []string // JIDs
	Listed        []string // rooms in the conversation list, which omits empty ones
	Chat, Last    string   // JID and newest archive ID of the open chat; empty: none is open
	Before, After string   // archive IDs; empty: from the end, from the start
}

// Expand returns the stanzas for some templates: one per room for $room, $listedRoom and $emptyRoom, and none for $last
// without an open chat. Requests have no ID yet, and keep $id.
func (v Values) Expand(templates ...string) (stanzas []string) {
	values := map[string]string{"domain": v.Domain, "user": v.Local + "@" + v.Domain, "nick": v.Local, "stranger": v.Stranger,
		"chat": v.Chat, "last": v.Last, "before": v.Before, "id": "$id"}
	if v.After != "" {
		values["after"] = "<after>" + v.After + "</after>"
	}

	listed := func(room string) bool { return slices.Contains(v.Listed, room) }
	for _, template := range templates {
		rooms := []string{""}
		switch {
		case strings.Contains(template, "$room"):
			rooms = v.Rooms
		case strings.Contains(template, "$emptyRoom"):
			rooms = slices.DeleteFunc(slices.Clone(v.Rooms), listed)
		case strings.Contains(template, "$listedRoom"):
			rooms = slices.DeleteFunc(slices.Clone(v.Rooms), func(room string) bool { return !listed(room) })
		case strings.Contains(template, "$last") && v.Last == "":
			continue
		}
		for _, room := range rooms {
			values["room"], values["listedRoom"], values["emptyRoom"] = room, room, room
			stanzas = append(stanzas, os.Expand(template, func(name string) string { return values[name] }))
		}
	}
	return stanzas
}
