package rooms

import (
	"context"
	"maps"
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
	"muster/internal/rpc"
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
		operation.Assess(roomsapi.OpConfigure.Handle(f.opConfigure), f.configurationLoss),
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
func (f *Feature) counts(rpc.None) map[string]int {
	f.mu.Lock()
	defer f.mu.Unlock()
	all := make(map[string]int, len(f.open))
	for room, n := range f.open {
		all[room.String()] = n
	}
	return all
}

// occupancy returns the number of occupants of each room. A node that does not respond has none.
func (f *Feature) occupancy(ctx context.Context) map[string]int {
	all := map[string]int{}
	for _, counts := range f.r.CallNodes(ctx, askCounts, rpc.None{}) {
		maps.Copy(all, counts)
	}
	return all
}

func (f *Feature) opList(ctx context.Context, q *roomsapi.RoomQuery) (*roomsapi.RoomList, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	counts := f.occupancy(ctx)
	limit := q.Limit
	if limit <= 0 {
		limit = defaultList
	}
	limit = min(limit, maxList)
	out := &roomsapi.RoomList{Rooms: []roomsapi.RoomLine{}}
	search := strings.ToLower(strings.TrimSpace(q.Search))
	add := func(r state.Room) bool {
		if search != "" && !strings.Contains(strings.ToLower(r.JID.String()+"\n"+r.Config.Name+"\n"+r.Config.Description), search) {
			return true
		}
		if q.SoleOwner != "" && !f.isSoleOwner(r, q.SoleOwner) {
			return true
		}
		if q.Ownerless && !lacksOwner(f.r.State(), r) {
			return true
		}
		if len(out.Rooms) == limit {
			out.Next = out.Rooms[limit-1].Room
			out.Text = "More rooms exist. Raise the limit, or list the rooms after the following JID."
			return false
		}
		out.Rooms = append(out.Rooms, roomsapi.RoomLine{Room: r.JID.String(), Name: r.Config.Name, Persistent: r.Config.Persistent, Occupants: counts[r.JID.String()]})
		return true
	}

	if q.SoleOwner != "" {
		state.ScanListing(f.r.State(), q.SoleOwner, q.After, add)
	} else {
		state.ScanOrdinary(f.r.State(), q.After, add)
	}
	return out, nil
}

// lookUp implements operation.Executor.Room. A peer cluster's room is taken to exist.
func (f *Feature) lookUp(room jid.JID) (hosted, exists bool) {
	if room.Local == "" {
		return false, false
	}

	_, stored := state.Get(f.r.State(), room)
	return f.Serves(room), stored || f.r.IsPeerService(room)
}

// isSoleOwner reports whether a persistent room would have no owner without a user.
func (f *Feature) isSoleOwner(r state.Room, user string) bool {
	if _, owns := state.Ownership(f.r.State(), r.JID.String(), user); !owns || !r.Config.Persistent {
		return false
	}

	isOtherOwner := func(p state.Person) bool { return p.Affiliation == state.Owner && p.JID != user }
	return !slices.ContainsFunc(state.People(f.r.State(), r.JID), isOtherOwner)
}

// shownTo is ParseRoom for the operations of the reader role. A confidential room exists only for those who may read
// the compliance record.
func (f *Feature) shownTo(ctx context.Context, op, name string) (jid.JID, error) {
	room, err := f.ParseRoom(op, name)
	if err == nil && f.isConfidential(room) && !operation.CallerOf(ctx).May(operation.Compliance) {
		return jid.JID{}, fault.New(fault.NotFound, op, name, "there is no such room")
	}
	return room, err
}

func (f *Feature) opShow(ctx context.Context, q *roomsapi.RoomName) (*roomsapi.RoomDetails, error) {
	room, err := f.shownTo(ctx, "room.show", q.Room)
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
	for _, x := range f.extensions {
		if x.Show != nil {
			x.Show(room, out)
		}
	}
	return out, nil
}

func (f *Feature) opOccupants(ctx context.Context, q *roomsapi.RoomName) (*roomsapi.RoomOccupants, error) {
	room, err := f.shownTo(ctx, "room.occupants", q.Room)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	out, err := f.r.Call(ctx, room, askShow, rpc.None{})
	if err != nil {
		return nil, err
	}
	return &out, nil
}

// show answers who is in the room.
func (f *Feature) show(c *router.Ctx, _ rpc.None, reply func(roomsapi.RoomOccupants, error)) {
	f.in(c, func(_ *router.Ctx, r *room) {
		if !r.exists() {
			reply(roomsapi.RoomOccupants{}, fault.New(fault.NotFound, "room.occupants", r.jid.String(), "there is no such room"))
			return
		}
		out := roomsapi.RoomOccupants{Occupants: []roomsapi.RoomOccupant{}}
		for _, o := range r.occupants {
			for _, s := range o.seats {
				out.Occupants = append(out.Occupants, roomsapi.RoomOccupant{Nickname: o.nick, JID: s.jid.String(), Role: o.role.String(), Affiliation: o.is.String(), Away: s.away})
			}
		}
		reply(out, nil)
	})
}

func (f *Feature) opCreate(ctx context.Context, q *roomsapi.RoomNew) (*roomsapi.Done, error) {
	room, err := f.ParseRoom("room.create", q.Room)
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
	cfg := NewConfig(f.r.Live())
	if err := applyToNew(cfg, q); err != nil {
		return nil, err
	}

	people := []state.Person{{JID: owner.Bare().String(), Affiliation: state.Owner}}
	if err := f.Create(ctx, state.Change{Room: room, Config: cfg, People: people}); err != nil {
		return nil, err
	}
	f.awaitRoom(ctx, room)
	return &roomsapi.Done{}, nil
}

// Change commits an administrator's change, and waits until the room has it.
func (f *Feature) Change(ctx context.Context, ch state.Change) error {
	if err := f.r.Propose(ctx, state.SetEntry(ch)); err != nil {
		return err
	}
	f.awaitRoom(ctx, ch.Room)
	return nil
}

// awaitRoom starts a room, and waits until its node has caught up with this one. A user who is invited next would
// otherwise be refused by the old state. An empty temporary room deletes itself.
func (f *Feature) awaitRoom(ctx context.Context, room jid.JID) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	_, _ = f.r.CallWhenCurrent(ctx, room, askWake, rpc.None{}) // the change is committed in any case
}

func (f *Feature) opDestroy(ctx context.Context, q *roomsapi.RoomName) (*roomsapi.Done, error) {
	room, err := f.ParseRoom("room.destroy", q.Room)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	_, err = f.r.Call(ctx, room, askEnd, operation.Delegate(ctx))
	return &roomsapi.Done{}, err
}

// endRoom ends a room for an administrator.
func (f *Feature) endRoom(c *router.Ctx, delegated []byte, reply func(rpc.None, error)) {
	audit, _ := log.Decode(delegated) // empty without an audit entry
	audit = slices.DeleteFunc(audit, func(e *log.Entry) bool { return e.Kind != log.AuditEntry })

	f.in(c, func(c *router.Ctx, r *room) {
		if !r.exists() {
			reply(rpc.None{}, fault.New(fault.NotFound, "room.destroy", r.jid.String(), "there is no such room"))
			return
		}
		r.destroyRow(c, func(c *router.Ctx, err error) {
			if err == nil {
				r.end(c, event{extra: destroyElement("", "", "")})
			}
			reply(rpc.None{}, err)
		}, audit...)
	})
}

var textDomainAffiliation = phrase.New("room.domain-affiliation", "The affiliation of the whole domain %s with %s is now %s. For one user, enter that user's JID.")

func (f *Feature) opAffiliation(ctx context.Context, q *roomsapi.RoomAffiliation) (*roomsapi.Done, error) {
	room, err := f.ParseRoom("room.affiliation", q.Room)
	if err != nil {
		return nil, err
	}
	if _, ok := state.Get(f.r.State(), room); !ok {
		return nil, fault.New(fault.NotFound, "room.affiliation", q.Room, "there is no such room")
	}

	is, _ := state.ParseAffiliation(q.Affiliation) // checked by the declaration
	change := state.Change{Room: room}
	var added []jid.JID
	var domains []string
	for _, name := range append([]string{q.JID}, q.MoreJIDs...) {
		who, err := f.affiliable(room, name, is)
		if err != nil {
			return nil, err
		}

		change.People = append(change.People, state.Person{JID: who.String(), Affiliation: is})
		if is >= state.Member && state.PersonOf(f.r.State(), room, who).Affiliation < state.Member && !slices.Contains(added, who) {
			added = append(added, who)
		}
		if who.Local == "" {
			domains = append(domains, who.Domain)
		}
	}

	if err := f.Change(ctx, change); err != nil {
		return nil, err
	}
	for _, who := range added {
		f.reportAdded(ctx, room, who)
	}

	done := &roomsapi.Done{}
	if len(domains) > 0 {
		done.Text = textDomainAffiliation.Text(strings.Join(domains, ", "), room, q.Affiliation)
	}
	return done, nil
}

var textNotListed = phrase.New("room.not-listed", "there is no user %s, and the room does not list that JID")

// affiliable returns the bare JID or domain that is to get an affiliation, or why it cannot.
func (f *Feature) affiliable(room jid.JID, name string, is state.Affiliation) (jid.JID, error) {
	who, err := jid.Parse(name)
	if err != nil {
		return who, err
	}
	who = who.Bare()

	if who.Local != "" && is >= state.Member { // a later account of that name would inherit the rights
		return f.ParseUser(name, "")
	}
	if is != state.None {
		return who, nil
	}

	p := state.PersonOf(f.r.State(), room, who)
	listed := p.JID == who.String() && (p.Affiliation != state.None || p.Nick != "")
	needsNoEntry := who.Local != "" && !f.r.IsLocal(who) || f.r.IsUser(who) // a federated user may have an invitation
	switch {
	case p.JID == state.ByGroup:
		return who, fault.New(fault.NotAllowed, "room.affiliation", name, textMemberByGroup)
	case !listed && !needsNoEntry:
		return who, fault.New(fault.NotFound, "room.affiliation", name, textNotListed.Text(name))
	}
	return who, nil
}

func (f *Feature) opFederation(ctx context.Context, q *roomsapi.RoomFederation) (*roomsapi.Done, error) {
	room, err := f.ParseRoom("room.federation", q.Room)
	if err != nil {
		return nil, err
	}
	open := q.Access == "open"
	return &roomsapi.Done{}, f.Change(ctx, state.Change{Room: room, Federated: &open})
}
