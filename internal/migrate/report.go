package migrate

import (
	"cmp"
	"slices"
)

// Kind is a kind of data that an import counts. The values appear in the REST API.
type Kind string

// The kinds.
const (
	Accounts      Kind = "accounts"
	Passwords     Kind = "passwords"
	Contacts      Kind = "contacts"
	Subscriptions Kind = "subscriptions"
	Requests      Kind = "requests"
	VCards        Kind = "vcards"
	Private       Kind = "private"
	Blocked       Kind = "blocked"
	Nodes         Kind = "pep_nodes"
	Items         Kind = "pep_items"
	Offline       Kind = "offline"
	Archived      Kind = "archived"
	Preferences   Kind = "preferences"
	Rooms         Kind = "rooms"
	Affiliations  Kind = "affiliations"
	RoomMessages  Kind = "room_messages"
	Bookmarks     Kind = "bookmarks"
	NonPresence   Kind = "non_presence_contacts"
	Files         Kind = "files"
	Records       Kind = "compliance_records"
	Other         Kind = "other"
)

type titled struct {
	kind  Kind
	title string
}

// kinds is in the order of a report.
var kinds = []titled{
	{Accounts, "Accounts"}, {Passwords, "Passwords"}, {Contacts, "Roster items"}, {Subscriptions, "Presence subscriptions"},
	{Requests, "Subscription requests"}, {VCards, "vCards"}, {Private, "Private XML"}, {Blocked, "Blocked JIDs"}, {Nodes, "PEP nodes"},
	{Items, "PEP items"}, {Offline, "Offline messages"}, {Archived, "Archived messages"}, {Preferences, "Archive preferences"},
	{Rooms, "Rooms"}, {Affiliations, "Room affiliations"}, {RoomMessages, "Room messages"}, {Bookmarks, "Room bookmarks"},
	{NonPresence, "Non-presence contacts"}, {Files, "Transferred files"}, {Records, "Compliance records"}, {Other, "Other data"},
}

func (k Kind) rank() int { return slices.IndexFunc(kinds, func(t titled) bool { return t.kind == k }) }

// Title returns the kind's English name.
func (k Kind) Title() string {
	if i := k.rank(); i >= 0 {
		return kinds[i].title
	}
	return string(k)
}

// Bounds of a report.
const (
	maxReasons  = 20  // distinct ones per kind; further ones are counted together
	maxExamples = 5   // per reason
	maxExample  = 200 // characters
)

// Tally counts one kind of data. Read is the sum of the other three numbers.
type Tally struct {
	Kind     Kind     `json:"kind"`
	Read     int      `json:"read"`
	Imported int      `json:"imported"` // in a dry run: would be imported
	Present  int      `json:"present"`  // existed already, or was imported before
	Skipped  int      `json:"skipped"`
	Reasons  []Reason `json:"reasons,omitempty"`
	Warnings []Reason `json:"warnings,omitempty"` // about items that were not skipped

	findings []Finding
}

// Reason says why items were skipped or need attention.
type Reason struct {
	Text     string   `json:"text"`
	Count    int      `json:"count"`
	Examples []string `json:"examples,omitempty"`
}

// Report has a tally for each kind that occurred, in a fixed order.
type Report []Tally

// Of returns the tally of a kind.
func (r Report) Of(k Kind) Tally {
	if i := slices.IndexFunc(r, func(t Tally) bool { return t.Kind == k }); i >= 0 {
		return r[i]
	}
	return Tally{Kind: k}
}

// Total returns the sums over all kinds.
func (r Report) Total() (sum Tally) {
	for _, t := range r {
		sum.count(t)
	}
	return sum
}

// Import counts an imported item.
func (r *Report) Import(k Kind) { r.Add(Tally{Kind: k, Imported: 1}) }

// Have counts an item that is already present.
func (r *Report) Have(k Kind) { r.Add(Tally{Kind: k, Present: 1}) }

// Skip counts n skipped items.
func (r *Report) Skip(k Kind, n int, example, reason string) {
	r.Note(Finding{Kind: k, Result: Skipped, Item: example, Count: n, Reason: reason})
}

// Warn notes an item that needs the administrator's attention. It does not count the item.
func (r *Report) Warn(k Kind, example, warning string) {
	r.Note(Finding{Kind: k, Result: Warning, Item: example, Count: 1, Reason: warning})
}

// HasWarnings reports whether any kind has a warning.
func (r Report) HasWarnings() bool {
	return slices.ContainsFunc(r, func(t Tally) bool { return len(t.Warnings) > 0 })
}

// Add merges tallies into the report. It keeps no reference to them.
func (r *Report) Add(tallies ...Tally) {
	for _, more := range tallies {
		i := slices.IndexFunc(*r, func(t Tally) bool { return t.Kind == more.Kind })
		if i < 0 {
			i, _ = slices.BinarySearchFunc(*r, more.Kind, func(t Tally, k Kind) int { return cmp.Compare(t.Kind.rank(), k.rank()) })
			*r = slices.Insert(*r, i, Tally{Kind: more.Kind})
		}
		(*r)[i].count(more)
		for _, reason := range more.Reasons {
			(*r)[i].Reasons = withReason((*r)[i].Reasons, reason)
		}
		for _, warning := range more.Warnings {
			(*r)[i].Warnings = withReason((*r)[i].Warnings, warning)
		}
	}
}

func (t *Tally) count(more Tally) {
	t.Imported, t.Present, t.Skipped = t.Imported+more.Imported, t.Present+more.Present, t.Skipped+more.Skipped
	t.Read = t.Imported + t.Present + t.Skipped
}

func withReason(all []Reason, more Reason) []Reason {
	same := func(r Reason) bool { return r.Text == more.Text }
	if len(all) >= maxReasons && !slices.ContainsFunc(all, same) {
		more.Text = "other reasons"
	}
	i := slices.IndexFunc(all, same)
	if i < 0 {
		i, all = len(all), append(all, Reason{Text: more.Text})
	}
	r := &all[i]
	r.Count += more.Count
	for _, e := range more.Examples {
		if len(r.Examples) < maxExamples && !slices.Contains(r.Examples, e) {
			r.Examples = append(r.Examples, e)
		}
	}
	return all
}
