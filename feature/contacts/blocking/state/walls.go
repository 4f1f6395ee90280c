package state

import (
	"slices"
	"strings"
	"time"

	"muster/feature/contacts/blocking/state/blockingpb"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

// Ethical walls, and the groups that administrators define for them.

// Limits of walls. Every node holds all walls and their members in memory.
const (
	MaxWalls       = 1000
	MaxParties     = 100    // on one side
	MaxGroupChange = 10_000 // JIDs in one entry
	MaxWallText    = 200    // bytes of a name or reason
)

// Walls holds the ethical walls by name.
var Walls = fsm.NewTable[string, *blockingpb.Wall]("blocking.walls", fsm.Naming(fsm.WithAccount, fsm.Confidential)).Since(5)

// wallKey identifies a wall. PeerID is "" for one of this cluster.
type wallKey struct{ PeerID, Name string }

// wallTimes holds the time (RFC 3339) at which this cluster got a wall.
var wallTimes = fsm.NewTable[wallKey, string]("blocking.wall-times", fsm.Impersonal).Since(log.MembershipPeriods)

// WallCreated returns when this cluster got a wall; zero if that was below log.MembershipPeriods.
func WallCreated(r fsm.Reader, peerID, name string) time.Time {
	created, _ := time.Parse(time.RFC3339Nano, wallTimes.Value(r, wallKey{peerID, name}))
	return created
}

func noteWall(tx *fsm.Tx, peerID, name string, created bool) {
	if tx.Version() >= log.MembershipPeriods {
		wallTimes.PutOrDelete(tx, wallKey{peerID, name}, tx.Time().UTC().Format(time.RFC3339Nano), created)
	}
}

// The kinds of parties.
const (
	LocalGroup = "group"
	LDAPGroup  = "ldap"
	Domain     = "domain"
)

// Party is a group or domain on one side of a wall.
type Party struct {
	Kind, Name string
	ID         string // for LDAPGroup, which stands for any group but a wall group
	AsGroup    bool   `json:",omitempty"` // an LDAPGroup that was given as group:NAME
}

// GroupID returns the ID of the party's user group; "" for a domain.
func (p Party) GroupID() string {
	if p.Kind == LocalGroup {
		return groups.WallID(p.Name)
	}
	return p.ID
}

// String returns the party as administrators write it.
func (p Party) String() string {
	if p.AsGroup {
		return LocalGroup + ":" + p.Name
	}
	return p.Kind + ":" + p.Name
}

// Wall separates everyone on one side from everyone on the other. Peer clusters exchange it as JSON, so its field names and those of Party never change.
type Wall struct {
	Name   string
	Sides  [2][]Party
	Reason string
}

// WallEntry creates or replaces a wall; one without parties is deleted.
func WallEntry(w Wall) *log.Entry { return log.New(log.WallPut, encodeWall(w)) }

func encodeWall(w Wall) *blockingpb.Wall {
	var sides [2][]*blockingpb.Party
	for i, side := range w.Sides {
		for _, p := range side {
			sides[i] = append(sides[i], &blockingpb.Party{Kind: p.Kind, Name: fsm.Text(p.Name), Id: p.ID, AsGroup: p.AsGroup})
		}
	}
	return &blockingpb.Wall{Name: fsm.Text(w.Name), SideA: sides[0], SideB: sides[1], Reason: fsm.Text(w.Reason)}
}

func decodeWall(row *blockingpb.Wall) Wall {
	w := Wall{Name: row.Name, Reason: row.Reason}
	for i, side := range [][]*blockingpb.Party{row.SideA, row.SideB} {
		for _, p := range side {
			w.Sides[i] = append(w.Sides[i], Party{p.Kind, p.Name, p.Id, p.AsGroup})
		}
	}
	return w
}

// GetWall returns a wall, or one without parties if none has the name.
func GetWall(r fsm.Reader, name string) Wall { return decodeWall(Walls.Value(r, name)) }

// AllWalls returns the walls in order of name.
func AllWalls(r fsm.Reader) (all []Wall) {
	for row := range Walls.Values(r) {
		all = append(all, decodeWall(row))
	}
	return all
}

// GroupEntry changes the members of a group. Adding creates the group.
func GroupEntry(group string, add, remove []jid.JID) *log.Entry {
	return log.New(log.WallGroup, &blockingpb.GroupChange{Group: fsm.Text(group), Add: texts(add), Remove: texts(remove)})
}

// DeleteGroupEntry deletes a group that no wall uses.
func DeleteGroupEntry(group string) *log.Entry {
	return log.New(log.WallGroup, &blockingpb.GroupChange{Group: fsm.Text(group), Delete: true})
}

func hasGroup(r fsm.Reader, name string) bool {
	return groups.WallGroups.Has(r, name) || groups.Groups.Has(r, groups.WallID(name))
}

func checkName(op, name string) error {
	if name == "" || len(name) > MaxWallText || strings.ContainsFunc(name, func(r rune) bool { return r < ' ' || r == ',' }) {
		return fault.New(fault.BadRequest, op, "", "a name must have 1 to 200 bytes and no commas or control characters")
	}
	return nil
}

func noGroup(op, name string) error {
	return fault.New(fault.NotFound, op, name, "there is no wall group "+name+"; create it with muster wall add-members")
}

func putWall(tx *fsm.Tx, body *blockingpb.Wall) error {
	const op = "wall.set"
	if err := checkName(op, body.Name); err != nil {
		return err
	}
	w, exists := decodeWall(body), Walls.Has(tx, body.Name)
	a, b := len(w.Sides[0]), len(w.Sides[1])
	switch {
	case a+b == 0 && !exists:
		return fault.New(fault.NotFound, "wall.delete", w.Name, "there is no such wall")
	case a+b == 0:
		Walls.Delete(tx, w.Name)
		noteWall(tx, "", w.Name, false)
		return nil
	case min(a, b) == 0 || max(a, b) > MaxParties:
		return fault.New(fault.BadRequest, op, w.Name, "each side needs 1 to 100 groups or domains")
	case len(w.Reason) > MaxWallText:
		return fault.New(fault.TooLarge, op, w.Name, "the reason is limited to 200 bytes")
	case !exists && Walls.Range(tx).Count() >= MaxWalls:
		return fault.New(fault.TooLarge, op, w.Name, "a cluster is limited to 1000 walls")
	}
	for _, p := range slices.Concat(w.Sides[0], w.Sides[1]) {
		switch {
		case p.Kind == LocalGroup && !hasGroup(tx, p.Name):
			return noGroup(op, p.Name)
		case p.Kind != LocalGroup && p.Kind != LDAPGroup && p.Kind != Domain, p.Name == "":
			return fault.New(fault.BadRequest, op, w.Name, "malformed party")
		}
	}
	if !exists {
		noteWall(tx, "", w.Name, true)
	}
	Walls.Put(tx, w.Name, body)
	return nil
}

func changeGroup(tx *fsm.Tx, body *blockingpb.GroupChange) error {
	const op = "wall.group"
	if err := checkName(op, body.Group); err != nil {
		return err
	}
	switch {
	case !hasGroup(tx, body.Group) && len(body.Add) == 0:
		return noGroup(op, body.Group)
	case body.Delete:
		return deleteGroup(tx, body.Group)
	case len(body.Add)+len(body.Remove) > MaxGroupChange:
		return fault.New(fault.TooLarge, op, body.Group, "one change is limited to 10000 members")
	}
	for _, text := range body.Add {
		j, err := jid.Parse(text)
		switch {
		case err != nil || j.Local == "" || j.Bare().String() != text:
			return fault.New(fault.BadRequest, op, text, "a member must be a bare JID")
		case user.IsLocal(tx, j) && !user.Exists(tx, text):
			return fault.New(fault.NotFound, op, text, "there is no user "+text)
		}
	}
	if groups.Unified(tx) {
		return groups.Update{ID: groups.WallID(body.Group), Name: body.Group, Put: groups.Plain(body.Add...), Remove: body.Remove}.Apply(tx)
	}
	if !hasGroup(tx, body.Group) {
		groups.WallGroups.Add(tx, body.Group)
	}
	for _, text := range body.Add {
		groups.WallMembers.Add(tx, groups.MemberKey{Group: body.Group, JID: text})
	}
	for _, text := range body.Remove {
		groups.WallMembers.Delete(tx, groups.MemberKey{Group: body.Group, JID: text})
	}
	return nil
}

func deleteGroup(tx *fsm.Tx, group string) error {
	for _, w := range AllWalls(tx) {
		if slices.Contains(slices.Concat(w.Sides[0], w.Sides[1]), Party{Kind: LocalGroup, Name: group}) {
			return fault.New(fault.Conflict, "wall.group", group, "the wall "+w.Name+" uses this group; change or delete the wall first")
		}
	}
	if groups.Unified(tx) {
		return groups.Update{ID: groups.WallID(group), Delete: true}.Apply(tx)
	}
	groups.WallMembers.DeleteAll(tx, group)
	groups.WallGroups.Delete(tx, group)
	return nil
}
