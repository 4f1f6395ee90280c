// Package userdata lets a feature declare the data that it stores for a user, so that the data is exported, imported
// and moved with the account.
//
// Callers: features implement Declarer. Their declarations are used by XEP-0227 export and import
// (feature/operations/migration), and by moves to a peer cluster (feature/peering/move).
//
// Invariants: an import never overwrites an account's existing data. The JSON field names of a Value never change,
// because peer clusters that run other releases read them.
package userdata

import (
	"context"
	"encoding/json"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/migrate"
	"muster/log"
	"muster/router/stanza"
)

// NS is the namespace of XEP-0227 export files. It is also the default namespace inside each account's element.
const NS = "urn:xmpp:pie:0"

// NSAccess is the namespace of the elements that answer a request for access.
const NSAccess = "urn:muster:access:0"

// PartBytes is the approximate size of one page of exported data, in bytes; see Kind.Pages.
const PartBytes = 1 << 20

// Declarer is implemented by features that store per-user data. A feature must implement it if one of its
// tables is declared as fsm.Exported.
type Declarer interface{ UserData() []Kind }

// Kind describes how one type of user data, such as the roster, is exported, imported and moved to a peer cluster.
type Kind struct {
	Name string // unique name of this type of data, used in export files and import reports

	// Export writes the user's data in its standard XML form, inside the <user/> element of an XEP-0227 export file.
	Export func(r fsm.Reader, who jid.JID, b *stanza.Builder)
	// Pages exports data of unbounded size, one page per call. It writes about PartBytes, starting at the given
	// position, and returns the position of the next page, or 0 after the last.
	Pages func(r fsm.Reader, who jid.JID, b *stanza.Builder, from int) (next int)
	// Access writes about PartBytes of data that only answers a request for access, and is never imported. It starts
	// after the given position, and returns the position of the next page, or "" after the last.
	Access func(ctx context.Context, u *user.User, b *stanza.Builder, after string) (next string, err error)
	// Import holds the function that imports each XML element. The keys have the form "namespace name".
	Import map[string]func(im *Import, el *stanza.Element)
	// Mirror lets a feature import data that is also published through PEP, such as a vCard. It is called for each
	// imported PEP item. The first result holds extra log entries to write along with the item. The second is true if
	// the feature has imported the item itself, replacing the normal PEP import.
	Mirror func(im *Import, node string, payload *stanza.Element) (with []*log.Entry, instead bool)
	First  bool // true if this data must be imported first, because other types of data depend on it
	// Profile is true if this data is sent as XEP-0227 XML when a user moves to a peer cluster. New types of data must
	// use the Value field instead.
	Profile bool

	// Value reads and writes the data as JSON when a user moves to a peer cluster. If the Export field is nil, export
	// files contain this JSON too.
	Value *Value
	Last  bool // true if this JSON data depends on the XML data (see Profile), so a move to a peer cluster sends it afterwards; not included in export files
}

// MapJID rewrites a service's JID in a user's data when the user moves to another cluster. The two clusters may know
// the same service, such as a MUC room, under different JIDs. It returns "" for an account that the other cluster once
// had and no longer lists. That account's rights must not move, because its JID's next holder would inherit them.
type MapJID func(string) string

// Value reads and writes one type of user data as a JSON object. When a user moves to a peer cluster, the objects of
// all types are merged into one, so their field names must differ.
type Value struct {
	Get func(r fsm.Reader, who jid.JID, m MapJID) (object any, have bool)
	Put func(who jid.JID, object []byte, m MapJID) ([]*log.Entry, error)
}

// JSON builds a Value from two functions that read and write a user's data as a struct of type T. If the peer cluster
// sends no such data, the writing function receives a zero T and must accept it.
func JSON[T any](get func(r fsm.Reader, who jid.JID, m MapJID) (T, bool), put func(who jid.JID, v T, m MapJID) []*log.Entry) *Value {
	return &Value{
		Get: func(r fsm.Reader, who jid.JID, m MapJID) (any, bool) { return get(r, who, m) },
		Put: func(who jid.JID, object []byte, m MapJID) ([]*log.Entry, error) {
			var v T
			if err := json.Unmarshal(object, &v); err != nil {
				return nil, err
			}
			return put(who, v, m), nil
		},
	}
}

func unmapped(text string) string { return text }

// valueElement is the name of the XML element that holds a Kind's JSON data in an export file.
const valueElement = "data"

func (k *Kind) exportsValue() bool { return k.Value != nil && k.Export == nil && !k.Last }

// Write appends a user's data of this Kind to an export. It does not write paginated data (Kind.Pages).
func (k *Kind) Write(r fsm.Reader, who jid.JID, b *stanza.Builder) error {
	if k.Export != nil {
		k.Export(r, who, b)
	}
	if !k.exportsValue() {
		return nil
	}
	object, have := k.Value.Get(r, who, unmapped)
	text, err := json.Marshal(object)
	if have && err == nil {
		b.TextElement(valueElement, migrate.NSAccount, string(text), "kind", k.Name)
	}
	return err
}

// Importer returns the function that imports an XML element, or nil if this Kind does not handle the element.
func (k *Kind) Importer(el *stanza.Element) func(*Import, *stanza.Element) {
	if k.exportsValue() && el.Space == migrate.NSAccount && el.Local == valueElement && el.Attr("kind") == k.Name {
		return k.importValue
	}
	return k.Import[el.Space+" "+el.Local]
}

func (k *Kind) importValue(im *Import, el *stanza.Element) {
	it, ok := im.Fresh(migrate.Other, k.Name, []byte(el.Text()))
	if !ok {
		return
	}
	entries, err := k.Value.Put(im.User, []byte(el.Text()), unmapped)
	switch _, have := k.Value.Get(im.State, im.User, unmapped); {
	case have:
		im.Add(it)
	case err != nil:
		im.Skip(it, "the data is malformed")
	default:
		im.Add(it, entries...)
	}
}

// Each returns an importer that imports each child of an element.
func Each(take func(*Import, *stanza.Element)) func(*Import, *stanza.Element) {
	return func(im *Import, el *stanza.Element) {
		for _, child := range el.Elements() {
			take(im, child)
		}
	}
}
