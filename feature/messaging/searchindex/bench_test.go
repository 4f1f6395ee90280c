//go:build unix

package searchindex

import (
	"flag"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	message "muster/feature/messaging/message/state"
	records "muster/feature/records/state"
	"muster/fsm"
	"muster/internal/testutil/corpus"
	"muster/log"
)

var messageCount = flag.Int("messages", corpus.Messages, "messages in the store of BenchmarkSearch")

// cpuOf returns the CPU time of the process during fn.
func cpuOf(fn func()) time.Duration {
	used := func() time.Duration {
		var u syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u) // cannot fail for this process
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}

	before := used()
	fn()
	return used() - before
}

func (r *rig) indexBytes() (size int64) {
	r.must(filepath.Walk(r.dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil && strings.Contains(name, records.SearchIndexDir) {
			size += info.Size()
		}
		return nil // Pebble may remove a file meanwhile
	}))
	return size
}

// BenchmarkSearch measures the index and the first page of searches in the corpus, which is archived and recorded.
// PostgreSQL's benchmark of that name has the same messages and searches.
func BenchmarkSearch(b *testing.B) {
	r := newRig(b, vfs.Default, b.TempDir(), log.SearchIndex)
	defer r.close()

	texts, n := corpus.New(), *messageCount
	entries := make([]*log.Entry, 100)
	for range n / len(entries) {
		for i := range entries {
			from, to, body := texts.Next()
			entries[i] = r.chat(from, to, "<body>"+body+"</body>", true)
		}
		r.apply(entries...)
	}
	r.must(r.db.Pebble().Compact(b.Context(), []byte{0}, []byte{0xff}, false))

	building := cpuOf(func() { r.must(r.follow(b.Context())) })
	perMessage := func(bytes uint64) float64 { return float64(bytes) / float64(n) }
	fmt.Printf("per message: %v of CPU and %.1f bytes for the index, %.0f bytes in the archives, %.0f in the record\n",
		building/time.Duration(n), perMessage(uint64(r.indexBytes())),
		perMessage(r.db.DiskUsageOf(message.TablePrefix)), perMessage(r.db.DiskUsageOf("compliance.")))

	measure := func(name string, q records.Query, want int) {
		q.Reverse, q.Max = true, corpus.PageSize
		b.Run(name, func(b *testing.B) {
			var found []records.Record
			took := cpuOf(func() {
				for b.Loop() {
					r.view(func(v *fsm.View) { found, _ = searchRecords(v, q, 20_000, q.Max) })
				}
			})
			b.ReportMetric(took.Seconds()*1000/float64(b.N), "ms-CPU/op")

			if n >= corpus.Messages && min(len(found), q.Max) != want {
				b.Fatalf("found %d records, want %d", len(found), want)
			}
		})
	}
	for _, c := range texts.Searches(n) {
		q := records.Query{Words: strings.Fields(c.Words)}
		if c.Participant != "" {
			q.Participant = []records.Party{{JID: c.Participant}}
		}
		measure(c.Name, q, c.Want)
	}
	measure("three letters and no match", records.Query{Words: []string{"xqz"}}, 0)
	measure("type without a match", records.Query{Types: []records.Type{records.Upload}}, 0)
	measure("domain without a match", records.Query{Domain: "partner.example"}, 0)
}
