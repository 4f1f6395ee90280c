package directory

import (
	"context"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/rpc"
)

// While LDAP withholds an entry's ID, the entry may belong to a new user with the same name. The account is not
// suspended, which would revoke its credentials for good, but logins are refused. Single sign-on does not read the
// entry, so each poll announces to all nodes whether they have to.

const callIDsWithheld rpc.Node[bool, rpc.None] = "directory.ids-withheld"

// Identify fails with Unavailable if the entry that a login has read cannot be compared with the account's stored ID,
// and with Forbidden if it is another entry. That does not depend on Observe, which needs a quorum.
func (f *Feature) Identify(who jid.JID, seen person.Account) error {
	u, _ := user.Get(f.router.State(), who.String())
	byName := f.router.Live().Bool(setMatchByName)
	unread := seen.Exists == fact.Unknown && f.idsWithheld() == fact.Yes && f.accounts.Polls(who.Domain)
	if unidentified(u.Directory, seen, byName) || unread && u.Directory.ID != "" && !byName {
		return fault.New(fault.Unavailable, "directory.identify", who.String(),
			"the ID of your LDAP entry cannot be read, so you cannot log in now: try again later or ask your administrator")
	}
	if nextState(u.Directory, seen, byName).Status == user.DirectoryReplaced {
		return fault.New(fault.Forbidden, "directory.identify", who.String(), "the account belongs to another LDAP entry: ask your administrator")
	}
	return nil
}

// idsWithheld reports whether the last poll left an account unidentified. It is unknown after the node's start.
func (f *Feature) idsWithheld() fact.Fact {
	if withheld := f.withheldIDs.Load(); withheld != nil {
		return fact.Of(*withheld)
	}
	return fact.Unknown
}

func (f *Feature) announceIDs(ctx context.Context, users map[jid.JID]user.User, states map[jid.JID]person.Account) {
	byName := f.router.Live().Bool(setMatchByName)
	withheld := false
	for who, seen := range states { // order: any
		withheld = withheld || unidentified(users[who].Directory, seen, byName)
	}

	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	f.router.CallNodes(ctx, callIDsWithheld, withheld) // the next poll repeats it
}

func (f *Feature) answerIDsWithheld(withheld bool) rpc.None {
	before := f.withheldIDs.Swap(&withheld)
	if withheld && (before == nil || !*before) {
		f.confirmed.forgetAdmitted()
	}
	return rpc.None{}
}
