package directory

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/rpc"
)

// nextState returns the state to record for an entry. What LDAP did not reveal keeps its stored value. With byName, an
// entry with a new ID counts as the known one.
func nextState(known user.Directory, a person.Account, byName bool) user.Directory {
	if a.Exists == fact.Unknown {
		return known
	} else if a.Exists == fact.No {
		return known.Observe(user.Directory{Status: user.DirectoryMissing})
	}

	seen := user.Directory{Status: known.Status, ID: a.ID, PasswordSet: cmp.Or(a.PasswordSet, known.PasswordSet)}
	if a.Blocked() == fact.Yes {
		seen.Status = user.DirectoryDisabled
	} else if a.Blocked() == fact.No || enabledInCatalog(a) {
		seen.Status = user.DirectoryActive
	}

	switch doubtful := unidentified(known, a, byName); {
	case doubtful && known.Status != user.DirectoryActive:
		return known
	case doubtful:
		seen.ID = known.ID
	case a.ID != "" && (byName || known.ID == a.DNID): // the latter: the permanent ID has become readable
		known.ID = a.ID
	}
	return known.Observe(seen)
}

// enabledInCatalog reports whether a site that uses only global catalogs has enabled an entry. They never show an
// expiry, so waiting for one would keep every re-enabled user suspended.
func enabledInCatalog(a person.Account) bool {
	return a.Catalog && a.Disabled == fact.No
}

// unidentified reports whether it is unknown if an entry is the one that an account belongs to.
func unidentified(known user.Directory, a person.Account, byName bool) bool {
	return a.UnreadID != "" && !byName && known.ID != "" && known.ID != a.DNID
}

// suspendedInDoubt reports whether a user stays suspended only because LDAP withholds the state of the entry.
func (f *Feature) suspendedInDoubt(ctx context.Context, who jid.JID, known user.Directory) bool {
	if f.accounts == nil || known.Status == user.DirectoryActive || known.Status == user.DirectoryReplaced {
		return false
	}

	states, err := f.accounts.Accounts(ctx, []jid.JID{who})
	a := states[who]
	return err == nil && a.Exists == fact.Yes && a.ID == known.ID && a.Blocked() == fact.Unknown
}

// describeUnknown says what a poll could not learn, or returns "".
func describeUnknown(names []jid.JID, users map[jid.JID]user.User, states map[jid.JID]person.Account, byName bool) string {
	var unread, ambiguous []jid.JID
	refused := false
	attributes := map[string]bool{}
	for _, who := range names {
		if !users[who].IM { // the entry cannot give this user access
			continue
		}

		a := states[who]
		if unidentified(users[who].Directory, a, byName) {
			a.Unread = append(slices.Clip(a.Unread), a.UnreadID)
			refused = true
		}
		for _, name := range a.Unread {
			attributes[name] = true
		}

		if len(a.Unread) > 0 {
			unread = append(unread, who)
		} else if a.Exists == fact.Unknown {
			ambiguous = append(ambiguous, who)
		}
	}

	switch {
	case len(unread) > 0:
		list := strings.Join(slices.Sorted(maps.Keys(attributes)), ", ")
		text := textUnknownAttributes
		if refused {
			text = textUnknownIdentity
		} else if attributes["accountExpires"] && !attributes["userAccountControl"] {
			text = textUnknownCatalog
		}
		return text.Text(list, len(unread), unread[0].String())
	case len(ambiguous) > 0:
		return textUnknownAmbiguous.Text(len(ambiguous), ambiguous[0].String())
	}
	return ""
}

// callUnknown passes the problem of an administrator's poll, which any node can run, to the node that has the alarm.
const callUnknown rpc.Node[string, rpc.None] = "directory.unknown"

func (f *Feature) shareUnknown(ctx context.Context, problem string) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	f.router.CallNodes(ctx, callUnknown, problem) // if it is lost, the next scheduled poll sets the alarm
}

func (f *Feature) answerUnknown(problem string) rpc.None {
	f.polling.mu.Lock()
	defer f.polling.mu.Unlock()
	if f.syncing.get().here {
		f.polling.unknown = problem
	}
	return rpc.None{}
}
