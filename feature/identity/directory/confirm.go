package directory

import (
	"context"
	"sync"
	"time"

	"muster/auth"
	scheme "muster/feature/identity/scheme/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
)

// Without polling, a user's LDAP entry is read when a long-lived credential is used. With polling, that is
// necessary only while LDAP may be withholding entry IDs.
const (
	confirmedFor   = time.Minute      // the default polling interval
	confirmRetry   = 10 * time.Second // after the directory did not respond
	confirmTimeout = 3 * time.Second
	maxConfirming  = 16 // concurrent searches of one node
)

var _ auth.LDAPStatus = (*Feature)(nil)

// confirmations caches the last result for each existing user.
type confirmations struct {
	slots  chan struct{}
	byUser sync.Map // JID → confirmation
}

type confirmation struct {
	refusal error
	until   time.Time
}

func (c *confirmations) forgetAdmitted() {
	for name, cached := range c.byUser.Range {
		if last, _ := cached.(confirmation); last.refusal == nil {
			c.byUser.Delete(name)
		}
	}
}

// ldapUser returns the account of a user whose access depends on an LDAP entry.
func (f *Feature) ldapUser(name string) (who jid.JID, u user.User, ok bool) {
	who, err := jid.Parse(name)
	if err != nil || f.accounts == nil || !f.accounts.Serves(who.Domain) {
		return who, u, false
	}
	u, ok = user.Get(f.router.State(), name)
	return who, u, ok && u.FollowsDirectory()
}

// Unconfirmable implements auth.LDAPStatus.
func (f *Feature) Unconfirmable(name string) bool {
	who, _, ok := f.ldapUser(name)
	return ok && !f.accounts.Polls(who.Domain)
}

// ConfirmAccount implements auth.LDAPStatus. As with polling, the last result stands while the directory is unreachable.
func (f *Feature) ConfirmAccount(name string) error {
	who, u, ok := f.ldapUser(name)
	if !ok || !f.accounts.Polls(who.Domain) || scheme.IsPlanned(f.router.State(), name) {
		return nil
	}
	polled := f.Follows(who.Domain)
	if polled && (f.idsWithheld() == fact.No || u.Directory.ID == "") {
		return nil
	}

	cached, _ := f.confirmed.byUser.Load(name)
	last, _ := cached.(confirmation)
	if time.Now().Before(last.until) {
		return last.refusal
	}
	next := confirmation{until: time.Now().Add(confirmedFor)}
	seen, err := f.readAccount(who)
	switch doubt := f.Identify(who, seen); {
	case polled && fault.Is(doubt, fault.Forbidden): // the poll records it, unless it finds a rename
		next = confirmation{doubt, time.Now().Add(confirmRetry)}
	case doubt != nil:
		f.Observe(context.Background(), who, seen)
		next = confirmation{doubt, time.Now().Add(confirmRetry)}
	case err != nil:
		f.router.Logger().Warn("directory_failed", "account", name, "error", err)
		next = confirmation{last.refusal, time.Now().Add(confirmRetry)}
	case polled: // the poll decides everything else
	case seen.Exists == fact.Yes:
		f.Observe(context.Background(), who, seen)
		if seen.Blocked() == fact.Unknown && fault.Is(last.refusal, fault.Forbidden) {
			next.refusal = last.refusal
		} else if seen.Blocked() == fact.Yes {
			next.refusal = fault.New(fault.Forbidden, "directory.confirm", name, "the LDAP account is disabled or has expired: ask your administrator")
		}
	case u.Directory.ID != "": // not recorded: a wrong search base would revoke the credentials of all users for good
		next.refusal = fault.New(fault.Forbidden, "directory.confirm", name, "the LDAP account is disabled, deleted or outside the search filter: ask your administrator")
	}
	f.confirmed.byUser.Store(name, next)
	return next.refusal
}

func (f *Feature) readAccount(who jid.JID) (person.Account, error) {
	return f.readAccountIn(f.confirmed.slots, who)
}

// readAccountIn reads a user's entry as soon as one of the slots is free.
func (f *Feature) readAccountIn(slots chan struct{}, who jid.JID) (person.Account, error) {
	ctx, cancel := context.WithTimeout(context.Background(), confirmTimeout)
	defer cancel()
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return person.Account{}, ctx.Err()
	}
	states, err := f.accounts.Accounts(ctx, []jid.JID{who})
	seen := states[who]
	if err == nil && seen.Exists == fact.Unknown {
		err = fault.New(fault.Unavailable, "directory.confirm", who.String(), "several LDAP entries match this user name, or the name is not readable; diagnose with muster test ldap")
	}
	return seen, err
}
