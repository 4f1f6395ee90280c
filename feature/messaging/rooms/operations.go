package rooms

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state"
	"muster/internal/admin/roomsapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/log"
	"muster/router"
)

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{
		roomsapi.OpList.Handle(f.opList),
		roomsapi.OpShow.Handle(f.opShow),
		roomsapi.OpOccupants.Handle(f.opOccupants),
		roomsapi.OpAttendance.Handle(f.opAttendance),
		roomsapi.OpImport.Handle(f.opImport),
		roomsapi.OpConfigure.Handle(f.opConfigure),
		roomsapi.OpCreate.Handle(f.opCreate),
		roomsapi.OpDestroy.Handle(f.opDestroy),
		roomsapi.OpAffiliation.Handle(f.opAffiliation),
		roomsapi.OpAddGroup.Handle(f.opAddGroup),
		roomsapi.OpRemoveGroup.Handle(f.opRemoveGroup),
		roomsapi.OpFederation.Handle(f.opFederation),
	}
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

func (f *Feature) opList(ctx context.Context, q *roomsapi.RoomQuery) (*roomsapi.RoomList, error) {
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
	out := &roomsapi.RoomList{Rooms: []roomsapi.RoomLine{}}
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
		out.Rooms = append(out.Rooms, roomsapi.RoomLine{Room: r.JID.String(), Name: r.Config.Name, Persistent: r.Config.Persistent, Occupants: counts[r.JID.String()]})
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

func (f *Feature) opShow(_ context.Context, q *roomsapi.RoomName) (*roomsapi.RoomDetails, error) {
	room, err := f.named("room.show", q.Room)
	if err != nil {
		return nil, err
	}
	r, ok := state.Get(f.r.State(), room)
	if !ok {
		return nil, fault.New(fault.NotFound, "room.show", q.Room, "there is no such room")
	}
	out := &roomsapi.RoomDetails{Room: q.Room, Options: shownOptions(r.Config), Subject: r.Subject.Text, Password: r.Config.Password != "",
		Federated: r.Federated, Invited: r.Invited, Created: r.Created, Affiliations: []roomsapi.RoomPerson{}}
	out.BelongsTo, out.Closed = r.OwningGroup.GetName(), r.OwningGroup.GetClosed()
	out.Groups = groups.Names(f.r.State(), state.GroupsOf(f.r.State(), room))
	for _, p := range state.People(f.r.State(), room) {
		out.Affiliations = append(out.Affiliations, roomsapi.RoomPerson{JID: p.JID, Affiliation: p.Affiliation.String(), Nickname: p.Nick})
	}
	return out, nil
}

func (f *Feature) opOccupants(ctx context.Context, q *roomsapi.RoomName) (*roomsapi.RoomOccupants, error) {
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
	out := &roomsapi.RoomOccupants{}
	return out, json.Unmarshal(answer, out)
}

// show answers who is in the room.
func (f *Feature) show(c *router.Ctx, _ []byte, reply func([]byte, error)) {
	f.in(c, func(_ *router.Ctx, r *room) {
		if !r.exists() {
			reply(nil, fault.New(fault.NotFound, "room.occupants", r.jid.String(), "there is no such room"))
			return
		}
		out := roomsapi.RoomOccupants{Occupants: []roomsapi.RoomOccupant{}}
		for _, o := range r.occupants {
			for _, s := range o.seats {
				out.Occupants = append(out.Occupants, roomsapi.RoomOccupant{Nickname: o.nick, JID: s.jid.String(), Role: o.role.String(), Affiliation: o.is.String(), Away: s.away})
			}
		}
		reply(json.Marshal(out))
	})
}

func (f *Feature) opCreate(ctx context.Context, q *roomsapi.RoomNew) (*roomsapi.Done, error) {
	room, err := f.named("room.create", q.Room)
	if err != nil {
		return nil, err
	}
	owner, err := jid.Parse(q.Owner)
	if err != nil || owner.Local == "" {
		return nil, fault.New(fault.NotFound, "room.create", q.Owner, jid.ExplainUser(q.Owner))
	}
	if !f.r.IsMeshUser(owner.Bare()) {
		return nil, fault.New(fault.NotFound, "room.create", q.Owner, "the owner is not a user of this cluster")
	}
	cfg := newConfig(f.r.Live())
	cfg.Name, cfg.Description, cfg.Persistent = q.Name, q.Description, true
	cfg.MembersOnly, cfg.Moderated, cfg.Hidden = cfg.MembersOnly || q.MembersOnly, cfg.Moderated || q.Moderated, cfg.Hidden || q.Hidden
	return &roomsapi.Done{}, f.create(ctx, state.Change{Room: room, Config: cfg, Limit: int(f.r.Live().Int(maxPersistent)),
		People: []state.Person{{JID: owner.Bare().String(), Affiliation: state.Owner}}})
}

func (f *Feature) opDestroy(ctx context.Context, q *roomsapi.RoomName) (*roomsapi.Done, error) {
	room, err := f.named("room.destroy", q.Room)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	_, err = f.r.Call(ctx, room, askEnd, operation.Delegate(ctx))
	return &roomsapi.Done{}, err
}

// endRoom ends a room for an administrator.
func (f *Feature) endRoom(c *router.Ctx, delegated []byte, reply func([]byte, error)) {
	audit, _ := log.Decode(delegated) // empty without an audit entry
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

var textDomainAffiliation = phrase.New("room.domain-affiliation", "The affiliation of the whole domain %s with %s is now %s. For one user, enter that user's JID.")

func (f *Feature) opAffiliation(ctx context.Context, q *roomsapi.RoomAffiliation) (*roomsapi.Done, error) {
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

	done := &roomsapi.Done{}
	if who.Local == "" {
		done.Text = textDomainAffiliation.Text(who.Domain, room, q.Affiliation)
	}
	return done, err
}

func (f *Feature) opFederation(ctx context.Context, q *roomsapi.RoomFederation) (*roomsapi.Done, error) {
	room, err := f.named("room.federation", q.Room)
	if err != nil {
		return nil, err
	}
	open := q.Access == "open"
	return &roomsapi.Done{}, f.r.Propose(ctx, state.SetEntry(state.Change{Room: room, Federated: &open}))
}
