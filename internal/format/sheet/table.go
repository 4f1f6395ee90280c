// Package sheet parses import files of users or contacts: Excel workbooks, and CSV with commas, semicolons or tabs in
// the encodings that Windows, macOS and spreadsheets produce. It detects the header row, in the administrator's
// language, and identifies the columns.
//
// Callers: edges/http/bulkimport.
//
// Invariants: a header is never imported as data; an ambiguity (an unknown code page, a column without a header) is
// never guessed but yields an error or a Problem that names the line and the remedy; an invalid row does not block the
// others; time and memory are linear in the file's size, which is bounded.
package sheet

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"

	"muster/internal/fault"
	"muster/internal/format/text"
)

// Limits of a table. A list of 75,000 users has 5 MiB.
const (
	MaxBytes     = 128 << 20  // of the file
	maxLines     = 5_000_000  // of a text file
	maxTextCells = 24_000_000 // of a text file
	MaxCells     = 8 << 20    // of a workbook, which is held in memory
	MaxColumns   = 256
	MaxCell      = 8 << 10 // bytes of one cell
)

// Options say what a table shall hold.
type Options struct {
	Columns   []Column
	Encoding  string   // of a text file that does not mark it; "" for UTF-8
	NoHeading bool     // the first line is a row, whatever it looks like
	Wide      []string // column order of a file without a header whose rows have at least six cells
	Form      bool     // the file comes from a web form, so errors name no command-line flags

	// Each, if set, receives the rows instead of Table.Rows, which saves memory. It returns why a row is rejected, or "".
	Each func(Row) (problem string)
}

// Row is a row whose wanted cells are all there.
type Row struct {
	Line   int               // where it begins, from 1
	Values map[string]string // by Column.Name; without spaces around; absent if empty
	cells  []string
}

// Problem is a row that was left out.
type Problem struct {
	Line  int
	Text  string // what is wrong and what to do; holds no secret
	cells []string
}

// Use says which column of the file is what.
type Use struct {
	Column  string // Column.Name; "" for one that is not used
	Heading string // as it stands in the file
	Index   int    // from 0
}

// Table is what a file holds.
type Table struct {
	Format   string // "CSV with semicolons in UTF-8", "Excel workbook, sheet Staff"
	Heading  int    // its line; 0 for none
	Uses     []Use  // in the file's order
	Rows     []Row
	Problems []Problem

	separator rune
	heading   []string
}

// Read reads a table. file is its name for messages. The error is a fault that says what to do.
func Read(r io.Reader, file string, o Options) (*Table, error) {
	raw, err := io.ReadAll(io.LimitReader(r, MaxBytes+1))
	if err != nil {
		return nil, &fault.Error{Code: fault.BadRequest, Op: "sheet.read", Subject: file, Text: "cannot read " + file, Err: err}
	}
	if len(raw) > MaxBytes {
		return nil, ErrTooLarge(file)
	}
	t, err := read(raw, plan{o, newDictionary(o.Columns)})
	if err != nil {
		code := fault.BadRequest
		if _, ok := errors.AsType[limitError](err); ok {
			code = fault.TooLarge
		}
		return nil, &fault.Error{Code: code, Op: "sheet.read", Subject: file, Text: textFile.Text(file, err), Err: err}
	}
	return t, nil
}

// plan is what reading goes by.
type plan struct {
	Options
	words dictionary
}

// ErrTooLarge returns the error for a file of more than MaxBytes.
func ErrTooLarge(file string) error {
	return fault.New(fault.TooLarge, "sheet.read", file, textFileSize.Text(file, MaxBytes>>20))
}

// limitError reports that a file exceeds a limit.
type limitError string

func (e limitError) Error() string { return string(e) }

func read(raw []byte, o plan) (*Table, error) {
	if bytes.HasPrefix(raw, []byte("PK\x03\x04")) {
		records, sheet, err := readWorkbook(raw, o)
		if err != nil {
			return nil, err
		}
		t := &Table{Format: textWorkbook.Text(sheet), separator: ','}
		return t, t.fill(slices.Values(records), o)
	}
	if what := foreign(raw); what != "" {
		return nil, errors.New(textForeign.Text(what))
	}

	s, err := text.Decode(raw, o.Encoding)
	if wrong, ok := errors.AsType[*text.EncodingError](err); ok {
		problem, remedy := textEncoding, `add --encoding with the right one, or save the file as "CSV UTF-8"`
		if wrong.NUL {
			problem, remedy = textNUL, `add --encoding utf-16le, or save the file as "CSV UTF-8"`
		}
		if o.Form {
			remedy = textSelectEncoding.Text()
		}
		return nil, errors.New(problem.Text(wrong.Line, remedy))
	}
	if err != nil {
		return nil, err
	}
	return readText(s, text.EncodingOf(raw, o.Encoding), o)
}

func readText(s, encoding string, o plan) (*Table, error) {
	separator, s := chooseSeparator(s, o)
	if strings.Count(s, "\n") > maxLines {
		return nil, limitError(textLines.Text(maxLines))
	}
	if strings.Count(s, string(separator)) > maxTextCells {
		return nil, limitError(textCells.Text(maxTextCells))
	}
	t := &Table{Format: separators[separator].Text(encoding), separator: separator}
	return t, t.fill(split(s, separator), o)
}

// foreign names a kind of file that is no table for us, or "".
func foreign(raw []byte) string {
	for _, k := range []struct{ begin, what string }{
		{"\xd0\xcf\x11\xe0", textXLS.Text()},
		{"%PDF", textPDF.Text()}, {"{\\rtf", textRTF.Text()}, {"<", textXML.Text()}, {"\ufeff<", textXML.Text()},
	} {
		if bytes.HasPrefix(raw, []byte(k.begin)) {
			return k.what
		}
	}
	return ""
}
