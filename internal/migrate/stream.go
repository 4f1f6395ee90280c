package migrate

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"time"

	"muster/internal/format/xmltree"
)

// stage is one pass over a source.
type stage int

// The stages. Accounts come first, so that they can be each other's contacts. Rooms and PEP nodes precede their content,
// and offline messages precede the archives, which may hold them too.
const (
	accountStage stage = iota
	setupStage
	contentStage
)

var stages = []stage{accountStage, setupStage, contentStage}

// section is a place within an XEP-0227 user element.
type section struct {
	kind        Kind
	stage       stage
	open, close string
}

var (
	inAccount     = section{stage: accountStage}
	inCredentials = section{kind: Passwords, stage: accountStage}
	inVCard       = section{kind: VCards, stage: setupStage}
	inData        = section{kind: Other, stage: setupStage} // privacy lists precede the blocklist
	inOffline     = section{Offline, setupStage, "<offline-messages>", "</offline-messages>"}
	inNodes       = section{Nodes, setupStage, "<pubsub xmlns='" + nsPubSub + "#owner'>", "</pubsub>"}
	inNodeAccess  = section{Other, contentStage, inNodes.open, inNodes.close}
	inRoster      = section{Contacts, contentStage, "<query xmlns='jabber:iq:roster'>", "</query>"}
	inRequests    = section{kind: Requests, stage: contentStage}
	inPrivate     = section{Private, contentStage, "<query xmlns='jabber:iq:private'>", "</query>"}
	inBlocklist   = section{Blocked, contentStage, "<blocklist xmlns='urn:xmpp:blocking'>", "</blocklist>"}
	inPrivacy     = section{kind: Blocked, stage: contentStage}
	inPreferences = section{kind: Preferences, stage: contentStage}
	inArchive     = section{Archived, contentStage, "<archive xmlns='" + nsPIE + "#mam'>", "</archive>"}
	inHistory     = section{RoomMessages, contentStage, inArchive.open, inArchive.close}
	inOther       = section{kind: Other, stage: contentStage}
)

func inItems(node string) section {
	return section{Items, contentStage, "<pubsub xmlns='" + nsPubSub + "'><items node='" + xmltree.Escape(node) + "'>", "</items></pubsub>"}
}

// Room is the definition of a persistent MUC room.
type Room struct {
	Name            string        `json:"name,omitempty"`
	Description     string        `json:"description,omitempty"`
	Lang            string        `json:"lang,omitempty"`
	Password        string        `json:"password,omitempty"`
	Hidden          bool          `json:"hidden,omitempty"`
	MembersOnly     bool          `json:"members_only,omitempty"`
	Moderated       bool          `json:"moderated,omitempty"`
	Anonymous       bool          `json:"anonymous,omitempty"`
	OpenSubject     bool          `json:"open_subject,omitempty"`
	OpenInvites     bool          `json:"open_invites,omitempty"`
	NoArchive       bool          `json:"no_archive,omitempty"`
	PrivateMessages string        `json:"private_messages,omitempty"` // anyone, participants, moderators or none
	MaxOccupants    uint32        `json:"max_occupants,omitempty"`
	History         *uint32       `json:"history,omitempty"` // messages sent on join; nil: the default
	Subject         string        `json:"subject,omitempty"`
	SubjectNick     string        `json:"subject_nick,omitempty"`
	SubjectTime     time.Time     `json:"subject_time,omitzero"`
	VCard           string        `json:"vcard,omitempty"` // XML, with the room's avatar
	Affiliations    []Affiliation `json:"affiliations,omitempty"`

	// Live marks a room of a server that stays in use between imports, and whose users already have accounts here.
	// An existing room that admits more users than this definition is refused, so that it gets no further history.
	Live bool `json:"live,omitempty"`
	// RandomPassword protects a room whose password is unknown. Its owners can read and change it.
	RandomPassword bool `json:"random_password,omitempty"`
	// Update replaces an existing room's configuration, subject and affiliations.
	Update bool `json:"update,omitempty"`
}

// Affiliation is a user's or a domain's affiliation with a room.
type Affiliation struct {
	JID         string `json:"jid"`
	Affiliation string `json:"affiliation"`
	Nick        string `json:"nick,omitempty"`
	Reason      string `json:"reason,omitempty"`
}

// Bounds of a stream.
const (
	pieceBytes   = 512 << 10 // of one owner's data in a request
	worthSending = 32 << 10  // bytes from which a piece is sent when the reader turns to another owner
	bufferBytes  = 32 << 20  // of all unsent pieces
	maxElement   = 2 << 20   // bytes; more than any server lets a client store in one element
)

// piece is the part of an account's or a room's data that one request carries.
type piece struct {
	owner    string
	room     bool
	password string
	define   string // a Room as JSON
	asOf     string // see stream
	xml      strings.Builder
	in       section      // the last element's
	counts   map[Kind]int // for the report, if the whole piece is skipped
}

// stream takes what a reader finds in one stage, in any order, and sends it in pieces.
type stream struct {
	ctx     context.Context // readers stop when it ends
	stage   stage
	domain  func() (string, error)
	send    func(*piece)
	skipped func(k Kind, n int, example, reason string)

	pieces   map[string]*piece
	buffered int
	last     string // owner of the latest element
	asOf     string // the attribute of that name on the account that is being read, in Muster's exports
}

func (s *stream) piece(owner string) *piece {
	p := s.pieces[owner]
	if p == nil {
		p = &piece{owner: owner, asOf: s.asOf, counts: map[Kind]int{}}
		s.pieces[owner] = p
	}
	return p
}

// account announces an account. password is empty if the export has no plaintext password.
func (s *stream) account(owner, password string) {
	if s.stage != accountStage {
		return
	}
	p := s.piece(owner)
	if p.counts[Accounts] = 1; password != "" {
		p.password, p.counts[Passwords] = password, 1
	}
}

// room announces a room.
func (s *stream) room(owner string, r Room) {
	definition, _ := json.Marshal(r) // fails only for a year beyond 9999, which unixTime excludes
	s.send(&piece{owner: owner, room: true, define: string(definition), counts: map[Kind]int{Rooms: 1, Affiliations: len(r.Affiliations)}})
}

// add appends an element to a section of an owner's data. If there was an error in converting it, it is counted as skipped.
func (s *stream) add(owner string, in section, element string, err error) {
	if in.stage != s.stage {
		return
	}
	if err == nil && len(element) > maxElement {
		err = errTooLarge
	}
	if err != nil {
		s.skipped(in.kind, 1, owner, err.Error())
		return
	}
	if p := s.pieces[owner]; p != nil && s.stage != accountStage && p.xml.Len()+len(element) > pieceBytes {
		s.flush(owner)
	}
	if p := s.pieces[s.last]; p != nil && s.last != owner && s.stage != accountStage && p.xml.Len() > worthSending {
		s.flush(s.last)
	}
	s.last = owner
	p := s.piece(owner)
	before := p.xml.Len()
	if in != p.in {
		p.xml.WriteString(p.in.close + in.open)
		p.in, p.room = in, in == inHistory
	}
	p.xml.WriteString(element)
	if in == inCredentials {
		p.counts[Passwords] = 1
	} else if in.kind != "" {
		p.counts[in.kind]++
	}
	if s.buffered += p.xml.Len() - before; s.buffered > bufferBytes && s.stage != accountStage { // an account is created with all its credentials
		s.flushAll()
	}
}

// skip counts an item that cannot be imported, in the stage that would have imported it.
func (s *stream) skip(in section, example, reason string) {
	if in.stage == s.stage {
		s.skipped(in.kind, 1, example, reason)
	}
}

func (s *stream) flush(owner string) {
	if p := s.pieces[owner]; p != nil {
		delete(s.pieces, owner)
		s.buffered -= p.xml.Len()
		p.xml.WriteString(p.in.close)
		s.send(p)
	}
}

func (s *stream) flushAll() {
	for _, owner := range slices.Sorted(maps.Keys(s.pieces)) {
		s.flush(owner)
	}
}
