package account

import (
	"cmp"
	"context"
	"strings"
	"time"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/admin/accountapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
	"muster/log"
	"muster/router"
	"muster/router/jobs"
)

const (
	expiryInterval = time.Minute
	expiryStep     = 20   // accounts in one record
	listLimit      = 1000 // accounts in one answer
)

var (
	textRestored = phrase.New("account.restored", "Restored %s. The password is unchanged, but SIP phones, API tokens and webhooks need new credentials.")
	textPurged   = phrase.New("account.purged", "Erased %s. The messages are purged in the background.")
)

func (f *Feature) listDeleted(ctx context.Context, in *accountapi.DeletedQuery) (*accountapi.DeletedUsers, error) {
	r, prefix := f.reg.Router().State(), strings.ToLower(strings.TrimSpace(in.Prefix))
	out, held := &accountapi.DeletedUsers{Users: []accountapi.DeletedUser{}}, compliance.HeldJIDs{}
	if operation.CallerOf(ctx).May(operation.Administrator) { // who would learn it from a refused purge
		held = compliance.Held(r)
	}
	user.ScanDeleted(r, func(d user.Deleted) bool {
		if !strings.HasPrefix(d.Name, prefix) {
			return true
		}
		if out.More = len(out.Users) == listLimit; !out.More {
			out.Users = append(out.Users, accountapi.DeletedUser{User: d.Name, Name: d.DisplayName, Alias: d.Alias, Deleted: d.Time, Expires: d.Expires, Held: held.Covers(d.Name, d.Alias)})
		}
		return !out.More
	})
	return out, nil
}

func (f *Feature) restore(ctx context.Context, in *accountapi.Restore) (*accountapi.Renamed, error) {
	r := f.reg.Router()
	d, err := findDeleted(r.State(), "user.restore", in.User)
	if err != nil {
		return nil, err
	}
	to, err := complete(r.State(), "user.restore", cmp.Or(strings.TrimSpace(in.As), d.Name))
	if err != nil {
		return nil, err
	}
	if err := f.checkNewJID(d.User, to); err != nil {
		return nil, err
	}

	inPlace, err := f.restoreAs(ctx, d, to)
	if err != nil {
		return nil, err
	}
	out := &accountapi.Renamed{Text: textRestored.Text(to), User: to, Complete: f.awaitMessages(ctx, d.Alias, to)}
	if inPlace {
		out.Text = textRestoredInPlace.Text(out.Text)
	}
	if !out.Complete {
		out.Text = textMoving.Text(out.Text)
	}
	return out, nil
}

// Purge is the input of user.purge.
type Purge struct {
	User   string `json:"user" label:"User" arg:"" help:"JID of the deleted user. If several deleted users had that JID, give the alias that muster user deleted shows."`
	Delete bool   `json:"delete" label:"Erase the active account with this JID" help:"Erase the active account with this JID, instead of an account that is already deleted."`
}

// Purged is the result of user.purge.
type Purged struct {
	operation.Sentence
}

func (f *Feature) purge(ctx context.Context, in *Purge) (*Purged, error) {
	r := f.reg.Router()
	name, err := complete(r.State(), "user.purge", in.User)
	if err != nil {
		return nil, err
	}
	target := name
	if in.Delete && !user.Exists(r.State(), name) { // a repetition must not erase an earlier holder
		return nil, fault.New(fault.NotFound, "user.purge", name, "no user "+name+"; if the user is already deleted, erase the retained data with muster user purge "+name)
	}
	if !in.Delete {
		d, err := findDeleted(r.State(), "user.purge", name)
		if fault.Is(err, fault.NotFound) && user.VacatedBy(r.State(), name) != "" {
			return nil, fault.New(fault.NotFound, "user.purge", name, name+" is already erased, but files that the user has sent may remain; delete them with muster file delete --user "+name)
		}
		if err != nil {
			return nil, err
		}
		name, target = d.Name, d.Alias
	}
	if reason := protection(compliance.NewGuard(r.State(), nil, time.Now()), name, target); reason != compliance.Deletable {
		return nil, fault.New(fault.NotAllowed, "user.purge", name, name+" cannot be erased: "+string(reason))
	}
	return &Purged{operation.Sentence{Text: textPurged.Text(name)}}, r.Propose(ctx, user.PurgeEntry(target))
}

func protection(g *compliance.Guard, names ...string) compliance.Reason {
	return g.Keeps(compliance.Item{Kind: compliance.Account, Parties: names}, compliance.Removal)
}

// complete normalizes a JID, whose domain may be omitted if the cluster has only one.
func complete(r fsm.Reader, op, name string) (string, error) {
	j, err := parseUser(op, operation.CompleteUser(name, config.Domains(r)))
	return j.String(), err
}

// findDeleted returns the deleted account that a JID or an alias names.
func findDeleted(r fsm.Reader, op, given string) (user.Deleted, error) {
	name, err := complete(r, op, given)
	if d, ok := user.GetDeleted(r, name); ok || err != nil {
		return d, err
	}
	switch all := user.DeletedWith(r, name); {
	case len(all) == 1:
		return all[0], nil
	case len(all) > 1:
		var choices []string
		for _, d := range all {
			choices = append(choices, d.Alias+" (deleted "+d.Time.Format(time.DateTime)+" UTC)")
		}
		return user.Deleted{}, fault.New(fault.Conflict, op, name, "several deleted users had the JID "+name+"; name one of "+strings.Join(choices, ", "))
	case user.Exists(r, name):
		return user.Deleted{}, fault.New(fault.NotFound, op, name, name+" is not deleted: the account still exists; muster user deleted lists the deleted users")
	case user.DeletedRetention.Get(r, 0) == 0:
		return user.Deleted{}, fault.New(fault.NotFound, op, name, "no deleted user "+name+" is retained, because account.deleted_retention is 0")
	}
	return user.Deleted{}, fault.New(fault.NotFound, op, name, "no deleted user "+name+" is retained; see muster user deleted")
}

func (f *Feature) expiryJob() router.Job {
	return router.Job{Name: "deleted-users", Where: jobs.ControlLeader, Every: expiryInterval, Delayed: true, AfterRestore: true,
		Event: "deleted_users_not_purged", Step: f.expire}
}

// expire purges the next deleted accounts whose retention period has ended.
func (f *Feature) expire(ctx context.Context) (more bool, err error) {
	r := f.reg.Router()
	guard := compliance.NewGuard(r.State(), nil, time.Now())
	var expired []string
	var entries []*log.Entry
	user.ScanDeleted(r.State(), func(d user.Deleted) bool {
		if d.Expires.Before(guard.Now()) && protection(guard, d.Name, d.Alias) == compliance.Deletable {
			expired, entries = append(expired, d.Alias), append(entries, user.EraseEntry(d.Alias))
		}
		return len(entries) < expiryStep
	})
	if len(entries) == 0 || compliance.JustRestored(r.State(), guard.Now()) { // the backup may have been restored for one of them
		return false, nil
	}

	audited, done := r.Executor().AttachEach(ctx, "user.purge", expired)
	results, err := r.Proposer().Propose(audited, entries...)
	if err != nil {
		return false, err
	}

	for i, result := range results {
		done(i, result.Err)
		err = cmp.Or(err, result.Err)
	}
	return len(entries) == expiryStep, err
}
