// Package report defines point-in-time tabular reports, and exports (CSV, JSON), serializes and compares them.
//
// Callers: cmd/internal/node/operate generates reports, feature/operations/reports stores them, and the web console and the CLI
// display them. Invariants: a spreadsheet never interprets an exported cell as a formula; Pack and Unpack are lossless.
package report

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"time"

	"muster/internal/fault"
	"muster/internal/format/sheet"
	"muster/internal/operation"
)

// Kind is a kind of report.
type Kind struct {
	Name string
	Help string
	Role operation.Role // that sees such reports
}

// Report is a report.
type Report struct {
	ID      string     `json:"id,omitempty"` // empty: it is not kept
	Kind    string     `json:"report"`
	Time    time.Time  `json:"time"`
	Node    string     `json:"node"` // whose view it is
	By      string     `json:"by,omitempty"`
	Keys    int        `json:"keys"`             // so many columns say what a row is about
	Moving  []string   `json:"moving,omitempty"` // columns that always change, and are not compared
	Columns []string   `json:"columns"`
	Rows    [][]string `json:"rows"`
	Silent  []string   `json:"silent_nodes,omitempty"` // whose part it lacks

	Omitted int `json:"-"` // further rows, which a preview lacks
}

// Head is a kept report without its rows.
type Head struct {
	ID   string    `json:"id"`
	Kind string    `json:"kind"`
	Time time.Time `json:"time"`
	By   string    `json:"by"`
	Rows int       `json:"rows"`
}

// Limits of a packed report, in bytes.
const (
	MaxPacked   = 4 << 20
	maxUnpacked = 256 << 20
)

// Pack makes a report small. One that is too large to be kept is TooLarge.
func (r Report) Pack() ([]byte, error) {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	err := json.NewEncoder(z).Encode(r)
	if err == nil {
		err = z.Close()
	}
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "report.pack", r.Kind)
	}
	if b.Len() > MaxPacked {
		return nil, fault.New(fault.TooLarge, "report.pack", r.Kind, "this report is too large to save in the cluster: save it as a file")
	}
	return b.Bytes(), nil
}

// Unpack undoes Pack.
func Unpack(b []byte) (r Report, err error) {
	z, err := gzip.NewReader(bytes.NewReader(b))
	if err == nil {
		err = json.NewDecoder(io.LimitReader(z, maxUnpacked)).Decode(&r)
	}
	return r, fault.Wrap(err, fault.Internal, "report.unpack", "")
}

// WriteCSV writes the table for spreadsheets, which must not take anybody's name for a formula.
func (r Report) WriteCSV(w io.Writer) error {
	out := sheet.NewWriter(w)
	for _, row := range append([][]string{r.Columns}, r.Rows...) {
		if err := out.Write(row); err != nil {
			return err
		}
	}
	return out.Flush()
}

// WriteJSON writes the rows as objects, for programs.
func (r Report) WriteJSON(w io.Writer) error {
	rows := make([]map[string]string, len(r.Rows))
	for i, row := range r.Rows {
		rows[i] = map[string]string{}
		for j, cell := range row {
			rows[i][r.Columns[j]] = cell
		}
	}
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	document := map[string]any{"report": r.Kind, "time": r.Time.UTC(), "node": r.Node, "rows": rows}
	if len(r.Silent) > 0 {
		document["silent_nodes"] = r.Silent
	}
	return out.Encode(document)
}

// Difference is what became of a row between two reports.
type Difference struct {
	Row    string   `json:"row"` // what it is about
	What   string   `json:"what"`
	Values []Change `json:"values"` // what changed; of a row that came or went, what it says
}

// What became of a row.
const (
	Added   = "added"
	Removed = "removed"
	Changed = "changed"
)

// Change is a value that differs.
type Change struct {
	Column string `json:"column"`
	Before string `json:"before"`
	After  string `json:"after"`
}

// Compare says what became of an earlier report's rows, in the order of the two tables: what is gone stands last.
func Compare(before, after Report) (all []Difference) {
	old := before.byKey()
	for _, row := range after.Rows {
		key := after.key(row)
		was, ok := old[key]
		delete(old, key)
		d := Difference{Row: key, What: Changed}
		if !ok {
			d.What, was = Added, nil
		}
		for i := after.Keys; i < len(after.Columns) && i < len(row); i++ {
			name := after.Columns[i]
			if ok && slices.Contains(after.Moving, name) {
				continue
			}
			if earlier := before.value(was, name); earlier != row[i] {
				d.Values = append(d.Values, Change{name, earlier, row[i]})
			}
		}
		if !ok || len(d.Values) > 0 {
			all = append(all, d)
		}
	}
	for _, row := range before.Rows {
		key := before.key(row)
		if _, gone := old[key]; !gone {
			continue
		}
		d := Difference{Row: key, What: Removed}
		for i := before.Keys; i < len(before.Columns) && i < len(row); i++ {
			if row[i] != "" {
				d.Values = append(d.Values, Change{before.Columns[i], row[i], ""})
			}
		}
		all = append(all, d)
	}
	return all
}

func (r Report) key(row []string) string {
	return strings.Join(row[:min(max(r.Keys, 1), len(row))], ", ")
}

func (r Report) byKey() map[string][]string {
	out := make(map[string][]string, len(r.Rows))
	for _, row := range r.Rows {
		out[r.key(row)] = row
	}
	return out
}

// value returns a row's value by its column's name: releases may have other columns.
func (r Report) value(row []string, column string) string {
	i := slices.Index(r.Columns, column)
	if i < 0 || i >= len(row) {
		return ""
	}
	return row[i]
}
