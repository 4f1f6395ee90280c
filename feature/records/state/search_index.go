package state

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"muster/fsm"
	"muster/internal/gramindex"
	"muster/log"
)

// The search index has what Query.Matches examines and what never changes in a record: text, type and parties.

// SearchIndexDir holds the series of SearchIndex, and outdated ones.
const SearchIndexDir = "search/log"

// adoptions has the number of the last entry that stored a record below its own number, which outdates the search index.
var adoptions = fsm.NewTable[string, uint64]("compliance.adoptions", fsm.Impersonal).Since(log.SearchIndex).Unwatched()

const lastKey = "last"

func noteAdoption(tx *fsm.Tx) {
	if tx.Version() >= log.SearchIndex {
		adoptions.Put(tx, lastKey, tx.Number())
	}
}

// SearchIndex returns the index of the records and archived messages, by their numbers. Only a fsm.View has one.
func SearchIndex(r fsm.Reader) gramindex.Series {
	files := fsm.DerivedOf(r)
	if files == nil {
		return gramindex.Series{}
	}

	revision := ""
	if n, ok := adoptions.Get(r, lastKey); ok {
		revision = fmt.Sprintf("%016x", n)
	}
	return gramindex.Series{Files: files, Dir: fmt.Sprintf("%s/%s-%s", SearchIndexDir, gramindex.Format, revision), Applied: r.Index()}
}

// Bits of the terms. Nearly every record has a pair of its own, so that takes few.
const (
	termBits = 8
	pairBits = 3
)

func typeTerm(t Type) gramindex.Term { return gramindex.NewTerm(termBits, "type", string(t)) }

func domainTerm(domain string) gramindex.Term { return gramindex.NewTerm(termBits, "domain", domain) }

func pairTerm(a, b string) gramindex.Term {
	return gramindex.NewTerm(pairBits, "pair", min(a, b), max(a, b))
}

// AddTerms adds the record's type, domains and pairs of parties to a filter.
func (r *Record) AddTerms(f *gramindex.Filter) {
	f.AddTerm(typeTerm(r.Type))

	parties, added := r.Parties(), ""
	for i, party := range parties {
		for _, other := range parties[:i] {
			f.AddTerm(pairTerm(party, other))
		}

		domain := party[strings.LastIndexByte(party, '@')+1:]
		if domain == added {
			continue
		}
		added = domain
		for ; domain != ""; _, domain, _ = strings.Cut(domain, ".") {
			f.AddTerm(domainTerm(domain))
		}
	}
}

// AddText adds the record's SearchText to a filter.
func (r *Record) AddText(f *gramindex.Filter) {
	if r.Transfer != nil {
		f.AddText(r.Transfer.Name)
		return
	}
	r.eachText(isSearched, f.AddText, f.AddText)
}

// indexQuery returns what the search index can test of a query.
func (q *Query) indexQuery() (out gramindex.Query) {
	out.Contains(q.Words...)

	if q.Domain != "" && !strings.Contains(q.Domain, "@") {
		out.HasAny(domainTerm(q.Domain))
	}

	if !slices.Contains(q.Types, Chat) { // nearly every block has one
		var types []gramindex.Term
		for _, t := range q.Types {
			types = append(types, typeTerm(t))
		}
		out.HasAny(types...)
	}

	out.HasAny(q.pairTerms()...)
	return out
}

// pairTerms returns the pairs of which every matching record has one; none if a single party can match.
func (q *Query) pairTerms() (pairs []gramindex.Term) {
	for _, participant := range q.Participant {
		for _, other := range q.Others() {
			if participant.JID == other.JID || participant.Below+other.Below != "" {
				return nil
			}
			pairs = append(pairs, pairTerm(participant.JID, other.JID))
		}
	}
	return pairs
}

// Indexable yields the records from a number on, with only the fields that AddTerms and AddText read, and their Number.
// A record is valid until the next one is yielded.
func Indexable(r fsm.Reader, from uint64) iter.Seq[*Record] {
	return func(yield func(*Record) bool) {
		var rec Record
		for n, row := range storedRecords.Range(r).From(from).All() {
			rec = Record{Number: n}
			rec.decodeIndexed(row)
			if !yield(&rec) {
				return
			}
		}
	}
}

// decodeIndexed avoids the allocations of Records.Decode. The numbers are those of compliancepb.Record.
func (r *Record) decodeIndexed(row []byte) {
	text := string(row)
	fsm.EachField(Records, row, func(f fsm.Field) {
		value := text[f.Start:f.End]
		switch f.Number {
		case 2:
			r.Type = Type(value)
		case 3:
			r.From = value
		case 4:
			r.To = value
		case 5:
			r.Room = value
		case 6:
			r.RealFrom = value
		case 7:
			r.RealTo = value
		case 8:
			r.XML = row[f.Start:f.End]
		case 15:
			name := fsm.FindField(Records, row[f.Start:f.End], 1)
			r.Transfer = &Transfer{Name: value[name.Start:name.End]}
		}
	})
}
