package siem

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"unicode/utf16"

	"muster/fsm"
	"muster/fsm/audit/auditpb"
	"muster/fsm/cluster"
)

const (
	facility   = 13   // log audit
	maxMessage = 7500 // bytes of JSON; with the header, within the 8 KiB that receivers should accept (RFC 5425 section 4.3.1)
	timeLayout = "2006-01-02T15:04:05.000000Z"
)

// classes gives each class its MSGID, outcome and RFC 5424 severity.
var classes = map[auditpb.Queued_Class]struct {
	id, outcome string
	severity    int
}{
	auditpb.Queued_AUDIT:        {"audit", "success", 5},
	auditpb.Queued_REFUSAL:      {"audit", "failure", 4},
	auditpb.Queued_LOGIN:        {"login", "success", 6},
	auditpb.Queued_FAILED_LOGIN: {"login", "failure", 4},
	auditpb.Queued_LOSS:         {"loss", "", 2},
}

// message is the MSG part of an event. SIEM rules depend on its field names.
type message struct {
	Cluster   string `json:"cluster"`
	Sequence  uint64 `json:"seq"`
	Time      string `json:"time"`
	Node      string `json:"node,omitempty"`
	Event     string `json:"event"`
	Outcome   string `json:"outcome,omitempty"`
	User      string `json:"user,omitempty"`
	From      string `json:"from,omitempty"`
	Interface string `json:"interface,omitempty"`
	Operation string `json:"operation,omitempty"`
	Subject   string `json:"subject,omitempty"`
	Client    string `json:"client,omitempty"`
	Mechanism string `json:"mechanism,omitempty"`
	Reason    string `json:"reason,omitempty"`
	Lost      uint64 `json:"lost,omitempty"`
}

// origin names the cluster and its nodes.
type origin struct {
	cluster string
	nodes   map[uint32]string
}

func originOf(r fsm.Reader) origin {
	info, _ := cluster.Get(r)
	return origin{info.ID, cluster.NamesEver(r)}
}

// appendFrame appends an event as an RFC 5424 message with octet counting. The counted message ends with a line
// feed, because many receivers split at line feeds instead.
func (o origin) appendFrame(frames []byte, number uint64, e *auditpb.Queued) []byte {
	class := classes[e.Class]
	m := message{Cluster: o.cluster, Sequence: number, Time: time.Unix(0, e.Time).UTC().Format(timeLayout), Node: o.nodes[e.Node],
		Event: class.id, Outcome: class.outcome, User: e.User, From: e.From, Interface: e.Interface, Operation: e.Operation,
		Subject: e.Subject, Client: e.Client, Mechanism: e.Mechanism, Reason: e.Reason, Lost: e.Lost}
	host := m.Node
	if len(host) > 255 || strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r > '~' }) {
		host = ""
	}
	line := fmt.Sprintf("<%d>1 %s %s muster - %s - %s\n", facility*8+class.severity, m.Time, cmp.Or(host, "-"), class.id, m.encode())
	return fmt.Appendf(frames, "%d %s", len(line), line)
}

// encode returns one line of ASCII, which needs no byte order mark. It shortens the longest texts until the line fits.
func (m message) encode() []byte {
	for {
		text, _ := json.Marshal(m) // strings and numbers
		if text = escapeNonASCII(text); len(text) <= maxMessage {
			return text
		}
		longest := &m.Subject
		for _, s := range []*string{&m.Cluster, &m.Node, &m.User, &m.From, &m.Interface, &m.Operation, &m.Client, &m.Mechanism, &m.Reason} {
			if len(*s) > len(*longest) {
				longest = s
			}
		}
		*longest = strings.ToValidUTF8((*longest)[:len(*longest)/2], "") + "..."
	}
}

func escapeNonASCII(text []byte) []byte {
	out := make([]byte, 0, len(text))
	for _, r := range string(text) {
		if r <= '~' {
			out = append(out, byte(r))
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}
