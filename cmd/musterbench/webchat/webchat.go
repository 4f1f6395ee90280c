// Package webchat is the model of the stanzas that the web chat sends at login.
//
// The load generator sends them, and testdata/browser/chat-login.mjs checks that the page sends the same. Both read
// login.json. A stanza with $room is sent once per room, and a round begins when the previous one is answered.
package webchat

import (
	"crypto/sha1"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"os"
	"strings"
)

//go:embed login.json
var source []byte

var model = func() (m struct {
	Rounds   [][]string
	Features []string // those that cause work for the server, sorted
}) {
	if err := json.Unmarshal(source, &m); err != nil {
		panic(err)
	}
	return m
}()

var capsHash = func() string {
	sum := sha1.Sum([]byte("client/web//Muster chat<" + strings.Join(model.Features, "<") + "<"))
	return base64.StdEncoding.EncodeToString(sum[:])
}()

// Caps returns the entity capabilities (XEP-0115) for broadcast presence.
func Caps() string {
	return `<c xmlns='http://jabber.org/protocol/caps' hash='sha-1' node='urn:muster:chat' ver='` + capsHash + `'/>`
}

// DiscoInfo returns the payload that answers a query for those capabilities.
func DiscoInfo() string {
	return `<query xmlns='http://jabber.org/protocol/disco#info' node='urn:muster:chat#` + capsHash + `'>` +
		`<identity category='client' type='web' name='Muster chat'/><feature var='` + strings.Join(model.Features, `'/><feature var='`) + `'/></query>`
}

// Login describes one user's login.
type Login struct {
	Local, Domain string
	Stranger      string   // JID of a recent chat partner who is not a contact
	Rooms         []string // JIDs
}

// Rounds returns the number of rounds.
func Rounds() int { return len(model.Rounds) }

// Round returns the stanzas of a round, counted from 0. Requests have no ID yet.
func (l Login) Round(n int) (stanzas []string) {
	values := map[string]string{"domain": l.Domain, "user": l.Local + "@" + l.Domain, "nick": l.Local, "stranger": l.Stranger, "caps": Caps()}
	for _, template := range model.Rounds[n] {
		rooms := []string{""}
		if strings.Contains(template, "$room") {
			rooms = l.Rooms
		}
		for _, room := range rooms {
			values["room"] = room
			stanzas = append(stanzas, os.Expand(template, func(name string) string { return values[name] }))
		}
	}
	return stanzas
}
