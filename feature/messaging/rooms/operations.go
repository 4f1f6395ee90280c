package rooms

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	duties "muster/feature/identity/duties/state"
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
		operation.Assess(roomsapi.OpConfigure.Handle(f.opConfigure), f.configurationLoss),
		roomsapi.OpCreate.Handle(f.opCreate),
		roomsapi.OpDestroy.Handle(f.opDestroy),
		roomsapi.OpAffiliation.Handle(f.opAffiliation),
		roomsapi.OpAddGroup.Handle(f.opAddGroup),
		roomsapi.OpRemoveGroup.Handle(f.opRemoveGroup),
		roomsapi.OpAddPoster.Handle(f.opAddPoster),
		roomsapi.OpRemovePoster.Handle(f.opRemovePoster),
		roomsapi.OpAcknowledgements.Handle(f.opAcknowledgements),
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
	for _, answer := range f.r.OldCallNodes(ctx, askCounts, nil) {
		_ = json.Unmarshal(answer, &counts) // a node that cannot say has none
	}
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
	return f.isRoom(room), stored || f.r.IsPeerService(room)
}

// isSoleOwner reports whether a persistent room would have no owner without a user.
func (f *Feature) isSoleOwner(r state.Room, user string) bool {
	if _, owns := state.Ownership(f.r.State(), r.JID.String(), user); !owns || !r.Config.Persistent {
		return false
	}

	isOtherOwner := func(p state.Person) bool { return p.Affiliation == state.Owner && p.JID != user }
	return !slices.ContainsFunc(state.People(f.r.State(), r.JID), isOtherOwner)
}

// shownTo is named for the operations of the reader role. A conversation with a duty says who has consulted it, so
// it exists only for those who may read the compliance record.
func (f *Feature) shownTo(ctx context.Context, op, name string) (jid.JID, error) {
	room, err := f.named(op, name)
	if err == nil && duties.IsConversation(room) && !operation.CallerOf(ctx).May(operation.Compliance) {
		return jid.JID{}, fault.New(fault.NotFound, op, name, "there is no such room")
	}
	return room, err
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
	out.Posters = posterNames(f.r.State(), room)
	out.Groups = groups.Names(f.r.State(), state.GroupsOf(f.r.State(), room))
	for _, p := range state.People(f.r.State(), room) {
		out.Affiliations = append(out.Affiliations, roomsapi.RoomPerson{JID: p.JID, Affiliation: p.Affiliation.String(), Nickname: p.Nick})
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
	answer, err := f.r.OldCall(ctx, room, askShow, nil)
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
	if err := applyToNew(cfg, q); err != nil {
		return nil, err
	}

	people := []state.Person{{JID: owner.Bare().String(), Affiliation: state.Owner}}
	if err := f.create(ctx, state.Change{Room: room, Config: cfg, Limit: int(f.r.Live().Int(maxPersistent)), People: people}); err != nil {
		return nil, err
	}
	f.awaitRoom(ctx, room)
	return &roomsapi.Done{}, nil
}

// change commits an administrator's change, and waits until the room has it.
func (f *Feature) change(ctx context.Context, ch state.Change) error {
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
	_, _ = f.r.OldCallWhenCurrent(ctx, room, askWake, nil) // the change is committed in any case
}

func (f *Feature) opDestroy(ctx context.Context, q *roomsapi.RoomName) (*roomsapi.Done, error) {
	room, err := f.named("room.destroy", q.Room)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	_, err = f.r.OldCall(ctx, room, askEnd, operation.Delegate(ctx))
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

	if err := f.change(ctx, change); err != nil {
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
		return f.userNamed(name, "")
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
	room, err := f.named("room.federation", q.Room)
	if err != nil {
		return nil, err
	}
	open := q.Access == "open"
	return &roomsapi.Done{}, f.change(ctx, state.Change{Room: room, Federated: &open})
}
