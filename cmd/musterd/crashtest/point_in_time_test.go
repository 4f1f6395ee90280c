//go:build crash && linux

package crashtest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"muster/cmd/musterbench/wire"
	"muster/internal/storage/backupfile"
	"muster/internal/storage/backupstore"
)

// TestPointInTimeRestore kills the archiving node under chat, deletes users, destroys the cluster, and restores the
// second before the deletion. Every message acknowledged until then must be in both archives.
func TestPointInTimeRestore(t *testing.T) {
	c := newCluster(t, "one", "two", "three")
	s := newStage(t, c, 4)
	shared, key := filepath.Join(c.Dir, "backups"), filepath.Join(c.Dir, "passphrase")
	if err := os.WriteFile(key, []byte(passphrase+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c.nodes[0].set("backup.daily", "")
	if _, errs, status := c.nodes[0].musterIn(passphrase+"\n", "backup", "passphrase"); status != 0 {
		t.Fatal(errs)
	}
	c.nodes[0].set("backup.folder", shared)
	c.nodes[0].set("backup.log_interval", "2s")
	c.nodes[0].set("backup.daily", time.Now().Add(12*time.Hour).Format("15:04"))
	awaitRestorable(t, c.nodes[0], time.Now())

	archiver := archivingNode(t, c, shared)
	survivor := s.others(archiver)[0]
	senders := []*ackedSender{{from: s.people[0], to: s.people[1]}, {from: s.people[2], to: s.people[3]}}
	var chat sync.WaitGroup
	stop := make(chan struct{})
	for _, sender := range senders {
		chat.Go(func() { sender.run(survivor, stop) })
	}
	stopChat := sync.OnceFunc(func() { close(stop); chat.Wait() })
	defer stopChat()
	awaitMessages := func() {
		for _, sender := range senders {
			want := len(sender.ackedBefore(time.Now())) + 25
			if !eventually(time.Minute, 50*time.Millisecond, func() bool { return len(sender.ackedBefore(time.Now())) >= want }) {
				t.Fatal("messages are not acknowledged")
			}
		}
	}
	awaitMessages()
	archiver.kill()
	awaitMessages()
	until := time.Now().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(until.Add(time.Second))) // the deletion belongs to the next second
	deleted := s.people[:2]
	for _, p := range deleted {
		survivor.mustMuster("user", "delete", p.user.JID(), "--yes")
	}
	awaitRestorable(t, survivor, time.Now())
	stopChat()
	t.Log(survivor.mustMuster("backup", "list"))
	for _, n := range c.nodes {
		if n.running() {
			n.kill()
		}
		wipe(t, n.data)
	}

	n := newFolder(t).lay(t, "phoenix")
	if out := n.mustMuster("backup", "verify", "-q", shared, "--passphrase-file", key); !strings.Contains(out, " 2 users,") {
		t.Errorf("the end of the log lacks the deletions: %s", out)
	}
	restore := func(at time.Time) []string {
		return []string{"restore", "-q", shared, "--passphrase-file", key, "--until", at.Format(time.RFC3339)}
	}
	if _, errs, status := n.muster(restore(until.Add(time.Hour))...); status == 0 || !strings.Contains(errs, "last restorable moment") {
		t.Errorf("a moment after the end of the log: %d %s", status, errs)
	}
	out := n.mustMuster(restore(until)...)
	t.Log(out)
	for _, p := range deleted {
		if !regexp.MustCompile(p.user.JID() + ` +user\.delete +local:`).MatchString(out) {
			t.Errorf("the deletion of %s is not listed with its author", p.user.JID())
		}
	}
	n.start()
	n.awaitReady(readyTime)
	for _, sender := range senders {
		acked := sender.ackedBefore(until)
		for _, p := range []*person{sender.from, sender.to} {
			have := archivedBodies(t, n, p)
			if lost := slices.DeleteFunc(slices.Clone(acked), func(body string) bool { return have[body] }); len(lost) > 0 {
				t.Errorf("%s lost %d messages: %v", p.user.JID(), len(lost), first(lost))
			}
			t.Logf("%s: %d acknowledged, %d restored", p.user.JID(), len(acked), len(have))
		}
	}
}

func awaitRestorable(t *testing.T, n *node, moment time.Time) {
	t.Helper()
	if !eventually(time.Minute, 500*time.Millisecond, func() bool {
		var list struct{ Backups []backupfile.File }
		return json.Unmarshal([]byte(n.mustMuster("backup", "list", "--json")), &list) == nil &&
			slices.ContainsFunc(list.Backups, func(b backupfile.File) bool { return b.Restorable != nil && b.Restorable.Until.After(moment) })
	}) {
		t.Fatalf("%v is not restorable:\n%s\n%s", moment, n.mustMuster("backup", "list"), n.lastWords())
	}
}

func archivingNode(t *testing.T, c *testCluster, dir string) *node {
	heads, _ := filepath.Glob(filepath.Join(dir, backupstore.Timeline("[^.]*").HeadName()))
	if len(heads) != 1 {
		t.Fatalf("nodes that share a directory have the timelines %v", heads)
	}
	head, err := backupstore.Timeline(filepath.Base(heads[0])).ReadHead(t.Context(), backupstore.Directory{Path: dir})
	if err != nil {
		t.Fatal(err)
	}
	return c.nodes[head.Node-1]
}

// ackedSender sends messages one at a time and records when each was acknowledged (XEP-0198) without an error.
type ackedSender struct {
	from, to *person
	sent     int
	acked    sync.Map // body → time
}

func (s *ackedSender) ackedBefore(moment time.Time) (bodies []string) {
	for body, at := range s.acked.Range {
		if at.(time.Time).Before(moment) {
			bodies = append(bodies, body.(string))
		}
	}
	return bodies
}

func (s *ackedSender) run(n *node, stop <-chan struct{}) {
	next := func(pause time.Duration) bool {
		select {
		case <-stop:
			return false
		case <-time.After(pause):
			return true
		}
	}
	for next(300 * time.Millisecond) {
		conn, err := login(n, s.from.user, "desk")
		if err != nil {
			continue
		}
		err = conn.Send([]byte(`<enable xmlns='urn:xmpp:sm:3'/>`))
		for count := 1; err == nil && next(30*time.Millisecond); count++ {
			s.sent++
			body, bounced := fmt.Sprint("while away ", s.sent), false
			_ = conn.SetDeadline(time.Now().Add(replyTime))
			_ = conn.Send(fmt.Appendf(nil, `<message type='chat' to='%s'><body>%s</body></message><r xmlns='urn:xmpp:sm:3'/>`, s.to.user.JID(), body)) // Await fails too
			_, err = conn.Await(func(f []byte) bool {
				bounced = bounced || string(wire.Attr(f, "type")) == "error"
				done := wire.Named(f, "a") && string(wire.Attr(f, "h")) == fmt.Sprint(count)
				if wire.Named(f, "a") && !done && next(10*time.Millisecond) {
					_ = conn.Send([]byte(`<r xmlns='urn:xmpp:sm:3'/>`))
				}
				return done
			})
			if err == nil && !bounced {
				s.acked.Store(body, time.Now())
			}
		}
		conn.Logout(time.Second)
	}
}

// archivedBodies reads all pages of a user's message archive.
func archivedBodies(t *testing.T, n *node, p *person) map[string]bool {
	conn, err := login(n, p.user, "history")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Logout(time.Second)
	bodies := map[string]bool{}
	err = conn.Archive(replyTime, "", "", "<max>25</max>", func(f []byte) {
		if body := bodyPattern.FindSubmatch(f); body != nil && resultPattern.Match(f) {
			bodies[string(body[1])] = true
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return bodies
}
