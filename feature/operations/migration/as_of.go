package migration

import (
	"context"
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

// followAccounts rewrites the JIDs of contacts and subscribers. Block lists keep theirs. Messages are rewritten only when
// they are stored (see readdressed), because a repeated import recognizes them by their exported form.
func (im *imported) followAccounts(ctx context.Context, stated string) error {
	origin, number, _ := strings.Cut(stated, "/")
	tick, err := strconv.ParseUint(number, 10, 64)
	if err != nil || origin != restore.OriginID(im.State) {
		return nil
	}
	im.correspondents = map[jid.JID]jid.JID{}
	for _, el := range im.el.Elements() {
		switch {
		case el.Local == "archive" || el.Local == "offline-messages":
			im.eachOtherJID(el, func(_ *stanza.Attr, j jid.JID) { im.correspondents[j.Bare()] = j.Bare() })
		case el.Space == stanza.NSRoster || el.Local == "presence" || el.Local == "pubsub":
			im.eachOtherJID(el, func(a *stanza.Attr, j jid.JID) {
				name := j.Bare().String()
				if now := im.presentHolder(name, tick); now != name {
					a.Value = user.RenameJID(j.String(), name, now)
				}
			})
		}
	}
	for j := range im.correspondents {
		if im.correspondents[j], err = im.presentCorrespondent(ctx, j.String(), tick); err != nil {
			return err
		}
	}
	return nil
}

// eachOtherJID calls fn for the JIDs in an element and its descendants, except those of the imported account and of
// accounts that an import has created again.
func (im *imported) eachOtherJID(el *stanza.Element, fn func(*stanza.Attr, jid.JID)) {
	for i, a := range el.Attrs {
		if a.Local != "jid" && a.Local != "from" && a.Local != "to" {
			continue
		}
		if j, err := jid.Parse(a.Value); err == nil && j.Bare() != im.User && !im.importedAs(j.Bare()) {
			fn(&el.Attrs[i], j)
		}
	}
	if el.Local != "message" && el.Local != "presence" && el.Local != "items" { // those have the users' own XML
		for _, child := range el.Elements() {
			im.eachOtherJID(child, fn)
		}
	}
}

// presentHolder returns the JID or alias of the account that had a JID at a tick. A deleted account is named by its JID
// until that is reused.
func (im *imported) presentHolder(name string, tick uint64) string {
	now := user.Follow(im.State, name, tick)
	if id := user.VacatedBy(im.State, name); id != "" && user.Alias(name, id) == now {
		return name
	}
	return now
}

// presentCorrespondent returns the JID or alias of the messages that named a JID at a tick. It waits for a pending rename
// of those, which might miss the imported messages.
func (im *imported) presentCorrespondent(ctx context.Context, name string, tick uint64) (jid.JID, error) {
	for {
		now := user.FollowMessages(im.State, name, tick)
		if user.Vacating(im.State, now) {
			if err := im.f.r.AwaitSettled(ctx, now); err != nil {
				return jid.JID{}, err
			}
		} else if user.FollowMessages(im.State, name, tick) == now { // no rename has finished since the first lookup
			return jid.Parse(now)
		}
	}
}

// present returns the JID that replaces a correspondent's exported one.
func (im *imported) present(j jid.JID) jid.JID {
	if now, ok := im.correspondents[j.Bare()]; ok {
		return now.WithResource(j.Resource)
	}
	return j
}

// readdressed returns an exported message with its correspondent's present JID.
func (im *imported) readdressed(p *stanza.Packet) *stanza.Packet {
	p = p.Clone()
	p.From, p.To = im.present(p.From), im.present(p.To)
	return p
}
