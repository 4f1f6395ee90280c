package console

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Rows on one page.
const (
	roomsPerPage   = 50
	membersPerPage = 100
)

func roomURL(room string) string { return Root + "rooms/" + url.PathEscape(room) }

// RoomURL is the page of a room.
func (v *view) RoomURL(room string) string { return roomURL(room) }

// LacksAccount reports whether a JID belongs to this cluster, but no user has it.
func (v *view) LacksAccount(name string) bool {
	j, err := jid.Parse(name)
	return err == nil && user.IsLocal(v.q.c.o.State, j) && !user.Exists(v.q.c.o.State, name)
}

func listRooms(q *request) error {
	page, err := execute(q, roomsapi.OpList, roomsapi.RoomQuery{Search: q.search(), After: q.FormValue("after"), Limit: roomsPerPage})
	if err != nil {
		return err
	}
	return q.page("rooms", page)
}

// roomService is the MUC domain of rooms that are named without one.
func (q *request) roomService() string {
	names, _, _ := config.Effective(q.c.o.State, "rooms.names", 0)
	first, _, _ := strings.Cut(strings.TrimSpace(names), " ")
	return first + "." + q.domain()
}

// withDomain completes a name that was typed without its domain.
func withDomain(name, domain string) string {
	if name = strings.TrimSpace(name); name == "" || strings.Contains(name, "@") {
		return name
	}
	return name + "@" + domain
}

func newRoom(q *request) error { return q.page("newroom", q.roomService()) }

func createRoom(q *request) error {
	room := withDomain(q.PostFormValue("room"), q.roomService())
	in := roomsapi.RoomNew{Room: room, Owner: q.PostFormValue("owner"), Hidden: q.PostForm.Has("hidden")}
	in.Name, in.Description = q.PostFormValue("name"), q.PostFormValue("description")
	if q.PostForm.Has("members_only") {
		in.MembersOnly = operation.On
	}

	if _, err := execute(q, roomsapi.OpCreate, in); err != nil {
		return q.again(newRoom, err)
	}
	return q.done(roomURL(room), "rooms.created", room)
}

type roomPage struct {
	roomsapi.RoomDetails // with the affiliations of this page
	roomsapi.RoomOccupants

	Form           []roomOption
	Members        int // that match the search
	Search         string
	From, To       int    // the rows of this page, from 1
	Previous, Next string // URLs
	Kinds          []string
	ByGroup        []groupMembers
}

// groupMembers are the first members that a room has through a user group.
type groupMembers struct {
	Group string
	memberList
}

// roomOption is a field of room.configure with the room's value.
type roomOption struct {
	operation.Field
	Shown, Edited string
	Conflict      bool
}

// Was is the fingerprint of the stored value.
func (o roomOption) Was() string { return fingerprint(o.Shown) }

// roomOptions returns the options of a room, with the edits of a posted form.
func (q *request) roomOptions(shown roomsapi.Options[bool, int]) (all []roomOption) {
	for _, f := range roomsapi.OpConfigure.Fields() {
		value, isOption := operation.ValueOf(shown, f.Name)
		if !isOption {
			continue
		}

		one := roomOption{Field: f, Shown: fmt.Sprint(value)}
		one.Edited, one.Conflict = q.edit(f.Name, one.Shown)
		all = append(all, one)
	}
	return all
}

func (q *request) room() (*roomPage, error) {
	room, err := execute(q, roomsapi.OpShow, roomsapi.RoomName{Room: q.PathValue("room")})
	if err != nil {
		return nil, err
	}
	return &roomPage{RoomDetails: room, Form: q.roomOptions(room.Options), Kinds: []string{"owner", "admin", "member", "outcast"}}, nil
}

func showRoom(q *request) error {
	page, err := q.room()
	if err != nil {
		return err
	}
	page.RoomOccupants, _ = execute(q, roomsapi.OpOccupants, roomsapi.RoomName{Room: page.Room}) // its node may be failing over; the rest is still useful
	page.Search = strings.TrimSpace(q.URL.Query().Get("search"))
	members := slices.DeleteFunc(page.Affiliations, func(m roomsapi.RoomPerson) bool {
		return !operation.Matches(page.Search, m.JID, m.Nickname, m.Affiliation)
	})
	slices.SortStableFunc(members, func(a, b roomsapi.RoomPerson) int {
		return slices.Index(page.Kinds, a.Affiliation) - slices.Index(page.Kinds, b.Affiliation)
	})
	start, _ := strconv.Atoi(q.URL.Query().Get("start")) // none: the first page
	start = max(min(start, len(members)-1), 0)
	end := min(start+membersPerPage, len(members))
	at := func(start int) string {
		return roomURL(page.Room) + "?" + url.Values{"search": {page.Search}, "start": {strconv.Itoa(start)}}.Encode() + "#members"
	}
	if start > 0 {
		page.Previous = at(max(start-membersPerPage, 0))
	}
	if end < len(members) {
		page.Next = at(end)
	}
	page.Affiliations, page.Members, page.From, page.To = members[start:end], len(members), start+1, end

	for _, group := range page.Groups {
		list, _ := q.groupMembers(group, "") // the link to the group remains, also for a role that may not list members
		page.ByGroup = append(page.ByGroup, groupMembers{group, list})
	}
	return q.page("room", page)
}

// configureRoom writes the options that were edited.
func configureRoom(q *request) error {
	if err := q.ParseForm(); err != nil {
		return err
	}
	page, err := q.room()
	if err != nil {
		return err
	}

	in, edited := roomsapi.RoomConfigure{Room: q.PathValue("room"), Password: q.PostForm.Get("password")}, false
	for _, o := range page.Form {
		switch {
		case o.Conflict:
			return q.again(showRoom, q.conflict(q.texts.inputLabel(roomsapi.OpConfigure.Name, o.Field)))
		case o.Edited == o.Shown:
			continue
		case o.Edited != "":
			o.Of(&in).SetString(o.Edited)
		case o.IsNumber():
			o.Of(&in).SetString("0")
		default:
			in.Clear = append(in.Clear, o.Name)
		}
		edited = true
	}
	if in.Password == "" && q.PostForm.Has("remove:password") {
		in.Clear = append(in.Clear, "password")
	}

	if !edited && in.Password == "" && in.Clear == nil {
		return q.done(roomURL(page.Room), "settings.unchanged")
	}
	if _, err := execute(q, roomsapi.OpConfigure, in); err != nil {
		return q.again(showRoom, err)
	}
	if in.Persistent == operation.Off { // an empty room is gone now
		return q.done(Root+"rooms", "rooms.saved")
	}
	return q.done(roomURL(page.Room), "rooms.saved")
}

// setMembers gives one or more JIDs an affiliation: all of them or none.
func setMembers(q *request) error {
	room, all := q.PathValue("room"), splitList(q.PostFormValue("jid"))
	if q.PostForm.Has("listed") { // one JID, which may contain a separator
		all = []string{literally(q.PostFormValue("jid"))}
	}
	if len(all) == 0 {
		return q.again(showRoom, fault.New(fault.BadRequest, "room.affiliation", room, q.texts.say("rooms.nojid")))
	}

	in := roomsapi.RoomAffiliation{
		Room:         room,
		JID:          all[0],
		MoreJIDs:     all[1:],
		Affiliation:  q.PostFormValue("affiliation"),
		AllowUnknown: q.PostForm.Has("allow_unknown"),
	}
	done, err := execute(q, roomsapi.OpAffiliation, in)
	if err != nil {
		return q.again(showRoom, q.refuseField("jid", q.texts.say("rooms.add"), err))
	}

	q.remember(cmp.Or(q.texts.server(done.Text), q.texts.say("rooms.memberssaved")))
	return q.leave(roomURL(room))
}

func confirmRoomDeletion(q *request) error {
	page, err := q.room()
	if err != nil {
		return err
	}
	return q.page("deleteroom", page)
}

func deleteRoom(q *request) error {
	q.setConsent(operation.Confirmed) // on the page of confirmRoomDeletion
	if _, err := execute(q, roomsapi.OpDestroy, roomsapi.RoomName{Room: q.PathValue("room")}); err != nil {
		return q.again(confirmRoomDeletion, err)
	}
	return q.done(Root+"rooms", "rooms.deleted", q.PathValue("room"))
}
