package console

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
)

// Rows on one page.
const (
	roomsPerPage   = 50
	membersPerPage = 100
)

type roomsPage struct {
	Rooms []struct {
		Room, Name string
		Persistent bool
		Occupants  int
	}
	Next string
}

func roomURL(room string) string { return Root + "rooms/" + url.PathEscape(room) }

// RoomURL is the page of a room.
func (v *view) RoomURL(room string) string { return roomURL(room) }

func listRooms(q *request) error {
	var page roomsPage
	if err := q.call("room.list", map[string]any{"search": q.search(), "after": q.FormValue("after"), "limit": roomsPerPage}, &page); err != nil {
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
	err := q.call("room.create", map[string]any{"room": room, "owner": withDomain(q.PostFormValue("owner"), q.domain()), "name": q.PostFormValue("name"),
		"description": q.PostFormValue("description"), "members_only": q.PostForm.Has("members_only"), "hidden": q.PostForm.Has("hidden")}, nil)
	if err != nil {
		return q.again(newRoom, err)
	}
	return q.done(roomURL(room), "rooms.created", room)
}

type roomMember struct{ JID, Affiliation, Nickname string }

type roomPage struct {
	Room, Name, Subject string
	Created             time.Time
	Password            bool
	Federated           bool
	Groups              []string
	Affiliations        []roomMember // of this page

	Options        []roomOption `json:"-"`
	Members        int          `json:"-"` // that match the search
	Search         string       `json:"-"`
	From, To       int          `json:"-"` // the rows of this page, from 1
	Previous, Next string       `json:"-"` // URLs
	Kinds          []string     `json:"-"`
	Occupants      []struct{ Nickname, JID, Role string }
}

// roomOption is a field of room.configure with the room's value.
type roomOption struct {
	Name, Help, Shown, Edited string
	Values                    []string
	Conflict                  bool
}

// Was is the fingerprint of the stored value.
func (o roomOption) Was() string { return fingerprint(o.Shown) }

// roomOptions returns the options that both room.show and room.configure know, with the edits of a posted form.
func (q *request) roomOptions(shown map[string]any) (all []roomOption) {
	o, _ := q.c.o.Executor.Lookup("room.configure") // part of every release with this page
	for _, f := range o.Fields() {
		if value, ok := shown[f.Name]; ok && !f.Positional && !f.Secret {
			one := roomOption{Name: f.Name, Help: f.Help, Values: f.Values, Shown: fmt.Sprint(value)}
			if n, ok := value.(float64); ok {
				one.Shown = strconv.Itoa(int(n))
			}
			one.Edited, one.Conflict = q.edit(f.Name, one.Shown)
			all = append(all, one)
		}
	}
	return all
}

func (q *request) room() (*roomPage, error) {
	var shown map[string]any
	if err := q.call("room.show", map[string]any{"room": q.PathValue("room")}, &shown); err != nil {
		return nil, err
	}
	page := &roomPage{Options: q.roomOptions(shown), Kinds: []string{"owner", "admin", "member", "outcast"}}
	return page, convert(shown, page)
}

func showRoom(q *request) error {
	page, err := q.room()
	if err != nil {
		return err
	}
	_ = q.call("room.occupants", map[string]any{"room": page.Room}, page) // its node may be failing over; the rest is still useful
	page.Search = strings.TrimSpace(q.URL.Query().Get("search"))
	members := slices.DeleteFunc(page.Affiliations, func(m roomMember) bool { return !hasWords(page.Search, m.JID, m.Nickname, m.Affiliation) })
	slices.SortStableFunc(members, func(a, b roomMember) int {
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
	in, clear := map[string]any{"room": q.PathValue("room")}, []string{}
	for _, o := range page.Options {
		switch {
		case o.Conflict:
			return q.again(showRoom, fault.New(fault.Stale, "room.configure", page.Room, q.texts.say("settings.conflict", q.texts.word("roomoption", o.Name))))
		case o.Edited == o.Shown:
		case o.Edited != "":
			in[o.Name] = o.Edited
		case o.Name == "max_occupants":
			in[o.Name] = "0"
		default:
			clear = append(clear, o.Name)
		}
	}
	if password := q.PostForm.Get("password"); password != "" {
		in["password"] = password
	} else if q.PostForm.Has("remove:password") {
		clear = append(clear, "password")
	}
	if len(in) == 1 && len(clear) == 0 {
		return q.done(roomURL(page.Room), "settings.unchanged")
	}
	in["clear"] = clear
	if err := q.call("room.configure", in, nil); err != nil {
		return q.again(showRoom, err)
	}
	if in["persistent"] == "false" { // an empty room is gone now
		return q.done(Root+"rooms", "rooms.saved")
	}
	return q.done(roomURL(page.Room), "rooms.saved")
}

// setMembers gives one or more JIDs an affiliation.
func setMembers(q *request) error {
	room, all := q.PathValue("room"), splitList(strings.ReplaceAll(q.PostFormValue("jid"), ";", ","))
	if q.PostForm.Has("listed") { // one JID, which may contain a separator
		all = strings.Fields(q.PostFormValue("jid"))
	}
	if len(all) == 0 {
		return q.again(showRoom, fault.New(fault.BadRequest, "room.affiliation", room, q.texts.say("rooms.nojid")))
	}
	var unknown []string
	for i := range all {
		if !q.PostForm.Has("listed") { // a listed entry without @ is a whole domain
			all[i] = withDomain(all[i], q.domain())
			if j, err := jid.Parse(all[i]); err != nil || user.IsLocal(q.c.o.State, j) && !user.Exists(q.c.o.State, j.Bare().String()) {
				unknown = append(unknown, all[i])
			}
		}
	}
	if len(unknown) > 0 {
		return q.again(showRoom, fault.New(fault.NotFound, "room.affiliation", room, q.texts.say("rooms.unknown", strings.Join(unknown, ", "))))
	}
	for _, who := range all {
		if err := q.call("room.affiliation", map[string]any{"room": room, "jid": who, "affiliation": q.PostFormValue("affiliation")}, nil); err != nil {
			return q.again(showRoom, fault.New(fault.CodeOf(err), "room.affiliation", who, who+": "+fault.Public(err)))
		}
	}
	return q.done(roomURL(room), "rooms.memberssaved")
}

func confirmRoomDeletion(q *request) error {
	page, err := q.room()
	if err != nil {
		return err
	}
	return q.page("deleteroom", page)
}

func deleteRoom(q *request) error {
	if err := q.call("room.destroy", map[string]any{"room": q.PathValue("room")}, nil); err != nil {
		return q.again(confirmRoomDeletion, err)
	}
	return q.done(Root+"rooms", "rooms.deleted", q.PathValue("room"))
}
