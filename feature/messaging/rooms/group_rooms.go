package rooms

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"unicode"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/rooms/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/router"
)

// Each user group that rooms.for_groups names has a room. The job writes the difference between the groups and the
// rooms, so any node can repeat an interrupted run. It never adopts an existing room, whose history is not the group's.

const maxGroupRoomName = 60 // characters in the local part of a JID, before a number that makes it unique

func (f *Feature) groupRoomsJob() router.Job {
	return router.Job{Name: "group-rooms", Step: f.followGroups, Paced: true,
		Tables: []fsm.AnyTable{config.SettingTable, groups.Groups, state.MemberGroups}}
}

// groupIdentity tells a group from an earlier one with the same ID.
type groupIdentity struct {
	id      string
	created uint64
}

// wantedGroups returns the groups that are to have a room, in order of ID.
func wantedGroups(r fsm.Reader) (all []*state.OwningGroup) {
	patterns := config.SplitItems(config.RoomGroups.Get(r, 0))
	if len(patterns) == 0 {
		return nil
	}

	for _, g := range groups.All(r) {
		if !g.Gone && !g.IsWallGroup() && groups.MatchesName(patterns, g.Name) {
			all = append(all, &state.OwningGroup{Id: g.ID, Created: groups.Incarnation(r, g), Name: g.Name})
		}
	}
	return all
}

// followGroups creates, renames, closes and reopens the rooms of groups. A room that is refused does not hold up the others.
func (f *Feature) followGroups(ctx context.Context) (bool, error) {
	wanted := wantedGroups(f.r.State())
	if len(wanted) == 0 && !state.AnyGroup(f.r.State()) { // spares most sites the scan of all rooms
		return false, nil
	}

	roomless := map[groupIdentity]*state.OwningGroup{}
	for _, g := range wanted {
		roomless[groupIdentity{g.Id, g.Created}] = g
	}

	var changes []state.Change
	state.ScanOrdinary(f.r.State(), "", func(room state.Room) bool {
		have := room.OwningGroup
		if have == nil {
			return true
		}

		identity := groupIdentity{have.Id, have.Created}
		want := cmp.Or(roomless[identity], &state.OwningGroup{Id: have.Id, Created: have.Created, Name: have.Name, Closed: true})
		delete(roomless, identity)
		unlinked := !want.Closed && !slices.Contains(state.GroupsOf(f.r.State(), room.JID), want.Id) // by a restore
		if want.Name != have.Name || want.Closed != have.Closed || unlinked {
			changes = append(changes, state.Change{Room: room.JID, OwningGroup: want})
		}
		return true
	})

	var failed error
	for _, change := range changes {
		failed = cmp.Or(failed, f.writeGroupRoom(ctx, change))
	}
	for _, g := range wanted {
		if roomless[groupIdentity{g.Id, g.Created}] != nil && ctx.Err() == nil {
			failed = cmp.Or(failed, f.createGroupRoom(ctx, g))
		}
	}
	return false, failed
}

func (f *Feature) createGroupRoom(ctx context.Context, g *state.OwningGroup) error {
	room, err := f.freeRoomJID(g)
	if err != nil {
		return err
	}

	cfg := NewConfig(f.r.Live())
	cfg.Persistent, cfg.MembersOnly, cfg.Hidden = true, true, true
	cfg.MaxOccupants = 0
	limit := int(f.r.Live().Int(MaxPersistent))
	if state.Persistent(f.r.State()) >= limit {
		return fault.New(fault.TooLarge, "room.create", g.Name, "the user group "+g.Name+" has no room, because the limit of persistent rooms is reached; raise "+state.LimitSetting)
	}
	return f.writeGroupRoom(ctx, state.Change{Room: room, Config: cfg, Create: true, OwningGroup: g})
}

// writeGroupRoom commits a change together with its audit entry.
func (f *Feature) writeGroupRoom(ctx context.Context, change state.Change) error {
	action, write := "room.follow-group", func(ctx context.Context, ch state.Change) error { return f.r.Propose(ctx, state.SetEntry(ch)) }
	if change.Create {
		action, write = "room.create", f.Create
	} else if change.OwningGroup.Closed {
		action = "room.close"
	}

	ctx = operation.As(ctx, operation.Caller{Name: config.RoomGroups.Name(), Surface: "system"})
	ctx, done := f.r.Executor().Attach(ctx, action, change.Room.String()+" "+change.OwningGroup.Name)
	err := write(ctx, change)
	if err == nil {
		done(nil)
	}
	return err
}

// freeRoomJID derives an unused room JID from a group's name: "Ward 1" is ward-1, or else ward-1-2.
// It returns the group's own room if another node has just created that, so that the creation fails.
func (f *Feature) freeRoomJID(g *state.OwningGroup) (jid.JID, error) {
	name := g.Name
	domains := f.r.IMDomains()
	if len(domains) == 0 {
		return jid.JID{}, fault.New(fault.NotAcceptable, "room.create", name, "the cluster has no IM domain for the rooms of user groups; add one with muster domain add")
	}

	words := strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
	letters := []rune(strings.Join(words, "-"))
	stem := string(letters[:min(len(letters), maxGroupRoomName)])
	if _, _, err := f.DeriveRoom(stem+"-2", domains[0]); stem == "" || err != nil { // as with mixed writing directions
		stem = "group"
	}

	for n, local := 2, stem; ; n, local = n+1, stem+"-"+strconv.Itoa(n) {
		room, _, err := f.DeriveRoom(local, domains[0])
		have, taken := state.Get(f.r.State(), room)
		own := have.OwningGroup.GetId() == g.Id && have.OwningGroup.GetCreated() == g.Created
		if err != nil || !taken || own {
			return room, err
		}
	}
}
