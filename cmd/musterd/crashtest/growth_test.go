//go:build chaos && linux

package crashtest

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

var (
	growthSizes = flag.String("growth", "", "archive sizes for TestGrowth in GB, separated by spaces; empty skips it")
	growthBody  = flag.Int("growth-body", 16_000, "body size of the messages that fill the archive, in bytes")
	growthBytes = flag.Bool("growth-bytes", false, "measure only the sizes of full backups, which need no idle machine")
)

const (
	growthHost       = "127.0.2.2"
	growthClients    = 10 // 50 messages a second in total
	growthPassphrase = "passphrase of the benchmark\n"
	growthSegments   = 4 // incremental backups to average
)

// growth is a cluster with a large message archive.
type growth struct {
	*testCluster
	bytes    int64
	messages int // in the archive at first
	devices  []*device
	backups  string // directory
	report   *table
}

// TestGrowth measures the operations whose cost may depend on the archive's size. cmd/musterbench/README.md describes the method.
func TestGrowth(t *testing.T) {
	if *growthSizes == "" {
		t.Skip("run make bench NAME=growth")
	}
	report := newTable("Operations on a large archive", "archive", "operation", "wall time", "CPU time", "peak RSS", "written", "peak disk", "slowest message", "notes")
	defer report.print(t)
	for size := range strings.FieldsSeq(*growthSizes) {
		gb, err := strconv.ParseFloat(size, 64)
		if err != nil || gb <= 0 {
			t.Fatalf("%q is not a size in GB", size)
		}
		t.Run(size+"GB", func(t *testing.T) {
			g := &growth{testCluster: newFolder(t), bytes: int64(gb * 1e9), report: report}
			g.host, g.backups = growthHost, filepath.Join(g.Dir, "backups")
			defer os.RemoveAll(g.backups)
			defer g.destroy() // a failed run keeps only the log files
			g.run()
		})
	}
}

func (g *growth) run() {
	if *growthBytes {
		g.prepare("one")
		g.record("full backup", g.measure(func() { g.fullBackup() }), "-", "")
		g.laterBackups()
		return
	}
	g.prepare("one", "two", "three")
	g.findArchived(g.nodes[1], "", oldestID)
	g.underChat("chat only", func() string { time.Sleep(10 * time.Second); return "" })
	g.underChat("restart", g.restart)
	g.removeThird()
	g.underChat("replace a node", g.replace)
	g.findArchived(g.nodes[2], "", oldestID)
	if differ := g.digests(readyTime); differ != "" {
		g.t.Errorf("tables differ: %s", differ)
	}
	g.removeThird() // makes room for the backup
	g.underChat("full backup", g.fullBackup)
	g.underChat("incremental backup", g.incrementalBackup)
	g.laterBackups()

	const last = "the last message before the loss"
	g.check(inSession(g.nodes[0], g.devices[0].user, "last", func(v *visit) error { v.chat(v, last); return nil }))
	g.awaitRestorable(time.Now())
	g.destroy()
	heir := g.lay(g.t, "restored")
	g.record("restore", g.measure(func() { g.restore(heir) }), "-", "")
	g.findArchived(heir, "", oldestID)
	g.findArchived(heir, "<before/>", last)
}

func (g *growth) prepare(nodes ...string) {
	g.found(g.t, nodes...)
	g.devices = g.crowd(growthClients)
	g.nodes[0].set("ha.fallback_delay", "0s")
	g.nodes[0].set("replication.transfer_rate", "0")
	g.end()
	begun := time.Now()
	g.messages = g.fill()
	fmt.Printf("filled %s with %d messages in %.0f s\n", megabytes(treeBytes(g.Dir)), g.messages, time.Since(begun).Seconds())
	for _, n := range g.nodes {
		n.start()
	}
	for _, n := range g.nodes {
		n.awaitReady(g.timeout())
	}
	g.awaitVoters()
}

func (g *growth) restart() string {
	n := g.nodes[2]
	n.kill()
	n.start()
	n.awaitReady(g.timeout())
	return ""
}

func (g *growth) removeThird() {
	n := g.nodes[2]
	g.nodes[0].mustMuster("node", "remove", n.name)
	if n.running() {
		n.kill()
	}
	wipe(g.t, n.data)
}

// replace joins the empty third node, and kills it once when half of the archive has arrived.
func (g *growth) replace() string {
	n := g.nodes[2]
	n.join(g.nodes[0])
	n.start()
	g.await("half of the snapshot", min(time.Duration(g.bytes/20), time.Second), func() bool { return treeBytes(n.data) >= g.bytes/2 })
	n.kill()
	received := treeBytes(n.data)
	if received >= g.bytes {
		g.t.Error("the transfer ended before the interruption; use a larger archive")
	}
	n.start()
	n.awaitReady(g.timeout())
	g.awaitVoters()
	return "interrupted at " + megabytes(received)
}

// fullBackup turns on scheduled backups, which begin with a full one.
func (g *growth) fullBackup() string {
	g.check(os.Mkdir(g.backups, 0o700))
	g.nodes[0].set("backup.folder", g.backups)
	g.schedule()
	g.awaitBackups(1)
	return "backup of " + megabytes(g.backupBytes())
}

func (g *growth) schedule() {
	n := g.nodes[0]
	n.set("backup.deduplicate", "true")
	n.set("backup.verify_interval", "0s")
	n.set("backup.log_interval", "10s")
	n.set("backup.daily", "")
	if _, errs, status := n.musterIn(growthPassphrase, "backup", "passphrase"); status != 0 {
		g.t.Fatal(errs)
	}
	n.mustMuster("settings", "set", "--node", n.name, "backup.daily", time.Now().Add(12*time.Hour).Format("15:04"))
}

// incrementalBackup waits for some log segments. Its wall time is set by their interval; the note has their cost.
func (g *growth) incrementalBackup() string {
	var before, after metrics
	delta := func(name string) float64 { return after["muster_backup_log_"+name] - before["muster_backup_log_"+name] }
	g.awaitMetrics("metrics", func(m metrics) bool { before = m; return true })
	g.awaitMetrics("log segments", func(m metrics) bool { after = m; return delta("segments_total") >= growthSegments })
	segments := delta("segments_total")
	return fmt.Sprintf("%.0f segments, each %.0f ms and %.0f kB", segments, 1000*delta("seconds_total")/segments, delta("bytes_total")/1000/segments)
}

func (g *growth) awaitRestorable(moment time.Time) {
	g.awaitMetrics("the archived log", func(m metrics) bool {
		return m["muster_backup_restorable_timestamp_seconds"] > float64(moment.Unix()+1)
	})
}

func (g *growth) destroy() {
	g.end()
	for _, n := range g.nodes {
		wipe(g.t, n.data)
	}
}

func (g *growth) restore(n *node) {
	key := g.file("passphrase", growthPassphrase)
	cmd := n.Muster(g.t.Context(), n.bin, "restore", "-q", g.backups, "--passphrase-file", key)
	cmd.SysProcAttr = dieWithTest
	p, err := g.Start(n.name, cmd, n.Log) // as one of the cluster's processes, which measure counts
	g.check(err)
	<-p.Exited
	if !p.State().Success() {
		g.t.Fatalf("muster restore: %v\n%s", p.State(), n.lastWords())
	}

	n.start()
	n.awaitReady(g.timeout())
}

// findArchived requires text in the first user's oldest message, or in the one that an RSM element selects.
func (g *growth) findArchived(n *node, rsm, text string) {
	g.t.Helper()
	err := inSession(n, g.devices[0].user, "history", func(v *visit) error {
		v.send(`<iq type='set' id='page'><query xmlns='urn:xmpp:mam:2'><set xmlns='http://jabber.org/protocol/rsm'><max>1</max>%s</set></query></iq>`, rsm)
		v.expect("message", text)
		return nil
	})
	if err != nil {
		g.t.Errorf("the archive on %s: %v", n.name, err)
	}
}

// underChat measures an operation while the clients chat. The operation returns a note for the report.
func (g *growth) underChat(name string, operation func() string) {
	var spent cost
	var note string
	messages := newLedger(strings.Fields(name)[0])
	stuck := crowdAround(g.t, g.devices, messages, func() { spent = g.measure(func() { note = operation() }) })
	sum := checkLedger(g.t, g.devices, messages, stuck)
	g.record(name, spent, fmt.Sprintf("%d ms (%d sent, %d bounced)", max(sum.slowest, sum.LongestWait).Milliseconds(), sum.Sent, sum.Bounced), note)
}

// record adds a row to the report and prints it at once.
func (g *growth) record(name string, c cost, slowest, note string) {
	g.report.row(fmt.Sprintf("%g GB", float64(g.bytes)/1e9), name, c.wall, c.cpu, megabytes(c.peakRSS), megabytes(c.written), megabytes(c.peakDisk), slowest, note)
	for i, cell := range g.report.rows[len(g.report.rows)-1] {
		fmt.Printf("%s: %s; ", g.report.rows[0][i], cell)
	}
	fmt.Println()
}

func megabytes(n int64) string { return fmt.Sprintf("%.0f MB", float64(n)/1e6) }

// timeout allows an operation to proceed at 10 MB/s, or at 1 MB/s if only sizes are measured.
func (g *growth) timeout() time.Duration {
	if *growthBytes {
		return readyTime + time.Duration(g.bytes/1e6)*time.Second
	}
	return readyTime + time.Duration(g.bytes/10e6)*time.Second
}

func (g *growth) await(what string, step time.Duration, done func() bool) {
	g.t.Helper()
	if !eventually(g.timeout(), step, done) {
		g.t.Fatalf("timeout waiting for %s\n%s", what, g.nodes[0].lastWords())
	}
}

func (g *growth) awaitMetrics(what string, done func(metrics) bool) {
	g.t.Helper()
	g.await(what, time.Second, func() bool { m, err := g.nodes[0].metrics(); return err == nil && done(m) })
}
