package cluster

import (
	"encoding/binary"
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/internal/fault"
	"muster/log"
)

// AssignNew assigns a home node and a backup node to a new user according to the assignment mode. fsm/user calls it
// within the entry that creates the user.
func AssignNew(tx *fsm.Tx, user string) {
	AssignmentTable.Put(tx, user, &clusterpb.AssignmentRow{Revision: tx.Index()})
	addCounts(tx, 0, asHome, 1)
	if Mode(tx) != Manual {
		assignHome(tx, user, chooseHome(tx))
	}
}

// Unassign deletes the record of a user's home node and backup node. It runs in the transaction that removes the
// account.
func Unassign(tx *fsm.Tx, user string) {
	if a, ok := assignment(tx, user); ok {
		updateIndexes(tx, user, a, Assignment{}, false)
		AssignmentTable.Delete(tx, user)
	}
}

// MoveAssignment gives a renamed user's home and backup node to the new JID.
func MoveAssignment(tx *fsm.Tx, from, to string) {
	if a, ok := assignment(tx, from); ok {
		addCounts(tx, 0, asHome, 1) // updateIndexes will decrement the number of unassigned users (node 0), so increment it first
		updateIndexes(tx, to, Assignment{}, a, true)
		AssignmentTable.Put(tx, to, &clusterpb.AssignmentRow{Home: a.Home, Backup: a.Backup, Revision: tx.Index(), Pinned: a.Pinned})
		Unassign(tx, from)
	}
}

// assignHome sets a user's home node. Node ID 0 leaves the user unassigned. The user keeps the current backup node if
// it still qualifies, and otherwise gets a new one. A pin ends when the home node changes.
func assignHome(tx *fsm.Tx, user string, home uint32) {
	if old, ok := assignment(tx, user); ok {
		reassign(tx, user, old, home, old.Pinned && home == old.Home)
	}
}

// reassign writes only what changes. A pin alone leaves the revision, because the same node goes on serving the user.
func reassign(tx *fsm.Tx, user string, old Assignment, home uint32, pinned bool) {
	next := old
	next.Home, next.Backup, next.Pinned = home, 0, pinned
	if home != 0 {
		next.Backup = backupFor(tx, home, old.Backup)
	}
	if next == old {
		return
	}

	if next.Home != old.Home || next.Backup != old.Backup {
		next.Revision = tx.Index()
	}
	updateIndexes(tx, user, old, next, true)
	AssignmentTable.Put(tx, user, &clusterpb.AssignmentRow{Home: home, Backup: next.Backup, Revision: next.Revision, Pinned: pinned})
}

func (a Assignment) homeRole() byte {
	if a.Pinned {
		return asPinnedHome
	}
	return asHome
}

// updateIndexes updates each node's user count and user list after a user's home or backup node has changed. Pass false
// as the last argument if the user's assignment is being deleted.
func updateIndexes(tx *fsm.Tx, user string, old, next Assignment, stays bool) {
	addCounts(tx, old.Home, old.homeRole(), -1)
	if old.Home != 0 {
		usersByNodeTable.Delete(tx, nodeUser{old.homeRole(), old.Home, user})
	}
	if old.Backup != 0 {
		addCounts(tx, old.Backup, asBackup, -1)
		usersByNodeTable.Delete(tx, nodeUser{asBackup, old.Backup, user})
	}
	if !stays {
		return
	}
	addCounts(tx, next.Home, next.homeRole(), 1)
	if next.Home != 0 {
		usersByNodeTable.Add(tx, nodeUser{next.homeRole(), next.Home, user})
	}
	if next.Backup != 0 {
		addCounts(tx, next.Backup, asBackup, 1)
		usersByNodeTable.Add(tx, nodeUser{asBackup, next.Backup, user})
	}
}

// addCounts adjusts the number of users who have a node in the given role. It deletes the row of a node without users.
func addCounts(tx *fsm.Tx, node uint32, role byte, users int64) {
	row := countTable.Value(tx, node)
	switch role {
	case asHome:
		row.Homes += uint64(users)
	case asPinnedHome:
		row.Homes += uint64(users)
		row.Pinned += uint64(users)
	case asBackup:
		row.Backups += uint64(users)
	}
	countTable.PutOrDelete(tx, node, row, row.Homes != 0 || row.Backups != 0)
}

// chooseHome picks a home node for a user, or returns 0 if there is none. It first selects the redundancy group with
// the fewest users per node. In that group, it selects the node with the fewest users. In active-standby mode, both
// steps ignore the standby nodes.
func chooseHome(r fsm.Reader) uint32 {
	var (
		best             uint32
		bestSum, bestLen uint64
	)
	mode := Mode(r)
	for _, g := range Groups(r) {
		sum, node, n := groupLoad(r, candidates(g, mode))
		if n > 0 && (best == 0 || sum*bestLen < bestSum*n) {
			best, bestSum, bestLen = node, sum, n
		}
	}
	return best
}

// candidates returns the nodes of a redundancy group that may be a user's home node. In active-standby mode, it returns
// only the group's first node, which is the active one.
func candidates(g Group, mode string) []uint32 {
	if mode == ActiveStandby && len(g.Nodes) > 1 {
		return g.Nodes[:1]
	}
	return g.Nodes
}

// groupLoad returns three values for the given nodes: their total number of users, the ID of the node with the fewest
// users, and the number of nodes. On a tie for the fewest users, the first node wins.
func groupLoad(r fsm.Reader, nodes []uint32) (sum uint64, least uint32, n uint64) {
	var fewest uint64
	for _, id := range nodes {
		homes := countTable.Value(r, id).Homes
		if least == 0 || homes < fewest {
			least, fewest = id, homes
		}
		sum += homes
	}
	return sum, least, uint64(len(nodes))
}

// backupFor chooses the backup node for a user with the given home node. Normally this is the other node of the same
// redundancy group.
//
// If the home node is alone in its group, the backup comes from another group, in another site if possible. The last
// argument is the user's current backup node, which is kept if it still qualifies. Otherwise backupFor picks the least
// loaded node, preferring nodes that are up.
func backupFor(r fsm.Reader, home, present uint32) uint32 {
	n, _ := NodeByID(r, home)
	g, ok := GroupByName(r, n.Group)
	if !ok || !g.HA {
		return 0
	}
	for _, id := range g.Nodes {
		if id != home {
			return id
		}
	}
	var (
		best   uint32
		bestUp bool
		load   uint64
	)
	for _, other := range borrowable(r, n) {
		if other.ID == present {
			return present
		}
		c := countTable.Value(r, other.ID)
		sum := c.Homes + c.Backups
		if best == 0 || other.Up && !bestUp || other.Up == bestUp && sum < load {
			best, bestUp, load = other.ID, other.Up, sum
		}
	}
	return best
}

// repairBackups updates the backup node of every user on the given home node, so that it matches the current redundancy
// groups.
func repairBackups(tx *fsm.Tx, home uint32) {
	var users []string
	HomeOf(tx, home, func(user string) bool {
		users = append(users, user)
		return true
	})
	for _, user := range users {
		assignHome(tx, user, home)
	}
}

// evict reassigns the users of a node that was removed from the cluster. Each user's backup node becomes the home node,
// because it already has the user's state. A user without a backup node is placed like a new user. Users whose backup
// node was removed get a new one.
func evict(tx *fsm.Tx, node uint32) {
	var homes, backups []string
	HomeOf(tx, node, func(user string) bool { homes = append(homes, user); return true })
	BackupOf(tx, node, func(user string) bool { backups = append(backups, user); return true })
	for _, user := range homes {
		a, _ := assignment(tx, user)
		home := a.Backup
		if _, ok := NodeByID(tx, home); !ok {
			home = chooseHome(tx)
		}
		assignHome(tx, user, home)
	}
	for _, user := range backups {
		a, _ := assignment(tx, user)
		assignHome(tx, user, a.Home)
	}
}

func putGroup(tx *fsm.Tx, e *log.Entry, body *clusterpb.GroupPut) error {
	if err := checkGroup(tx, body); err != nil {
		return err
	}
	affected := slices.Clone(body.Nodes)
	for _, id := range body.Nodes {
		row, _ := loadNode(tx, "group.put", id)
		if row.Group != body.Name {
			n, _ := NodeByID(tx, id)
			left, _ := GroupByName(tx, n.Group)
			affected = append(affected, left.Nodes...)
			leaveGroup(tx, n)
			row.Group = body.Name
			NodeTable.Put(tx, id, row)
		}
	}
	saveGroup(tx, Group{Name: body.Name, Nodes: body.Nodes, HA: body.Ha})
	slices.Sort(affected)
	for _, id := range slices.Compact(affected) {
		repairBackups(tx, id)
	}
	reconcileFailovers(tx, e.Actor)
	return nil
}

func checkGroup(tx *fsm.Tx, body *clusterpb.GroupPut) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "group.put", body.Name, text) }
	if !groupName.MatchString(body.Name) {
		return refuse(fault.BadRequest, "a group name is 1 to 128 letters, digits, hyphens and underscores")
	}
	if len(body.Nodes) > MaxGroup || len(body.Nodes) == 2 && body.Nodes[0] == body.Nodes[1] {
		return refuse(fault.NotAcceptable, "a group has one or two different nodes")
	}
	for _, id := range body.Nodes {
		if _, err := loadServing(tx, "group.put", id, "be in a redundancy group"); err != nil {
			return err
		}
	}
	old, exists := GroupByName(tx, body.Name)
	if !exists && len(Groups(tx)) >= MaxGroups {
		return refuse(fault.TooLarge, "too many groups; remove an empty one")
	}
	for _, id := range old.Nodes {
		if len(without(body.Nodes, id)) == len(body.Nodes) {
			return refuse(fault.Conflict, "a node would be in no group; put it into another group instead")
		}
	}
	return nil
}

func removeGroup(tx *fsm.Tx, body *clusterpb.GroupRemove) error {
	g, ok := GroupByName(tx, body.Name)
	if !ok {
		return fault.New(fault.NotFound, "group.remove", body.Name, "no such group")
	}
	if len(g.Nodes) > 0 {
		return fault.New(fault.Conflict, "group.remove", body.Name, "the group has nodes; put them into another group first")
	}
	GroupTable.Delete(tx, body.Name)
	return nil
}

func setMode(tx *fsm.Tx, body *clusterpb.Mode) error {
	row, ok := InfoTable.Get(tx, fsm.None{})
	if !ok {
		return noCluster("assign.mode")
	}
	if body.Mode != Balanced && body.Mode != Manual && body.Mode != ActiveStandby {
		return fault.New(fault.NotAcceptable, "assign.mode", body.Mode, "the modes are balanced, manual and active-standby")
	}
	row.Mode = body.Mode
	if body.Mode != Balanced && row.Balance.GetAutomatic() {
		row.Balance = nil
	}
	InfoTable.Put(tx, fsm.None{}, row)
	return nil
}

func assignUsers(tx *fsm.Tx, body *clusterpb.Assign) error {
	if len(body.Users) == 0 || len(body.Users) > MaxAssign {
		return fault.New(fault.TooLarge, "assign.users", "", "name 1 to 10000 users at a time")
	}
	if body.Node != 0 {
		if _, err := loadServing(tx, "assign.users", body.Node, "be a home node"); err != nil {
			return err
		}
	}
	for _, user := range body.Users {
		old, ok := assignment(tx, user)
		if !ok {
			return fault.New(fault.NotFound, "assign.users", user, "no such user")
		}
		home := body.Node
		if home == 0 && !body.Unassign {
			if home = chooseHome(tx); home == 0 {
				return noCluster("assign.users")
			}
		}
		if body.Unassign {
			home = 0
		}
		named := body.Node != 0 && !body.Unassign
		reassign(tx, user, old, home, named && tx.Version() >= log.JoinRebalancing)
	}
	return nil
}

var errNodeNotUp = fault.Declare("assign.node-not-up", fault.Stale, "a node is not running; rebalancing continues when it has started")

func rebalance(tx *fsm.Tx, body *clusterpb.Rebalance) error {
	if body.Most == 0 || body.Most > MaxAssign {
		return fault.New(fault.BadRequest, "assign.rebalance", "", "move 1 to 10000 users at a time")
	}
	isDown := func(n Node) bool { return !n.Up }
	if InfoTable.Value(tx, fsm.None{}).Balance.GetAutomatic() && slices.ContainsFunc(Nodes(tx), isDown) {
		return errNodeNotUp.New("") // the leader proposed this step before it saw the join
	}

	plan := newPlan(tx, int(body.Most))
	moved := 0
	for ; moved < int(body.Most); moved++ {
		user, to, ok := plan.next()
		if !ok {
			break
		}
		assignHome(tx, user, to)
	}
	if moved == 0 {
		endBalance(tx)
	}
	tx.SetResult(binary.BigEndian.AppendUint32(nil, uint32(moved)))
	return nil
}

// Balance is a request to even out the number of users per node in the background. The request stays active until no
// more users need to move.
type Balance struct {
	Since time.Time
	By    string // who requested the rebalancing (log.Entry.Actor)
}

// BalanceRequested returns the active rebalancing request, or false if there is none.
func BalanceRequested(r fsm.Reader) (Balance, bool) {
	row, ok := InfoTable.Get(r, fsm.None{})
	if !ok || row.Balance == nil {
		return Balance{}, false
	}
	return Balance{time.Unix(0, row.Balance.Since).UTC(), row.Balance.By}, true
}

// Unbalanced returns how many users a rebalancing would move now. Pinned users count only during one that an
// administrator has requested.
func Unbalanced(r fsm.Reader) int { return keptMoves.Get(r) }

func countMoves(r fsm.Reader) int {
	p, moves := newPlan(r, 0), 0
	for {
		from, into := p.pick()
		if from == nil {
			return moves
		}
		from.homes--
		into.homes++
		moves++
	}
}

func requestBalance(tx *fsm.Tx, e *log.Entry, body *clusterpb.Balance) error {
	row, ok := InfoTable.Get(tx, fsm.None{})
	if !ok {
		return noCluster("assign.balance")
	}
	if body.Stop == (row.Balance == nil) && !row.Balance.GetAutomatic() {
		return nil // nothing to do: the entry stops a rebalancing that is not running, or repeats an administrator's request
	}
	row.Balance = nil
	if !body.Stop {
		row.Balance = &clusterpb.BalanceRow{Since: tx.Time().UnixNano(), By: e.Actor}
	}
	InfoTable.Put(tx, fsm.None{}, row)
	return nil
}

// orderShare requests a rebalancing for a node that has just joined. As a part of the join, the request survives any
// failure and is never repeated, so an administrator can stop it for good.
func orderShare(tx *fsm.Tx, by string) {
	row := InfoTable.Value(tx, fsm.None{})
	if tx.Version() < log.JoinRebalancing || Mode(tx) != Balanced || row.Balance != nil || Unbalanced(tx) == 0 {
		return
	}

	row.Balance = &clusterpb.BalanceRow{Since: tx.Time().UnixNano(), By: by, Automatic: true}
	InfoTable.Put(tx, fsm.None{}, row)
}

// endBalance clears the rebalancing request once no user is left to move.
func endBalance(tx *fsm.Tx) {
	row, ok := InfoTable.Get(tx, fsm.None{})
	if ok && row.Balance != nil {
		row.Balance = nil
		InfoTable.Put(tx, fsm.None{}, row)
	}
}

// plan chooses which users a rebalancing moves. It tracks the nodes' user counts in memory, to avoid reading them again
// after each move.
type plan struct {
	r     fsm.Reader
	most  int
	nodes []load
	users map[uint32][]string // node ID → users who can still be moved off that node; loaded lazily
}

type load struct {
	id       uint32
	homes    int
	fixed    int  // how many of homes must stay
	eligible bool // whether the node can be a home node in the current assignment mode
}

func newPlan(r fsm.Reader, most int) *plan {
	p := &plan{r: r, most: most, users: map[uint32][]string{}}
	mode := Mode(r)
	eligible := map[uint32]bool{}
	for _, g := range Groups(r) {
		for _, id := range candidates(g, mode) {
			eligible[id] = true
		}
	}

	order := InfoTable.Value(r, fsm.None{}).Balance
	keepPins := order == nil || order.Automatic // nil: a step that was on its way when the rebalancing was stopped
	for _, n := range Nodes(r) {
		count := countTable.Value(r, n.ID)
		l := load{id: n.ID, homes: int(count.Homes), eligible: eligible[n.ID]}
		if keepPins {
			l.fixed = int(count.Pinned)
		}
		p.nodes = append(p.nodes, l)
	}
	return p
}

// next returns the next user that rebalancing should move, and the ID of that user's new home node.
func (p *plan) next() (user string, to uint32, ok bool) {
	from, into := p.pick()
	if from == nil {
		return "", 0, false
	}
	user, ok = p.take(from.id)
	from.homes--
	into.homes++
	return user, into.id, ok
}

// pick returns the source and destination node for the next user that rebalancing moves. Both are nil if the cluster is
// balanced.
//
// Rebalancing first empties the nodes that should have no users, such as standby nodes. It then moves users from the
// fullest node to the emptiest, until the counts differ by at most one.
func (p *plan) pick() (from, into *load) {
	for i := range p.nodes {
		n := &p.nodes[i]
		if n.homes > n.fixed && (from == nil || from.eligible && !n.eligible || from.eligible == n.eligible && n.homes > from.homes) {
			from = n
		}
		if n.eligible && (into == nil || n.homes < into.homes) {
			into = n
		}
	}
	if from == nil || into == nil || from.eligible && from.homes-into.homes <= 1 {
		return nil, nil
	}
	return from, into
}

func (p *plan) take(node uint32) (string, bool) {
	list, read := p.users[node]
	if !read {
		HomeOf(p.r, node, func(user string) bool {
			list = append(list, user)
			return len(list) < p.most
		})
	}
	if len(list) == 0 {
		return "", false
	}
	p.users[node] = list[1:]
	return list[0], true
}
