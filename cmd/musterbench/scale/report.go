package scale

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"muster/cmd/musterbench/ledger"
)

// Report is the result of a run.
type Report struct {
	Dataset
	Teams
	Behavior
	Certificate  string         `json:"certificate"`
	Login        string         `json:"login"`
	ChatPaused   bool           `json:"chat_paused"`
	QuietLogins  bool           `json:"quiet_logins,omitempty"`
	Rate         float64        `json:"messages_per_second"`
	PresenceRate float64        `json:"presence_updates_per_second"`
	Killed       string         `json:"killed,omitempty"`
	Startup      []NodeUsage    `json:"startup"` // before the first login
	Phases       []Phase        `json:"phases"`
	Clients      Verification   `json:"clients"`
	AllHands     *Attendance    `json:"all_hands,omitempty"`
	Activity     Activity       `json:"activity,omitzero"`
	Refused      map[string]int `json:"refused_login_requests,omitempty"` // by namespace
	Failures     []string       `json:"failures,omitempty"`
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
	Abandoned      int         `json:"abandoned_attempts"` // because another node answered first
	TimedOut       int         `json:"timed_out_requests"`
	CPU            float64     `json:"cpu_seconds"` // of all nodes
	Nodes          []NodeUsage `json:"nodes"`
	GeneratorCPU   float64     `json:"generator_cpu_seconds"`
	GeneratorRSS   int64       `json:"generator_rss_mib"` // at the end

	Joins           int     `json:"all_hands_joins"`
	RoomPresence    int     `json:"all_hands_presence_bytes"`
	Cost            float64 `json:"cpu_ms_per_client,omitempty"`              // per login, resumption or all-hands join
	CostWithoutChat float64 `json:"cpu_ms_per_client_without_chat,omitempty"` // 0: unknown

	chatPaused       bool
	firstMessage     int
	measuredMessages int // sent while CPU was measured
}

// NodeUsage is a node's resource usage in one phase.
type NodeUsage struct {
	Name    string  `json:"name"`
	CPU     float64 `json:"cpu_seconds"`
	PeakRSS int64   `json:"peak_rss_mib"`
	Clients int     `json:"clients"` // at the end
}

// finish assigns every message to a phase and lists the failures.
func (r *Report) finish(l *ledger.Ledger, maxLatency time.Duration) {
	require := func(holds bool, format string, args ...any) {
		if !holds {
			r.Failures = append(r.Failures, fmt.Sprintf(format, args...))
		}
	}
	delivered, chatted := 0, false
	for i := range r.Phases {
		p, end := &r.Phases[i], l.Count()
		if i+1 < len(r.Phases) {
			end = r.Phases[i+1].firstMessage
		}
		if i == 0 {
			p.firstMessage = 0
		}
		m := summarize(l, p.firstMessage, end)
		p.Messages = m
		delivered += m.Delivered
		chatted = chatted || !p.chatPaused
		require(m.Missing == 0, "%s: %d acknowledged messages missing", p.Name, m.Missing)
		require(m.BouncedDelivered == 0, "%s: %d messages both bounced and delivered", p.Name, m.BouncedDelivered)
		require(m.Unanswered == 0, "%s: %d messages neither acknowledged nor delivered", p.Name, m.Unanswered)
		require(m.Misdelivered+m.Garbled == 0, "%s: %d messages misdelivered, %d garbled", p.Name, m.Misdelivered, m.Garbled)
		require(maxLatency <= 0 || m.Slowest <= maxLatency.Seconds()*1000, "%s: the slowest message took %.0f ms (limit %s)", p.Name, m.Slowest, maxLatency)
	}
	r.computeCosts()
	onlyPaused := len(r.Phases) > 0 && !chatted
	require(delivered > 0 || onlyPaused, "no message was delivered")
	if a := r.AllHands; a != nil {
		require(a.Joined == a.Attendees, "all-hands: %d of %d attendees are in the room", a.Joined, a.Attendees)
		require(a.ExtraAnswers == 0, "all-hands: %d extra answers to joins", a.ExtraAnswers)
		require(a.Missing+a.Duplicates == 0, "all-hands: %d room messages missing, %d duplicated", a.Missing, a.Duplicates)
	}
	require(r.Clients.Stuck == 0, "%d clients stuck", r.Clients.Stuck)
	require(r.Clients.Wrong == 0, "%d of %d sampled clients have wrong presence", r.Clients.Wrong, r.Clients.Sampled)
}

// computeCosts divides each phase's CPU time among its logins, resumptions and joins. For the cost without the chat, it
// deducts the phase's messages at their cost in the baseline. That is a lower bound, because a busy cluster batches more.
func (r *Report) computeCosts() {
	var perMessage float64
	for i := range r.Phases {
		p := &r.Phases[i]
		if p.Name == "baseline" {
			perMessage = p.cpuPerMessage()
		}
		clients := float64(p.Logins + p.Resumed + p.Joins)
		if clients == 0 {
			continue
		}
		p.Cost = 1000 * p.CPU / clients
		if perMessage > 0 || p.measuredMessages == 0 {
			p.CostWithoutChat = max(0, p.Cost-perMessage*float64(p.measuredMessages)/clients)
		}
	}
}

// cpuPerMessage is in milliseconds, and 0 without messages.
func (p Phase) cpuPerMessage() float64 {
	if p.measuredMessages == 0 {
		return 0
	}
	return 1000 * p.CPU / float64(p.measuredMessages)
}

func orDash(ms float64) string { return cmp.Or(unless(ms == 0, "%.2f", ms), "-") }

// WriteJSON writes the report as JSON.
func (r *Report) WriteJSON(w io.Writer) error {
	encoder := json.NewEncoder(w)
	encoder.SetIndent("", "  ")
	return encoder.Encode(r)
}

// WriteTable writes the report with one column per phase.
func (r *Report) WriteTable(w io.Writer) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintf(t, "\n%d nodes, %d users, %d contacts each (%s), %g messages per second\n", r.Nodes, r.Users, r.Contacts, r.Rosters, r.Rate)
	if r.QuietLogins {
		fmt.Fprintln(t, "No messages were sent during the initial logins.")
	}
	fmt.Fprintf(t, "%s login, %d rooms of %d members each, shared groups of %d\n", r.Login, r.Rooms, r.RoomSize, r.GroupSize)
	fmt.Fprintf(t, "node chosen by the %s, %s certificate, %d archived conversations each, %d%% readers, %d%% hidden tabs\n\n",
		r.Connect, r.Certificate, r.History, r.Readers, r.Hidden)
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
	row("of these, from the archive", "%d", func(p Phase) any { return p.Messages.Retrieved })
	row("bounced", "%d", func(p Phase) any { return p.Messages.Bounced })
	row("missing", "%d", func(p Phase) any { return p.Messages.Missing })
	row("duplicates", "%d", func(p Phase) any { return p.Messages.Duplicates })
	row("median (ms)", "%.1f", func(p Phase) any { return p.Messages.Median })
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
	row("abandoned attempts", "%d", func(p Phase) any { return p.Abandoned })
	row("requests that timed out", "%d", func(p Phase) any { return p.TimedOut })
	row("CPU, all nodes (s)", "%.1f", func(p Phase) any { return p.CPU })
	row("CPU per message (ms)", "%s", func(p Phase) any { return orDash(p.cpuPerMessage()) })
	row("CPU per login, resumption or join (ms)", "%s", func(p Phase) any { return orDash(p.Cost) })
	row("the same without the chat (ms)", "%s", func(p Phase) any { return orDash(p.CostWithoutChat) })
	if a := r.AllHands; a != nil {
		row("room presence per attendee (kB)", "%.1f", func(p Phase) any { return float64(p.RoomPresence) / 1000 / float64(max(1, a.Attendees)) })
	}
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
	if a := r.AllHands; a != nil {
		fmt.Fprintf(t, "all-hands: %d of %d in the room; %d joins unanswered, %d refused, %d extra answers; %d messages delivered, %d missing, %d duplicated, %d repeated after the kill\n",
			a.Joined, a.Attendees, a.Unanswered, a.Refusals, a.ExtraAnswers, a.Delivered, a.Missing, a.Duplicates, a.Repeated)
	}
	if a := r.Activity; a != (Activity{}) {
		fmt.Fprintf(t, "steady: %d of %d chat states received; %d phone calls, seen %d times by sampled clients\n",
			a.ChatStatesReceived, a.ChatStatesSent, a.Calls, a.CallsSeen)
	}
	for _, namespace := range slices.Sorted(maps.Keys(r.Refused)) {
		fmt.Fprintf(t, "%d login requests in %s were answered with an error\n", r.Refused[namespace], namespace)
	}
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
