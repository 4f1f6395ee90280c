package searchindex

import (
	"context"
	"fmt"
	"html"
	"math"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"muster/feature/messaging/archive"
	message "muster/feature/messaging/message/state"
	records "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/fsm/user"
	"muster/internal/gramindex"
	"muster/internal/storage/smallfile"
	"muster/log"
	"muster/router/stanza"
)

var (
	someJID  = rapid.SampledFrom([]string{"alice@example.com", "bob@example.com", "carol@eu.example.com", "pat@partner.test"})
	someType = rapid.SampledFrom([]records.Type{records.Chat, records.Join, records.Correction, records.Upload, records.Call})
	somePart = rapid.SampledFrom([]string{
		"budget", "BUDGET", "zeppelin", "Straße", "STRASSE", "café", "cafe\u0301", "İstanbul", "ＰＲＩＣＥ", "of\u00adfer", "ﬁnal",
		"收购", "合同", "购", "，", "한국어", "ᾳδης", "ΟΔΟΣ", "Привет", "R&D", "a<b", "100%", "42", "😀", " ", " ", "\n",
	})
)

// world is a rig that a property test changes at random.
type world struct {
	*rig
	texts       []string // that were written, from which searches take their words
	checkpoints []string
}

func (w *world) text(t *rapid.T) string {
	text := strings.Join(rapid.SliceOfN(somePart, 1, 3).Draw(t, "parts"), "")
	w.texts = append(w.texts, text)
	return html.EscapeString(text)
}

// content returns the children of a message.
func (w *world) content(t *rapid.T) string {
	text := w.text(t)
	switch rapid.IntRange(0, 8).Draw(t, "form") {
	case 0:
		return "<body>" + text + `</body><replace xmlns="` + stanza.NSCorrect + `" id="m1"/>`
	case 1: // an archive joins the text around a child, and the record that around an inline one
		w.texts = append(w.texts, "underline", "underxline")
		return "<body>under" + rapid.SampledFrom([]string{"<b>x</b>", "<br/>"}).Draw(t, "child") + "line " + text + "</body>"
	case 2:
		w.texts = append(w.texts, "报价 list")
		return `<x xmlns="jabber:x:oob"><url>https://example.com/%E6%8A%A5%E4%BB%B7%20list</url><desc>` + text + "</desc></x>"
	case 3:
		return `<x xmlns="jabber:x:conference" reason="` + text + `"/>`
	}
	return "<body>" + text + "</body>"
}

// search returns a part of a text that was written, in some letter case.
func (w *world) search(t *rapid.T) string {
	runes := []rune(rapid.SampledFrom(w.texts).Draw(t, "text"))
	from := rapid.IntRange(0, len(runes)-1).Draw(t, "from")
	part := string(runes[from : len(runes)-rapid.IntRange(0, len(runes)-1-from).Draw(t, "cut")])
	return rapid.SampledFrom([]string{part, strings.ToUpper(part), strings.ToLower(part)}).Draw(t, "case")
}

func (w *world) someTime(t *rapid.T) time.Time {
	return fsmtest.Start.Add(time.Duration(rapid.IntRange(-100, 200).Draw(t, "seconds")) * time.Second)
}

func (w *world) someNumber(t *rapid.T) uint64 {
	return rapid.Uint64Range(1, w.machine.Applied()).Draw(t, "index")<<fsm.OrdinalBits | rapid.Uint64Range(0, 9).Draw(t, "ordinal")
}

func (w *world) record(t *rapid.T) records.Record {
	r := records.Record{Type: someType.Draw(t, "type"), From: someJID.Draw(t, "from"), To: someJID.Draw(t, "to"), Time: w.someTime(t)}
	if r.Type == records.Upload {
		r.Transfer = &records.Transfer{Name: html.UnescapeString(w.text(t))}
		return r
	}

	if rapid.Bool().Draw(t, "in a room") {
		r.Room, r.RealFrom, r.From = "deals@rooms.example.com", r.From, "deals@rooms.example.com/nick"
	}
	r.XML = w.stanza(records.Bare(r.From), r.To, w.content(t))
	return r
}

// write applies a record with several entries, and often lets the index follow, fully or in part.
func (w *world) write(t *rapid.T, entry func() *log.Entry) {
	entries := make([]*log.Entry, rapid.IntRange(1, 8).Draw(t, "entries"))
	for i := range entries {
		entries[i] = entry()
	}
	w.apply(entries...)

	switch rapid.IntRange(0, 2).Draw(t, "indexing") {
	case 0:
		w.catchUp(fsmtest.Start)
	case 1:
		w.view(func(v *fsm.View) {
			for _, b := range []gramindex.Builder{w.logBuilder(v), w.importedBuilder(v, someJID.Draw(t, "owner"))} {
				_, err := b.Extend()
				w.must(err)
			}
		})
	}
}

// syncDirectories lets the index's files survive a crash, which is the harder case.
func (w *world) syncDirectories(dir string) {
	if info, err := w.fs.Stat(dir); err != nil || !info.IsDir() {
		return
	}

	names, _ := w.fs.List(dir) // a replaced generation may vanish meanwhile
	for _, name := range names {
		w.syncDirectories(path.Join(dir, name))
	}
	_ = smallfile.SyncDir(w.fs, dir)
}

func (w *world) actions() map[string]func(*rapid.T) {
	return map[string]func(*rapid.T){
		"chat": func(t *rapid.T) {
			w.write(t, func() *log.Entry {
				return w.chat(someJID.Draw(t, "from"), someJID.Draw(t, "to"), w.content(t), rapid.Bool().Draw(t, "recorded"))
			})
		},
		"record": func(t *rapid.T) {
			w.write(t, func() *log.Entry {
				return records.RecordEntry(w.record(t), fmt.Append(nil, w.serial, w.now, len(w.texts)))
			})
		},
		"import": func(t *rapid.T) {
			owner := someJID.Draw(t, "owner")
			w.write(t, func() *log.Entry { return w.imported(owner, someJID.Draw(t, "other"), w.content(t), w.someTime(t)) })
		},
		"adopt": func(t *rapid.T) {
			r := w.record(t)
			r.Number = w.someNumber(t)
			w.apply(records.AdoptRecordEntry(r))
		},
		"rename": func(t *rapid.T) {
			from, to := someJID.Draw(t, "from"), someJID.Draw(t, "to")
			if from != to {
				w.finish(message.RenameEntry(user.Rename{From: from, To: to, Time: fsmtest.Start.Add(-time.Hour), Index: w.serial}, from))
			}
		},
		"repair the time": func(t *rapid.T) {
			w.now = w.now.Add(24 * time.Hour)
			owner := someJID.Draw(t, "owner")
			w.write(t, func() *log.Entry { return w.imported(owner, someJID.Draw(t, "other"), w.content(t), w.now) })
			w.now = w.someTime(t)
			for !cluster.TimeRepaired(w.apply(cluster.TimeRepairEntry(log.Message))[0].Value) {
			}
		},
		"delete": func(t *rapid.T) {
			owner, n := someJID.Draw(t, "owner"), w.someNumber(t)
			w.apply(rapid.SampledFrom([]*log.Entry{
				message.TrimEntry(n), message.PurgeEntry(owner, n, false), message.PurgePastEntry(owner, n, time.Time{}),
				message.TrimPastEntry(w.someTime(t)), records.ExpireEntry([]uint64{n, n + 1, n + 2}),
			}).Draw(t, "deletion"))

			if rapid.Bool().Draw(t, "sweep") {
				w.catchUp(fsmtest.Start.Add(sweepEvery))
			}
		},
		"crash": func(*rapid.T) { // later entries differ from the lost ones, as after a forced recovery
			w.syncDirectories(w.dir)
			survived := w.fs.(*vfs.MemFS).CrashClone(vfs.CrashCloneCfg{})
			w.close()
			w.fs = survived
			w.open()
		},
		"back up": func(*rapid.T) {
			w.serial++
			dir := fmt.Sprint("/checkpoint-", w.serial)
			w.must(w.db.Checkpoint(dir))
			w.checkpoints = append(w.checkpoints, dir)
		},
		"restore": func(t *rapid.T) { // or install a snapshot; numbers are then used again
			if len(w.checkpoints) == 0 {
				t.Skip()
			}
			w.must(w.db.Replace(w.checkpoints[0]))
			w.must(w.machine.Reload())
			w.checkpoints = w.checkpoints[1:]
		},
		"damage": func(t *rapid.T) {
			w.view(func(v *fsm.View) {
				s := records.SearchIndex(v)
				if names := s.Files.List(s.Dir); len(names) > 0 {
					w.must(s.Files.Write(path.Join(s.Dir, rapid.SampledFrom(names).Draw(t, "file")), make([]byte, 4096)))
				}
			})
		},
		"": func(t *rapid.T) {
			w.view(func(v *fsm.View) {
				for range 3 {
					w.compareRecords(t, v)
					w.compareArchives(t, v)
				}
			})
		},
	}
}

func (w *world) compareRecords(t *rapid.T, v *fsm.View) {
	q := records.Query{Reverse: rapid.Bool().Draw(t, "reverse"), Max: rapid.IntRange(1, 20).Draw(t, "max")}
	party := func() []records.Party { return []records.Party{{JID: someJID.Draw(t, "party")}} }
	for _, criterion := range rapid.SliceOfN(rapid.IntRange(0, 7), 1, 2).Draw(t, "criteria") {
		switch criterion {
		case 3:
			q.Types = rapid.SliceOfN(someType, 1, 2).Draw(t, "types")
		case 4:
			q.Domain = rapid.SampledFrom([]string{"example.com", "eu.example.com", "rooms.example.com", "test", "ample.com"}).Draw(t, "domain")
		case 5:
			q.Participant, q.With, q.WithNames = party(), someJID.Draw(t, "with"), party()
		case 6:
			q.Participant = party()
		case 7:
			q.Start = w.someTime(t)
		default:
			q.Words = append(q.Words, records.Fold(w.search(t)))
		}
	}

	var want []records.Position
	records.Each(v, 0, func(r *records.Record) bool {
		if q.Matches(r) {
			want = append(want, r.Position())
		}
		return true
	})
	slices.SortFunc(want, q.Order)

	got, _ := searchRecords(v, q, 1, math.MaxInt)
	if !slices.EqualFunc(got, want, func(r records.Record, at records.Position) bool { return r.Position() == at }) {
		t.Fatalf("%+v finds %d records, the scan %d", q, len(got), len(want))
	}
}

func (w *world) compareArchives(t *rapid.T, v *fsm.View) {
	search := w.search(t)
	q := textQuery(someJID.Draw(t, "owner"), search)
	q.Last, q.Max = rapid.Bool().Draw(t, "last"), rapid.IntRange(1, 20).Draw(t, "max")
	if rapid.Bool().Draw(t, "narrowed") {
		q.With, q.Start = someJID.Draw(t, "with"), w.someTime(t)
	}

	got, _ := searchArchive(w.rig, v, q)
	q.Words = nil
	if want, _ := searchArchive(w.rig, v, q); !slices.Equal(got, want) {
		t.Fatalf("%q in %+v finds %v, the scan %v", search, q, got, want)
	}

	amendments := func(in message.Range) (ids []string) {
		message.Walk(v, in, func(m *message.Message) bool {
			if message.MayAmend(m.XML) {
				ids = append(ids, m.ID(in.Owner))
			}
			return true
		})
		return ids
	}
	got = amendments(message.Range{Owner: q.Owner, Reverse: q.Last, Amendments: true})
	if want := amendments(message.Range{Owner: q.Owner, Reverse: q.Last}); !slices.Equal(got, want) {
		t.Fatalf("%s has the amendments %v, the scan finds %v", q.Owner, got, want)
	}
}

// textQuery returns the query that MAM makes for a full-text search.
func textQuery(owner, search string) message.Query {
	words, has := archive.TextMatcher(search)
	return message.Query{Owner: owner, Words: words, Max: 50, Match: func(m *message.Message) bool {
		p, err := stanza.ParsePacket(m.XML)
		return err == nil && has(p)
	}}
}

// searchArchive returns the IDs on all pages, and the number of pages.
func searchArchive(r *rig, from fsm.Reader, q message.Query) (ids []string, pages int) {
	for complete := false; !complete; pages++ {
		page, err := message.Read(from, q)
		r.must(err)
		for _, m := range page.Messages {
			ids = append(ids, m.ID(q.Owner))
		}

		complete = page.Complete
		if q.Last {
			q.Before = page.First
		} else {
			q.After = page.Last
		}
	}
	return ids, pages
}

func TestIndexFindsWhatTheScanFinds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &world{rig: newRig(t, vfs.NewCrashableMem(), "/state", log.SearchIndex), texts: []string{"absent"}}
		defer func() { w.close() }()
		w.must(w.db.Flush())
		w.backlog = 2
		w.shape = gramindex.Shape{BlockRows: rapid.IntRange(1, 3).Draw(t, "rows"), SegmentBlocks: rapid.IntRange(2, 10).Draw(t, "blocks")}

		w.apply(w.chat("alice@example.com", "bob@example.com", "<body>hello</body>", true))
		w.must(w.follow(context.Background()))
		t.Repeat(w.actions())
	})
}
