package operate_test

import (
	"fmt"
	"slices"
	"testing"

	"muster/cmd/internal/node/operate/operatetest"
	"muster/fsm/user"
)

func TestUsersReportShowsSuspension(t *testing.T) {
	const name = "lea@" + operatetest.Domain
	w := operatetest.New(t)
	w.Rig.Must(user.CreateEntry(user.User{Name: name, IM: true}))
	for _, status := range []user.DirectoryStatus{user.DirectoryDisabled, user.DirectoryMissing, user.DirectoryReplaced, user.DirectoryActive} {
		u, _ := user.Get(w.Rig.M, name)
		w.Rig.Must(user.DirectoryEntry(u, user.Directory{Status: status}))
		r, err := w.Operator.Report(t.Context(), "users", 0)
		if err != nil || len(r.Rows) != 1 {
			t.Fatal(r, err)
		}
		if got := r.Rows[0][slices.Index(r.Columns, "may_log_in")]; got != fmt.Sprint(status == user.DirectoryActive) {
			t.Errorf("LDAP entry %s: may_log_in is %s", status, got)
		}
	}
}
