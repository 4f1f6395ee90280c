//go:build chaos && linux

package crashtest

import (
	"strings"
	"testing"
	"time"

	"muster/cmd/musterbench/ledger"
)

// killRooms kills the node that is home of most rooms.
func killRooms(c *trial) {
	victim, most := c.nodes[0], -1.0
	for _, n := range c.nodes {
		if m, err := n.metrics(); err == nil && m["muster_rooms"] > most {
			victim, most = n, m["muster_rooms"]
		}
	}
	c.remark("%.0f of %d rooms were there", most, roomsOfChaos)
	c.killFor(victim, downTime)
}

// runRooms is run for people who talk in rooms: what was acknowledged is in the room's
// archive, and reached everybody who was there, in one order for all.
func (f *chaos) runRooms(t *testing.T, c *trial, report *table) {
	halls := c.halls(c.ledger, c.devices)
	defer func() {
		for _, d := range c.devices {
			d.room = nil
		}
	}()
	stuck := crowdAround(t, c.devices, c.ledger, func() { f.strike(c) })
	back := comebacks(c.devices, c.at)
	sum := accountOf(c.ledger, c.devices)
	judge(t, f, sum, back, stuck)
	checkHalls(t, halls, c.ledger)
	addChaosRow(report, f.id, f.name, sum, back, stuck, c)
}

// checkHalls checks that each room's occupants received one order, and that its archive has every acknowledged message.
func checkHalls(t *testing.T, halls []*hall, b *ledger.Ledger) {
	for _, h := range halls {
		h.checkOrder(t, b)
		kept := h.people[0].archived(t)
		for m := range b.All() {
			if m.To == h.name && !m.Acknowledged.IsZero() && !m.Bounced() && !kept[m.ID] {
				t.Errorf("%s, acknowledged %s, is not in the archive", m.ID, m.Acknowledged.Format(time.TimeOnly))
			}
		}
	}
}

// checkOrder checks that all occupants received the room's messages in the order of its archive.
func (h *hall) checkOrder(t *testing.T, l *ledger.Ledger) {
	var wrong []string
	for m := range l.All() {
		if m.To == h.name && m.Reordered != "" {
			wrong = append(wrong, m.ID+": "+m.Reordered)
		}
	}
	if len(wrong) > 0 {
		t.Errorf("%s: %d messages in another order: %s", h.name, len(wrong), strings.Join(wrong[:min(len(wrong), 5)], "; "))
	}
}
