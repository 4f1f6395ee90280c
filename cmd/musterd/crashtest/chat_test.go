//go:build crash && linux

package crashtest

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"muster/cmd/musterbench/ledger"
)

// chat is the ledger of the messages among people.
type chat struct {
	*ledger.Ledger
	people []*person
}

var chats atomic.Int64

// newChat makes people record their messages in a new ledger.
func newChat(people []*person) *chat {
	c := &chat{ledger.New(ledger.Options{Tag: fmt.Sprint("m", chats.Add(1)), Text: strings.Repeat("x", 80)}), people}
	for _, p := range people {
		p.Lock()
		p.Ledger = c.Ledger
		p.Unlock()
	}
	return c
}

// write sends one message. A client that is offline sends nothing.
func (p *person) write(to *person) {
	p.Lock()
	defer p.Unlock()
	if p.Online() {
		p.SendMessage(to.full())
	}
}

func (c *chat) person(jid string) *person {
	return c.people[slices.IndexFunc(c.people, func(p *person) bool { return p.JID == jid })]
}

// run lets everybody write to everybody in turn, each once a step, until ctx ends.
func (c *chat) run(ctx context.Context, step time.Duration) {
	people := c.people
	tick := time.NewTicker(step / time.Duration(len(people)))
	defer tick.Stop()
	for i := 0; ; i++ {
		from := people[i%len(people)]
		distance := 1 + i/len(people)%(len(people)-1)
		from.write(people[(i+distance)%len(people)])
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// settle waits until every message has an outcome, at most so long.
func (c *chat) settle(limit time.Duration) {
	eventually(limit, 50*time.Millisecond, func() bool { return ledger.Count(c.All(), ledger.Message.Outstanding) == 0 })
}

// chatReport is what became of the messages.
type chatReport struct {
	ledger.Summary
	silentWhole   int            // neither delivered nor bounced, although sender, recipient and their homes were all on nodes that nothing happened to
	bouncedWhole  int            // bounced likewise
	silentBetween int            // neither, between sessions on surviving nodes
	twice         int            // delivered more than once
	whole         time.Duration  // from the fault until all messages between sessions on surviving nodes arrived again
	again         time.Duration  // likewise from the moment when the hit nodes were brought back
	p99           time.Duration  // latency between sessions on surviving nodes
	refused       map[string]int // messages between sessions on surviving nodes that did not arrive, by condition
	problems      []string
}

// report judges the messages sent. hit are the names of the nodes that the fault hit.
func (c *chat) report(fault, healed time.Time, hit []string) chatReport {
	r := chatReport{Summary: ledger.Summarize(c.All()), refused: map[string]int{}}
	var waits []time.Duration
	for m := range c.All() {
		from, to := c.person(m.From), c.person(m.To)
		survivors := !slices.Contains(hit, from.node.name) && !slices.Contains(hit, to.node.name)
		r.count(m, survivors && !slices.Contains(hit, from.home) && !slices.Contains(hit, to.home))
		if !m.Delivered() && survivors || m.Deliveries > 1 || m.Delivered() && m.Bounced() || m.Outstanding() {
			r.problems = append(r.problems, fmt.Sprintf("delivered %d, bounced %d %s: %s from %v (home %s) to %v (home %s), %.2f s after the fault",
				m.Deliveries, len(m.Bounces), m.Condition(), m.ID, from, from.home, to, to.home, m.Sent.Sub(fault).Seconds()))
		}
		if !survivors || !m.Sent.After(fault.Add(-time.Second)) {
			continue
		}
		switch since := m.Sent.Sub(healed); {
		case m.Delivered():
			waits = append(waits, m.Arrived.Sub(m.Sent))
			continue
		case since > 0:
			r.again = max(r.again, since)
		default:
			r.whole = max(r.whole, m.Sent.Sub(fault))
		}
		if r.refused[orDash(m.Condition())]++; !m.Bounced() {
			r.silentBetween++
		}
	}
	if len(waits) > 0 {
		slices.Sort(waits)
		r.p99 = waits[len(waits)*99/100]
	}
	sort.Strings(r.problems) // silent ones first
	return r
}

func (r *chatReport) count(m ledger.Message, untouched bool) {
	if m.Deliveries > 1 {
		r.twice++
	}
	if m.Bounced() && untouched {
		r.bouncedWhole++
	}
	if m.Outstanding() && untouched {
		r.silentWhole++
	}
}
