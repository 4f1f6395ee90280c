package site

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Report has the CPU time of each row at each size.
type Report struct {
	columns    []*column         // smallest first
	unmeasured map[string]string // reasons by row
}

type column struct {
	users int
	cells map[string]cell // by row
}

type cell struct {
	cpu time.Duration
	err error
}

// unavailable is the refusal of a read that needs an integration which the site lacks. It does not fail the run.
type unavailable struct{ error }

func (r *Report) addColumn(users int) *column {
	c := &column{users: users, cells: map[string]cell{}}
	r.columns = append(r.columns, c)
	return c
}

// verdict adds the rows that failed or have no sample input to err.
func (r *Report) verdict(err error) error {
	failed := map[string]bool{}
	for row, reason := range r.unmeasured {
		if reason == noSample {
			failed[row] = true
		}
	}
	for _, c := range r.columns {
		for row, cell := range c.cells {
			if _, expected := errors.AsType[unavailable](cell.err); cell.err != nil && !expected {
				failed[row] = true
			}
		}
	}

	if len(failed) == 0 {
		return err
	}
	return errors.Join(err, fmt.Errorf("not measured: %s", strings.Join(slices.Sorted(maps.Keys(failed)), "; ")))
}

// Write prints the rows, the most expensive at the largest size first, and then what was left out.
func (r *Report) Write(w io.Writer) error {
	if len(r.columns) == 0 {
		return nil
	}

	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, c := range r.columns {
		fmt.Fprintf(table, "ms at %d users\t", c.users)
	}
	fmt.Fprintln(table, "factor\t  work")
	for _, row := range r.worstFirst() {
		fmt.Fprintln(table, r.line(row))
	}

	fmt.Fprintln(table, "\nLeft out:")
	for _, row := range slices.Sorted(maps.Keys(r.unmeasured)) {
		fmt.Fprintf(table, "  %s: %s\n", row, r.unmeasured[row])
	}
	return table.Flush()
}

func (r *Report) worstFirst() []string {
	cost := map[string]time.Duration{}
	for _, c := range r.columns {
		for row, cell := range c.cells {
			cost[row] = cell.cpu
		}
	}
	return slices.SortedFunc(maps.Keys(cost), func(a, b string) int { return cmp.Or(cmp.Compare(cost[b], cost[a]), cmp.Compare(a, b)) })
}

func (r *Report) line(row string) string {
	var figures, note string
	var measured []time.Duration
	for _, c := range r.columns {
		cell, ok := c.cells[row]
		if cell.err != nil {
			note = " (" + strings.Join(strings.Fields(cell.err.Error()), " ") + ")"
		}
		if !ok || cell.err != nil {
			figures += "-\t"
			continue
		}

		figures += fmt.Sprintf("%.0f\t", cell.cpu.Seconds()*1000)
		measured = append(measured, cell.cpu)
	}

	factor := "-"
	if len(measured) > 1 && measured[0] > 0 {
		factor = fmt.Sprintf("%.1f", float64(measured[len(measured)-1])/float64(measured[0]))
	}
	return figures + factor + "\t  " + row + note
}
