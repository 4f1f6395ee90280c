package directory

import (
	"context"
	"maps"
	"slices"
	"strings"

	scheme "muster/feature/identity/scheme/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/person"
)

// A poll lists all LDAP entries, and looks up by name each user whose entry is not listed exactly as the account has
// recorded it. Only that lookup changes an account. So a failed or incomplete listing costs time, and there is no
// cursor that a restart, a failover or another LDAP server could invalidate.

const (
	listFrom       = 500 // accounts; fewer are looked up as cheaply as they are listed
	entriesPerUser = 10  // the same holds if LDAP has more entries than this for each account
)

// AccountLister lists the state of all users' LDAP entries.
type AccountLister interface {
	// ListAccounts returns the states by JID, and omits those that it cannot learn by listing at most `most` entries.
	// The result must not be modified. An error means that listings keep failing.
	ListAccounts(ctx context.Context, domains []string, most int) (map[string]*person.Account, error)
}

// listAccounts leaves most of the poll's time to the lookups.
func (f *Feature) listAccounts(ctx context.Context, domains []string) (map[string]*person.Account, error) {
	accounts := user.Count(f.router.State())
	if f.lister == nil || accounts < listFrom {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, pollTimeout/5)
	defer cancel()
	return f.lister.ListAccounts(ctx, domains, entriesPerUser*accounts)
}

// selection is the accounts of one poll.
type selection struct {
	names  []jid.JID // of users, by domain
	users  map[jid.JID]user.User
	states map[jid.JID]person.Account

	// Users who are omitted above, because their entry is readable and as recorded.
	unchanged, unchangedActive int

	suspensions map[string]string // of all accounts, by JID
	unlisted    error             // why each user was looked up
}

// readStates selects the users in a scope, and reads the state of their entries.
func (f *Feature) readStates(ctx context.Context, scope pollScope) (*selection, error) {
	domains := f.polledDomains()
	var listed map[string]*person.Account
	var unlisted error
	if scope == nil {
		listed, unlisted = f.listAccounts(ctx, domains)
	}

	s := f.selectUsers(domains, scope, listed)
	s.unlisted = unlisted
	unsettled := slices.DeleteFunc(slices.Clone(s.names), func(who jid.JID) bool {
		_, settled := s.states[who]
		return settled
	})
	found, err := f.accounts.Accounts(ctx, unsettled)
	maps.Copy(s.states, found)
	return s, err
}

// selectUsers sets the states that the listing settles.
func (f *Feature) selectUsers(domains []string, scope pollScope, listed map[string]*person.Account) *selection {
	r, byName := f.router.State(), f.router.Live().Bool(setMatchByName)
	s := &selection{users: map[jid.JID]user.User{}, states: map[jid.JID]person.Account{}, suspensions: map[string]string{}}
	renaming := scheme.Changing(r)

	user.ScanAccess(r, func(u user.User) {
		s.noteSuspension(u)
		if !u.FollowsDirectory() || !slices.Contains(domains, domainOf(u.Name)) || renaming && scheme.IsPlanned(r, u.Name) {
			return
		}

		seen := listed[u.Name]
		settled := seen != nil && nextState(u.Directory, *seen, byName) == u.Directory
		if settled && len(seen.Unread) == 0 && seen.UnreadID == "" {
			s.unchanged++
			if countsAsActive(u) {
				s.unchangedActive++
			}
			return
		}

		who, err := jid.Parse(u.Name)
		if err != nil || scope != nil && !scope(who, u) {
			return
		}
		s.names = append(s.names, who)
		s.users[who] = u
		if settled {
			s.states[who] = *seen
		}
	})

	slices.SortStableFunc(s.names, func(a, b jid.JID) int { return strings.Compare(a.Domain, b.Domain) })
	return s
}

// countsAsActive reports whether the bulk-deletion guard counts a user.
func countsAsActive(u user.User) bool { return u.Active() && u.Directory.ID != "" }

func (s *selection) noteSuspension(u user.User) {
	if status := u.Directory.Suspension(); status != "" {
		s.suspensions[u.Name] = status
	}
}

// suspendedAfter returns the suspended users once a poll's changes are recorded.
func (f *Feature) suspendedAfter(s *selection, changed []jid.JID) []Suspended {
	for _, who := range changed {
		delete(s.suspensions, who.String())
		u, _ := user.Get(f.router.State(), who.String())
		s.noteSuspension(u)
	}

	all := make([]Suspended, 0, len(s.suspensions))
	for _, name := range slices.Sorted(maps.Keys(s.suspensions)) {
		all = append(all, Suspended{User: name, Status: s.suspensions[name]})
	}
	return all
}
