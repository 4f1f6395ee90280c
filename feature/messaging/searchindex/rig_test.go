package searchindex

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	message "muster/feature/messaging/message/state"
	records "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/log"
	"muster/store"
)

// failer is a *testing.T or a *rapid.T.
type failer interface {
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// rig is a node's message state with its index.
type rig struct {
	*Feature
	t       failer
	fs      vfs.FS
	dir     string
	db      *store.DB
	machine *fsm.Machine
	now     time.Time // of the next entry
	serial  uint64
}

func newRig(t failer, fs vfs.FS, dir string, version log.ClusterVersion) *rig {
	r := &rig{Feature: New(), t: t, fs: fs, dir: dir, now: fsmtest.Start}
	r.hasSpace = func() bool { return true }
	r.open()
	r.apply(cluster.MessageVersionEntry(version))
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) open() {
	var err error
	r.db, err = store.Open(r.dir, store.Options{FS: r.fs, CacheBytes: 48 << 20, MemTable: 16 << 20, Logger: slog.New(slog.DiscardHandler)})
	r.must(err)

	r.machine, err = fsm.New(r.db, log.Message, message.Module(), message.PastModule(), records.MessageModule(), cluster.MessageModule())
	r.must(err)
	r.messages = r.machine
}

func (r *rig) close() { r.must(r.db.Close()) }

// apply applies entries as one record.
func (r *rig) apply(entries ...*log.Entry) []fsm.Result {
	r.t.Helper()
	for _, e := range entries {
		r.now = r.now.Add(time.Second)
		e.Time = r.now
	}
	record, err := log.Encode(entries)
	r.must(err)

	results := r.machine.Apply(r.machine.Applied()+1, record)
	for _, result := range results {
		r.must(result.Err)
	}
	return results
}

// finish repeats an entry until it has no more to do.
func (r *rig) finish(e *log.Entry) {
	for message.More(r.apply(e)[0].Value) {
	}
}

func (r *rig) stanza(from, to, inner string) []byte {
	r.serial++
	return fmt.Appendf(nil, `<message from="%s/desk" to="%s" type="chat" id="m%x">%s</message>`, from, to, uint32(r.serial*0x9e3779b1), inner)
}

func (r *rig) chat(from, to, inner string, recorded bool) *log.Entry {
	put := message.Put{From: from, To: to, XML: r.stanza(from, to, inner), KeepSent: true, KeepReceived: true}
	put.SenderID, put.RecipientID = r.serial*0x9e3779b97f4a7c15, r.serial*0xc2b2ae3d27d4eb4f
	if recorded {
		put.Record = records.Attachment(records.Record{Type: records.Chat, From: from + "/desk", To: to})
	}
	return message.PutEntry(put)
}

func (r *rig) imported(owner, other, inner string, at time.Time) *log.Entry {
	xml := r.stanza(other, owner, inner)
	return message.PastEntry(message.Past{Owner: owner, Other: other, ID: fmt.Sprint("old", r.serial), Time: at, XML: xml})
}

// view calls fn with a reader that has the index.
func (r *rig) view(fn func(v *fsm.View)) {
	v, err := r.machine.View()
	r.must(err)
	defer v.Close()
	fn(v)
}

// catchUp runs both jobs as of a time.
func (r *rig) catchUp(now time.Time) {
	r.t.Helper()
	r.must(r.review(context.Background(), now))
	r.must(r.follow(context.Background()))
}

// searchRecords returns up to most records of all pages, and the number of pages.
func searchRecords(r fsm.Reader, q records.Query, budget, most int) (all []records.Record, pages int) {
	for more := true; more && len(all) < most; pages++ {
		page := records.Search(r, q, budget)
		all = append(all, page.Records...)
		q.After, more = page.Next, !page.Next.IsZero()
	}
	return all, pages
}
