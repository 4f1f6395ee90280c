package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"muster/internal/format/timetext"
)

// table writes rows in aligned columns under a head.
type table struct{ w *tabwriter.Writer }

func newTable(out io.Writer, head ...string) *table {
	t := &table{tabwriter.NewWriter(out, 2, 8, 2, ' ', 0)}
	t.row(head...)
	return t
}

// maxAligned is the length in bytes beyond which a cell and the rest of its row are not aligned, so that they do not
// widen the other rows.
const maxAligned = 160

func (t *table) row(cells ...string) {
	if long := slices.IndexFunc(cells, func(cell string) bool { return len(cell) > maxAligned }); long >= 0 {
		cells = slices.Concat(cells[:long], []string{strings.Join(cells[long:], "  ")})
	}
	fmt.Fprintln(t.w, strings.Join(cells, "\t"))
}

func (t *table) flush() error { return t.w.Flush() }

// printJSON writes v as indented JSON.
func printJSON(out io.Writer, v any) error {
	enc := json.NewEncoder(out)
	enc.SetIndent("", "  ")
	return enc.Encode(v)
}

// clock renders a time for people; "-" for none.
func clock(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return timetext.Format(t.Local())
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// printLine writes v as one line of JSON.
func printLine(out io.Writer, v any) error { return json.NewEncoder(out).Encode(v) }
