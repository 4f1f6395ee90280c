package searchindex

import (
	"bytes"
	"iter"

	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	records "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/gramindex"
)

// logRows reads the archived messages and the compliance records in order of number. A message and its record have the
// same number, and usually the same stanza, whose text is then added once.
func logRows(r fsm.Reader) gramindex.Rows {
	return func(from gramindex.Key, f *gramindex.Filter, admit func(gramindex.Key) bool) {
		// addRecord is given the stanza that was added under the record's number, if any.
		addRecord := func(rec *records.Record, added []byte) {
			if f == nil {
				return
			}

			rec.AddTerms(f)
			if rec.Transfer != nil || !bytes.Equal(rec.XML, added) {
				rec.AddText(f)
			}
		}

		nextRecord, stop := iter.Pull(records.Indexable(r, from.Low))
		defer stop()
		rec, more := nextRecord()
		addRecordsBelow := func(number uint64) bool {
			for ; more && rec.Number < number; rec, more = nextRecord() {
				if !admit(gramindex.Key{Low: rec.Number}) {
					return false
				}
				addRecord(rec, nil)
			}
			return true
		}

		for number, xml := range message.Stanzas(r, from.Low) {
			if !addRecordsBelow(number) || !admit(gramindex.Key{Low: number}) {
				return
			}

			if f != nil {
				addStanza(f, xml)
			}
			if more && rec.Number == number {
				addRecord(rec, xml)
				rec, more = nextRecord()
			}
		}
		addRecordsBelow(gramindex.End.Low)
	}
}

// importedRows reads an archive's imported messages.
func importedRows(r fsm.Reader, owner string) gramindex.Rows {
	return func(from gramindex.Key, f *gramindex.Filter, admit func(gramindex.Key) bool) {
		for key, xml := range message.ImportedStanzas(r, owner, from) {
			if !admit(key) {
				return
			}
			if f == nil {
				continue
			}

			addStanza(f, xml)
			if message.MayAmend(xml) {
				f.AddTerm(message.AmendmentTerm)
			}
		}
	}
}

// addStanza adds the text that a search of the compliance record or of an archive covers.
func addStanza(f *gramindex.Filter, xml []byte) {
	(&records.Record{XML: xml}).AddText(f)
	f.AddText(archive.DerivedText(xml))
}
