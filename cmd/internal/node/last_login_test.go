package node

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"muster/auth/history"
	"muster/cmd/internal/nodetest"
	"muster/edges/http/adminapi"
	"muster/feature/operations/activity"
	activitystate "muster/feature/operations/activity/state"
	"muster/fsm/user"
	"muster/internal/admin/activityapi"
	"muster/log"
	"muster/replication"
	"muster/router"
)

func TestLastLoginOutlivesItsNode(t *testing.T) { nodetest.Run(t, testLastLoginOutlivesItsNode) }

func testLastLoginOutlivesItsNode(t *testing.T) {
	all := machines(t, 3, func() router.Feature { return activity.New() })
	first, lost := all[0], all[2]
	jidOf := func(name any) string { return fmt.Sprint(name, "@", nodetest.Domain) }
	create := func(name any) *log.Entry { return user.CreateEntry(user.User{Name: jidOf(name), IM: true}) }
	logIn := func(name any) { lost.auth.RecordLogin(history.Visit{At: time.Now(), User: jidOf(name)}) }
	want := func(name any, known bool) {
		t.Helper()
		if got := activitystate.Of(first.State(), jidOf(name)); (got.Login != 0) != known {
			t.Errorf("%v has the activity %+v", name, got)
		}
	}

	const crowd = 600
	entries := []*log.Entry{create("early"), create("renamed"), create("erased"), create("deleted")}
	for i := range crowd {
		entries = append(entries, create(i))
	}
	if err := lost.router.Propose(t.Context(), entries...); err != nil {
		t.Fatal(err)
	}

	logIn("early")
	nodetest.Stop(t, lost.Node)
	lost.boot()
	time.Sleep(5 * time.Minute)
	want("early", true)

	before := first.Group().Applied()
	for i := range crowd {
		logIn(i)
	}
	time.Sleep(30 * time.Second)
	used := 0
	err := first.Group().ReadCommitted(before+1, first.Group().Applied(), func(r replication.Record) bool {
		entries, _ := log.Decode(r.Data) // none without data
		for _, e := range entries {
			if e.Kind == log.ActivityRecord {
				used++
			}
		}
		return true
	})
	if err != nil || used != 2 {
		t.Errorf("%d logins took %d entries, %v", crowd, used, err)
	}

	for _, name := range []string{"renamed", "erased", "deleted"} {
		logIn(name)
	}
	first.must(user.RenameEntry(jidOf("renamed"), jidOf("new")))
	first.must(user.EraseEntry(jidOf("erased")))
	first.must(user.DeleteEntry(first.State(), jidOf("deleted")))
	time.Sleep(time.Second)
	for _, name := range []string{"renamed", "erased", "deleted"} {
		first.must(create(name))
	}
	time.Sleep(30 * time.Second)
	lost.Kill()

	for name, known := range map[any]bool{0: true, crowd - 1: true, "new": true, "renamed": false, "erased": false, "deleted": false} {
		want(name, known)
	}
	shown, err := adminapi.OpUserShow.Do(first.asAdministrator(), first.Router().Executor(), adminapi.ByUser{User: jidOf(0)})
	if text, _ := json.Marshal(shown); err != nil || !shown.LastLoginUnlisted() {
		t.Errorf("%s, %v", text, err)
	}
}

func TestLastLoginsBeforeTheRaise(t *testing.T) {
	nodetest.Run(t, func(t *testing.T) {
		first := newMachine(t, "n1")
		first.features = append(first.features, func() router.Feature { return activity.New() })
		name := "ann@" + nodetest.Domain
		first.seedRelease(log.ServingVersion, user.CreateEntry(user.User{Name: name, IM: true}))
		first.boot()
		nodetest.AwaitReady(t, first.Node)
		second := first.admit("n2")
		nodetest.AwaitReady(t, second.Node)

		second.auth.RecordLogin(history.Visit{At: time.Now(), User: name})
		time.Sleep(time.Minute)
		first.wantVersion(log.ServingVersion, "in the rollback period")

		got, err := activityapi.OpActivity.Do(first.asAdministrator(), first.Router().Executor(), activityapi.Query{})
		if err != nil || !strings.HasPrefix(got.Text, "1 of 1 users") || got.Warning != "" {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}
