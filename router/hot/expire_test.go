package hot

import (
	"fmt"
	"testing"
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
