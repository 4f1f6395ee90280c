package console

import (
	"strings"
	"time"

	"muster/fsm/user"
)

type deletedUsersPage struct {
	Users []struct {
		User, Name, Alias string
		Deleted, Expires  time.Time
		Held              bool
	}
	More     bool
	Search   string
	Retained bool // account.deleted_retention is set
}

func listDeletedUsers(q *request) error {
	page := deletedUsersPage{Search: strings.TrimSpace(q.FormValue("search")), Retained: user.DeletedRetention.Get(q.c.o.State, 0) > 0}
	if err := q.call("user.deleted", map[string]any{"prefix": page.Search}, &page); err != nil {
		return err
	}
	return q.page("deletedusers", page)
}

func restoreUser(q *request) error {
	var out struct{ User string }
	if err := q.call("user.restore", map[string]any{"user": q.PostFormValue("user"), "as": q.PostFormValue("as")}, &out); err != nil {
		return q.again(listDeletedUsers, err)
	}
	return q.done(userURL(out.User), "user.restored", out.User)
}
