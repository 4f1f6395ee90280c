package state

import (
	"context"
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"time"

	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/storage/fileid"
)

// Party is a bare JID during the time in which it belonged to a user.
type Party struct {
	JID    string
	Until  time.Time   // exclusive; zero: still
	Tenure user.Tenure // if not zero, it replaces Until for records that identify their accounts

	// Below, if set, makes the party a set of conversations with a duty: the rooms in the subdomains of this domain whose
	// JIDs begin with JID.
	Below string
}

// Names reports whether a bare JID is the party, at whatever time.
func (p Party) Names(j string) bool {
	if p.Below != "" {
		return strings.HasPrefix(j, p.JID) && strings.HasSuffix(j, "."+p.Below)
	}
	return j != "" && j == p.JID
}

// in reports whether the party is a record's sender, recipient or room.
func (p Party) in(r *Record) bool {
	is := func(name string, tick uint64) bool {
		switch {
		case !p.Names(name):
			return false
		case tick != 0 && p.Tenure.Until != 0:
			return p.Tenure.Contains(tick)
		}
		return p.Until.IsZero() || r.Time.Before(p.Until)
	}
	return is(r.Sender(), r.SenderTick) || is(r.Recipient(), r.RecipientTick) || is(r.Room, 0)
}

// Query selects records. Zero fields restrict nothing, except Max. Matches is the definition.
type Query struct {
	Participant []Party   // any of these is one of Record.Parties: a user's JIDs and conversations, the JID first
	With        string    // this bare JID is one of Record.Parties, too
	WithNames   []Party   // alternatives to With: that user's other JIDs
	Domain      string    // one of Record.Parties is in this domain or a subdomain
	Stays       []Stay    // any of these covers it: all occupants of the room received it then
	Room        string    // equals Record.Room
	Start, End  time.Time // Start is inclusive, End is not
	Words       []string  // each is a substring of Record.SearchText; already folded
	Types       []Type    // any of these

	After   Position // the page starts behind this place, in the direction of the search
	Reverse bool     // newest first
	Max     int      // records on the page
}

// Page is a part of a query's result, in the order of Position or its reverse.
type Page struct {
	Records []Record
	Next    Position // Query.After of the next page; zero: this is the last. A page that is not the last may be short or empty
	Gaps    []Gap    // all that an external store knows of, whatever the query
}

// Store is an external store that has all records below the export cursor. While there is one, searches read those
// records from it and only the rest from the node. The context of a result and an export are sequences of searches.
type Store interface {
	// Search returns a page. It may include records at or above the cursor. Errors are faults for administrators.
	Search(ctx context.Context, q Query) (Page, error)
}

// Matches reports whether a record belongs to the result, on a page behind After.
func (q *Query) Matches(r *Record) bool {
	parties := r.Parties()
	took := func(p Party) bool { return p.in(r) }
	switch {
	case len(q.Participant) > 0 && !slices.ContainsFunc(q.Participant, took),
		q.With != "" && !slices.Contains(parties, q.With) && !slices.ContainsFunc(q.WithNames, took),
		q.Domain != "" && !slices.ContainsFunc(parties, q.inDomain),
		len(q.Stays) > 0 && !slices.ContainsFunc(q.Stays, func(s Stay) bool { return s.covers(r) }),
		q.Room != "" && q.Room != r.Room,
		len(q.Types) > 0 && !slices.Contains(q.Types, r.Type),
		!q.reaches(r.Position()):
		return false
	case len(q.Words) == 0:
		return true
	}
	text := r.SearchText()
	return !slices.ContainsFunc(q.Words, func(w string) bool { return !strings.Contains(text, w) })
}

// reaches reports whether a position is in the time range, and behind After.
func (q *Query) reaches(at Position) bool {
	inTime := !at.Time.Before(q.Start) && (q.End.IsZero() || at.Time.Before(q.End))
	return inTime && (q.After.IsZero() || q.Order(at, q.After) > 0)
}

func (q *Query) inDomain(j string) bool {
	rest, ok := strings.CutSuffix(j, q.Domain)
	return ok && (rest == "" || strings.HasSuffix(rest, "@") || strings.HasSuffix(rest, "."))
}

// WantsBroadcasts reports whether the query's types include records that all occupants of a room receive.
func (q *Query) WantsBroadcasts() bool {
	return len(q.Types) == 0 || slices.ContainsFunc(Broadcast, func(t Type) bool { return slices.Contains(q.Types, t) })
}

// Others returns With and WithNames.
func (q *Query) Others() []Party {
	if q.With == "" {
		return nil
	}
	return append([]Party{{JID: q.With}}, q.WithNames...)
}

// Subjects returns JIDs, and beginnings of JIDs, of which every matching record names one. It returns none for a query that
// is read by its Stays, or by time alone.
func (q *Query) Subjects() (all, prefixes []string) {
	parties := q.Participant
	if len(parties) == 0 {
		parties = q.Others()
	}
	for _, p := range parties {
		if p.Below == "" {
			all = append(all, p.JID)
		} else {
			prefixes = append(prefixes, p.JID)
		}
	}
	if len(parties) == 0 && len(q.Stays) == 0 && q.Room != "" {
		return []string{q.Room}, nil
	}
	slices.Sort(all)
	return slices.Compact(all), prefixes
}

// Order compares two positions in the direction of the search.
func (q *Query) Order(a, b Position) int {
	if q.Reverse {
		return b.Compare(a)
	}
	return a.Compare(b)
}

// within returns the query with its time range narrowed to a stay.
func (q Query) within(s Stay) *Query {
	if s.From.After(q.Start) {
		q.Start = s.From
	}
	if !s.Until.IsZero() && (q.End.IsZero() || s.Until.Before(q.End)) {
		q.End = s.Until
	}
	return &q
}

// positions returns the next indexBatch positions of a subject within the query's time range.
func positions(r fsm.Reader, subject string, q *Query) (all []Position) {
	lo, hi := Position{Time: q.Start}, Position{Time: time.UnixMicro(1 << 62)}
	if !q.End.IsZero() {
		hi = Position{Time: q.End.Add(time.Microsecond - 1)}
	}
	switch next := (Position{q.After.Time, q.After.Number + 1}); {
	case q.After.IsZero():
	case q.Reverse && q.After.Compare(hi) < 0:
		hi = q.After
	case !q.Reverse && next.Compare(lo) > 0:
		lo = next
	}
	keys := storedIndex.Range(r, subject).From(index.EncodeKey(lo.key(subject))).Before(index.EncodeKey(hi.key(subject)))
	if q.Reverse {
		keys = keys.Backward()
	}
	for key := range keys.Limit(indexBatch).Keys() {
		all = append(all, positionIn(key))
	}
	return all
}

// positionSize is the length of the Position at the end of a stored index key.
const positionSize = 16

func positionIn(key []byte) Position {
	key = key[len(key)-positionSize:]
	return Position{time.UnixMicro(int64(binary.BigEndian.Uint64(key))).UTC(), binary.BigEndian.Uint64(key[8:])}
}

// positionsUnder returns all positions within a query's range of the subjects that begin with a prefix. A duty can have
// so many conversations that this is quicker than a seek for each.
func positionsUnder(r fsm.Reader, prefix string, q *Query) (all []Position) {
	for key := range storedIndex.Range(r).StartingWith(prefix).Keys() {
		if at := positionIn(key); q.reaches(at) {
			all = append(all, at)
		}
	}
	return all
}

// withRooms replaces each set of conversations by its rooms that have records, unless those are many.
func withRooms(r fsm.Reader, parties []Party) (all []Party) {
	const most = 8
	for _, p := range parties {
		if p.Below == "" {
			all = append(all, p)
			continue
		}

		var rooms []Party
		for rest, steps := index.Range(r).StartingWith(p.JID), 0; ; steps++ {
			if steps > most {
				rooms = []Party{p}
				break
			}

			key, _, ok := rest.First()
			if !ok {
				break
			}
			if p.Names(key.Subject) {
				rooms = append(rooms, Party{JID: key.Subject, Until: p.Until})
			}
			rest = rest.After(indexKey{key.Subject, math.MaxUint64, math.MaxUint64})
		}
		all = append(all, rooms...)
	}
	return all
}

// EachOfFile calls fn for the records that link to a file or transfer it, until it returns false. id may be the public ID.
func EachOfFile(r fsm.Reader, id string, fn func(*Record) bool) {
	keys := index.Range(r, fileSubject(id))
	if len(id) == fileid.PublicLength {
		keys = index.Range(r).StartingWith(fileSubject(id))
	}
	eachIndexed(r, keys, fn)
}

// eachIndexed calls fn for the records of a range of the index, until it returns false.
func eachIndexed(r fsm.Reader, keys fsm.Range[indexKey, fsm.None], fn func(*Record) bool) {
	for key := range keys.Keys() {
		if rec, ok := Get(r, key.Number); ok && !fn(&rec) {
			return
		}
	}
}
