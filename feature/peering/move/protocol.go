package move

import (
	"bytes"
	"encoding/json"
	"time"

	roster "muster/feature/contacts/roster/state"
	"muster/fsm/user"
	"muster/internal/rpc"
	"muster/router/stanza"
)

// The calls between two clusters, with JSON bodies. Each can be repeated. The fault Gone means that the callee has no such move.
const (
	methodConsent  rpc.Peer[nothing, nothing]        = "move.consent"  // Forbidden unless the caller may move users there
	methodOffer    rpc.Peer[offer, nothing]          = "move.offer"    // reserve the JID
	methodMessages rpc.Peer[messageBatch, nothing]   = "move.messages" // also from the target, after a cancellation
	methodAccount  rpc.Peer[accountData, nothing]    = "move.account"  // create or update the locked account
	methodSettings rpc.Peer[withValues, nothing]     = "move.settings"
	methodProfile  rpc.Peer[withValues, nothing]     = "move.profile"
	methodConfirm  rpc.Peer[ref, nothing]            = "move.confirm" // everything was sent
	methodFinish   rpc.Peer[ref, nothing]            = "move.finish"  // the source has no account any more, so unlock
	methodQuery    rpc.Peer[ref, outcome]            = "move.query"   // from the target
	methodKnows    rpc.Peer[route, bool]             = "move.knows"   // to a third cluster
	methodRenames  rpc.Peer[renameBatch, uint64]     = "user.renames" // returns the position up to which the callee has applied them
	methodCompare  rpc.Peer[rosterPairs, comparison] = "roster.compare"
)

// ref identifies a move.
type ref struct {
	ID   uint64
	User string
}

func (r ref) move() ref { return r }

type offer struct {
	ref
	LDAP bool // the user has no local password, and the source authenticates against LDAP
}

type accountData struct {
	ref
	Account  []byte // transfer.Portable
	Roster   []byte // Rosters.Snapshot
	Identity uint64 `json:",omitempty"` // see feature/identity/peers/state
}

// profilePart is a part of the profile. The last one also has the fields of the values that are declared as Last.
type profilePart struct {
	ref
	XML string
}

// withValues is a profilePart, or a ref with the fields of the other values (package userdata).
type withValues struct {
	profilePart
	object []byte // the encoded whole; nil: only the profilePart
}

// MarshalJSON implements json.Marshaler.
func (v withValues) MarshalJSON() ([]byte, error) {
	if v.object != nil {
		return v.object, nil
	}
	return json.Marshal(v.profilePart)
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *withValues) UnmarshalJSON(object []byte) error {
	v.object = bytes.Clone(object)
	return json.Unmarshal(object, &v.profilePart)
}

type messageBatch struct {
	ref
	Offline  []storedMessage
	Archived []storedMessage

	Transfers [][]byte `json:",omitempty"` // see copyTransfers
}

type storedMessage struct {
	ID       string // in the user's archive on the sending cluster
	Time     time.Time
	XML      []byte
	Sent     bool `json:",omitempty"` // by the user
	Archived bool `json:",omitempty"` // an offline message that is also in the archive
}

// outcome is what the source knows of a move.
type outcome struct {
	Phase      uint32 // 0: it has no record
	Problem    string
	HasAccount bool
}

// route asks whether a cluster has learned that a peer has a user.
type route struct{ User, Peer string }

type renameBatch struct{ Renames []user.RemoteRename }

// rosterPair is a user of the caller who has a subscription with a user of the callee.
type rosterPair struct {
	User, Contact string

	revision uint64 // of the caller's roster item
}

type rosterPairs struct {
	Position uint64 // up to which the caller has applied the callee's renames
	Pairs    []rosterPair
}

type comparison struct {
	Position uint64       // up to which the callee has applied the caller's renames
	Missing  []roster.Sub // for each pair, the user's subscriptions that would have no counterpart
}

// Aliases translates service domains, such as that of MUC rooms, between their local and their mesh-wide names.
// outward is true for data that leaves this cluster.
type Aliases interface {
	MapStanza(p *stanza.Packet, outward bool) *stanza.Packet
	MapElement(e *stanza.Element, outward bool)
	MapJID(text string, outward bool) string
}

const bookmarksNode = "urn:xmpp:bookmarks:1"

// mapProfile returns the function that keeps bookmarks and blocked rooms pointing to the same rooms.
func (f *Feature) mapProfile(outward bool) func(*stanza.Element) {
	return func(profile *stanza.Element) {
		f.aliases.MapElement(profile, outward)
		for _, pubsub := range profile.All(stanza.NSPubSub, "pubsub") {
			for _, items := range pubsub.All(stanza.NSPubSub, "items") {
				if node := items.Attr("node"); node == bookmarksNode || node == stanza.NSDisplayed || node == conversationsNode {
					f.mapItemIDs(items, outward)
				}
			}
		}
	}
}

// As with bookmarks, the item IDs of these nodes are JIDs.
const (
	conversationsNode = "urn:muster:chat:conversations" // the web chat's muted, closed and unread conversations
)

func (f *Feature) mapItemIDs(items *stanza.Element, outward bool) {
	for _, item := range items.Elements() {
		for i, a := range item.Attrs {
			if a.Local == "id" {
				item.Attrs[i].Value = f.aliases.MapJID(a.Value, outward)
			}
		}
	}
}
