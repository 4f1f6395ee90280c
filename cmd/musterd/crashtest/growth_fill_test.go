//go:build chaos && linux

package crashtest

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"muster/cmd/internal/modules"
	stored "muster/feature/messaging/message/state"
	"muster/fsm"
	"muster/log"
	"muster/replication"
	"muster/store"
)

const (
	fillBatch = 256      // messages per record
	fillTable = 64 << 20 // bytes of one SSTable
	fillText  = 64 << 20 // bytes of random text that bodies are cut from: beyond any compression window
	oldestID  = "fill-0"
)

// fill applies messages to a new store with the message log's state machine, and installs it on the stopped nodes as
// a restore would. Their SSTables are hard links to the same files. It returns the number of messages.
func (g *growth) fill() (messages int) {
	dir := filepath.Join(g.Dir, "fill")
	defer os.RemoveAll(dir)
	g.check(os.Mkdir(dir, 0o700))
	db, err := store.Open(filepath.Join(dir, "state"), store.Options{})
	g.check(err)
	defer db.Close()
	scratch, err := store.Open(filepath.Join(dir, "scratch"), store.Options{MemTable: fillTable, CacheBytes: 4 * fillTable})
	g.check(err)
	defer scratch.Close()
	loader := &bulkLoader{DB: scratch, target: db.Pebble(), file: filepath.Join(dir, "next.sst"), check: g.check}
	machine, err := fsm.New(loader, log.Message, modules.Message()...)
	g.check(err)
	apply := func(entries []*log.Entry) {
		record, err := log.Encode(entries)
		g.check(err)
		for _, r := range machine.Apply(machine.Applied()+1, record) {
			g.check(r.Err)
		}
		g.check(machine.Halted())
	}
	apply(replication.MessageSeed())
	text := randomText(fillText)
	for written := int64(0); written < g.bytes; {
		var entries []*log.Entry
		for ; len(entries) < fillBatch; messages++ {
			from, to := g.devices[messages%len(g.devices)].user.JID(), g.devices[(messages+1)%len(g.devices)].user.JID()
			body := text[rand.IntN(len(text)-*growthBody):][:*growthBody]
			xml := fmt.Appendf(nil, `<message from='%s/desk' to='%s' type='chat' id='fill-%d'><body>%s</body></message>`, from, to, messages, body)
			e := stored.PutEntry(stored.Put{From: from, To: to, XML: xml, SenderID: rand.Uint64(), RecipientID: rand.Uint64(), KeepSent: true, KeepReceived: true})
			e.Time = time.Now()
			entries, written = append(entries, e), written+int64(len(xml))
		}
		apply(entries)
	}
	loader.finish()
	for _, n := range g.nodes {
		g.install(n, db, machine.Applied())
	}
	return messages
}

// install replaces a node's message log. The first node is its only voter and adds the others again.
func (g *growth) install(n *node, db *store.DB, index uint64) {
	wipe(g.t, replication.LogDir(n.data, replication.MessageLog))
	checkpoint := filepath.Join(n.data, "checkpoint")
	g.check(db.Checkpoint(checkpoint))
	g.check(replication.SeedSnapshot(n.data, replication.MessageLog, checkpoint, index, 1, nil))
	state, err := store.Open(replication.StateDir(n.data, replication.MessageLog), store.Options{})
	g.check(err)
	g.check(db.Checkpoint(checkpoint))
	g.check(state.Replace(checkpoint))
	g.check(state.Close())
}

var messageRows = []byte(stored.Messages.Name())

// bulkLoader is a state machine's store that writes each message only once. Message rows arrive in key order and go
// straight into the target's SSTables. The other rows are sorted in a scratch store and follow at the end.
type bulkLoader struct {
	*store.DB // scratch
	target    *pebble.DB
	file      string
	table     *sstable.Writer
	check     func(error)
}

func (l *bulkLoader) Apply(ops []fsm.Op) error {
	var others []fsm.Op
	for _, op := range ops {
		if bytes.HasPrefix(op.Key, messageRows) {
			l.add(op.Key, op.Value)
		} else {
			others = append(others, op)
		}
	}
	return l.DB.Apply(others)
}

func (l *bulkLoader) add(key, value []byte) bool {
	if l.table == nil {
		f, err := vfs.Default.Create(l.file, vfs.WriteCategoryUnspecified)
		l.check(err)
		l.table = sstable.NewWriter(objstorageprovider.NewFileWritable(f),
			sstable.WriterOptions{TableFormat: l.target.TableFormat(), BlockSize: 8 << 10, FilterPolicy: bloom.FilterPolicy(10)})
	}
	l.check(l.table.Set(key, value))
	if l.table.Raw().EstimatedSize() >= fillTable {
		l.ingest()
	}
	return true
}

func (l *bulkLoader) ingest() {
	if l.table != nil {
		l.check(l.table.Close())
		l.check(l.target.Ingest(context.Background(), []string{l.file}))
		l.table = nil
	}
}

// finish adds the other rows. No SSTable may span the messages, or a compaction would rewrite them all.
func (l *bulkLoader) finish() {
	l.ingest()
	l.check(l.Scan(nil, messageRows, l.add))
	l.ingest()
	l.check(l.Scan(messageRows, nil, l.add))
	l.ingest()
}
