package state

import (
	"slices"
	"time"

	"muster/fsm"
	"muster/fsm/user"
)

// The two kinds of rows in formerNames.
var (
	renames     = formerNames.As[renameKey, string]() // → old JID
	renameLinks = formerNames.As[renameLink, fsm.None]()
)

type renameKey struct {
	To   string
	Time int64
}

type renameLink struct{ Empty, From, To string }

// renamesTo returns the JIDs from which users were renamed to j, each with the time of the rename, oldest first.
func renamesTo(control fsm.Reader, j string) []Party {
	if j == "" { // the keys of renameLinks begin like that
		return nil
	}
	return renames.Range(control, j).Map(func(key renameKey, old string) Party { return Party{JID: old, Until: timeOf(key.Time)} })
}

// Names returns a JID and the JIDs that its holders had before they were renamed.
func Names(control fsm.Reader, j string) []Party { return namesUntil(control, Party{JID: j}) }

// namesUntil is Names without the users who got the JID after the party's end.
func namesUntil(control fsm.Reader, last Party) []Party {
	all := []Party{last}
	for i := 0; i < len(all); i++ {
		p := all[i]
		for _, former := range renamesTo(control, p.JID) {
			if (p.Until.IsZero() || !former.Until.After(p.Until)) && !slices.Contains(all, former) {
				all = append(all, former)
			}
		}
	}
	return all
}

// Participant returns the parties that a search for a JID covers: first the JID itself with all its holders, then their
// former JIDs. If no local account has the JID, their later JIDs follow. Their conversations with duties come last.
func Participant(control fsm.Reader, j string) []Party {
	names := Names(control, j)
	var accounts []string // by present JID or alias
	for _, h := range user.Holders(control, j) {
		accounts = append(accounts, h.Name)
	}
	if !user.Exists(control, j) {
		for _, present := range PresentNames(control, j) {
			names = append(names, Names(control, present)...)
			accounts = append(accounts, user.Follow(control, present, user.HolderTick(control, present)))
		}
	}
	all := []Party{{JID: j}}
	for _, name := range names {
		for _, p := range tenuresOf(control, name, accounts) {
			if p.JID != j && !slices.Contains(all, p) {
				all = append(all, p)
			}
		}
	}
	return append(all, ConversationsOfHolders(control, j)...)
}

// tenuresOf narrows a JID to the tenures of some accounts. If they left it before cluster version 7, the tenure is empty.
func tenuresOf(control fsm.Reader, p Party, accounts []string) (all []Party) {
	for _, h := range user.Holders(control, p.JID) {
		if slices.Contains(accounts, h.Name) {
			all = append(all, Party{JID: p.JID, Until: p.Until, Tenure: h.Tenure})
		}
	}
	if all == nil {
		return []Party{{JID: p.JID, Until: p.Until, Tenure: user.NoTenure}}
	}
	return all
}

// PresentName returns the JID that the user has now who had j at a time.
func PresentName(control fsm.Reader, j string, at time.Time) string {
	for {
		var next Party // the first rename of j after that time
		eachRename(control, j, func(to string, renamed time.Time) {
			if renamed.After(at) && (next.JID == "" || renamed.Before(next.Until)) {
				next = Party{JID: to, Until: renamed}
			}
		})
		if next.JID == "" {
			return j
		}
		j, at = next.JID, next.Until
	}
}

// PresentNames returns the JIDs that the users have now who were renamed from j, without aliases and placeholders.
func PresentNames(control fsm.Reader, j string) (all []string) {
	eachRename(control, j, func(to string, at time.Time) { all = append(all, PresentName(control, to, at)) })
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), user.IsStandIn)
}

// FormerJIDs returns the JIDs from which users were renamed.
func FormerJIDs(control fsm.Reader) (all []string) {
	for link := range renameLinks.Keys(control, "") {
		all = append(all, link.From)
	}
	return slices.Compact(all)
}

// LastRenamed returns the last time before another at which a user was renamed from j; false if none was.
func LastRenamed(control fsm.Reader, j string, before time.Time) (last time.Time, ok bool) {
	eachRename(control, j, func(_ string, at time.Time) {
		if at.Before(before) && at.After(last) {
			last, ok = at, true
		}
	})
	return last, ok
}

// FormerNames returns the JIDs that one account had before its present one, oldest first, each with the time of its
// rename. Unlike Names, it leaves out the other holders of those JIDs.
func FormerNames(control fsm.Reader, u user.User) (all []Party) {
	for next := (Party{JID: u.Name}); ; {
		var last Party
		for _, former := range renamesTo(control, next.JID) {
			if u.ExistedAt(former.Until) && (next.Until.IsZero() || former.Until.Before(next.Until)) {
				last = former
			}
		}
		if last.JID == "" {
			return all
		}
		all, next = slices.Insert(all, 0, last), last
	}
}

// JIDsOf returns the present JID of an account and its FormerNames, sorted.
func JIDsOf(control fsm.Reader, u user.User) []string {
	all := []string{u.Name}
	for _, former := range FormerNames(control, u) {
		all = append(all, former.JID)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// eachRename calls fn for each rename from j.
func eachRename(control fsm.Reader, j string, fn func(to string, at time.Time)) {
	for _, link := range slices.Collect(renameLinks.Keys(control, "", j)) {
		for _, former := range renamesTo(control, link.To) {
			if former.JID == j {
				fn(link.To, former.Until)
			}
		}
	}
}
