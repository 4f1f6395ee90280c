package state

import (
	"slices"
	"strings"

	"muster/feature/identity/groups/state/groupspb"
	roles "muster/feature/identity/roles/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/log"
)

// MaxUpdate is the number of members that one entry may change.
const MaxUpdate = 10_000

// Update is a change of a group. Nil fields are unchanged.
type Update struct {
	ID           string
	Name         string // creates the group if necessary; "": the update applies only if it exists
	Rostered     *bool
	Role         *operation.Role
	CreatesRooms *bool
	Problem      *string
	Doubt        Doubt // changes with Problem
	Gone         *bool
	Put          []Member // a local JID without an account is skipped, unless it is restricted
	Remove       []string
	Delete       bool
}

// Entry returns the log entry of an update. It requires Since. Faults: BadRequest, TooLarge.
func (u Update) Entry() *log.Entry { return log.New(log.UserGroupUpdate, u.encode()) }

func (u Update) encode() *groupspb.Update {
	body := &groupspb.Update{Id: fsm.Text(u.ID), Name: fsm.Text(u.Name), Rostered: u.Rostered, Role: (*string)(u.Role), CreatesRooms: u.CreatesRooms,
		Gone: u.Gone, Remove: u.Remove, Delete: u.Delete}
	if u.Problem != nil {
		body.Problem = new(fsm.Text(*u.Problem))
		body.Doubt = uint32(u.Doubt)
	}
	for _, m := range u.Put {
		body.Put = append(body.Put, m.encode())
	}
	return body
}

// Apply applies an update within the transaction of another entry.
func (u Update) Apply(tx *fsm.Tx) error { return apply(tx, u.encode()) }

// Plain returns direct, unrestricted members.
func Plain(jids ...string) (all []Member) {
	for _, name := range jids {
		all = append(all, Member{JID: name})
	}
	return all
}

func update(tx *fsm.Tx, body *groupspb.Update) error {
	return apply(tx, body)
}

// rolesByPrecedence decides for a user whose groups have different roles.
var rolesByPrecedence = []operation.Role{operation.Compliance, operation.HelpDesk, operation.Auditor, operation.Reader}

func validate(u *groupspb.Update) error {
	refuse := func(code fault.Code, text string) error { return fault.New(code, "usergroup.update", u.Id, text) }
	switch role := operation.Role(u.GetRole()); {
	case u.Id == "" || len(u.Id) > MaxName || len(u.Name) > MaxName || strings.Contains(u.Id, "\x00"):
		return refuse(fault.BadRequest, "a group's name and ID must have 1 to 1000 bytes")
	case len(u.Put)+len(u.Remove) > MaxUpdate:
		return refuse(fault.TooLarge, "one change is limited to 10000 members")
	case slices.ContainsFunc(u.Put, func(m *groupspb.Member) bool { return !user.IsAccountJID(m.Jid) }):
		return refuse(fault.BadRequest, "a member must be a bare JID")
	case role != "" && !slices.Contains(rolesByPrecedence, role):
		return refuse(fault.BadRequest, "a group cannot have the role "+string(role))
	case (role != "" || u.GetRostered() || u.GetCreatesRooms()) && Group{ID: u.Id}.IsWallGroup():
		return refuse(fault.BadRequest, "compliance officers can change a wall group, so it cannot grant rights or appear in rosters; create a group with muster usergroup add")
	}
	return nil
}

func apply(tx *fsm.Tx, u *groupspb.Update) error {
	if err := validate(u); err != nil {
		return err
	}
	row, exists := Groups.Get(tx, u.Id)
	if !exists && u.Name == "" {
		return nil
	} else if !exists {
		row.Created = tx.Index()
	}
	formerName, formerRole, changed := row.Name, row.Role, u.Remove
	if u.Name != "" {
		row.Name = u.Name
	}
	assign(&row.Rostered, u.Rostered)
	assign(&row.Role, u.Role)
	assign(&row.CreatesRooms, u.CreatesRooms)
	assign(&row.Problem, u.Problem)
	assign(&row.Gone, u.Gone)
	if tx.Version() >= log.GroupDoubts {
		recordName(row, formerName)
		if u.Problem != nil {
			row.Doubt = u.Doubt
		}
	}
	if u.Delete {
		changed = JIDs(tx, u.Id)
	}
	for _, name := range changed {
		noteChange(tx, u.Id, name, nil)
		removeMember(tx, u.Id, row, name)
	}
	removed := len(changed)
	for _, m := range u.Put {
		if !u.Delete && (m.Restricted || user.Exists(tx, m.Jid) || !user.IsLocal(tx, jid.MustParse(m.Jid))) {
			noteChange(tx, u.Id, m.Jid, new(memberOf(m)))
			putMember(tx, u.Id, row, memberOf(m))
			changed = append(changed, m.Jid)
		}
	}
	holdMembers(tx, u.Id, changed[removed:])
	project(tx, u.Id, row)
	if u.Delete {
		deleteView(tx, u.Id)
		Groups.Delete(tx, u.Id)
	} else {
		save(tx, u.Id, row)
	}
	if row.Role != formerRole {
		changed = append(changed, JIDs(tx, u.Id)...)
	} else if row.Role == "" {
		return nil
	}
	return deriveRoles(tx, changed...)
}

func assign[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}

func save(tx *fsm.Tx, id string, row *groupspb.GroupRow) {
	row.Revision = tx.Index()
	Groups.Put(tx, id, row)
}

func putMember(tx *fsm.Tx, id string, row *groupspb.GroupRow, m Member) {
	if !Members.Has(tx, MemberKey{id, m.JID}) {
		row.Members++
		memberships.Add(tx, membershipKey{m.JID, id})
	}
	value := m.encode()
	value.Jid = ""
	Members.Put(tx, MemberKey{id, m.JID}, value)
}

func removeMember(tx *fsm.Tx, id string, row *groupspb.GroupRow, name string) {
	if Members.Has(tx, MemberKey{id, name}) {
		row.Members--
		Members.Delete(tx, MemberKey{id, name})
		memberships.Delete(tx, membershipKey{name, id})
	}
}

// deriveRoles gives users the roles of their present groups. An account with a local password gets none from LDAP,
// because help desk can create one under the name of any LDAP user.
func deriveRoles(tx *fsm.Tx, names ...string) error {
	for _, name := range names {
		u, exists := user.Get(tx, name)
		if !exists {
			continue
		}
		var held []operation.Role
		for _, id := range Of(tx, name) {
			if row := Groups.Value(tx, id); row.Role != "" && Grants(tx, id, name) && (!u.HasPassword() || groupOf(id, row).Source() != LDAP) {
				held = append(held, operation.Role(row.Role))
			}
		}
		var role operation.Role
		if i := slices.IndexFunc(rolesByPrecedence, func(r operation.Role) bool { return slices.Contains(held, r) }); i >= 0 {
			role = rolesByPrecedence[i]
		}
		if err := roles.SetFromGroups(tx, name, role); err != nil {
			return err
		}
	}
	return nil
}

// SourceEntry records why a source's synchronization fails, or with "" that it works. It requires Since.
func SourceEntry(source Source, problem string) *log.Entry {
	return log.New(log.UserGroupSource, &groupspb.SourceStatus{Source: fsm.Text(string(source)), Problem: fsm.Text(problem)})
}

func setSource(tx *fsm.Tx, body *groupspb.SourceStatus) error {
	Sources.PutOrDelete(tx, body.Source, body.Problem, body.Problem != "")
	return nil
}
