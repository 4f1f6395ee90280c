//go:build chaos && linux

package crashtest

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"muster/internal/storage/backupfile"
)

const (
	destinationArchive = 150e6 // bytes: two full SSTables of fill, and a rest
	destinationOutage  = 145e6 // bytes after which both have been transferred
	destinationCut     = 25e6  // bytes between cuts: more than one part of an upload
)

// TestDestinations backs up to real servers and restores from them, with connections cut and processes killed.
func TestDestinations(t *testing.T) {
	for name, start := range map[string]func(*growth, *node) destination{"MinIO": (*growth).minioDestination, "OpenSSH": (*growth).opensshDestination} {
		t.Run(name, func(t *testing.T) {
			g := &growth{testCluster: newFolder(t), bytes: destinationArchive}
			g.backups = filepath.Join(g.Dir, "backups")
			g.prepare("one")
			r := remoteBackups{g, start(g, g.nodes[0]), g.nodes[0]}
			r.flags = append(r.flags, "-q", "--passphrase-file", g.file("passphrase", growthPassphrase))
			r.run()
		})
	}
}

// remoteBackups is a cluster of one node with a destination.
type remoteBackups struct {
	*growth
	destination
	n *node
}

func (r remoteBackups) run() {
	r.n.set("backup.destination", r.url)
	r.n.set("backup.deduplicate", "true")
	r.n.mustMuster("backup", "test")
	r.interrupt(r.schedule, r.n.kill)
	var deduplicated, single string
	r.resumes("the backup", r.Sent, func() { // it reads what it has uploaded before
		r.n.start()
		r.n.awaitReady(r.timeout())
		deduplicated = r.awaitStored(1)
	})
	r.n.set("backup.deduplicate", "false")
	r.withCuts("a single-file backup", func() {
		r.writeBackup()
		single = r.awaitStored(2)
	})
	r.withCuts("a check", func() { r.n.mustMuster("backup", "check", "-q", deduplicated) })
	const last = "the last message before the loss"
	r.check(inSession(r.n, r.devices[0].user, "last", func(v *visit) error { v.chat(v, last); return nil }))
	r.awaitRestorable(time.Now())
	r.destroy()
	r.checkStored()

	heir := r.lay(r.t, "resumed")
	restore := append([]string{"restore", r.url + "/" + deduplicated, "--until", "latest"}, r.flags...)
	killed := heir.Muster(r.t.Context(), heir.bin, restore...)
	r.interrupt(func() { r.check(killed.Start()) }, func() { _, _ = killed.Process.Kill(), killed.Wait() })
	r.resumes("the restore", r.transferred, func() { heir.mustMuster(restore...) })
	r.serves(heir, "<before/>", last)

	heir = r.lay(r.t, "single")
	r.withCuts("a single-file restore", func() { heir.mustMuster(append([]string{"restore", r.url + "/" + single}, r.flags...)...) })
	r.serves(heir, "", oldestID)

	heir, exported := r.lay(r.t, "exported"), filepath.Join(r.Dir, "exported.mbk")
	r.withCuts("an export", func() {
		heir.mustMuster(append([]string{"backup", "export", r.url + "/" + deduplicated, exported}, r.flags...)...)
	})
	heir.mustMuster(append([]string{"restore", exported}, r.flags...)...)
	r.serves(heir, "", oldestID)
}

// interrupt starts a transfer of the archive, and kills it during an outage shortly before its end.
func (r remoteBackups) interrupt(start, kill func()) {
	_, before := r.Counts()
	r.Cut(destinationOutage, 0)
	start()
	r.await("a retry", meterStep, func() bool { _, cuts := r.Counts(); return cuts > before+2 })
	kill()
	r.Heal()
}

func (r remoteBackups) transferred() int64 {
	bytes, _ := r.Counts()
	return bytes
}

func (r remoteBackups) resumes(what string, count func() int64, transfer func()) {
	before := count()
	transfer()
	after := count()
	if r.t.Logf("%s resumed with %s", what, megabytes(after-before)); after-before > destinationArchive/2 {
		r.t.Errorf("%s started over", what)
	}
}

func (r remoteBackups) withCuts(what string, transfer func()) {
	_, before := r.Counts()
	r.Cut(destinationCut, destinationCut)
	transfer()
	r.Heal()
	_, after := r.Counts()
	if r.t.Logf("%s survived %d cuts", what, after-before); after-before < destinationArchive/destinationCut-1 {
		r.t.Errorf("%s did not transfer the archive", what)
	}
}

// awaitStored waits for a number of complete backups, and returns the latest one's name.
func (r remoteBackups) awaitStored(count int) string {
	var complete []backupfile.File
	r.await("the backup", time.Second, func() bool {
		var list struct{ Backups []backupfile.File }
		out, _, _ := r.n.muster("backup", "list", "--json")
		_ = json.Unmarshal([]byte(out), &list) // empty after a failure
		complete = slices.DeleteFunc(list.Backups, func(f backupfile.File) bool { return f.Partial })
		return len(complete) >= count
	})
	return complete[0].Name
}

func (r remoteBackups) serves(n *node, rsm, text string) {
	n.start()
	n.awaitReady(r.timeout())
	r.findArchived(n, rsm, text)
	n.kill()
}
