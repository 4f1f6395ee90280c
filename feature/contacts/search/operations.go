package search

import (
	"context"

	"muster/internal/admin/searchapi"
	"muster/internal/fault"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var textTooShort = phrase.New("search.too-short", "enter at least two letters or digits")

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{searchapi.OpSearch.Handle(f.search)}
}

func (f *Feature) search(_ context.Context, q *searchapi.Query) (*searchapi.Results, error) {
	if !namematch.Specific(q.Search) {
		return nil, fault.New(fault.BadRequest, "user.search", "search", textTooShort.Text())
	}

	users := f.index.find(f.r.State(), "", []condition{anyField(q.Search)}, func(jid.JID) bool { return false })
	groups := f.groupsMatching(q.Search)
	out := &searchapi.Results{Users: []searchapi.User{}, Groups: []searchapi.Group{}}
	out.More = len(users) > maxPage || len(groups) > maxGroups

	for _, u := range truncate(users, maxPage) {
		out.Users = append(out.Users, searchapi.User{
			JID:        u.jid,
			Name:       u.text[person.Name],
			Title:      u.text[person.Title],
			Department: u.text[person.Department],
			Phone:      u.text[person.Phone],
		})
	}
	for _, g := range groups[:min(len(groups), maxGroups)] {
		out.Groups = append(out.Groups, searchapi.Group{Group: g.Name, Members: g.Members, ID: g.ID})
	}
	return out, nil
}
