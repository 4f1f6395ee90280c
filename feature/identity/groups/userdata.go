package groups

import (
	"muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/router/stanza"
	"muster/router/userdata"
)

const wallsElement = "walls"

// UserData implements userdata.Declarer. A move needs no data: the source cluster's groups keep the user.
func (f *Feature) UserData() []userdata.Kind {
	return []userdata.Kind{{Name: "ethical walls", First: true, Export: f.exportWalls,
		Import: map[string]func(*userdata.Import, *stanza.Element){migrate.NSAccount + " " + wallsElement: userdata.Each(f.importWall)}}}
}

// exportWalls writes the user's groups that are the side of a wall.
func (f *Feature) exportWalls(r fsm.Reader, who jid.JID, b *stanza.Builder) {
	ids := state.Of(r, who.String())
	if len(ids) == 0 {
		return
	}
	walled, open := f.wallUses(r), false
	for _, id := range ids {
		if g, _ := state.Get(r, id); walled.has(id, byWall) {
			if !open {
				b.Open(wallsElement, migrate.NSAccount)
			}
			open = true

			b.Open("group", "", "id", id, "name", g.Name)
			if m, _ := state.MemberOf(r, id, who.String()); m.Presumed() {
				b.Attr("presumed", "true")
			}
			b.Close()
		}
	}
	if open {
		b.Close()
	}
}

// importWall restricts the membership, so that a file can grant no role or room.
func (f *Feature) importWall(im *userdata.Import, el *stanza.Element) {
	id, name := el.Attr("id"), im.User.String()
	it := userdata.Item{Kind: migrate.Other, What: "ethical wall group " + el.Attr("name")}
	g, exists := state.Get(im.State, id)
	if !exists && id == state.LocalID(el.Attr("name")) && f.wallUses(im.State).has(id, byWall) { // a peer's wall counts this cluster's group with that ID too
		g.Name, exists = el.Attr("name"), true
	}

	wanted := state.Member{JID: name, Restricted: true}
	if el.Attr("presumed") == "true" {
		wanted = state.Presume(name)
	}

	if !exists {
		im.Skip(it, "this cluster has no such user group, so its ethical walls do not apply to the user")
	} else if m, member := state.MemberOf(im.State, id, name); member && (!m.Presumed() || wanted.Presumed()) {
		im.Report.Have(migrate.Other)
	} else if it, fresh := im.Fresh(it.Kind, it.What, []byte(id)); fresh {
		im.Add(it, state.Update{ID: id, Name: g.Name, Put: []state.Member{wanted}}.Entry())
	}
}
