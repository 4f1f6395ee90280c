package backup

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"muster/fsm/audit"
	"muster/fsm/user"
	"muster/log"
)

// TestUndoneListOfAnEarlierRelease has audit entries that are late, cut off, out of order and lost.
func TestUndoneListOfAnEarlierRelease(t *testing.T) {
	u, now := newUndoneList(func(name string) bool { return name == "read" }), time.Unix(1e9, 0)
	change := func(kind log.Kind, actor, surface string, names ...string) {
		now = now.Add(time.Second)
		u.addEntry(&log.Entry{Kind: kind, Actor: actor, Surface: surface, Time: now}, names, false)
	}
	note := func(operation, subject string) {
		now = now.Add(time.Second)
		u.addAudit(audit.Event{Time: now, Actor: "root", Operation: operation, Subject: subject})
	}

	note("user.create", "before the restored time")
	change(log.SettingSet, "root", "cli", "one")
	change(log.SettingSet, "root", "cli", "two")
	note("settings.set", "two=2")
	note("settings.set", "one=1")
	change(log.SettingReset, "root", "cli", "one")
	note("read", "one")
	change(log.WallGroup, "root", "cli", "a", "b", "c", "d", "e", "f", "g")
	note("wall.add-members", "a b c and 4 more")
	change(log.BackupProgress, "node:1", "system", "repository")
	for i := range 100 {
		change(log.BlockAdd, fmt.Sprint(i), "xmpp", fmt.Sprint(i))
	}
	change(log.SettingSet, "root", "cli", "one")
	note("settings.set", "one=3")

	var got []string
	for _, line := range u.finish() {
		got = append(got, line.Change+": "+line.Subject)
	}
	want := []string{"settings.set: two=2", "settings.set: one=1", "setting.reset (1 log entry): one",
		"wall.group (1 log entry): a, b, c, d, e, f, g", "wall.add-members: a b c and 4 more",
		"blocking.add (100 log entries): 0, 1, 2, 3, 4, …", "settings.set: one=3"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestUndoneListFollowsTheNotesOfARecord(t *testing.T) {
	u, now := newUndoneList(nil), time.Unix(1e9, 0)
	note := func(id string, entries int) *log.Entry {
		return audit.CommitEntry(audit.Event{ID: id}, audit.Commit{Distance: entries, Entries: entries})
	}
	record := []*log.Entry{
		{Kind: log.SettingReset},
		{Kind: log.RoomSet}, {Kind: log.WallGroup}, note("slow", 2),
		{Kind: log.SettingSet}, note("never ends", 1),
	}
	for i, actions := range actionsOf(record) {
		e := record[i]
		e.Actor, e.Surface, e.Time = "root", "cli", now
		u.addEntry(e, []string{"local:ops"}, e.Kind == log.RoomSet, actions...)
	}
	u.addAudit(audit.Event{ID: "slow", Applied: true, Time: now.Add(time.Hour), Actor: "root", Operation: "room.remove-group"})

	var got []string
	for _, line := range u.finish() {
		got = append(got, line.Change)
	}
	want := []string{"setting.reset (1 log entry)", "setting.set (1 log entry)", "room.remove-group" + keptInForce}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func FuzzNamesIn(f *testing.F) {
	f.Add(user.RenameEntry("a@x.test", "b\x1b@x.test").Body)
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, name := range namesIn(body, func(string) bool { return true }) {
			if !bytes.Contains(body, []byte(name)) || bytes.ContainsAny([]byte(name), "\x1b\n") {
				t.Errorf("%q is no name in %q", name, body)
			}
		}
	})
}
