package scenarios_test

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/internal/testutil/slow"
	"muster/router/stanza"
)

// transportRow is one way of reaching a recipient. Every row runs against every case of deliveryCases.
type transportRow struct {
	name  string
	limit int // bytes of the largest body that the recipient accepts
	// start builds a cluster of two nodes in real time, with the user alice. The recipient is not reachable yet.
	start func(t *testing.T, far *farEnd) transportRig
}

type transportRig struct {
	*world
	to string // the recipient's bare JID
	// connect makes the recipient reachable through a node. It abandons an earlier connection.
	connect func(node uint32)
}

var transportRows = []transportRow{
	{"s2s", 120_000, partnerServer{acks: true}.start},
	{"s2s with advertised limit", 120_000, partnerServer{acks: true, advertise: true}.start},
	{"component", 120_000, startComponent},
	{"peer cluster", 20_000, startPeer},
	{"SIP", 14_000, startPhone}, // the oversized message does not fit into a datagram
	{"SIP phone with a lower limit", 4_000, startPhone},
	{"SIP federation", 8_000, startSIPPartner("simple")},
	{"SIP federation with sessions", 8_000, startSIPPartner("microsoft")},
}

// reaction is what a simulated recipient does with a message. Each row expresses it in its protocol.
type reaction int

const (
	takeIt         reaction = iota
	refuseTooLarge          // every time
	refuseForNow            // the first time
	refuseForGood           // every time
	goSilent                // the first time: the connection stays open and confirms nothing from now on
)

// farEnd is the recipient's behavior, which the first word of a message's body selects.
type farEnd struct {
	limit int

	mu    sync.Mutex
	seen  map[string]bool
	taken []string // first words, without repeats: delivery is at least once
}

func (f *farEnd) react(body string) reaction {
	word, _, _ := strings.Cut(body, " ")
	f.mu.Lock()
	defer f.mu.Unlock()
	first := !f.seen[word]
	f.seen[word] = true
	switch {
	case len(body) > f.limit:
		return refuseTooLarge
	case word == "refused":
		return refuseForGood
	case word == "deferred" && first:
		return refuseForNow
	case word == "unheard" && first:
		return goSilent
	case !slices.Contains(f.taken, word):
		f.taken = append(f.taken, word)
	}
	return takeIt
}

// delivery is one run of a case.
type delivery struct {
	transportRig
	t     *testing.T
	far   *farEnd
	alice *client
}

// send sends a message whose ID is word and whose body is word and some padding.
func (d *delivery) send(word string, padding int) {
	d.alice.send("<message type='chat' to='" + d.to + "' id='" + word + "'><body>" + word + " " + strings.Repeat("x", padding) + "</body></message>")
}

func (d *delivery) sendAll(words ...string) {
	for _, word := range words {
		d.send(word, 1)
	}
}

func (d *delivery) await(what string, holds func() bool) {
	d.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		d.far.mu.Lock()
		ok, taken := holds(), slices.Clone(d.far.taken)
		d.far.mu.Unlock()
		if ok {
			return
		}
		if time.Now().After(end) {
			d.t.Fatalf("waiting for %s: delivered %q, bounced %q", what, taken, d.bounced())
		}
	}
}

func (d *delivery) bounced() (ids []string) {
	d.alice.mu.Lock()
	defer d.alice.mu.Unlock()
	for _, p := range d.alice.seen {
		if p.Kind == stanza.KindMessage && p.IsError() {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// expect waits until exactly these messages are delivered, in order, and exactly those have bounced.
func (d *delivery) expect(delivered []string, bounced ...string) {
	d.t.Helper()
	d.await("the outcome", func() bool { return slices.Equal(d.far.taken, delivered) && slices.Equal(d.bounced(), bounced) })
}

var deliveryCases = map[string]func(d *delivery){
	"oversized message": func(d *delivery) {
		d.connect(1)
		d.send("before", 1)
		d.send("oversized", d.far.limit*5/4)
		d.send("large", d.far.limit/2)
		d.send("after", 1)
		d.expect([]string{"before", "large", "after"}, "oversized")
	},
	"temporary refusal": func(d *delivery) {
		d.connect(1)
		d.sendAll("before", "deferred", "after")
		d.expect([]string{"before", "deferred", "after"})
	},
	"permanent refusal": func(d *delivery) {
		d.connect(1)
		d.sendAll("before", "refused", "after")
		d.expect([]string{"before", "after"}, "refused")
	},
	"backlog": func(d *delivery) {
		var words []string
		for i := range 300 {
			words = append(words, strconv.Itoa(i))
			d.send(words[i], d.far.limit/2)
		}
		d.connect(1)
		d.expect(words)
	},
	"reconnect at another node": func(d *delivery) {
		d.connect(1)
		d.send("before", 1)
		d.expect([]string{"before"})
		d.sendAll("unheard", "behind")
		d.await("the connection to go silent", func() bool { return d.far.seen["unheard"] })
		d.connect(2)
		d.expect([]string{"before", "unheard", "behind"})
		d.send("after", 1)
		d.expect([]string{"before", "unheard", "behind", "after"})
	},
}

func runDelivery(t *testing.T, row transportRow, test func(d *delivery)) {
	t.Parallel()
	d := &delivery{t: t, far: &farEnd{limit: row.limit, seen: map[string]bool{}}}
	d.transportRig = row.start(t, d.far)
	d.alice = d.login("alice/desk")
	test(d)
}

// TestTransports: on every transport, a message is delivered or bounced, and never blocks those behind it.
func TestTransports(t *testing.T) {
	slow.Test(t)
	t.Parallel()
	for _, row := range transportRows {
		for name, test := range deliveryCases {
			t.Run(row.name+"/"+name, func(t *testing.T) { runDelivery(t, row, test) })
		}
	}
}
