package scale

import (
	"encoding/json"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// Report is the result of a run.
type Report struct {
	Dataset
	Rate         float64      `json:"messages_per_second"`
	PresenceRate float64      `json:"presence_updates_per_second"`
	Killed       string       `json:"killed,omitempty"`
	Startup      []NodeUsage  `json:"startup"` // before the first login
	Phases       []Phase      `json:"phases"`
	Clients      Verification `json:"clients"`
	Failures     []string     `json:"failures,omitempty"`
}

// Phase holds the measurements of one phase.
type Phase struct {
	Name           string      `json:"name"`
	Start          time.Time   `json:"start"`
	Seconds        float64     `json:"seconds"`
	Messages       Messages    `json:"messages"`
	ControlTerms   uint64      `json:"control_term_changes"`
	MessageTerms   uint64      `json:"message_term_changes"`
	ClientsBack    float64     `json:"clients_back_seconds"`    // from Start to the last login or resumption
	LongestOffline float64     `json:"longest_offline_seconds"` // of one client
	Resumed        int         `json:"resumed"`
	Logins         int         `json:"logins"`
	FailedAttempts int         `json:"failed_attempts"`
	CPU            float64     `json:"cpu_seconds"` // of all nodes
	Nodes          []NodeUsage `json:"nodes"`
	GeneratorCPU   float64     `json:"generator_cpu_seconds"`
	GeneratorRSS   int64       `json:"generator_rss_mib"` // at the end

	firstMessage int
}

// NodeUsage is a node's resource usage in one phase.
type NodeUsage struct {
	Name    string  `json:"name"`
	CPU     float64 `json:"cpu_seconds"`
	PeakRSS int64   `json:"peak_rss_mib"`
	Clients int     `json:"clients"` // at the end
}

// finish assigns every message to a phase and lists the failures.
func (r *Report) finish(l *ledger, maxLatency time.Duration) {
	require := func(holds bool, format string, args ...any) {
		if !holds {
			r.Failures = append(r.Failures, fmt.Sprintf(format, args...))
		}
	}
	delivered := 0
	for i := range r.Phases {
		p, end := &r.Phases[i], l.count()
		if i+1 < len(r.Phases) {
			end = r.Phases[i+1].firstMessage
		}
		m := l.summarize(p.firstMessage, end)
		p.Messages = m
		delivered += m.Delivered
		require(m.Missing == 0, "%s: %d acknowledged messages missing", p.Name, m.Missing)
		require(m.BouncedDelivered == 0, "%s: %d messages both bounced and delivered", p.Name, m.BouncedDelivered)
		require(m.Unanswered == 0, "%s: %d messages neither acknowledged nor delivered", p.Name, m.Unanswered)
		require(maxLatency <= 0 || m.Slowest <= maxLatency.Seconds()*1000, "%s: the slowest message took %.0f ms (limit %s)", p.Name, m.Slowest, maxLatency)
	}
	require(delivered > 0, "no message was delivered")
	require(r.Clients.Stuck == 0, "%d clients stuck", r.Clients.Stuck)
	require(r.Clients.Wrong == 0, "%d of %d sampled clients have wrong presence", r.Clients.Wrong, r.Clients.Sampled)
}

// WriteJSON writes the report as JSON.
func (r *Report) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(r)
}

// WriteTable writes the report with one column per phase.
func (r *Report) WriteTable(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "\n%d nodes, %d users, %d contacts each (%s), %g messages per second\n\n", r.Nodes, r.Users, r.Contacts, r.Rosters, r.Rate)
	row := func(label, format string, value func(Phase) any) {
		fmt.Fprint(t, label)
		for _, p := range r.Phases {
			fmt.Fprintf(t, "\t"+format, value(p))
		}
		fmt.Fprintln(t)
	}
	row("phase", "%s", func(p Phase) any { return p.Name })
	row("duration (s)", "%.1f", func(p Phase) any { return p.Seconds })
	row("sent", "%d", func(p Phase) any { return p.Messages.Sent })
	row("acknowledged", "%d", func(p Phase) any { return p.Messages.Acknowledged })
	row("delivered", "%d", func(p Phase) any { return p.Messages.Delivered })
	row("bounced", "%d", func(p Phase) any { return p.Messages.Bounced })
	row("missing", "%d", func(p Phase) any { return p.Messages.Missing })
	row("duplicates", "%d", func(p Phase) any { return p.Messages.Duplicates })
	row("p99 (ms)", "%.0f", func(p Phase) any { return p.Messages.P99 })
	row("slowest (ms)", "%.0f", func(p Phase) any { return p.Messages.Slowest })
	row("slowest, connected (ms)", "%.0f", func(p Phase) any { return p.Messages.SlowestConnected })
	row("control log term", "+%d", func(p Phase) any { return p.ControlTerms })
	row("message log term", "+%d", func(p Phase) any { return p.MessageTerms })
	row("all clients back (s)", "%.1f", func(p Phase) any { return p.ClientsBack })
	row("longest offline (s)", "%.1f", func(p Phase) any { return p.LongestOffline })
	row("resumed", "%d", func(p Phase) any { return p.Resumed })
	row("new logins", "%d", func(p Phase) any { return p.Logins })
	row("failed attempts", "%d", func(p Phase) any { return p.FailedAttempts })
	row("CPU, all nodes (s)", "%.1f", func(p Phase) any { return p.CPU })
	row("CPU per message (ms)", "%.2f", func(p Phase) any { return 1000 * p.CPU / float64(max(1, p.Messages.Sent)) })
	for i, n := range r.Startup {
		row("CPU, "+n.Name+" (s)", "%.1f", func(p Phase) any { return p.Nodes[i].CPU })
	}
	for i, n := range r.Startup {
		row("peak RSS, "+n.Name+" (MiB)", "%d", func(p Phase) any { return p.Nodes[i].PeakRSS })
	}
	for i, n := range r.Startup {
		row("clients, "+n.Name, "%d", func(p Phase) any { return p.Nodes[i].Clients })
	}
	row("generator CPU (s)", "%.1f", func(p Phase) any { return p.GeneratorCPU })
	row("generator RSS (MiB)", "%d", func(p Phase) any { return p.GeneratorRSS })
	fmt.Fprintf(t, "\n%d clients stuck; %d of %d sampled clients have wrong presence\n", r.Clients.Stuck, r.Clients.Wrong, r.Clients.Sampled)
	for _, example := range r.Clients.Examples {
		fmt.Fprintln(t, example)
	}
	for _, p := range r.Phases {
		for _, example := range p.Messages.Examples {
			fmt.Fprintf(t, "%s: not delivered: %s\n", p.Name, example)
		}
	}
	return t.Flush()
}
