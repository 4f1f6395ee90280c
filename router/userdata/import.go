package userdata

import (
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
)

// Reasons for skipping an item.
const (
	InvalidStanza = "it is not a valid client stanza"
	NoAccount     = "there is no account with that JID, or it is no longer the imported one"
)

// Import collects the log entries that import one part of an account's data. The entries are written to the log later.
// Importers therefore cannot see their own changes in the State field.
type Import struct {
	State      fsm.Reader
	User       jid.JID
	DryRun     bool
	Kinds      []Kind
	Reassigned func(jid.JID) bool // reports whether a JID from the export file now belongs to a different account than the imported one
	Notes      map[string]int     // temporary values that import functions keep during this Import; each key starts with the data type's name (Kind.Name)

	Earlier, Recorded []uint64 // hashes of imported items: Earlier (sorted) is from previous imports, Recorded is from this one
	Queue             []Item   // items whose entries are still to be written to the control log
	Report            migrate.Report
	Left              []string // one line per skipped item, with the reason
}

// Item is one unit of imported data, such as a contact, with the log entries that import it. The import report counts
// items.
type Item struct {
	Kind        migrate.Kind
	What        string // description of the item in the import report
	Entries     []*log.Entry
	fingerprint uint64 // hash that identifies the item in later imports; 0 if the item is not tracked
}

// Mirror passes an imported PEP item to the features that keep their own copy of its data, such as a vCard
// (Kind.Mirror).
//
// The first result holds extra log entries to write with the item. The second is true if a feature has imported the
// item itself. The caller must then skip the normal PEP import.
func (im *Import) Mirror(node string, payload *stanza.Element) (with []*log.Entry, instead bool) {
	for _, k := range im.Kinds {
		if k.Mirror != nil {
			entries, taken := k.Mirror(im, node, payload)
			with, instead = append(with, entries...), instead || taken
		}
	}
	return with, instead
}

// Fresh creates an Item for the given content. It returns false if an earlier import already included the item, and
// then counts the item as already present. The caller must skip such an item. Importing it again would undo any edit or
// deletion made since the earlier import.
func (im *Import) Fresh(kind migrate.Kind, what string, content []byte) (it Item, ok bool) {
	it = Item{Kind: kind, What: what, fingerprint: Fingerprint(kind, what, content)}
	if _, known := slices.BinarySearch(im.Earlier, it.fingerprint); known {
		im.Report.Have(kind)
		return it, false
	}
	return it, true
}

// Fingerprint returns a hash that identifies an item across imports. Fingerprints are persisted, so the algorithm must
// never change.
func Fingerprint(kind migrate.Kind, what string, content []byte) uint64 {
	return max(1, xxhash.Sum64(slices.Concat([]byte(string(kind)+"\x00"+what+"\x00"), content)))
}

// Add queues an item with the log entries that import it. If there are no entries, the item is counted as already
// present.
func (im *Import) Add(it Item, entries ...*log.Entry) {
	if it.Entries = entries; len(entries) > 0 {
		im.Queue = append(im.Queue, it)
		return
	}
	im.Report.Have(it.Kind)
	im.record(it)
}

// Done counts an item as imported.
func (im *Import) Done(it Item) {
	im.Report.Import(it.Kind)
	im.record(it)
}

func (im *Import) record(it Item) {
	if it.fingerprint != 0 {
		im.Recorded = append(im.Recorded, it.fingerprint)
	}
}

// Skip counts an item that cannot be imported.
func (im *Import) Skip(it Item, why string) {
	im.Left = append(im.Left, it.What+": "+why)
	im.Report.Skip(it.Kind, 1, im.User.String()+" ("+it.What+")", why)
}

// Children returns the children of el that have the expected name, and counts every other one as skipped.
func (im *Import) Children(el *stanza.Element, space, local string, kind migrate.Kind, of string) []*stanza.Element {
	for _, child := range el.Elements() {
		if child.Space != space || child.Local != local {
			im.Skip(Item{Kind: kind, What: "<" + child.Local + "> of " + of}, "unknown element; expected <"+local+"> in the namespace "+space+" (names are case-sensitive)")
		}
	}
	return el.All(space, local)
}

// AsClient changes a stanza's namespace from the export file's (XEP-0227) to jabber:client. Prosody and Openfire export
// stanzas without their own namespace, so those stanzas inherit the file's.
func AsClient(el *stanza.Element) *stanza.Element {
	if el.Space == NS {
		el.Space = stanza.NSClient
		for _, child := range el.Elements() {
			AsClient(child)
		}
	}
	return el
}

// Absent reports whether a JID in the export file refers to a local account that does not exist here. Either no account
// has the JID, or the JID was reassigned to a different account. A dry run checks only for reassignment, because it
// does not create the imported accounts.
func (im *Import) Absent(j jid.JID) bool {
	return im.Reassigned(j) || !im.DryRun && j.Local != "" && user.IsLocal(im.State, j) && !user.Exists(im.State, j.String())
}

// Stored serializes an element for storage. It returns false if the server's parser would reject the same XML when sent
// by a client.
func Stored(el *stanza.Element) ([]byte, bool) {
	again, err := stanza.ParseElement(el.Append(nil))
	if err != nil {
		return nil, false
	}
	return again.Append(nil), true
}

// DisplayName returns the name without surrounding white space, or "" if it exceeds the length limit for display names.
func DisplayName(name string) string {
	if name = strings.TrimSpace(name); len(name) <= user.MaxDisplayName {
		return name
	}
	return ""
}
