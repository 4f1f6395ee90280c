package migration

import (
	"strconv"
	"strings"

	"muster/fsm"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router/stanza"
)

// An export names contacts by the JIDs of its time. It therefore states its place in the cluster's history of names,
// and an import into that cluster replaces the JIDs that have changed their holder since.

func asOf(r fsm.Reader) string {
	return restore.OriginID(r) + "/" + strconv.FormatUint(user.Tick(r), 10)
}

// followAccounts rewrites the JIDs of contacts, correspondents and subscribers. Block lists keep theirs.
func (im *imported) followAccounts(stated string) {
	origin, number, _ := strings.Cut(stated, "/")
	tick, err := strconv.ParseUint(number, 10, 64)
	if err != nil || origin != restore.OriginID(im.State) || tick >= user.Tick(im.State) {
		return
	}
	var visit func(el *stanza.Element)
	visit = func(el *stanza.Element) {
		for i, a := range el.Attrs {
			if a.Local == "jid" || a.Local == "from" || a.Local == "to" {
				el.Attrs[i].Value = im.presentHolder(a.Value, tick)
			}
		}
		if el.Local != "message" && el.Local != "presence" && el.Local != "items" { // those have the users' own XML
			for _, child := range el.Elements() {
				visit(child)
			}
		}
	}
	for _, el := range im.el.Elements() {
		if el.Space == stanza.NSRoster || el.Local == "presence" || el.Local == "archive" || el.Local == "offline-messages" || el.Local == "pubsub" {
			visit(el)
		}
	}
}

// presentHolder returns the JID or alias of the account that had a JID at a tick.
func (im *imported) presentHolder(address string, tick uint64) string {
	j, err := jid.Parse(address)
	name := j.Bare().String()
	if err != nil || j.Bare() == im.User || im.importedAs(j.Bare()) { // an import has created that account again
		return address
	}
	now := user.Follow(im.State, name, tick)
	if id := user.VacatedBy(im.State, name); id != "" && user.Alias(name, id) == now { // it is evicted with the other messages
		return address
	}
	return user.RenameJID(j.String(), name, now)
}
