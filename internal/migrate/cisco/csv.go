package cisco

import (
	"bufio"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	headerWithin = 20      // lines
	maxRecord    = 8 << 20 // bytes; bounds what an unmatched quotation mark swallows
)

// header is the header row of a CSV export.
type header struct {
	table     *table
	columns   []string
	separator rune
	line, end int // its number, and the offset of the next line
}

func columnName(cell string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimSpace(strings.Trim(cell, "\" \r\n\ufeff"))), " ", "_")
}

func findHeader(head string, tables ...*table) (h header, err error) {
	err = errUnknownFile
	for line := range strings.Lines(head) {
		if h.line, h.end = h.line+1, h.end+len(line); h.line > headerWithin {
			break
		}
		for _, h.separator = range ",;\t|" {
			h.columns = strings.Split(line, string(h.separator))
			for i, c := range h.columns {
				h.columns[i] = columnName(c)
			}
			for _, h.table = range tables {
				missing := h.table.missing(h.columns)
				if len(missing) == 0 {
					return h, nil
				} else if len(missing) <= len(h.table.required)/2 && missing[0] != h.table.required[0] {
					err = fmt.Errorf("the table %s without the columns %s", h.table.name, strings.Join(missing, ", "))
				}
			}
		}
	}
	return h, err
}

// toolOutput matches what SQL*Plus and sqlcmd print around a result.
var toolOutput = regexp.MustCompile(`^(-*|\x1a|SQL>.*|\(?([\d,.]+|no) rows? (selected|affected)[.)]?)$`)

func (s *Sources) csvScanner(f file, h header) scanner {
	return func(ctx context.Context, sel selection, visit func(*row) error) error {
		return s.read(f, func(in *bufio.Reader) error { return h.scan(ctx, f.name, in, sel.limit, visit) })
	}
}

// scan stops at a malformed row, because what follows it could be a user's text that looks like rows.
func (h header) scan(ctx context.Context, path string, in *bufio.Reader, limit int, visit func(*row) error) error {
	const remedy = "export the table again with text enclosed in double quotes"
	_, _ = in.Discard(h.end) // an error shows below
	bounded := &io.LimitedReader{R: in}
	records := csv.NewReader(bounded)
	records.Comma, records.FieldsPerRecord, records.ReuseRecord, records.TrimLeadingSpace = h.separator, -1, true, h.separator != '\t'
	r := &row{columns: h.columns, exported: true, where: func() string {
		line, _ := records.FieldPos(0)
		return fmt.Sprintf("%s, line %d", path, h.line+line)
	}}
	for n := 0; (limit == 0 || n < limit) && ctx.Err() == nil; n++ {
		bounded.N = maxRecord
		cells, err := records.Read()
		var malformed *csv.ParseError
		switch {
		case errors.As(err, &malformed):
			return invalid("%s, line %d has an unmatched quotation mark: %s", path, h.line+malformed.StartLine, remedy)
		case bounded.N == 0:
			return invalid("%s has a row of more than 8 MiB: %s", path, remedy)
		case err == io.EOF:
			return nil
		case err != nil:
			return invalid("cannot read %s: %v", path, err)
		case h.isDecoration(cells):
			continue
		case len(cells) != len(h.columns):
			return invalid("%s has %d columns instead of %d: %s", r.where(), len(cells), len(h.columns), remedy)
		}
		for _, cell := range cells {
			if !utf8.ValidString(cell) {
				return unknownEncoding(r.where())
			}
		}
		r.cells = cells
		if err := visit(r); err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// isDecoration reports whether a row is empty, a tool's output or a repeated header.
func (h header) isDecoration(cells []string) bool {
	return !slices.ContainsFunc(cells, func(c string) bool { return !toolOutput.MatchString(strings.TrimSpace(c)) }) ||
		slices.EqualFunc(cells, h.columns, func(cell, column string) bool { return columnName(cell) == column })
}
