package state

import (
	"strings"
	"unicode"

	"muster/feature/identity/peers/state/peeringpb"
	"muster/fsm"
	"muster/log"
)

// nameTable has the display names, by peer ID + JID.
var nameTable = fsm.NewTable[string, nameRow]("peering.names", fsm.Naming(fsm.WithPeer, fsm.Internal)).Since(Since)

type nameRow struct {
	Revision uint64 // log index of the last change
	Display  string
}

// NameTerm returns what a user's display name adds to the digest of the user's bucket.
func NameTerm(name, display string) uint64 {
	if display == "" {
		return 0
	}
	_, term := Hash(name + "\x00" + display)
	return term
}

// StoredName returns the display name that a peer has reported for a user, and the log index of its last change.
func StoredName(r fsm.Reader, id, name string) (display string, revision uint64) {
	row := nameTable.Value(r, id+name)
	return row.Display, row.Revision
}

// DisplayName is StoredName for the peer that a JID is routed to, without characters that XML does not allow.
func DisplayName(r fsm.Reader, name string) (display string, revision uint64) {
	homes := Homes(r, name)
	if len(homes) == 0 {
		return "", 0
	}
	display, revision = StoredName(r, homes[0], name)
	return strings.Map(func(c rune) rune {
		if unicode.IsControl(c) || c == 0xFFFE || c == 0xFFFF {
			return -1
		}
		return c
	}, display), revision
}

// Details is what a peer has reported about its users, by JID.
type Details struct {
	DisplayNames map[string]string
	Identities   map[string]uint64 // nil if the peer sent none
	RenameCursor uint64            // user.RenameCursor before the peer was asked
}

// UsersEntry is DirectoryEntry with the details of the added users. It updates those of listed users.
func UsersEntry(id string, add, remove []string, d Details) *log.Entry {
	body := &peeringpb.Directory{Id: id, Add: add, Remove: remove}
	identities := &peeringpb.Identities{RenameCursor: d.RenameCursor}
	for _, name := range add {
		body.DisplayNames = append(body.DisplayNames, d.DisplayNames[name])
		identities.Added = append(identities.Added, d.Identities[name])
	}
	if d.Identities != nil {
		body.Identities = identities
	}
	return log.New(log.PeerDirectory, body)
}

// At returns an element of a list of display names or identities, which may be shorter than its list of users.
func At[T any](list []T, i int) (element T) {
	if i < len(list) {
		return list[i]
	}
	return element
}

// setName stores a display name and returns the change of the digest. A cleared name keeps its row, for roster versions.
func setName(tx *fsm.Tx, id, name, display string) uint64 {
	old, _ := StoredName(tx, id, name)
	if old == display {
		return 0
	}
	nameTable.Put(tx, id+name, nameRow{tx.Index(), display})
	return NameTerm(name, display) - NameTerm(name, old)
}

// deleteName returns the term that the display name had.
func deleteName(tx *fsm.Tx, id, name string) uint64 {
	old, revision := StoredName(tx, id, name)
	if revision != 0 {
		nameTable.Delete(tx, id+name)
	}
	return NameTerm(name, old)
}
