package account

import (
	"context"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/phrase"
)

// restoreAttempts allows for a synchronization that creates the account once more between its deletion and the restore.
const restoreAttempts = 3

// HasData reports whether an account may have messages or personal roster entries, or is behind an ethical wall that
// its deleted predecessor is not behind. messages may be nil.
type HasData func(control, messages fsm.Reader, u user.User, predecessor user.Deleted) bool

var textRestoredInPlace = phrase.New("account.restored-in-place",
	"%s The account that synchronization had re-created is deleted, and muster user deleted lists it.")

// restoreAs restores a deleted account under a JID, in place of an empty account of the same LDAP entry.
func (f *Feature) restoreAs(ctx context.Context, d user.Deleted, to string) (inPlace bool, err error) {
	r := f.reg.Router()
	for attempt := 1; ; attempt++ {
		replaced, err := f.deleteRecreated(ctx, d, to)
		if err != nil {
			return false, err
		}
		inPlace = inPlace || replaced
		if !user.Exists(r.State(), to) {
			f.awaitMessages(ctx, d.Alias, to)
		}

		err = r.Propose(ctx, user.RestoreEntry(d.Alias, to))
		if !replaced || !fault.Is(err, fault.Conflict) || attempt == restoreAttempts {
			return inPlace, err
		}
	}
}

// deleteRecreated deletes the account with a JID if it is an empty one of a deleted account's LDAP entry. It requires
// that the deletion can be undone, because the account may have other data or receive a message meanwhile.
func (f *Feature) deleteRecreated(ctx context.Context, d user.Deleted, name string) (deleted bool, err error) {
	r := f.reg.Router()
	u, exists := user.Get(r.State(), name)
	if !exists || d.Directory.ID == "" || u.Directory.ID != d.Directory.ID || user.DeletedRetention.Get(r.State(), 0) == 0 {
		return false, nil
	}

	if !f.awaitMessages(ctx, d.Alias, name) {
		return false, fault.New(fault.Unavailable, "user.restore", name, user.UnsettledReason+"; try again shortly")
	}
	if u.Locked || u.HasPassword() || f.hasData(r.State(), r.Messages(), u, d) {
		return false, nil
	}

	e := user.DeleteEntry(r.State(), name)
	e.Expect = u.Revision
	audited, done := r.Executor().Attach(ctx, "user.delete", name)
	err = r.Propose(audited, e)
	done(err)
	return err == nil, err
}
