package cluster

import (
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/cluster/clusterpb"
	"muster/internal/fault"
	"muster/log"
)

// Slots is the number of buckets into which users are divided by a hash of their JID. After a failover, the buckets let
// users return to their home node in batches (ADR 11).
const Slots = 256

// MaxHistory is the maximum number of events kept in the failover history.
const MaxHistory = 32

// maxDetail is the maximum length of Failover.Detail in bytes.
const maxDetail = 512

var historyTable = fsm.NewTable[uint64, *clusterpb.TransitionRow]("cluster.history", fsm.Naming(fsm.AfterPeriod, fsm.Internal)) // by sequence number

// Cause is the reason for a failover or fallback.
type Cause uint8

// The causes of a failover or fallback. The numeric values are persisted, so add new ones only at the end.
const (
	NoCause       Cause = iota
	OnRequest           // an administrator requested the failover or fallback
	ServiceDown         // a critical service of the home node is down
	PeerDown            // the home node stopped responding
	PeerShutdown        // the home node shut down gracefully
	Automatic           // automatic fallback: the home node has been healthy for the time set in ha.fallback_delay
	BackupDown          // no backup node is left to serve the users, so the failover ends
	BackupService       // a critical service of the backup is down
	SwitchedOff         // high availability of the group was switched off
	lastCause
)

var causeNames = [...]string{
	NoCause: "", OnRequest: "On Admin Request", ServiceDown: "Critical Service Down", PeerDown: "Peer Down", PeerShutdown: "Peer Shutdown",
	Automatic: "Automatic Fallback", BackupDown: "Backup Down", BackupService: "Critical Service Down on Backup", SwitchedOff: "High Availability Switched Off",
}

// String returns the cause's display name, using Cisco IM and Presence's wording where it has one.
func (c Cause) String() string {
	if int(c) < len(causeNames) {
		return causeNames[c]
	}
	return "Unknown"
}

// Failover records that a node's users have moved to their backup nodes. The users may stay there even while the node
// itself is up.
type Failover struct {
	Away   int       // number of user buckets (see Slot) still failed over, 1 to Slots; users in buckets 0 to Away-1 use their backup node if it is up
	Cause  Cause     // reason for the failover
	By     string    // who triggered the failover (log.Entry.Actor)
	Since  time.Time // start of the failover
	Detail string    // additional description of the cause; may be empty
	Back   []uint32  // IDs of backup nodes that take no users in this failover, for example because they were down; users with such a backup stay on the home node

	Fallback      Cause // reason for the fallback; NoCause if none is in progress
	FallbackBy    string
	FallbackSince time.Time
}

// covers reports whether a user with the given assignment is currently failed over to the backup node.
func (f *Failover) covers(a Assignment) bool {
	return f != nil && int(a.Slot) < f.Away && !slices.Contains(f.Back, a.Backup)
}

// Slot returns a user's hash slot: one of 256 buckets that let a fallback move users in batches. The slot is the 32-bit
// FNV-1a hash of the JID, folded to 8 bits. This function must never change.
func Slot(user string) uint8 {
	h := uint32(2166136261)
	for i := range len(user) {
		h = (h ^ uint32(user[i])) * 16777619
	}
	h ^= h >> 16
	return uint8(h ^ h>>8)
}

// Event says what happened to a node in one item of the failover history.
type Event uint8

// The events of the failover history. The numeric values are persisted, so add new ones only at the end.
const (
	FailedOver    Event = iota + 1 // the node's users went to their backups
	StartedAgain                   // the node is up again, but the backup nodes still serve its users
	FallbackBegun                  // the users have started moving back to the node
	Returned                       // all users are back on the node
)

var eventNames = [...]string{FailedOver: "failed over", StartedAgain: "started again", FallbackBegun: "falling back", Returned: "returned"}

// String returns the event's name for JSON and display.
func (e Event) String() string {
	if int(e) < len(eventNames) && eventNames[e] != "" {
		return eventNames[e]
	}
	return "unknown"
}

// Transition is an item of the failover history.
type Transition struct {
	At     time.Time
	Node   uint32
	Name   string // the node's name at the time of the transition
	Event  Event
	Cause  Cause
	By     string
	Detail string
}

// History returns the latest failover and fallback events, oldest first. At most MaxHistory events are kept.
func History(r fsm.Reader) []Transition { return slices.Clone(keptHistory.Get(r)) }

func readHistory(r fsm.Reader) []Transition { return historyTable.Range(r).Map(decodeTransition) }

// DecodeTransition returns the transition that a change adds to the history; ok is false for any other change.
func DecodeTransition(c fsm.Change) (t Transition, ok bool) {
	if c.Table != historyTable || c.After == nil {
		return Transition{}, false
	}
	row, _ := historyTable.After(c)
	return decodeTransition(0, row), true
}

func decodeTransition(_ uint64, row *clusterpb.TransitionRow) Transition {
	return Transition{At: time.Unix(0, row.At).UTC(), Node: row.Node, Name: row.Name, Event: Event(row.Event),
		Cause: Cause(row.Cause), By: row.By, Detail: row.Detail}
}

// BackupCandidates returns the nodes that can be the backup for n's users: the other node of its redundancy group or,
// if n is alone in its group, eligible nodes of other groups (ADR 4). It returns nil if the group has high availability
// disabled.
func BackupCandidates(r fsm.Reader, n Node) []Node {
	g, ok := GroupByName(r, n.Group)
	if !ok || !g.HA {
		return nil
	}
	partners := without(g.Nodes, n.ID)
	if len(partners) == 0 {
		return borrowable(r, n)
	}
	return slices.DeleteFunc(Nodes(r), func(other Node) bool { return !slices.Contains(partners, other.ID) })
}

func decodeFailover(row *clusterpb.FailoverRow) *Failover {
	if row == nil {
		return nil
	}
	f := &Failover{Away: int(row.Away), Cause: Cause(row.Cause), By: row.By, Since: time.Unix(0, row.Since).UTC(), Detail: row.Detail,
		Back: row.Back, Fallback: Cause(row.Fallback), FallbackBy: row.FallbackBy}
	if f.Fallback != NoCause {
		f.FallbackSince = time.Unix(0, row.FallbackSince).UTC()
	}
	return f
}

// record appends a transition to the history and deletes the oldest beyond MaxHistory.
func record(tx *fsm.Tx, id uint32, name string, event Event, cause Cause, by, detail string) {
	old := slices.Collect(historyTable.Keys(tx))
	number := uint64(1)
	if n := len(old); n > 0 {
		number = old[n-1] + 1
	}
	for len(old) >= MaxHistory {
		historyTable.Delete(tx, old[0])
		old = old[1:]
	}
	historyTable.Put(tx, number, &clusterpb.TransitionRow{
		At: tx.Time().UnixNano(), Node: id, Name: name, Event: uint32(event), Cause: uint32(cause), By: by, Detail: detail})
}

// beginFailover records in a node's row that the node's users have moved to their backup nodes. The caller must save
// the row.
func beginFailover(tx *fsm.Tx, id uint32, row *clusterpb.NodeRow, cause Cause, by, detail string) {
	row.Failover = &clusterpb.FailoverRow{Away: Slots, Cause: uint32(cause), By: by, Since: tx.Time().UnixNano(), Detail: detail}
	row.Revision = tx.Index()
	record(tx, id, row.Name, FailedOver, cause, by, detail)
}

// endFailover returns all of a node's users from their backup nodes. It saves the node's row and adds the event to the
// failover history.
func endFailover(tx *fsm.Tx, id uint32, row *clusterpb.NodeRow, cause Cause, by string) {
	row.Failover, row.Revision = nil, tx.Index()
	NodeTable.Put(tx, id, row)
	record(tx, id, row.Name, Returned, cause, by, "")
}

// failOverDownNode moves the users of a node that went down to their backup nodes. If an administrator had already
// failed the node over and no fallback has started, that manual failover continues. Otherwise a new failover replaces
// any existing one. The caller must save the node's row.
func failOverDownNode(tx *fsm.Tx, id uint32, row *clusterpb.NodeRow, cause Cause, by string) {
	f := row.Failover
	if f != nil && Cause(f.Cause) == OnRequest && f.Fallback == 0 {
		f.Away, f.Back = Slots, nil
		return
	}
	if n, _ := NodeByID(tx, id); len(BackupCandidates(tx, n)) > 0 {
		beginFailover(tx, id, row, cause, by, "")
	}
}

// reconcileFailovers updates all failovers after nodes or redundancy groups have changed. If a backup node goes down
// during a failover, the users that it took over return to their home node, provided that the home node is up. They
// stay there even when the backup node recovers.
func reconcileFailovers(tx *fsm.Tx, by string) {
	for _, n := range Nodes(tx) {
		reconcileFailover(tx, n, by)
	}
}

func reconcileFailover(tx *fsm.Tx, n Node, by string) {
	backups := BackupCandidates(tx, n)
	row, _ := loadNode(tx, "settle", n.ID)
	switch {
	case n.Failover == nil && !n.Up && n.Incarnation > 0 && len(backups) > 0: // the node went down before high availability was enabled, so fail its users over now
		beginFailover(tx, n.ID, row, PeerDown, by, "")
		NodeTable.Put(tx, n.ID, row)
		return
	case n.Failover == nil:
		return
	case len(backups) == 0:
		cause := BackupDown
		if g, _ := GroupByName(tx, n.Group); !g.HA {
			cause = SwitchedOff
		}
		endFailover(tx, n.ID, row, cause, by)
		return
	case !n.Up:
		return // the home node is down, so its users cannot return; they stay on the backup nodes that are up
	}
	var back []uint32
	for _, b := range backups {
		if !b.Up || slices.Contains(n.Failover.Back, b.ID) {
			back = append(back, b.ID)
		}
	}
	switch {
	case len(back) == len(backups):
		endFailover(tx, n.ID, row, BackupDown, by)
	case !slices.Equal(back, n.Failover.Back):
		row.Failover.Back, row.Revision = back, tx.Index()
		NodeTable.Put(tx, n.ID, row)
	}
}

func failOver(tx *fsm.Tx, e *log.Entry, body *clusterpb.Failover) error {
	row, err := loadServing(tx, "ha.failover", body.Node, "fail over")
	if err != nil {
		return err
	}
	if err := fsm.CheckRevision(e, row.Revision); err != nil {
		return err
	}
	if len(body.Detail) > maxDetail {
		return fault.New(fault.NotAcceptable, "ha.failover", row.Name, "the detail is too long")
	}
	n, _ := NodeByID(tx, body.Node)
	back, err := checkFailover(tx, n, body.Critical)
	if err != nil {
		return err
	}
	if f := row.Failover; f != nil && f.Fallback == 0 { // the node has already failed over automatically; only relabel that failover as manual
		f.Cause, f.By, f.Detail = uint32(OnRequest), e.Actor, body.Detail
		NodeTable.Put(tx, n.ID, row)
		record(tx, n.ID, n.Name, FailedOver, OnRequest, e.Actor, body.Detail)
		return nil
	}
	cause := OnRequest
	if body.Critical {
		cause = ServiceDown
	}
	beginFailover(tx, n.ID, row, cause, e.Actor, body.Detail)
	row.Failover.Back = back
	NodeTable.Put(tx, n.ID, row)
	return nil
}

// checkFailover returns an error if the users of node n cannot fail over now. Otherwise it returns the IDs of the
// backup nodes to exclude from the failover, because they are down or failed over themselves.
func checkFailover(tx *fsm.Tx, n Node, critical bool) (back []uint32, err error) {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "ha.failover", n.Name, text) }
	g, _ := GroupByName(tx, n.Group)
	backups := BackupCandidates(tx, n)
	switch f := n.Failover; {
	case !g.HA:
		return nil, refuse(fault.NotAllowed, "high availability is off for the group "+g.Name+": switch it on with `muster group put`")
	case len(backups) == 0:
		return nil, refuse(fault.NotAllowed, "there is no other node that could take the users of "+n.Name)
	case !n.Up:
		return nil, refuse(fault.Conflict, n.Name+" is down: its users are with their backups already, where those are up")
	case f != nil && f.Fallback == NoCause && (critical || f.Cause == OnRequest):
		return nil, refuse(fault.Conflict, n.Name+" is failed over already")
	case f != nil && f.Fallback == NoCause:
		return f.Back, nil
	}
	text := ""
	for _, b := range backups {
		switch {
		case !b.Up:
			back, text = append(back, b.ID), b.Name+" is down: start musterd there first"
		case b.Failover != nil:
			back, text = append(back, b.ID), b.Name+" is failed over itself: run `muster ha fallback "+b.Name+"` first"
		}
	}
	if len(back) == len(backups) {
		return nil, refuse(fault.Unavailable, "no backup can take the users of "+n.Name+": "+text)
	}
	return back, nil
}

func fallBack(tx *fsm.Tx, e *log.Entry, body *clusterpb.Fallback) error {
	row, err := loadNode(tx, "ha.fallback", body.Node)
	if err != nil {
		return err
	}
	if err := fsm.CheckRevision(e, row.Revision); err != nil {
		return err
	}
	f := row.Failover
	switch {
	case body.Away > Slots || body.Cause >= uint32(lastCause):
		return fault.New(fault.BadRequest, "ha.fallback", row.Name, "no such step or cause")
	case f == nil:
		return fault.New(fault.Conflict, "ha.fallback", row.Name, "there is nothing to do: the users of "+row.Name+" are at home")
	case !row.Up:
		return fault.New(fault.Unavailable, "ha.fallback", row.Name, row.Name+" is down: start musterd there first")
	}
	if f.Fallback == 0 {
		f.Fallback = body.Cause
		if body.Cause == 0 {
			f.Fallback = uint32(OnRequest)
		}
		f.FallbackBy, f.FallbackSince = e.Actor, tx.Time().UnixNano()
		record(tx, body.Node, row.Name, FallbackBegun, Cause(f.Fallback), e.Actor, "")
	}
	if body.Away == 0 {
		endFailover(tx, body.Node, row, Cause(f.Fallback), f.FallbackBy)
		return nil
	}
	if body.Away < f.Away {
		f.Away, row.Revision = body.Away, tx.Index()
	}
	NodeTable.Put(tx, body.Node, row)
	return nil
}
