package private

import (
	"muster/feature/clients/private/state"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
	"muster/router/userdata"
)

// UserData implements userdata.Declarer.
func (f *Feature) UserData() []userdata.Kind {
	return []userdata.Kind{{Name: "private", Profile: true, Export: exportPrivate, Mirror: f.mirrorShared, Import: map[string]func(*userdata.Import, *stanza.Element){
		stanza.NSPrivate + " query": userdata.Each(func(im *userdata.Import, el *stanza.Element) { f.importElement(im, migrate.Private, el) }),
	}}}
}

// mirrorShared imports an item of a PEP node that is named after a shared element, such as the legacy bookmarks.
func (f *Feature) mirrorShared(im *userdata.Import, node string, payload *stanza.Element) (with []*log.Entry, instead bool) {
	for _, shared := range f.shared {
		if _, ns := shared.Element(); node == ns {
			f.importElement(im, migrate.Items, payload)
			return nil, true
		}
	}
	return nil, false
}

func exportPrivate(r fsm.Reader, who jid.JID, b *stanza.Builder) {
	b.Open("query", stanza.NSPrivate)
	for xml := range state.Elements.Values(r, who.String()) {
		b.Raw(xml)
	}
	b.Close()
}

// importElement imports an element of private XML storage.
func (f *Feature) importElement(im *userdata.Import, kind migrate.Kind, el *stanza.Element) {
	it, ok := im.Fresh(kind, "private "+el.Space, el.Append(nil))
	if !ok {
		return
	}
	for _, shared := range f.shared {
		local, ns := shared.Element()
		if el.Local != local || el.Space != ns {
			continue
		}
		entries, present := shared.Import(im.State, im.User, el)
		if present || im.Notes["private "+ns] > 0 {
			im.Add(it)
			return
		}
		if len(entries) > 0 {
			im.Notes["private "+ns]++
			im.Add(it, entries...)
			return
		}
	}
	if _, have := state.Get(im.State, im.User, el.Local, el.Space); have {
		im.Add(it)
	} else if xml, ok := userdata.Stored(el); ok {
		im.Add(it, state.SetEntry(im.User, el.Local, el.Space, xml))
	} else {
		im.Skip(it, userdata.InvalidStanza)
	}
}
