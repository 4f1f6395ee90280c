// Package person defines protocol-independent user profiles and groups from the LDAP directory. The LDAP edge fills
// them in; user search and vCards display them.
package person

import (
	"hash/fnv"

	"muster/internal/jid"
	"muster/internal/model/fact"
)

// Field is something that a directory knows of people. Its name stands in ldap.attributes.
type Field string

// The fields.
const (
	Name       Field = "name" // the whole of it, as people write it
	First      Field = "first"
	Last       Field = "last"
	Email      Field = "email"
	Phone      Field = "phone"
	Mobile     Field = "mobile"
	Title      Field = "title"
	Department Field = "department"
	Company    Field = "company"
	Photo      Field = "photo" // of which a Card has the image itself
)

// Fields returns all of them.
func Fields() []Field {
	return []Field{Name, First, Last, Email, Phone, Mobile, Title, Department, Company, Photo}
}

// Card is somebody of the directory.
type Card struct {
	Who   jid.JID          // the address that the person has here, or would have
	Text  map[Field]string // without those that are empty
	Photo []byte           // an image file; nil for none
}

// Group is a group as LDAP or CUCM reports it.
type Group struct {
	ID       string // never changes, unless it is the DN
	DN       string // in LDAP, normalized; it stands in for a permanent ID that is absent
	Name     string
	Rostered bool      // its members are to appear in each other's rosters
	Members  []Member  // one for each user and IM domain, with or without an account
	Others   []uint64  // the Entry of each member that is neither a user nor a group
	Unseen   []jid.JID // former members by primary group, whose entries are now deleted or hidden
	Empty    []string  // names of the groups within it, itself included, that list nobody
	Problem  string    // why members may be missing
	Unread   bool      // nothing is known of its members
	Partial  bool      // a part of it cannot be listed, such as a nested group or the members by primary group
}

// Member is a direct or nested member of a group.
type Member struct {
	JID      jid.JID
	Path     []string  // names of the nested groups that lead to the user, outermost first
	Primary  bool      // the innermost group is the user's primary group
	Disabled fact.Fact // in Active Directory
	Entry    uint64    // identifies the entry in LDAP or CUCM through renames; 0: unknown
}

// EntryOf returns Member.Entry for the permanent ID of an entry.
func EntryOf(id string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(id)) // never fails
	return h.Sum64()
}

// Account is what LDAP reports about a user's access. The zero value reports nothing.
type Account struct {
	Exists            fact.Fact // Unknown: several entries have the name, or the name is in Unread
	Disabled, Expired fact.Fact
	PasswordSet       int64    // see user.Directory
	Unread            []string // the attributes behind the above that the server withholds
	Builtin           bool     // an account of Active Directory itself, which is disabled by default
	Catalog           bool     // all servers are global catalogs, which by default have no expiry and no PasswordSet

	ID       string // survives renames and moves, unless it is DNID
	DNID     string // stands in for a permanent ID that is absent
	UnreadID string // the attribute without which the entry cannot be identified, if the server withholds it

	UnreadPrimary string // an absent attribute without which the user's primary group is unknown
}

// Blocked reports whether the account is disabled or has expired.
func (a Account) Blocked() fact.Fact { return fact.Either(a.Disabled, a.Expired) }

// Entry is a user's LDAP entry, as user synchronization reads it.
type Entry struct {
	Account
	DN          string
	JIDs        []jid.JID // with which the entry's user could log in
	Name, Email string
	Text        map[Field]string // with the title, the department and the phone numbers
	UnreadName  string           // the attribute with the user name, if the server withholds it
}

// AccessStep is the step of the LDAP connection test that reports unreadable attributes. It does not fail the test.
const AccessStep = "read access"

// Directory is what an LDAP server says about itself.
type Directory struct {
	ActiveDirectory bool
	Base            string // "" if it names none, or several
}
