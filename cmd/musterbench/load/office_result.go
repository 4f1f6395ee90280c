package load

import (
	"fmt"
	"strings"

	"muster/cmd/musterbench/stat"
)

// Workday is what an Office measured. CPU time and memory are sums over the server's processes.
type Workday struct {
	LoginCPUMicros float64        `json:"cpu_us_per_login"` // with the room joins, and including the cost at rest
	RestCores      float64        `json:"rest_cores"`       // with keepalives only
	Phases         []WorkdayPhase `json:"phases"`
	PSSKiB         int64          `json:"pss_kib"` // after the last phase
}

// WorkdayPhase is what one phase of an Office measured.
type WorkdayPhase struct {
	Name      string             `json:"name"`
	Events    uint64             `json:"events"`
	CPUMicros float64            `json:"cpu_us_per_event"`   // less the cost at rest
	Cores     float64            `json:"cores"`              // mean over the phase, including the wait after its last event
	Latency   stat.Latency       `json:"latency"`            // of messages with a body
	Received  map[string]float64 `json:"received_per_event"` // stanzas, by kind
}

// Phase returns the named phase; the zero value if it did not run.
func (w Workday) Phase(name string) WorkdayPhase {
	for _, p := range w.Phases {
		if p.Name == name {
			return p
		}
	}
	return WorkdayPhase{}
}

// String renders the figures as indented lines.
func (w Workday) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "  login          %.0f us CPU\n", w.LoginCPUMicros)
	fmt.Fprintf(&b, "  rest           %.3f cores\n", w.RestCores)

	for _, p := range w.Phases {
		fmt.Fprintf(&b, "  %-14s %.0f us CPU for each of %d events, %.3f cores", p.Name, p.CPUMicros, p.Events, p.Cores)
		if p.Latency.Max > 0 {
			fmt.Fprintf(&b, ", p50 %.2f  p99 %.2f ms", p.Latency.P50, p.Latency.P99)
		}

		b.WriteString("\n                 received per event:")
		for _, name := range arrivalNames {
			if n, ok := p.Received[name]; ok {
				fmt.Fprintf(&b, " %s %.2f", name, n)
			}
		}
		b.WriteString("\n")
	}

	fmt.Fprintf(&b, "  server PSS     %d MiB\n", w.PSSKiB>>10)
	return b.String()
}
