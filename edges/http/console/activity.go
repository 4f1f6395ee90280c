package console

import (
	"context"
	"time"

	"muster/fsm/user"
	"muster/internal/admin/activityapi"
)

// What the overview shows of user.activity.
const (
	overviewDays   = 7
	overviewGroups = 7
)

// reusePerThousand is how long the overview reuses the active users, per full thousand of users. Counting them reads
// all users and groups, and the page reloads every few seconds.
const reusePerThousand = 2 * time.Second

// countedActivity is the same for every role that may see it.
type countedActivity struct {
	result  *activityapi.Activity
	expires time.Time
}

// activity returns the active users for the overview; nil if the reader may not see them.
func (q *request) activity() *activityapi.Activity {
	if !q.mayRun("user.activity") {
		return nil
	}

	if last := q.c.activity.Load(); last != nil && q.c.now().Before(last.expires) {
		return last.result
	}

	ctx, cancel := context.WithTimeout(q.Context(), overviewChecklistTime)
	defer cancel()
	out, err := activityapi.OpActivity.Do(ctx, q.c.o.Executor, activityapi.Query{})
	if err != nil {
		return nil // the overview is useful without it
	}

	out.Days = out.Days[max(0, len(out.Days)-overviewDays):]
	out.Groups = out.Groups[:min(len(out.Groups), overviewGroups)]

	if out.Warning == "" { // a node that did not answer may be back at the next reload
		reuse := time.Duration(user.Count(q.c.o.State)/1000) * reusePerThousand
		q.c.activity.Store(&countedActivity{&out, q.c.now().Add(reuse)})
	}
	return &out
}
