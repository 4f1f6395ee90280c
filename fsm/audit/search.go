package audit

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"muster/fsm"
)

// Filter rules out audit entries before they are decoded, which is most of a search's work. The caller still has to
// test the entries that pass.
type Filter struct {
	Operation func(name string) bool // nil: any
	Search    string                 // words that must all occur in the entry's texts, in any letter case
}

// Field numbers of auditpb.NoteRow and auditpb.Note.
const (
	noteField      = 1
	operationField = 1
)

var encodedRows = Table.As[uint64, []byte]()

// Search is ScanBack that skips most of the entries that the filter rules out.
func Search(r fsm.Reader, before uint64, filter Filter, fn func(n Event) bool) {
	rows := encodedRows.Range(r).Backward()
	if before != 0 {
		rows = rows.Before(before)
	}

	words := bytes.Fields([]byte(strings.ToLower(filter.Search)))
	var lowered []byte
	for number, v := range rows.All() {
		operation := operationOf(v)
		if filter.Operation != nil && !filter.Operation(string(operation)) {
			continue
		}
		if len(words) > 0 && isShownAsStored(operation, v) {
			lowered = lower(lowered, v)
			if slices.ContainsFunc(words, func(word []byte) bool { return !bytes.Contains(lowered, word) }) {
				continue
			}
		}

		if !fn(redact(decode(number, Table.Decode(v)))) {
			return
		}
	}
}

func operationOf(row []byte) []byte { return textField(textField(row, noteField), operationField) }

func textField(message []byte, number int32) []byte {
	f := fsm.FindField(Table, message, number)
	return message[f.Start:f.End]
}

// isShownAsStored is false for the entries that redact may change, and for those of settings, which are also found by
// their current names.
func isShownAsStored(operation, row []byte) bool {
	isAboutFile := bytes.HasPrefix(operation, []byte("file."))
	mayBeSetting := bytes.HasPrefix(operation, []byte("settings.")) || bytes.Contains(row, []byte(" = "))
	return !isAboutFile && !mayBeSetting && !bytes.Contains(row, []byte("PRIVATE KEY"))
}

// lower lowers the letters of an encoded row as strings.ToLower does for its texts. It reuses buffer.
func lower(buffer, row []byte) []byte {
	out := slices.Grow(buffer[:0], 2*len(row))[:2*len(row)] // no letter grows by more than half
	n := 0
	for i := 0; i < len(row); {
		c := row[i]
		if c < firstLeadByte {
			out[n] = lowerASCII[c]
			i, n = i+1, n+1
			continue
		}

		r, size := utf8.DecodeRune(row[i:]) // no text begins with a continuation byte, so each is decoded from its start
		if size > 1 {
			n += utf8.EncodeRune(out[n:], unicode.ToLower(r))
		}
		i += size
	}
	return out[:n]
}

// firstLeadByte is the lowest byte with which a character outside ASCII can begin.
const firstLeadByte = 0xc2

var lowerASCII = func() (table [256]byte) {
	for c := range byte(utf8.RuneSelf) {
		table[c] = byte(unicode.ToLower(rune(c)))
	}
	return table
}()
