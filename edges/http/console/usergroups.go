package console

import (
	"net/url"

	"muster/internal/admin/groupsapi"
	"muster/internal/operation"
)

const userGroupList = Root + "features/usergroup"

func userGroupURL(group string) string { return Root + "usergroups/" + url.PathEscape(group) }

// UserGroupURL is the page of a user group, by its ID or name.
func (v *view) UserGroupURL(group string) string { return userGroupURL(group) }

type userGroupPage struct {
	groupsapi.GroupDetails
	memberList `json:"-"`
	Listed     bool // the reader may see the members
	Rights     []input
	UsedBy     []groupUse
}

// memberList is a page of usergroup.members.
type memberList struct {
	Rows []groupMember `json:"members"`
	Next string
}

type groupMember struct{ User, Group, Path, Status string }

// groupUse is a use with the page on which it can be ended.
type groupUse struct {
	groupsapi.Use
	URL string
}

var usePages = map[string]string{"ethical wall": "features/wall", "retention rule": "compliance/retention", "legal hold": "compliance/holds"}

// IsLocal reports whether the members are edited here.
func (p userGroupPage) IsLocal() bool { return p.Source == "local" }

// List prepares the template "list".
func (p userGroupPage) List(v *view) *listView {
	spec := listSpec{path: "usergroups/" + url.PathEscape(p.ID), hint: "users.find", searched: true, cursor: "after"}
	return v.list("groupmembers", spec, p.Rows, p.Next)
}

func (q *request) groupMembers(group, after string) (list memberList, err error) {
	in := map[string]any{"group": group, "search": q.search(), "after": after, "limit": membersPerPage}
	err = q.c.o.Executor.Call(q.Context(), "usergroup.members", in, &list)
	return list, err
}

func showUserGroup(q *request) error {
	g, err := execute(q, groupsapi.OpShow, groupsapi.GroupName{Group: q.PathValue("group")})
	if err != nil {
		return err
	}

	page := userGroupPage{GroupDetails: g, Listed: q.mayRun("usergroup.members")}
	if page.Listed {
		if page.memberList, err = q.groupMembers(g.ID, q.URL.Query().Get("after")); err != nil {
			return err
		}
	}

	for _, use := range g.Uses {
		target := Root + usePages[use.Kind]
		if use.Kind == "room" {
			target = roomURL(use.Name)
		}
		page.UsedBy = append(page.UsedBy, groupUse{use, target})
	}

	if set, err := q.operation("usergroup.set"); err == nil && q.may(set.Role) {
		for _, in := range q.inputs(set, g.ID)[1:] {
			if in.Name != "rosters" || page.IsLocal() {
				page.Rights = append(page.Rights, in)
			}
		}
	}
	return q.page("usergroup", page)
}

func createUserGroup(q *request) error {
	in := groupsapi.NewGroup{Name: q.PostFormValue("name"), Users: splitList(q.PostFormValue("users"))}
	g, err := execute(q, groupsapi.OpCreate, in)
	if err != nil {
		return q.again(newUserGroup, err)
	}
	return q.done(userGroupURL(g.ID), "usergroups.created", g.Group)
}

func newUserGroup(q *request) error {
	return q.page("newusergroup", q.inputs(groupsapi.OpCreate.Operation, ""))
}

// changeUserGroup returns the handler of a form on a group's page. values returns nil if there is nothing to change.
func changeUserGroup(name string, values func(q *request, o operation.Operation, id string) (map[string][]string, error)) func(*request) error {
	return func(q *request) error {
		if err := q.ParseForm(); err != nil {
			return err
		}
		o, err := q.operation(name)
		if err != nil {
			return err
		}
		g, err := execute(q, groupsapi.OpShow, groupsapi.GroupName{Group: q.PathValue("group")})
		if err != nil {
			return err
		}

		in, err := values(q, o, g.ID)
		if err == nil && in == nil {
			return q.done(userGroupURL(g.ID), "settings.unchanged")
		}
		if err == nil {
			_, err = q.runWith(q.Context(), name, in)
		}
		if err != nil {
			return q.again(showUserGroup, err)
		}
		return q.done(userGroupURL(g.ID), "usergroups.saved", g.Group)
	}
}

func addedMembers(q *request, _ operation.Operation, id string) (map[string][]string, error) {
	users := splitList(q.PostForm.Get("users"))
	if len(users) == 0 {
		return nil, nil
	}
	return map[string][]string{"group": {id}, "users": users}, nil
}

func removedMember(q *request, _ operation.Operation, id string) (map[string][]string, error) {
	return map[string][]string{"group": {id}, "users": {literally(q.PostForm.Get("member"))}}, nil
}

// literally marks a JID or domain from a list, so that no operation takes it for a username or an email address.
func literally(listed string) string { return listed + "." }

func deleteUserGroup(q *request) error {
	g, err := execute(q, groupsapi.OpShow, groupsapi.GroupName{Group: q.PathValue("group")})
	if err != nil {
		return err
	}

	if _, err := q.runWith(q.Context(), "usergroup.delete", map[string][]string{"group": {g.ID}}); err != nil {
		return q.again(showUserGroup, err)
	}
	return q.done(userGroupList, "usergroups.deleted", g.Group)
}
