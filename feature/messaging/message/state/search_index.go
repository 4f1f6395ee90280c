package state

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"slices"

	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/gramindex"
	"muster/log"
)

// Numbered messages share the search index of the compliance record. An archive's imported messages have a series of
// their own, by place. An import can put a message anywhere in it, so each import outdates that series.

// ImportedIndexDir holds the series of ImportedIndex, and outdated ones.
const ImportedIndexDir = "search/imported"

// imports maps a group of owners, and anyOwner, to the number of the last entry that gave an imported message a place.
// A group is two bytes of a hash, so that the table is bounded and names no user.
var (
	imports  = fsm.NewTable[[]byte, uint64]("message.imports", fsm.Impersonal).Since(log.SearchIndex).Unwatched()
	anyOwner = []byte("any")
)

func ownerHash(owner string) []byte {
	sum := sha256.Sum256([]byte(owner))
	return sum[:16]
}

// noteImport must accompany every new key in PastMessages.
func noteImport(tx *fsm.Tx, owner string) {
	if tx.Version() >= log.SearchIndex {
		imports.Put(tx, ownerHash(owner)[:2], tx.Number())
		imports.Put(tx, anyOwner, tx.Number())
	}
}

// LastImport returns a number that rises whenever an owner's archive gets an imported message; any archive if owner is empty.
func LastImport(r fsm.Reader, owner string) uint64 {
	key := anyOwner
	if owner != "" {
		key = ownerHash(owner)[:2]
	}

	return imports.Value(r, key)
}

// ImportedIndex returns the index of an archive's imported messages. Only a fsm.View has its Files.
func ImportedIndex(r fsm.Reader, owner string) gramindex.Series {
	dir := fmt.Sprintf("%s/%s-%x-%x", ImportedIndexDir, gramindex.Format, ownerHash(owner), LastImport(r, owner))
	return gramindex.Series{Files: fsm.DerivedOf(r), Dir: dir, Applied: r.Index()}
}

// AmendmentTerm marks the imported messages for which MayAmend is true.
var AmendmentTerm = gramindex.NewTerm(8, "amendment")

// ImportedOwners yields the owners of the archives with imported messages. It costs one lookup for each.
func ImportedOwners(r fsm.Reader) iter.Seq[string] { return names(storedPast.Range(r), 0, nil) }

// The numbers of the field xml in messagepb.
const (
	messageXMLField = 1
	pastXMLField    = 4
)

// Stanzas yields the numbers and stanzas of the messages from a number on. A stanza is valid until the next is yielded.
func Stanzas(r fsm.Reader, from uint64) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		for n, row := range storedMessages.Range(r).From(from).All() {
			if !yield(n, fieldOf(Messages, row, messageXMLField)) {
				return
			}
		}
	}
}

// ImportedStanzas is Stanzas for an archive's imported messages, with their keys in ImportedIndex.
func ImportedStanzas(r fsm.Reader, owner string, from gramindex.Key) iter.Seq2[gramindex.Key, []byte] {
	return func(yield func(gramindex.Key, []byte) bool) {
		for key, row := range storedPast.Range(r, owner).From(PastMessages.EncodeKey(pastKey{owner, placeOfIndexKey(from)})).All() {
			if !yield(placeOf(key).indexKey(), fieldOf(PastMessages, row, pastXMLField)) {
				return
			}
		}
	}
}

func fieldOf(t fsm.AnyTable, row []byte, number int32) []byte {
	f := fsm.FindField(t, row, number)
	return row[f.Start:f.End]
}

func (p place) indexKey() gramindex.Key { return gramindex.Key{High: p.At, Low: p.N} }

func placeOfIndexKey(k gramindex.Key) place { return place{k.High, k.Low} }

// local returns the reader of this node's rows.
func (s *source) local() fsm.Reader {
	if x, ok := s.r.(*extended); ok {
		return x.Reader
	}
	return s.r
}

// skipsPerRead is the number of excluded messages after which one is read anyway, so that a page's limit bounds the skipping too.
const skipsPerRead = 1000

// scanCandidates is scan without most of the messages that the search index excludes.
func (s *source) scanCandidates(part span, back bool, fn func(n uint64) bool) {
	if len(s.q.Words) == 0 {
		s.scan(part, back, fn)
		return
	}

	var q gramindex.Query
	q.Contains(s.q.Words...)
	selection, skipped := compliance.SearchIndex(s.local()).Select(q), 0
	s.scan(part, back, func(n uint64) bool {
		if !selection.Excludes(gramindex.Key{Low: n}) {
			return fn(n)
		}

		skipped++
		return skipped%skipsPerRead != 0 || fn(n)
	})
}

// scanImportedCandidates is scanPast without the messages that the search index excludes.
func (s *source) scanImportedCandidates(part span, back bool, fn func(at place) bool) {
	if len(s.q.Words) == 0 && !s.retractions {
		s.scanPast(part, back, fn)
		return
	}

	var q gramindex.Query
	q.Contains(s.q.Words...)
	if s.retractions {
		q.HasAny(AmendmentTerm)
	}
	selection := ImportedIndex(s.local(), s.q.Owner).Select(q)
	ranges := slices.Collect(selection.Candidates(gramindex.Range{From: part.old.indexKey(), To: part.end.indexKey()}))
	if back {
		slices.Reverse(ranges)
	}

	going := true
	for i := 0; going && i < len(ranges); i++ {
		s.scanPast(span{old: placeOfIndexKey(ranges[i].From), end: placeOfIndexKey(ranges[i].To)}, back, func(at place) bool {
			going = fn(at)
			return going
		})
	}
}
