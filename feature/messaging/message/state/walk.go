package state

import "muster/fsm"

// Range is a part of an archive, including its imported messages. Zero fields restrict nothing.
type Range struct {
	Owner, With   string   // bare JIDs
	After, Before *Message // exclusive
	AfterNumber   uint64   // exclusive; leaves out imported messages
	Reverse       bool
	Amendments    bool // messages other than retractions and corrections may be left out
}

// Walk calls fn for the messages of a range until it returns false.
func Walk(r fsm.Reader, in Range, fn func(*Message) bool) {
	s := source{r: r, q: &Query{Owner: in.Owner, With: in.With}, retractions: in.Amendments, mixed: in.AfterNumber == 0 && HasPast(r, in.Owner)}
	part := whole
	part.lo = in.AfterNumber + 1
	if in.After != nil {
		part = s.after(part, in.After)
	}
	if in.Before != nil {
		part = s.before(part, in.Before)
	}
	s.walk(part, in.Reverse, fn)
}

// Activity orders conversations by their newest message. One that has only imported messages has no Number.
type Activity struct {
	Number   uint64
	Imported uint64 // Unix nanoseconds
}

// LastActivity returns the activity of a conversation, or of the whole archive if with is empty, up to a message number.
// It reads only index keys, and returns the zero Activity if there is no message.
func LastActivity(r fsm.Reader, owner, with string, until uint64) (a Activity) {
	s := source{r: r, q: &Query{Owner: owner, With: with}}
	if s.scan(span{hi: until + 1}, true, func(n uint64) bool { a.Number = n; return false }); a.Number == 0 {
		s.scanPast(whole, true, func(at place) bool { a.Imported = max(at.At, 1); return false })
	}
	return a
}

// NewestIn returns the number of an archive's newest message that was not imported, or 0.
func NewestIn(r fsm.Reader, owner string) (newest uint64) {
	s := source{r: r, q: &Query{Owner: owner}}
	s.scan(span{hi: Last(r) + 1}, true, func(n uint64) bool { newest = n; return false })
	return newest
}

// ImportedEnds identifies the oldest and the newest imported message of an archive, so that caches can notice an import.
func ImportedEnds(r fsm.Reader, owner string) (ends [2]uint64) {
	s := source{r: r, q: &Query{Owner: owner}}
	s.scanPast(whole, false, func(at place) bool { ends[0] = at.N; return false })
	if ends[0] != 0 {
		s.scanPast(whole, true, func(at place) bool { ends[1] = at.N; return false })
	}
	return ends
}
