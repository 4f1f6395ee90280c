package presencestore

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

func TestMassExpiryIsDeferred(t *testing.T) {
	const rows = 8 * maxInlineExpiry
	s, err := Open(Options{Self: 1})
	if err != nil {
		t.Fatal(err)
	}
	for i := range rows {
		r := Row{User: user(fmt.Sprint("u", i)), Resource: "desk", Node: 2, Incarnation: 7}
		s.shard(r.User).insert(s, &r)
	}
	var tasks []func()
	notified := 0
	s.DeferWith(func(task func()) { tasks = append(tasks, task) })
	s.OnChange(func(Change) { notified++ })
	s.DropNode(2, 7, 0)
	if notified > 2*maxInlineExpiry {
		t.Errorf("%d rows were removed inline", notified)
	}
	restarted := Row{User: user("late"), Resource: "desk", Node: 2, Incarnation: 8}
	s.shard(restarted.User).insert(s, &restarted)
	for _, task := range tasks {
		task()
	}
	if notified != rows || s.Count() != 1 || !s.Online(restarted.User) {
		t.Errorf("%d notifications for %d rows, %d rows left", notified, rows, s.Count())
	}
}

func TestResumptionAfterTheGracePeriodIsAnnounced(t *testing.T) {
	const rows, grace = 4 * maxInlineExpiry, 30 * time.Second
	for after, want := range map[time.Duration]int{grace / 2: 0, 2 * grace: rows} {
		synctest.Test(t, func(t *testing.T) {
			s, err := Open(Options{Self: 1})
			if err != nil {
				t.Fatal(err)
			}
			all := make([]Row, rows)
			for i := range all {
				all[i] = Row{User: user(fmt.Sprint("u", i)), Resource: "desk", Node: 2, Incarnation: 7, Session: uint64(i + 1), Lingers: true, Presence: []byte("<presence/>")}
				s.shard(all[i].User).insert(s, &all[i])
			}
			announced := 0
			s.DeferWith(func(func()) {}) // the background queue is far behind
			s.OnChange(func(c Change) {
				if c.After != nil {
					announced++
				}
			})
			s.DropNode(2, 7, grace)
			time.Sleep(after)
			for _, r := range all {
				if _, err := s.Put(r); err != nil {
					t.Fatal(err)
				}
			}
			if announced != want {
				t.Errorf("after %v, %d resumptions were announced, want %d", after, announced, want)
			}
		})
	}
}

func TestLingerWhileLoginsAreQueued(t *testing.T) {
	const grace = 30 * time.Second
	for queued, want := range map[time.Duration]time.Duration{0: grace, 2 * grace: 2 * grace, time.Hour: maxLinger} {
		synctest.Test(t, func(t *testing.T) {
			s, err := Open(Options{Self: 1})
			if err != nil {
				t.Fatal(err)
			}
			row := Row{User: user("u"), Resource: "desk", Node: 2, Incarnation: 7, Session: 1, Lingers: true, Presence: []byte("<presence/>")}
			s.shard(row.User).insert(s, &row)
			start, offline := time.Now(), make(chan time.Duration, 1)
			s.LingerWhile(func() bool { return time.Since(start) < queued })
			s.OnChange(func(Change) { offline <- time.Since(start) })
			s.DropNode(2, 7, grace)
			if got := <-offline; got != want {
				t.Errorf("with logins queued for %v, the user went offline after %v, want %v", queued, got, want)
			}
		})
	}
}

func TestRetire(t *testing.T) {
	for _, returns := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, err := Open(Options{Self: 1})
			if err != nil {
				t.Fatal(err)
			}
			row := Row{User: user("u"), Resource: "desk", Session: 1, Presence: []byte("<presence/>")}
			_, _ = s.Put(row)
			s.Retire(row.User, row.Resource, row.Session, time.Minute)
			if time.Sleep(time.Second); !s.Online(row.User) {
				t.Error("the row is gone before its time")
			}
			if returns {
				_, _ = s.Put(row)
			}
			if time.Sleep(time.Hour); s.Online(row.User) != returns {
				t.Errorf("the session has returned: %v; the user is online: %v", returns, !returns)
			}
		})
	}
}

func TestRetiredRowDoesNotRejoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := Open(Options{Self: 1})
		if err != nil {
			t.Fatal(err)
		}
		row := Row{User: user("u"), Resource: "desk", Session: 1, Presence: []byte("<presence/>")}
		_, _ = s.Put(row)
		s.Retire(row.User, row.Resource, row.Session, time.Minute)
		if s.Begin(2); s.Online(row.User) {
			t.Error("the new incarnation publishes the row of a session that was resumed elsewhere")
		}
	})
}
