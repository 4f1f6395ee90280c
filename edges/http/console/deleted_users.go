package console

import (
	"strings"

	"muster/fsm/user"
	"muster/internal/admin/accountapi"
)

type deletedUsersPage struct {
	accountapi.DeletedUsers
	Search   string
	Retained bool // account.deleted_retention is set
}

func listDeletedUsers(q *request) error {
	search := strings.TrimSpace(q.FormValue("search"))
	deleted, err := execute(q, accountapi.OpDeleted, accountapi.DeletedQuery{Prefix: search})
	if err != nil {
		return err
	}
	return q.page("deletedusers", deletedUsersPage{deleted, search, user.DeletedRetention.Get(q.c.o.State, 0) > 0})
}

func restoreUser(q *request) error {
	out, err := execute(q, accountapi.OpRestore, accountapi.Restore{User: q.PostFormValue("user"), As: q.PostFormValue("as")})
	if err != nil {
		return q.again(listDeletedUsers, err)
	}
	return q.done(userURL(out.User), "user.restored", out.User)
}
