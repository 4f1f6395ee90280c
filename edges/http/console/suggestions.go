package console

import (
	"encoding/json"
	"strings"

	"muster/fsm/user"
	"muster/internal/admin/roomsapi"
	"muster/internal/operation"
)

// maxSuggestions is the number of names of each kind that a field offers.
const maxSuggestions = 8

// suggestion is a name that a field accepts.
type suggestion struct {
	Value string `json:"value"`
	Label string `json:"label"`
}

// suggest answers with the users, rooms or user groups that match the text in a field.
func suggest(q *request) error {
	all := []suggestion{}
	for kind := range strings.FieldsSeq(q.FormValue("kinds")) {
		switch kind {
		case "user":
			all = append(all, q.suggestUsers()...)
		case "room":
			all = append(all, q.suggestRooms()...)
		case "group":
			all = append(all, q.suggestGroups()...)
		}
	}

	q.w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(q.w).Encode(all) // as in show
	return nil
}

func (q *request) suggestUsers() (all []suggestion) {
	if !q.mayRun("user.list") && !q.may(operation.Compliance) {
		return nil
	}

	words := searchWords(q.search())
	user.ScanListings(q.c.o.State, "", func(u user.Listing) bool {
		if matches(u, words) {
			all = append(all, suggestion{u.Name, strings.TrimSpace(u.DisplayName + " " + u.Email)})
		}
		return len(all) < maxSuggestions
	})
	return all
}

func (q *request) suggestRooms() (all []suggestion) {
	list, _ := execute(q, roomsapi.OpList, roomsapi.RoomQuery{Search: q.search(), Limit: maxSuggestions}) // the field works without
	for _, r := range list.Rooms {
		all = append(all, suggestion{r.Room, r.Name})
	}
	return all
}

func (q *request) suggestGroups() (all []suggestion) {
	var list struct {
		Groups []struct{ Group, Source string }
	}
	_ = q.c.o.Executor.Call(q.Context(), "usergroup.list", map[string]string{"search": q.search()}, &list) // likewise

	for _, g := range list.Groups[:min(len(list.Groups), maxSuggestions)] {
		all = append(all, suggestion{g.Group, g.Source})
	}
	return all
}
