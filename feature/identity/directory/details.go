package directory

import (
	"context"
	"errors"
	"slices"
	"time"

	details "muster/feature/identity/details/state"
	"muster/internal/model/person"
	"muster/internal/outside"
	"muster/router"
	"muster/router/jobs"
)

// detailsInterval is the time between two readings of the users' details on a cluster without user synchronization.
const detailsInterval = time.Hour

// detailsJob reads the titles, departments and phone numbers for user search, unless user synchronization does.
func (f *Feature) detailsJob() router.Job {
	var (
		last    time.Time
		refusal error // of the last reading
	)
	step := func(ctx context.Context) (bool, error) {
		if f.setting("search.directory") != "true" || f.syncsUsers() || f.checkSync() != nil {
			last, refusal = time.Time{}, nil
			return false, nil
		}
		if time.Since(last) < detailsInterval {
			return false, refusal
		}

		ctx, cancel := context.WithTimeout(ctx, syncTimeout)
		defer cancel()
		run, err := f.readUsers(ctx)
		if err == nil {
			err = run.writeDetails(ctx, run.plan())
		} else if outside.ClassOf(errors.Unwrap(err)) != outside.Refused {
			return false, jobs.ErrSkipped // an outage has its own alarm
		}

		last, refusal = time.Now(), err
		return false, err
	}
	return router.Job{Name: "directory-details", Every: time.Minute, FirstRetry: time.Minute, Delayed: true, Step: step}
}

// writeDetails makes the accounts' details equal to their entries'. An administrator's stay while LDAP has none.
func (s *syncRun) writeDetails(ctx context.Context, pl *userPlan) error {
	all := details.All(s.router.State())
	var changes []details.Change
	for name := range pl.accounts { // order: independent rows
		stored, listed := all[name], detailsOf(pl.entryOf[name])
		if listed != stored && (stored.FromLDAP || !listed.IsEmpty()) {
			changes = append(changes, details.Change{User: name, Details: listed})
		}
	}

	for batch := range slices.Chunk(changes, recordBatch) {
		if err := s.router.Propose(ctx, details.SetEntry(batch...)); err != nil {
			return err
		}
	}
	return nil
}

// detailsOf returns the details in an entry, which may be nil.
func detailsOf(e *person.Entry) details.Details {
	if e == nil {
		return details.Details{}
	}

	text := func(field person.Field) string { return fit(e.Text[field], details.MaxText) }
	d := details.Details{Title: text(person.Title), Department: text(person.Department), Phone: text(person.Phone), Mobile: text(person.Mobile)}
	d.FromLDAP = !d.IsEmpty()
	return d
}
