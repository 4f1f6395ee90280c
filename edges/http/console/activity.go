package console

import (
	"context"

	"muster/internal/admin/activityapi"
)

// What the overview shows of user.activity.
const (
	overviewDays   = 7
	overviewGroups = 7
)

// activity returns the active users for the overview; nil if the reader may not see them.
func (q *request) activity() *activityapi.Activity {
	if !q.mayRun("user.activity") {
		return nil
	}

	ctx, cancel := context.WithTimeout(q.Context(), overviewChecklistTime)
	defer cancel()
	out, err := activityapi.OpActivity.Do(ctx, q.c.o.Executor, activityapi.Query{})
	if err != nil {
		return nil // the overview is useful without it
	}

	out.Days = out.Days[max(0, len(out.Days)-overviewDays):]
	out.Groups = out.Groups[:min(len(out.Groups), overviewGroups)]
	return &out
}
