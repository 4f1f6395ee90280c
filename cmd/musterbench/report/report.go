// Package report summarizes benchmark results in one table.
//
// Runs against several servers are repeated and interleaved. The table shows each server's medians, and their ratios to
// the first server named and to the baseline (package relay).
package report

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"muster/cmd/musterbench/load"
	"muster/cmd/musterbench/stat"
	"muster/internal/fault"
)

// maxFiles bounds how many results are read into one table.
const maxFiles = 10_000

// Read returns the results in dir/*.json, in the order of their names.
func Read(dir string) ([]load.Result, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil || len(paths) == 0 {
		return nil, fault.New(fault.NotFound, "report.read", dir, "the folder holds no results (*.json)")
	}
	if len(paths) > maxFiles {
		return nil, fault.New(fault.TooLarge, "report.read", dir, fmt.Sprintf("more than %d results", maxFiles))
	}
	var results []load.Result
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, fault.Wrap(err, fault.Unavailable, "report.read", path)
		}
		var r load.Result
		if err := json.Unmarshal(text, &r); err != nil {
			return nil, fault.Wrap(err, fault.BadRequest, "report.read", path)
		}
		results = append(results, r)
	}
	return results, nil
}

// measure is one row of the table: a figure of some scenario.
type measure struct {
	name, scenario, unit string
	of                   func(load.Result) float64
}

var measures = []measure{
	{"office: login with three rooms", "office", "ms CPU", workday(func(w load.Workday) float64 { return w.LoginCPUMicros / 1000 })},
	{"office: line of chat", "office", "ms CPU", eventCPU(load.PhaseChatLine)},
	{"office: line in a room", "office", "ms CPU", eventCPU(load.PhaseRoomLine)},
	{"office: change of status", "office", "ms CPU", eventCPU(load.PhaseStatusChange)},
	{"office: the mix", "office", "cores", workday(func(w load.Workday) float64 { return w.Phase(load.PhaseMix).Cores })},
	{"office: latency in the mix, p50", "office", "ms", workday(func(w load.Workday) float64 { return w.Phase(load.PhaseMix).Latency.P50 })},
	{"office: latency in the mix, p99", "office", "ms", workday(func(w load.Workday) float64 { return w.Phase(load.PhaseMix).Latency.P99 })},
	{"office: at rest", "office", "% of a core", workday(func(w load.Workday) float64 { return w.RestCores * 100 })},
	{"office: memory", "office", "MiB PSS", workday(func(w load.Workday) float64 { return float64(w.PSSKiB >> 10) })},
	{"chat message, end to end", "chat", "µs CPU", cpu},
	{"chat message that nobody keeps", "chat-live", "µs CPU", cpu},
	{"chat message at a fixed rate", "chat-open", "µs CPU", cpu},
	{"chat message over WebSocket", "websocket", "µs CPU", cpu},
	{"the same over WebSocket that nobody keeps", "websocket-live", "µs CPU", cpu},
	{"chat message over BOSH", "bosh", "µs CPU", cpu},
	{"the same over BOSH that nobody keeps", "bosh-live", "µs CPU", cpu},
	{"presence delivered", "presence", "µs CPU", cpu},
	{"message delivered in a room", "muc", "µs CPU", cpu},
	{"item delivered to a contact", "pep", "µs CPU", cpu},
	{"login and logout", "login", "µs CPU", cpu},
	{"login, session kept", "idle", "µs CPU", cpu},
	{"idle session", "idle", "KiB RSS", func(r load.Result) float64 {
		if r.Memory == nil {
			return 0
		}
		return r.Memory.PerSession
	}},
	{"latency at a fixed rate, p50", "chat-open", "ms", func(r load.Result) float64 { return r.Latency.P50 }},
	{"latency at a fixed rate, p99", "chat-open", "ms", func(r load.Result) float64 { return r.Latency.P99 }},
	{"chat messages, closed loop", "chat", "per s", func(r load.Result) float64 { return r.Rate }},
	{"errors", "", "count", func(r load.Result) float64 { return float64(r.Errors) }},
}

func cpu(r load.Result) float64 { return r.CPUMicros }

// workday reads a figure of the office scenario; 0 from a result without its figures.
func workday(of func(load.Workday) float64) func(load.Result) float64 {
	return func(r load.Result) float64 {
		if r.Office == nil {
			return 0
		}
		return of(*r.Office)
	}
}

// eventCPU reads the CPU time per event of an office phase, in milliseconds.
func eventCPU(phase string) func(load.Result) float64 {
	return workday(func(w load.Workday) float64 { return w.Phase(phase).CPUMicros / 1000 })
}

// Markdown writes the table: a row for each figure, a column for each server,
// the baselines last, and after each server's median its ratio to each baseline
// that comes later.
func Markdown(w io.Writer, results []load.Result, baselines []string) error {
	columns := columnsOf(labelsOf(results), baselines)
	var titles []string
	for _, c := range columns {
		titles = append(titles, c.title())
	}
	if _, err := fmt.Fprintf(w, "| figure | unit | runs | %s |\n|---|---|---|%s\n", strings.Join(titles, " | "), strings.Repeat("---:|", len(columns))); err != nil {
		return fault.Wrap(err, fault.Unavailable, "report.write", "")
	}
	for _, m := range measures {
		if err := m.row(w, results, columns); err != nil {
			return fault.Wrap(err, fault.Unavailable, "report.write", "")
		}
	}
	return nil
}

// row writes one figure, if any result has it.
func (m measure) row(w io.Writer, results []load.Result, columns []column) error {
	medians, runs := make(map[string]float64), 0
	for _, c := range columns {
		values := m.values(results, c.label)
		runs = max(runs, len(values))
		medians[c.label] = m.middle(values)
	}
	if runs == 0 {
		return nil
	}
	cells := []string{m.name, m.unit, strconv.Itoa(runs)}
	for _, c := range columns {
		if c.base == "" {
			cells = append(cells, number(medians[c.label]))
		} else {
			cells = append(cells, ratio(medians[c.label], medians[c.base]))
		}
	}
	_, err := fmt.Fprintf(w, "| %s |\n", strings.Join(cells, " | "))
	return err
}

// column is a server's median, or with a base its ratio to that of another server.
type column struct{ label, base string }

func (c column) title() string {
	if c.base == "" {
		return c.label
	}
	return c.label + " / " + c.base
}

// columnsOf orders the servers, baselines last, and gives each its ratios.
func columnsOf(labels, baselines []string) []column {
	isBase := func(label string) bool { return slices.Contains(baselines, label) }
	ordered := slices.DeleteFunc(slices.Clone(labels), isBase)
	for _, base := range baselines {
		if slices.Contains(labels, base) {
			ordered = append(ordered, base)
		}
	}
	var columns []column
	for i, label := range ordered {
		columns = append(columns, column{label: label})
		for _, later := range ordered[i+1:] {
			if isBase(later) {
				columns = append(columns, column{label: label, base: later})
			}
		}
	}
	return columns
}

// middle returns the median, or the sum for the row of errors, where one bad run must not vanish.
func (m measure) middle(values []float64) float64 {
	if m.scenario != "" {
		return stat.Median(values)
	}
	var sum float64
	for _, v := range values {
		sum += v
	}
	return sum
}

// values returns the figure from each run of a server.
func (m measure) values(results []load.Result, label string) []float64 {
	var values []float64
	for _, r := range results {
		if r.Label == label && (m.scenario == "" || r.Scenario == m.scenario) {
			values = append(values, m.of(r))
		}
	}
	return values
}

// labelsOf returns the servers in the order in which they first appear.
func labelsOf(results []load.Result) []string {
	var labels []string
	for _, r := range results {
		if !slices.Contains(labels, r.Label) {
			labels = append(labels, r.Label)
		}
	}
	return labels
}

func number(v float64) string {
	switch {
	case v == math.Trunc(v):
		return fmt.Sprintf("%.0f", v)
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}

func ratio(v, base float64) string {
	if base == 0 || v == 0 {
		return "-"
	}
	return fmt.Sprintf("%.2f", v/base)
}
