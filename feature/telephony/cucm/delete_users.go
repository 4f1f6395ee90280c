package cucm

import (
	"context"
	"time"

	"muster/feature/identity/cucm/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/log"
)

// Limits of what is deleted at once.
const (
	forgetMost = 1000 // users in one go
	forgetStep = 50   // in one record: each may be in many contact lists
)

// Old says who is to be forgotten.
type Old struct {
	Days   int  `json:"days" label:"Minimum days since deprovisioning" required:"" help:"Minimum number of days since the user was deprovisioned."`
	Delete bool `json:"delete" label:"Delete the users" help:"Delete the users with their rosters and messages instead of listing them."`
}

// Forgotten are users who were deleted, or would be.
type Forgotten struct {
	operation.Sentence
	Users []Former `json:"users"`
}

// Former is somebody who was a user once.
type Former struct {
	User  string    `json:"user"`
	Since time.Time `json:"since"`
	Why   string    `json:"why"`
}

// former returns users who have been none at the call manager since before a time, and whether there are more.
func former(r fsm.Reader, before time.Time) (users []Former, more bool) {
	users = []Former{}
	state.GoneSince(r, before, func(address string, p state.Person, since time.Time) bool {
		if u, ok := user.Get(r, address); !ok || u.IM {
			return true // an administrator lets her in all the same
		}
		if more = len(users) == forgetMost; !more {
			users = append(users, Former{address, since, p.Gone})
		}
		return !more
	})
	return users, more
}

func forgetLoss(_ context.Context, in *Old, loss string) string {
	if !in.Delete {
		return ""
	}
	return loss
}

func (f *Feature) forget(ctx context.Context, in *Old) (*Forgotten, error) {
	if in.Days < 1 {
		return nil, fault.New(fault.NotAcceptable, "sync.forget", "", "--days must be 1 or more (days since the user was deprovisioned in CUCM)")
	}
	users, more := former(f.r.State(), compliance.DeletionTime(f.r.State(), time.Now()).AddDate(0, 0, -in.Days))
	out := &Forgotten{Users: users}
	if in.Delete {
		names := make([]string, len(users))
		for i, u := range users {
			names[i] = u.User
		}
		operation.NameTargets(ctx, names)

		for done := 0; done < len(out.Users); done += forgetStep {
			var entries []*log.Entry
			for _, u := range out.Users[done:min(done+forgetStep, len(out.Users))] {
				entries = append(entries, user.DeleteEntry(f.r.State(), u.User))
			}
			if err := f.r.Propose(ctx, entries...); err != nil {
				return nil, err
			}
		}
	}
	switch {
	case len(out.Users) == 0:
		out.Text = textSyncNoneDeprovisioned.Text()
	case in.Delete:
		out.Text = plural.Count(len(out.Users), "user is", "users are") + " deleted."
	default:
		out.Text = plural.Count(len(out.Users), "user", "users") + " can be deleted: repeat the command with --delete."
	}
	if more {
		out.Text += " There are more: run the command again."
	}
	return out, nil
}
