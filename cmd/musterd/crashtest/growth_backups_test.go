//go:build chaos && linux

package crashtest

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"muster/internal/storage/backupstore"
	"muster/replication"
)

const (
	growthRounds = 3               // later full backups: a compaction can make one larger than the others
	growthQuiet  = 5 * time.Second // without a change of the SSTables, after which compactions count as finished
)

// laterBackups reports what further full backups add to the store, each after 1 % of new messages.
func (g *growth) laterBackups() {
	n, first := g.nodes[0], g.backupBytes()
	n.set("c2s.byte_rate", strconv.Itoa(1<<30))
	n.set("c2s.stanza_rate", "1000000")
	for number := 2; number < 2+growthRounds; number++ {
		g.addMessages(g.messages / 100)
		g.awaitCompactions(n)
		before := g.backupBytes()
		spent := g.measure(func() {
			g.writeBackup()
			g.awaitBackups(number)
		})
		added := g.backupBytes() - before
		g.record(fmt.Sprint("full backup ", number), spent, "-",
			fmt.Sprintf("%s, %.1f %% of the first (%s)", megabytes(added), 100*float64(added)/float64(first), megabytes(first)))
	}
}

// addMessages sends messages like those of fill through the cluster, spread over all users.
func (g *growth) addMessages(count int) {
	size := count/len(g.devices) + 1
	for i := 0; count > 0; i, count = i+1, count-size {
		from, to := g.devices[i%len(g.devices)].user, g.devices[(i+1)%len(g.devices)].user
		g.check(inSession(g.nodes[0], to, "reader", func(reader *visit) error {
			return inSession(g.nodes[0], from, "writer", func(writer *visit) error {
				deadline := time.Now().Add(g.timeout())
				_, _ = reader.conn.SetDeadline(deadline), writer.conn.SetDeadline(deadline)
				for range min(size, count) {
					writer.chat(reader, randomText(*growthBody))
				}
				return nil
			})
		}))
	}
}

func (g *growth) awaitCompactions(n *node) {
	last := int64(-1)
	g.await("compactions", growthQuiet, func() bool {
		before := last
		last = 0
		eachFile(replication.StateDir(n.data, replication.MessageLog), func(_ string, info fs.FileInfo) {
			if filepath.Ext(info.Name()) == ".sst" {
				last += info.Size()
			}
		})
		return last == before
	})
}

func (g *growth) writeBackup() {
	g.await("the end of the previous backup", time.Second, func() bool { _, _, status := g.nodes[0].muster("backup", "write"); return status == 0 })
}

func (g *growth) awaitBackups(count int) {
	g.await("the full backup", meterStep, func() bool {
		files, _ := filepath.Glob(filepath.Join(g.backups, "*.mbk"))
		return len(files) >= count
	})
}

// backupBytes returns the size of the stored backups, without the archived log.
func (g *growth) backupBytes() (total int64) {
	eachFile(g.backups, func(path string, info fs.FileInfo) {
		if !strings.Contains(path, backupstore.LogDir) {
			total += info.Size()
		}
	})
	return total
}
