package vcard

import (
	"muster/feature/contacts/vcard/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (f *Feature) UserData() []userdata.Kind {
	return []userdata.Kind{{Name: "vcard", First: true, Profile: true, Export: exportCard, Mirror: f.mirrorCard,
		Import: map[string]func(*userdata.Import, *stanza.Element){stanza.NSVCard + " vCard": f.importCard}}}
}

// mirrorCard derives the vCard from a vCard4 item.
func (f *Feature) mirrorCard(im *userdata.Import, node string, payload *stanza.Element) (with []*log.Entry, instead bool) {
	if node == vcard4Node {
		with, _ = f.cardEntries(im, legacyCard(payload)) // the item itself is imported either way
	}
	return with, false
}

func exportCard(r fsm.Reader, who jid.JID, b *stanza.Builder) {
	if card, ok := state.Get(r, who); ok {
		b.Raw(card)
	}
}

func (f *Feature) importCard(im *userdata.Import, el *stanza.Element) {
	if it, ok := im.Fresh(migrate.VCards, "vCard", el.Append(nil)); !ok {
		return
	} else if entries, valid := f.cardEntries(im, el); !valid {
		im.Skip(it, userdata.InvalidStanza)
	} else {
		im.Add(it, entries...)
	}
}

// cardEntries sets the vCard, the avatar and the display name, as far as the account has none.
func (f *Feature) cardEntries(im *userdata.Import, el *stanza.Element) (entries []*log.Entry, valid bool) {
	if _, have := state.Get(im.State, im.User); have || im.Notes["vcard"] > 0 {
		return nil, true
	}
	rest, avatar := f.pictures.Keep(im.State, im.User, el)
	if len(avatar) > 0 {
		el = rest
	}
	card, ok := userdata.Stored(el)
	if !ok {
		return nil, false
	}
	if !f.pictures.Published(im.State, im.User) {
		entries = avatar
	}
	u, _ := user.Get(im.State, im.User.String())
	if name := userdata.DisplayName(el.Find(stanza.NSVCard, "FN").Text()); name != "" && u.DisplayName == "" {
		entries = append(entries, user.UpdateEntry(im.User.String(), user.Update{DisplayName: &name}))
	}
	im.Notes["vcard"]++
	return append(entries, state.SetEntry(im.User, card)), true
}
