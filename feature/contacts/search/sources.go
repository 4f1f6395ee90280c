package search

import (
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/internal/model/person"
)

// Source returns addresses other than users that the asker may find, each with a person.Name and any further fields.
// It is called outside an actor for every search, which does the matching.
type Source func(asker jid.JID) []person.Card

// AddSource has another feature's addresses found like users. Call it before the router starts.
func (f *Feature) AddSource(s Source) { f.sources = append(f.sources, s) }

func (f *Feature) fromSources(asker jid.JID, t terms) (all []found) {
	for _, source := range f.sources {
		for _, card := range source(asker) {
			if t.matchName(card.Text[person.Name] + " " + card.Who.Local) {
				all = append(all, found{jid: card.Who.String(), text: card.Text})
			}
		}
	}
	return all
}

func (t terms) matchName(name string) bool {
	spelled := namematch.Fold(name) + namematch.Spellings(name)
	for field, text := range t { // order: all must match
		if c := newCondition(field == "email", text); c.email || !namematch.Matches(spelled, c.words) {
			return false
		}
	}
	return true
}
