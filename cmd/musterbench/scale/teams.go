package scale

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"muster/cmd/musterbench/pace"
)

const (
	roomService      = "conference." + domain
	concurrentWrites = 64 // so that they share log records
)

// Teams holds the parameters of the rooms and groups. They are created for each run, so one import serves all values.
type Teams struct {
	Rooms     int `json:"rooms" help:"Make each user a member of this many MUC rooms, which the web chat's login joins."`
	RoomSize  int `json:"room_size" help:"Give each of these rooms this many members." default:"20"`
	GroupSize int `json:"group_size" help:"Put each user in a shared roster group of this size. 0: none."`
}

// partition divides the users pseudo-randomly into teams of one size. Every process of a run computes the same.
type partition struct {
	members [][]int // by team
	team    []int   // by user
}

func newPartition(users, size, seed int) partition {
	order := rand.New(rand.NewPCG(5, uint64(seed))).Perm(users)
	p := partition{slices.Collect(slices.Chunk(order, size)), make([]int, users)}
	for i, user := range order {
		p.team[user] = i / size
	}
	return p
}

// teams assigns users to rooms and groups.
type teams struct {
	rooms  []partition
	groups partition // empty without groups
}

func (t Teams) assign(users int) (all teams) {
	for i := range t.Rooms {
		all.rooms = append(all.rooms, newPartition(users, t.RoomSize, 1+i))
	}
	if t.GroupSize > 0 {
		all.groups = newPartition(users, t.GroupSize, 0)
	}
	return all
}

func roomJID(partition, team int) string {
	return fmt.Sprintf("team-%d-%d@%s", partition, team, roomService)
}

func (t teams) roomsOf(user int) (rooms []string) {
	for i, p := range t.rooms {
		rooms = append(rooms, roomJID(i, p.team[user]))
	}
	return rooms
}

// colleagues returns the other members of a user's shared group.
func (t teams) colleagues(user int) []int {
	if t.groups.team == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(t.groups.members[t.groups.team[user]]), func(other int) bool { return other == user })
}

func jids(users []int) (all []string) {
	for _, user := range users {
		all = append(all, account(user).JID())
	}
	return all
}

func (r *run) createRooms(ctx context.Context) error {
	var rows []string
	for i, p := range r.chatters.teams.rooms {
		for team, members := range p.members {
			rows = append(rows, fmt.Sprintf("%s,%s,%q,yes\n", roomJID(i, team), account(members[0]).JID(), strings.Join(jids(members[1:]), ",")))
		}
	}
	if r.selected("all-hands") {
		rows = append(rows, fmt.Sprintf("%s,%s,,no\n", allHandsRoom, account(r.speaker().user).JID()))
	}
	if len(rows) == 0 {
		return nil
	}
	r.logf("creating %d rooms", len(rows))
	file := filepath.Join(r.cluster.Dir, "rooms.csv")
	if err := os.WriteFile(file, []byte("room,owner,members,members only\n"+strings.Join(rows, "")), 0o600); err != nil {
		return err
	}
	return r.muster(ctx, r.cluster.survivor(), "room", "import", "-q", file)
}

func (r *run) createGroups(ctx context.Context) error {
	groups := r.chatters.teams.groups.members
	if len(groups) > 0 {
		r.logf("creating %d shared roster groups", len(groups))
	}
	return pace.Parallel(ctx, concurrentWrites, len(groups), func(i int) error { return r.createGroup(ctx, fmt.Sprint("Team ", i), groups[i]) })
}

func (r *run) createGroup(ctx context.Context, name string, members []int) error {
	return r.cluster.survivor().Admin.Operate(ctx, "roster.group-add", map[string]any{"group": name, "users": jids(members)}, nil)
}
