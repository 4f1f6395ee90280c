package rooms

import (
	"context"
	"time"

	duties "muster/feature/messaging/duties/state"
	"muster/feature/messaging/rooms/state"
	"muster/feature/messaging/rooms/state/roomspb"
	"muster/fsm"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/monitor/health"
	"muster/router"
	"muster/router/jobs"
)

// importTime is the age from which a room raises the alarm. An import adds a room's groups after it has created the room.
const importTime = time.Minute

var (
	alarmNoOwner = health.DeclareAlarm(health.Condition{Name: "room-without-owner", Scope: health.Cluster, Severity: health.Warning,
		Title: "A MUC room has no owner", Page: "rooms", Action: "room.list ownerless=true",
		Effect: "A persistent MUC room has no owner, usually because its only owner was deleted. The room keeps working, but only an administrator can configure it or appoint its admins.",
		Remedy: "Appoint an owner with `muster room affiliation ROOM JID owner`, restore the deleted user, or destroy the room."})
	textNoOwner = phrase.New("alarm.room-without-owner", "MUC rooms without an owner: %d (%s); appoint one with muster room affiliation ROOM JID owner")
)

// lacksOwner reports whether a room needs an owner and has none. Group chats and rooms with user groups need none.
func lacksOwner(r fsm.Reader, room state.Room) bool {
	if room.Owners > 0 || room.OwningGroup != nil || !room.Config.GetPersistent() {
		return false
	}
	return !state.IsGroupChat(r, room.JID) && len(state.GroupsOf(r, room.JID)) == 0
}

// ownership is the part of a room's row that lacksOwner depends on.
type ownership struct{ vacant, groupChat bool }

func ownershipOf(row *roomspb.RoomRow, exists bool) ownership {
	if !exists || row.Owners > 0 || row.OwningGroup != nil || !row.Config.GetPersistent() {
		return ownership{}
	}
	return ownership{vacant: true, groupChat: state.IsGroupChatConfig(row.Config)}
}

// watchOwners scans the rooms at the start, and after a change that may affect the alarm. Every node does, so that the
// alarm outlasts a failover.
func (f *Feature) watchOwners(reg *router.Registry) {
	wake := jobs.NewSignal()
	reg.OnReload(wake.Send)
	reg.Watch(state.Rooms, func(c fsm.Change) {
		changed := ownershipOf(state.Rooms.Before(c)) != ownershipOf(state.Rooms.After(c))
		if changed && !duties.IsConversation(jid.MustParse(state.Rooms.KeyOf(c))) {
			wake.Send()
		}
	})

	var again time.Duration // 0: when woken
	reg.Schedule(router.Job{Name: "rooms/owners", Where: jobs.EveryNode, Paced: true, Wake: wake, Tables: []fsm.AnyTable{state.MemberGroups},
		Pause: func(time.Duration) time.Duration { return again },
		Step: func(ctx context.Context) (bool, error) {
			again = f.findUnowned(ctx)
			return false, nil
		}})
}

// findUnowned updates f.unowned. If a room is too new to count, it returns the time after which to look again.
func (f *Feature) findUnowned(ctx context.Context) (again time.Duration) {
	var found []string
	state.ScanOrdinary(f.r.State(), "", func(room state.Room) bool {
		switch {
		case !lacksOwner(f.r.State(), room):
		case time.Since(room.Created).Abs() < importTime:
			again = importTime
		default:
			found = append(found, room.JID.String())
		}
		return ctx.Err() == nil
	})

	f.unowned.Store(&found)
	return again
}

// Alarms implements health.Reporter. Every role may list the rooms that it names.
func (f *Feature) Alarms() []health.Alarm {
	found := f.unowned.Load()
	if found == nil || len(*found) == 0 {
		return nil
	}
	return []health.Alarm{alarmNoOwner.Alarm(textNoOwner.Text(len(*found), health.List(*found)))}
}
