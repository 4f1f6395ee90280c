//go:build crash && linux

package postgres

import (
	"testing"
	"time"

	"muster/feature/compliance/deletiontest"
	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
)

// deletionPaths are the ways in which rows are deleted. Each leaves exactly the rows that it lists.
// cmd/internal/scenarios has the same table for the nodes.
var deletionPaths = []struct {
	name   string
	run    func(*rig)
	leaves string
}{
	{"archive.max_age", func(r *rig) { r.set("archive.max_age", "720h") }, "recorded held-plain held-recorded ruled recent"},
	{"compliance.retention", func(r *rig) { r.set("compliance.retention", "720h") }, "plain recorded held-plain held-recorded ruled recent"},
	{"both", func(r *rig) {
		r.set("archive.max_age", "720h")
		r.set("compliance.retention", "720h")
	}, "held-plain held-recorded ruled recent"},
	{"both in the grace period", func(r *rig) {
		r.now = time.Now()
		r.set("archive.max_age", "720h")
		r.set("compliance.retention", "720h")
	}, "plain recorded held-plain held-recorded ruled recent"},
	{"both after a time jump", func(r *rig) {
		r.now = time.Now().Add(-95 * day) // so that the changes are due
		r.jumps = []fsm.Jump{{From: time.Now().Add(-80 * day), To: time.Now()}}
		r.set("archive.max_age", "720h")
		r.set("compliance.retention", "720h")
	}, "plain recorded held-plain held-recorded ruled recent"},
	{"postgresql.local_retention", func(r *rig) { r.moveAll() }, "plain recorded held-plain held-recorded ruled recent"},
	{"deleting all users", func(r *rig) {
		for _, owner := range []string{alice, bob, carol} {
			r.apply(message.PurgeEntry(owner, message.Last(r.messages)+1, false))
		}
	}, "recorded held-plain held-recorded ruled recent"},
}

// testDeletion runs a path against every kind of row. bob is under a legal hold, and records with example.org are retained forever.
func testDeletion(r *rig, run func(*rig), leaves string) {
	r.put(chat(alice, alice, "plain", false))
	r.put(chat(alice, alice, "recorded", true))
	r.put(chat(alice, bob, "held-plain", false))
	r.put(chat(alice, bob, "held-recorded", true))
	r.put(chat(carol, "pat@example.org", "ruled", true))
	r.moveAll()
	r.now = r.now.Add(90 * day)
	r.put(chat(alice, alice, "recent", true))
	r.change(compliance.PlaceEntry("case", "", carol, []string{bob}), compliance.RuleEntry(compliance.Rule{Scope: compliance.Domain, Name: "example.org"}))
	r.secure()
	r.now = time.Now().Add(-2 * day)
	run(r)
	r.drain()
	r.wantRows(leaves)
}

func testDeletionPaths(t *testing.T, r *rig) {
	var rows []string
	for _, path := range deletionPaths {
		rows = append(rows, path.name)
		t.Run(path.name, func(t *testing.T) { testDeletion(newRig(t, r.server), path.run, path.leaves) })
	}
	deletiontest.RequireRows(t, deletiontest.Database, rows)
}
