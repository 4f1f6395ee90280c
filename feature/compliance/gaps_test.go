package compliance

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	message "muster/feature/messaging/message/state"
	"muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/internal/testutil/slow"
	"muster/log"
)

func TestUnrecordedMessagesStayAGap(t *testing.T) {
	control := newControl(t)
	control.Must(at(2, config.SetEntry("compliance.enabled", "true", 0)))
	const all = 1 << 40

	for name, remove := range map[string][]*log.Entry{
		"stored":  nil,
		"expired": {message.TrimEntry(all)},
		"purged":  {message.PurgeEntry(alice, all, false)},
		"moved":   {state.CursorEntry("db", all), message.MoveEntry(all, 0)},
	} {
		for sent, want := range map[int][]string{1: {"recording-off"}, 3: nil} {
			r := fsmtest.NewMessage(t, cluster.MessageModule(), message.Module(), message.PastModule(), state.MessageModule())
			r.Must(cluster.MessageVersionEntry(log.NewestVersion))
			r.Must(at(sent, message.PutEntry(message.Put{From: alice, To: bob, XML: []byte("<message/>"), SenderID: 1, KeepSent: true})))
			for _, e := range remove {
				r.Must(at(4, e))
			}
			if _, stored := message.Oldest(r.M); stored != (remove == nil) {
				t.Fatalf("%s: the message is stored: %v", name, stored)
			}
			if got := kinds(gapsOf(control.M, source{messages: r.M})); !slices.Equal(got, want) {
				t.Errorf("%s, sent in hour %d: %v, want %v", name, sent, got, want)
			}
		}
	}
}

func TestGapsOfEarlierVersions(t *testing.T) {
	r, s := controlOf(t, 5), source{messages: newRecord(t).M}
	r.Must(at(1, config.SetEntry("compliance.enabled", "true", 0)))
	check := func(q state.Query, want ...string) {
		t.Helper()
		var got []string
		for _, g := range gapsOf(r.M, s, state.Gap{Kind: state.TextUnindexed, End: hour(5)}).within(&q) {
			got = append(got, g.Kind)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v: %v, want %v", q, got, want)
		}
	}
	participant := []state.Party{{JID: alice}}
	r.Must(at(10, cluster.VersionEntry(log.ServingVersion)))
	check(state.Query{Participant: participant, Start: hour(11)})
	check(state.Query{Participant: participant, Start: hour(9)}, "history-unrecorded")
	check(state.Query{Participant: participant, Start: hour(9), Types: []state.Type{state.Chat}})
	check(state.Query{}, "recording-off") // version 5 may have deleted messages of that hour
	check(state.Query{Start: hour(4)})
	check(state.Query{Start: hour(4), Words: []string{"offer"}}, "text-unindexed")
	check(state.Query{Start: hour(6), Words: []string{"offer"}})
}

func TestRestoredClusterCannotTellItsInstallation(t *testing.T) {
	r := newControl(t)
	r.Must(at(1, config.SetEntry("compliance.enabled", "true", 0)), at(9, restore.RecordEntry(restore.Source{ClusterID: "b", Taken: hour(8)})))
	if got := kinds(gapsOf(r.M, source{messages: newRecord(t).M})); !slices.Contains(got, "recording-off") {
		t.Error(got)
	}
}

// counted counts the rows that are read.
type counted struct {
	fsm.Reader
	rows *int
}

func (c counted) Get(t *fsm.Storage, key []byte) ([]byte, bool) {
	*c.rows++
	return c.Reader.Get(t, key)
}

func (c counted) Scan(t *fsm.Storage, prefix, from []byte, fn func(k, v []byte) bool) {
	c.Reader.Scan(t, prefix, from, func(k, v []byte) bool { *c.rows++; return fn(k, v) })
}

func (c counted) ScanBack(t *fsm.Storage, prefix, before []byte, fn func(k, v []byte) bool) {
	c.Reader.ScanBack(t, prefix, before, func(k, v []byte) bool { *c.rows++; return fn(k, v) })
}

func TestReadsOfAPageDoNotGrowWithHistory(t *testing.T) {
	slow.Test(t)
	const room, pageSize = "room@conference.example.com", 100
	reads := func(visits int) (rows int) {
		control, records, asked := newControl(t), newRecord(t), 0
		for n := range 3 * visits {
			r := state.Record{Type: []state.Type{state.Join, state.Groupchat, state.Leave}[n%3], From: room + "/a", To: room, Room: room, RealFrom: alice}
			if r.Type == state.Groupchat {
				r.From, r.RealFrom = room+"/b", bob
			}
			records.Must(at(n, state.RecordEntry(r, fmt.Append(nil, n))))
		}
		for n := range visits / 10 {
			control.Must(state.GapEntry(state.Gap{Kind: state.RecordingFailed, Start: hour(n), End: hour(n + 1)}))
		}
		s := source{messages: counted{records.M, &rows}, continuations: &continuations{},
			occupied:   func(context.Context, string) ([]string, bool) { asked++; return nil, true },
			storedGaps: sync.OnceValue(func() storedGaps { return readGaps(counted{control.M, &rows}) })}
		q, found, second := state.Query{Participant: []state.Party{{JID: alice}}, Types: []state.Type{state.Groupchat, state.Join}, Reverse: true, Max: pageSize}, 0, 0
		for n, more := 1, true; more; n++ {
			rows = 0
			page, _, err := s.find(t.Context(), q, true, func() bool { return false })
			if err != nil {
				t.Fatal(err)
			}
			if gapsOf(counted{control.M, &rows}, s); n == 2 {
				second = rows
			}
			if found, more = found+len(page.Records), !page.Next.IsZero(); more {
				q.After, _ = parseID("after", page.Next.ID())
			}
		}
		if found != 2*visits || asked != 1 {
			t.Errorf("%d visits: found %d records, and asked the nodes %d times", visits, found, asked)
		}
		return second
	}
	short, long := reads(500), reads(2500)
	if t.Logf("rows read for the second page: %d and %d", short, long); long != short {
		t.Error("a longer history takes more reads")
	}
}

func TestContinuationBelongsToItsSearch(t *testing.T) {
	var cs continuations
	q := state.Query{Participant: []state.Party{{JID: alice}}, After: state.Position{Time: hour(1), Number: 1}, Max: 50}
	cs.put(selection{Query: q}, true)
	for name, change := range map[string]func(*state.Query){
		"participant": func(q *state.Query) { q.Participant = []state.Party{{JID: bob}} },
		"range":       func(q *state.Query) { q.Start = hour(0) },
		"page":        func(q *state.Query) { q.After.Number++ },
		"size":        func(q *state.Query) { q.Max++ },
	} {
		other := q
		change(&other)
		if _, ok := cs.get(other, true); ok != (name == "size") {
			t.Errorf("another %s continues it: %v", name, ok)
		}
	}
	if _, ok := cs.get(q, false); ok {
		t.Error("a search without the external store continues it")
	}
	for range maxContinuations {
		cs.put(selection{}, true)
	}
	if _, ok := cs.get(q, true); ok || len(cs.all) != maxContinuations {
		t.Errorf("%d continuations, with the oldest: %v", len(cs.all), ok)
	}
}
