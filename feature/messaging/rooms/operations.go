package rooms

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/log"
	"muster/router"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		operation.New("room.list", operation.Reader, "List MUC rooms with their occupant counts.", f.opList),
		operation.New("room.show", operation.Reader, "Show a room's configuration and affiliations.", f.opShow),
		operation.New("room.occupants", operation.Reader, "List a room's current occupants.", f.opOccupants),
		f.attendance(),
		f.importing(),
		operation.Change("room.configure", operation.Administrator, "Change a room's configuration. Options that are left out keep their values.", f.opConfigure),
		operation.Change("room.create", operation.Administrator, "Create a persistent MUC room.", f.opCreate),
		operation.Change("room.destroy", operation.Administrator, "Delete a room and its message archive permanently.", f.opDestroy),
		operation.Commit("room.affiliation", operation.Administrator, "Set a user's affiliation with a room: owner, admin, member, outcast or none.", f.opAffiliation),
		operation.Commit("room.add-group", operation.Administrator, "Make the present and future members of a user group members of a room.", f.opAddGroup),
		operation.Commit("room.remove-group", operation.Administrator, "Remove a user group from the members of a room.", f.opRemoveGroup),
		operation.Commit("room.federation", operation.Administrator, "Open a MUC room to federated users, or close it again.", f.opFederation),
	}
}

// RoomQuery says which rooms are wanted.
type RoomQuery struct {
	Search string `json:"search" help:"List only rooms whose JID, name or description contains this text."`
	After  string `json:"after" help:"Start the list after this room JID, to get the next page."`
	Limit  int    `json:"limit" help:"Maximum number of rooms (default: 100)."`
}

// RoomList is a part of the rooms.
type RoomList struct {
	Text  string     `json:"text,omitempty"` // says that the list is cut off
	Rooms []RoomLine `json:"rooms"`
	Next  string     `json:"next,omitempty"` // the value of After for the next page
}

// RoomLine is a room in a list.
type RoomLine struct {
	Room       string `json:"room"`
	Name       string `json:"name"`
	Persistent bool   `json:"persistent"`
	Occupants  int    `json:"occupants"`
}

// RoomName names a room.
type RoomName struct {
	Room string `json:"room" arg:"" help:"JID of the room, such as lobby@conference.example.com."`
}

const (
	defaultList = 100
	maxList     = 10_000
	askTime     = 5 * time.Second
)

// counts answers how many are in the rooms of this node.
func (f *Feature) counts([]byte) []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := make(map[string]int, len(f.open))
	for room, n := range f.open {
		all[room.String()] = n
	}
	b, _ := json.Marshal(all) // texts and numbers
	return b
}

func (f *Feature) opList(ctx context.Context, q *RoomQuery) (*RoomList, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	counts := map[string]int{}
	for _, answer := range f.r.CallNodes(ctx, askCounts, nil) {
		_ = json.Unmarshal(answer, &counts) // a node that cannot say has none
	}
	limit := q.Limit
	if limit <= 0 {
		limit = defaultList
	}
	limit = min(limit, maxList)
	out := &RoomList{Rooms: []RoomLine{}}
	search := strings.ToLower(strings.TrimSpace(q.Search))
	state.Scan(f.r.State(), q.After, func(r state.Room) bool {
		if search != "" && !strings.Contains(strings.ToLower(r.JID.String()+"\n"+r.Config.Name+"\n"+r.Config.Description), search) {
			return true
		}
		if len(out.Rooms) == limit {
			out.Next = out.Rooms[limit-1].Room
			out.Text = "More rooms exist. Raise the limit, or list the rooms after the following JID."
			return false
		}
		out.Rooms = append(out.Rooms, RoomLine{Room: r.JID.String(), Name: r.Config.Name, Persistent: r.Config.Persistent, Occupants: counts[r.JID.String()]})
		return true
	})
	return out, nil
}

// named reads a room's address; it must be one of this cluster's rooms.
func (f *Feature) named(op, name string) (jid.JID, error) {
	room, err := jid.Parse(name)
	if err != nil {
		return jid.JID{}, fault.New(fault.BadRequest, op, name, `invalid room JID: use a form such as lobby@conference.example.com, without spaces or any of " & ' / : < >`)
	}
	if !room.IsBare() || f.r.MessageLog() == nil || !f.isRoom(room) {
		return jid.JID{}, fault.New(fault.BadRequest, op, name, "a room JID must be in a MUC domain of this cluster, such as lobby@conference.example.com")
	}
	return room, nil
}

// RoomDetails is a room as the log has it.
type RoomDetails struct {
	Room            string       `json:"room"`
	Name            string       `json:"name"`
	Description     string       `json:"description"`
	Subject         string       `json:"subject"`
	Persistent      bool         `json:"persistent"`
	Public          bool         `json:"public"`
	MembersOnly     bool         `json:"members_only"`
	Moderated       bool         `json:"moderated"`
	Password        bool         `json:"password"`
	Anonymous       bool         `json:"anonymous"`
	Archive         bool         `json:"archive"`
	OpenSubject     bool         `json:"open_subject"`
	OpenInvites     bool         `json:"open_invites"`
	PrivateMessages string       `json:"private_messages"`
	MentionAll      string       `json:"mention_all"`
	PinMessages     string       `json:"pin_messages"`
	MaxOccupants    int          `json:"max_occupants"` // 0: the cluster's limit
	Federated       bool         `json:"federated"`
	Invited         []string     `json:"invited,omitempty"` // federated users
	Groups          []string     `json:"groups,omitempty"`  // user groups whose members are members
	Created         time.Time    `json:"created"`
	Affiliations    []RoomPerson `json:"affiliations"`
}

// RoomPerson is what somebody is to a room.
type RoomPerson struct {
	JID         string `json:"jid"`
	Affiliation string `json:"affiliation"`
	Nickname    string `json:"nickname"`
}

func (f *Feature) opShow(_ context.Context, q *RoomName) (*RoomDetails, error) {
	room, err := f.named("room.show", q.Room)
	if err != nil {
		return nil, err
	}
	r, ok := state.Get(f.r.State(), room)
	if !ok {
		return nil, fault.New(fault.NotFound, "room.show", q.Room, "there is no such room")
	}
	out := &RoomDetails{Room: q.Room, Name: r.Config.Name, Description: r.Config.Description, Subject: r.Subject.Text, Persistent: r.Config.Persistent,
		Public: !r.Config.Hidden, MembersOnly: r.Config.MembersOnly, Moderated: r.Config.Moderated, Password: r.Config.Password != "",
		Archive: !r.Config.Unlogged, OpenSubject: r.Config.OpenSubject, OpenInvites: r.Config.OpenInvites,
		PrivateMessages: pmNames[min(int(r.Config.PrivateMessages), pmNobody)], MaxOccupants: int(r.Config.MaxOccupants),
		MentionAll: grantNames[min(r.Config.MentionAll, byNobody)], PinMessages: grantNames[min(r.Config.Pin, byNobody)],
		Anonymous: r.Config.Anonymous, Federated: r.Federated, Invited: r.Invited, Created: r.Created, Affiliations: []RoomPerson{}}
	out.Groups = groups.Names(f.r.State(), state.GroupsOf(f.r.State(), room))
	for _, p := range state.People(f.r.State(), room) {
		out.Affiliations = append(out.Affiliations, RoomPerson{p.JID, p.Affiliation.String(), p.Nick})
	}
	return out, nil
}

// RoomOccupants is who is in a room.
type RoomOccupants struct {
	Occupants []RoomOccupant `json:"occupants"`
}

// RoomOccupant is one client in a room.
type RoomOccupant struct {
	Nickname    string `json:"nickname"`
	JID         string `json:"jid"`
	Role        string `json:"role"`
	Affiliation string `json:"affiliation"`
	Away        bool   `json:"away"` // its node is gone; it may be resumed
}

func (f *Feature) opOccupants(ctx context.Context, q *RoomName) (*RoomOccupants, error) {
	room, err := f.named("room.occupants", q.Room)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	answer, err := f.r.Call(ctx, room, askShow, nil)
	if err != nil {
		return nil, err
	}
	out := &RoomOccupants{}
	return out, json.Unmarshal(answer, out)
}

// show answers who is in the room.
func (f *Feature) show(c *router.Ctx, _ []byte, reply func([]byte, error)) {
	f.in(c, func(_ *router.Ctx, r *room) {
		if !r.exists() {
			reply(nil, fault.New(fault.NotFound, "room.occupants", r.jid.String(), "there is no such room"))
			return
		}
		out := RoomOccupants{Occupants: []RoomOccupant{}}
		for _, o := range r.occupants {
			for _, s := range o.seats {
				out.Occupants = append(out.Occupants, RoomOccupant{o.nick, s.jid.String(), o.role.String(), o.is.String(), s.away})
			}
		}
		reply(json.Marshal(out))
	})
}

// RoomNew describes a new room.
type RoomNew struct {
	Room        string `json:"room" arg:"" help:"JID of the room, such as lobby@conference.example.com."`
	Owner       string `json:"owner" required:"" account:"any" help:"JID of the owner."`
	Name        string `json:"name" help:"Display name of the room."`
	Description string `json:"description" help:"Description of the room."`
	MembersOnly bool   `json:"members_only" help:"Allow only members to join."`
	Moderated   bool   `json:"moderated" help:"Require visitors to be granted voice before they can send messages."`
	Hidden      bool   `json:"hidden" help:"Hide the room from room lists and search."`
}

// Done is the outcome of a change that has nothing to tell.
type Done struct{}

func (f *Feature) opCreate(ctx context.Context, q *RoomNew) (*Done, error) {
	room, err := f.named("room.create", q.Room)
	if err != nil {
		return nil, err
	}
	owner, err := jid.Parse(q.Owner)
	if err != nil || !f.r.IsMeshUser(owner.Bare()) {
		return nil, fault.New(fault.NotFound, "room.create", q.Owner, "the owner is not a user of this cluster")
	}
	cfg := newConfig(f.r.Live())
	cfg.Name, cfg.Description, cfg.Persistent = q.Name, q.Description, true
	cfg.MembersOnly, cfg.Moderated, cfg.Hidden = cfg.MembersOnly || q.MembersOnly, cfg.Moderated || q.Moderated, cfg.Hidden || q.Hidden
	return &Done{}, f.create(ctx, state.Change{Room: room, Config: cfg, Limit: int(f.r.Live().Int(maxPersistent)),
		People: []state.Person{{JID: owner.Bare().String(), Affiliation: state.Owner}}})
}

func (f *Feature) opDestroy(ctx context.Context, q *RoomName) (*Done, error) {
	room, err := f.named("room.destroy", q.Room)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	_, err = f.r.Call(ctx, room, askEnd, operation.Delegate(ctx))
	return &Done{}, err
}

// endRoom ends a room for an administrator.
func (f *Feature) endRoom(c *router.Ctx, delegated []byte, reply func([]byte, error)) {
	audit, _ := log.Decode(delegated) // empty before log.AtomicAudit
	audit = slices.DeleteFunc(audit, func(e *log.Entry) bool { return e.Kind != log.AuditEntry })

	f.in(c, func(c *router.Ctx, r *room) {
		if !r.exists() {
			reply(nil, fault.New(fault.NotFound, "room.destroy", r.jid.String(), "there is no such room"))
			return
		}
		r.destroyRow(c, func(c *router.Ctx, err error) {
			if err == nil {
				r.end(c, event{extra: destroyElement("", "", "")})
			}
			reply(nil, err)
		}, audit...)
	})
}

// RoomAffiliation says who is to be what to a room.
type RoomAffiliation struct {
	Room        string `json:"room" arg:"" help:"JID of the room, such as lobby@conference.example.com."`
	JID         string `json:"jid" arg:"" help:"JID of a user, or a domain."`
	Affiliation string `json:"affiliation" arg:"" enum:"owner,admin,member,none,outcast" help:"New affiliation."`
}

func (f *Feature) opAffiliation(ctx context.Context, q *RoomAffiliation) (*Done, error) {
	room, err := f.named("room.affiliation", q.Room)
	if err != nil {
		return nil, err
	}
	if _, ok := state.Get(f.r.State(), room); !ok {
		return nil, fault.New(fault.NotFound, "room.affiliation", q.Room, "there is no such room")
	}
	who, err := jid.Parse(q.JID)
	if err != nil {
		return nil, err
	}
	is, _ := state.ParseAffiliation(q.Affiliation)                                // checked by the declaration
	if who.Local != "" && q.Affiliation != "none" && q.Affiliation != "outcast" { // a later account of that name would inherit the rights
		if _, err := f.userNamed(q.JID, ""); err != nil {
			return nil, err
		}
	}
	if is == state.None && state.PersonOf(f.r.State(), room, who).JID == state.ByGroup {
		return nil, fault.New(fault.NotAllowed, "room.affiliation", q.JID, textMemberByGroup)
	}

	adds := is >= state.Member && state.PersonOf(f.r.State(), room, who).Affiliation < state.Member
	err = f.r.Propose(ctx, state.SetEntry(state.Change{Room: room, People: []state.Person{{JID: who.Bare().String(), Affiliation: is}}}))
	if err == nil && adds {
		f.reportAdded(ctx, room, who.Bare())
	}
	return &Done{}, err
}

// RoomFederation is the input of room.federation.
type RoomFederation struct {
	Room   string `json:"room" arg:"" help:"JID of the room, such as lobby@conference.example.com."`
	Access string `json:"access" arg:"" enum:"open,closed" help:"open: federated users can find and read the room like local users. closed: they can only if they are occupants, members or invited."`
}

func (f *Feature) opFederation(ctx context.Context, q *RoomFederation) (*Done, error) {
	room, err := f.named("room.federation", q.Room)
	if err != nil {
		return nil, err
	}
	if !cluster.AtLeast(f.r.State(), state.AccessSince) {
		return nil, fault.New(fault.NotAcceptable, "room.federation", q.Room, "opening a room to federation requires cluster version 5; run muster cluster version raise")
	}
	open := q.Access == "open"
	return &Done{}, f.r.Propose(ctx, state.SetEntry(state.Change{Room: room, Federated: &open}))
}
