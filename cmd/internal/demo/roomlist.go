package demo

import (
	"slices"
	"sync"
)

// roomList holds the company's rooms and those to which colleagues were invited. The colleagues share it, so they agree
// on who answers. It is safe for concurrent use.
type roomList struct {
	mu  sync.Mutex
	all []room
}

func newRoomList() *roomList { return &roomList{all: slices.Clone(companyRooms)} }

// invite adds a colleague to a room. The first one in a new room is its host. In a duty's room, that is the latest holder.
func (l *roomList) invite(local string, who person) {
	l.mu.Lock()
	defer l.mu.Unlock()

	i := slices.IndexFunc(l.all, func(r room) bool { return r.local == local })
	if i < 0 {
		l.all = append(l.all, room{local: local, host: who.local(), members: []person{who}})
		return
	}

	if !l.all[i].has(who) {
		l.all[i].members = append(slices.Clone(l.all[i].members), who)
	}
	if isDutyRoom(local) {
		l.all[i].host = who.local()
	}
}

func (l *roomList) named(local string) (room, bool) {
	return l.find(func(r room) bool { return r.local == local })
}

// next returns a room of a colleague that is not among the joined ones.
func (l *roomList) next(who person, joined map[string]bool) (room, bool) {
	return l.find(func(r room) bool { return r.has(who) && !joined[r.local] })
}

func (l *roomList) find(wanted func(room) bool) (room, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	i := slices.IndexFunc(l.all, wanted)
	if i < 0 {
		return room{}, false
	}
	return l.all[i], true
}
