package vcard

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/feature/contacts/blocking/reach"
	rosterstate "muster/feature/contacts/roster/state"
	details "muster/feature/identity/details/state"
	"muster/fsm/config"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/router/stanza"
)

var fromDirectory = config.Enum("vcard.directory", "fill", []string{"fill", "replace", "off"}, config.Cluster,
	"Use of LDAP attributes in vCards. fill: only for fields the user has not published. replace: instead of the user's values. off: not used.")

// patience is how long somebody waits for the directory's part of a vCard.
const patience = 5 * time.Second

// Directory is the company's.
type Directory interface {
	// Card returns what it knows of somebody; false for nothing, or not in time.
	Card(ctx context.Context, who jid.JID) (person.Card, bool)
}

// Node implements pubsub.Completer: newer vCards are in a node (XEP-0292).
func (*Feature) Node() string { return "urn:xmpp:vcard4" }

// Completes implements pubsub.Completer: it reports whether asker sees what the directory knows of owner.
func (f *Feature) Completes(owner, asker jid.JID) bool {
	r := f.r.State()
	if owner == asker || !f.r.IsMeshUser(asker) || !f.readsLDAP() && f.ownDetails(owner).IsEmpty() {
		return false
	}
	item, _ := rosterstate.Get(r, owner, asker)
	return item.Known() || reach.MaySearch(f.r, asker)
}

func (f *Feature) readsLDAP() bool {
	return f.directory != nil && f.r.Live().String(fromDirectory) != "off"
}

// ownDetails returns the details that an administrator has set.
func (f *Feature) ownDetails(owner jid.JID) details.Details {
	if d := details.Get(f.r.State(), owner.String()); !d.FromLDAP {
		return d
	}
	return details.Details{}
}

// Complete implements pubsub.Completer.
func (f *Feature) Complete(ctx context.Context, owner jid.JID, published []byte) []byte {
	return f.complete(ctx, owner, published, &newer)
}

// complete returns a card, nil for none, with what the directory knows.
func (f *Feature) complete(ctx context.Context, owner jid.JID, card []byte, as *form) []byte {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	known := person.Card{Who: owner, Text: map[person.Field]string{}}
	if f.readsLDAP() {
		listed, _ := f.directory.Card(ctx, owner) // empty if there is none
		known.Photo = listed.Photo
		maps.Copy(known.Text, listed.Text)
	}
	f.ownDetails(owner).Fill(known.Text)
	if len(known.Text)+len(known.Photo) == 0 {
		return card
	}
	theirs, err := stanza.ParseElement(as.write(&known))
	if err != nil || len(theirs.Children) == 0 {
		return card
	}
	own, err := stanza.ParseElement(card)
	if err != nil {
		return theirs.Append(nil)
	}
	return mix(own, theirs, f.r.Live().String(fromDirectory) == "replace").Append(nil)
}

// mix adds to a card what it has nothing of, or replaces what the other one has.
func mix(own, theirs *stanza.Element, replace bool) *stanza.Element {
	has := func(e *stanza.Element, name string) bool {
		return slices.ContainsFunc(e.Elements(), func(c *stanza.Element) bool { return c.Local == name && len(c.Children) > 0 })
	}
	own.Children = slices.DeleteFunc(own.Children, func(n stanza.Node) bool {
		return n.Elem != nil && has(theirs, n.Elem.Local) && (replace || !has(own, n.Elem.Local)) // what is empty goes, too
	})
	missing := slices.DeleteFunc(slices.Clone(theirs.Elements()), func(e *stanza.Element) bool { return has(own, e.Local) })
	for _, e := range missing {
		own.Children = append(own.Children, stanza.Node{Elem: e})
	}
	return own
}
