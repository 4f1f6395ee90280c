package roster

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"muster/feature/contacts/roster/state"
	peering "muster/feature/identity/peers/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// A contact to whom the roster's owner gave no name has the one of the
// directory. It is looked up when the item is sent, so that every node shows the
// same, and a new name reaches everybody without a change of their rosters.

// version is what a client has of a roster: "12", "12-345" once names of the
// directory are in it, and "12-345-67" once the company's groups are. Followed groups add a fourth number.
type version struct {
	items  uint64 // state.Version
	names  uint64 // log index up to which the directory's names are known; 0 for none
	groups uint64 // sharedGroups.version; 0 for none

	followed uint64 // digest of the members of followed groups; 0 for none
}

// String returns the version as clients keep it.
func (v version) String() string {
	s := strconv.FormatUint(v.items, 10)
	if v.names > 0 || v.groups > 0 || v.followed > 0 {
		s += "-" + strconv.FormatUint(v.names, 10)
	}
	if v.groups > 0 || v.followed > 0 {
		s += "-" + strconv.FormatUint(v.groups, 10)
	}
	if v.followed > 0 {
		s += "-" + strconv.FormatUint(v.followed, 10)
	}
	return s
}

func parseVersion(s string) (v version, ok bool) {
	parts := strings.Split(s, "-")
	into := []*uint64{&v.items, &v.names, &v.groups, &v.followed}
	if len(parts) > len(into) {
		return version{}, false
	}
	for i, text := range parts {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return version{}, false
		}
		*into[i] = n
	}
	return v, true
}

// entryOf returns a contact's entry in the directory if its name is to be shown.
func entryOf(r fsm.Reader, item state.Item) (user.Summary, bool) {
	if item.Name != "" || !item.Known() {
		return user.Summary{}, false
	}
	name := item.Contact.String()
	u, ok := user.Summarize(r, name)
	if !ok { // it may be a peer cluster's
		u.DisplayName, u.Revision = peering.DisplayName(r, name)
	}
	return u, ok || u.Revision != 0
}

// named fills in the directory's name where the owner gave none.
func named(r fsm.Reader, item state.Item) state.Item {
	if u, ok := entryOf(r, item); ok {
		item.Name = u.DisplayName
	}
	return item
}

// fillNames is named for a whole roster. It returns the version of the names.
func fillNames(r fsm.Reader, items []state.Item) uint64 {
	latest, some := uint64(0), false
	for i := range items {
		if u, ok := entryOf(r, items[i]); ok {
			items[i].Name = u.DisplayName
			latest, some = max(latest, u.Revision), some || u.DisplayName != ""
		}
	}
	if !some {
		return 0
	}
	return latest
}

// renamed is a contact whose entry in the directory changed at index.
type renamed struct {
	item  state.Item
	index uint64
}

// renamedSince returns the contacts whose names may have changed since, in the log's order.
func renamedSince(r fsm.Reader, items []state.Item, since uint64) []renamed {
	var out []renamed
	for _, i := range items {
		if u, ok := entryOf(r, i); ok && u.Revision > since && (since > 0 || u.DisplayName != "") {
			out = append(out, renamed{i, u.Revision})
		}
	}
	slices.SortFunc(out, func(a, b renamed) int { return cmp.Compare(a.index, b.index) })
	return out
}

// userChanged pushes a person's new name to the clients of those who are here and know the person.
func (f *Feature) userChanged(ch fsm.Change) {
	name, before, after, _ := user.DecodeChange(ch)
	if before == nil || after == nil || before.DisplayName == after.DisplayName {
		return
	}
	person := jid.MustParse(name)
	f.nameChangedForFollowers(person)
	for _, item := range state.Items(f.reg.Router().State(), person) {
		f.reg.Router().Active(item.Contact, func(c *router.Ctx) {
			theirs, ok := Get(c.Router(), c.User(), person)
			if !ok || theirs.Hidden || theirs.Name != "" || !theirs.Known() {
				return
			}
			for _, at := range c.Sessions() {
				if has, ok := parseVersion(at.Attr(mark)); ok {
					push(c, at, state.Delta{Item: theirs}, has)
				}
			}
		})
	}
}
