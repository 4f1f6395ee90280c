package ledger

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"
)

// play runs a script with one event per second, and returns the summary. Messages are numbered in the order of sending.
func play(t *testing.T, script string) Summary {
	l := New(Options{Tag: "t", Text: "hello"})
	l.AddRoom("room", []string{"alice", "bob"}, func(id string) uint64 { n, _ := strconv.ParseUint(id, 10, 64); return n })
	var sent []string
	for i, event := range strings.Split(script, ", ") {
		now, words := time.Unix(int64(1+i), 0), append(strings.Fields(event), "", "")
		n, _ := strconv.Atoi(words[1])
		user := words[2]
		switch words[0] {
		case "send": // send TO
			sent = append(sent, string(l.Send("alice", words[1], now)))
		case "connect": // connect USER
			l.Connect(words[1], now)
		case "ack": // ack N
			l.Acknowledge([]byte(sent[n]), now)
		case "withdraw":
			l.Withdraw([]byte(sent[n]))
		case "resend":
			l.Retransmit([]byte(sent[n]), true)
		case "deliver": // deliver N USER [STANZA-ID]
			stanza := sent[n]
			if words[3] != "" {
				stanza = strings.Replace(stanza, "</message>", "<stanza-id id='"+words[3]+"'/></message>", 1)
			}
			l.Receive(user, []byte(stanza), now)
		case "garble":
			l.Receive(user, []byte(strings.Replace(sent[n], "hello", "hell", 1)), now)
		case "bounce":
			l.Receive(user, fmt.Appendf(nil, "<message type='error' id='t-%d'><error><gone xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></message>", n), now)
		case "foreign": // foreign ID USER
			l.Receive(user, []byte("<message id='"+words[1]+"'/>"), now)
		default:
			t.Fatalf("unknown event %q", event)
		}
	}
	return Summarize(l.All())
}

// findings lists the counters that are 0 when each message is acknowledged and delivered once.
func findings(s Summary) string {
	var all []string
	for name := range strings.FieldsSeq("Lost Unconfirmed Unanswered Bounced FalseBounces Retried Duplicates Repeated StoredTwice Reordered Misdelivered Garbled") {
		if n := reflect.ValueOf(s).FieldByName(name).Int(); n != 0 {
			all = append(all, fmt.Sprint(name, "=", n))
		}
	}
	return strings.Join(all, " ")
}

func TestFindings(t *testing.T) {
	const chat, room = "send bob/desk, ack 0, ", "send room, ack 0, "
	for name, c := range map[string]struct{ script, want string }{
		"correct":                      {chat + "deliver 0 bob 1", ""},
		"lost":                         {chat + "connect bob", "Lost=1"},
		"not acknowledged":             {"send bob, deliver 0 bob 1", "Unconfirmed=1"},
		"no outcome":                   {"send bob", "Unconfirmed=1 Unanswered=1"},
		"withdrawn":                    {"send bob, withdraw 0", ""},
		"bounced":                      {chat + "bounce 0 alice", "Bounced=1"},
		"bounced and delivered":        {chat + "bounce 0 alice, deliver 0 bob 1", "Bounced=1 FalseBounces=1"},
		"resent before the bounce":     {chat + "resend 0, bounce 0 alice, deliver 0 bob 1", "Bounced=1 FalseBounces=1"},
		"resent after the bounce":      {chat + "bounce 0 alice, resend 0, deliver 0 bob 1", "Bounced=1 Retried=1"},
		"repeated":                     {chat + "deliver 0 bob 1, deliver 0 bob 1, deliver 0 bob 1", "Duplicates=2 Repeated=1"},
		"stored twice":                 {chat + "deliver 0 bob 1, deliver 0 bob 2", "Duplicates=1 StoredTwice=1"},
		"twice without a stanza ID":    {chat + "deliver 0 bob, deliver 0 bob", "Duplicates=1 StoredTwice=1"},
		"reordered":                    {chat + "send bob, ack 1, deliver 1 bob 2, deliver 0 bob 1", "Reordered=1"},
		"late repetition":              {chat + "send bob, ack 1, deliver 0 bob 1, deliver 1 bob 2, deliver 0 bob 1", "Duplicates=1 Repeated=1"},
		"no order between recipients":  {chat + "send carol, ack 1, deliver 1 carol 2, deliver 0 bob 1", ""},
		"wrong recipient":              {chat + "deliver 0 carol 1", "Lost=1 Misdelivered=1"},
		"additional recipient":         {chat + "deliver 0 bob 1, deliver 0 carol 1", "Misdelivered=1"},
		"bounce to the recipient":      {chat + "bounce 0 bob", "Lost=1 Misdelivered=1"},
		"garbled":                      {chat + "garble 0 bob", "Garbled=1"},
		"other IDs":                    {chat + "foreign 0 bob, foreign t-1 bob, foreign t--1 bob, foreign t-x bob, foreign u-0 bob", "Lost=1"},
		"room":                         {room + "deliver 0 alice 1, deliver 0 bob 1", ""},
		"room: an occupant is missed":  {room + "deliver 0 alice 1", "Lost=1"},
		"room: repeated":               {room + "deliver 0 alice 1, deliver 0 bob 1, deliver 0 bob 1", "Duplicates=1 Repeated=1"},
		"room: stored twice":           {room + "deliver 0 alice 1, deliver 0 bob 2", "StoredTwice=1"},
		"room: not an occupant":        {room + "deliver 0 alice 1, deliver 0 bob 1, deliver 0 carol 1", "Misdelivered=1"},
		"room: partly in, but bounced": {room + "deliver 0 bob 1, bounce 0 alice", "Bounced=1 FalseBounces=1"},
		"room: reordered":              {room + "send room, ack 1, deliver 0 alice 1, deliver 1 alice 2, deliver 1 bob 2, deliver 0 bob 1", "Reordered=1"},
	} {
		s := play(t, c.script)
		if got := findings(s); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		if want := s.Lost + s.Unconfirmed + s.FalseBounces + s.StoredTwice + s.Reordered + s.Misdelivered + s.Garbled; len(s.Problems) != want {
			t.Errorf("%s: the examples are %v", name, s.Problems)
		}
	}
}

func TestTotalsAndTimes(t *testing.T) {
	got := play(t, "send bob, deliver 0 bob 1, ack 0, send bob, connect bob, send carol, deliver 1 bob 2, ack 1, ack 2, connect carol, bounce 2 alice")
	const s = time.Second
	want := Summary{Sent: 3, Acknowledged: 3, Accepted: 2, Delivered: 2, Bounced: 1, Conditions: map[string]int{"gone": 1},
		Latency: Spread{s, 3 * s, 3 * s}, SlowestConnected: s, AckLatency: Spread{3 * s, 4 * s, 4 * s}, LongestWait: 5 * s, AckGap: 5 * s}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}
