package modules_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/modules"
	message "muster/feature/messaging/message/state"
	rooms "muster/feature/messaging/rooms/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/fsm/fsmtest"
	"muster/fsm/restore"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/log"
)

const ann, ben = "ann@example.com", "ben@example.com"

// The clock was ahead once, and the repair runs at noon.
var (
	morning = fsmtest.Start.Add(9 * time.Hour)
	noon    = fsmtest.Start.Add(12 * time.Hour)
	ahead   = fsmtest.Start.Add(1000 * time.Hour)
)

func applyAt(r *fsmtest.Rig, at time.Time, entries ...*log.Entry) (last fsm.Result) {
	r.TB.Helper()
	for _, e := range entries {
		e.Time = at
		last = r.Must(e)
	}
	return last
}

func messageLog(t *testing.T) *fsmtest.Rig {
	r := fsmtest.NewMessage(t, modules.Message()...)
	applyAt(r, morning, cluster.MessageVersionEntry(log.NewestVersion))
	return r
}

func controlLog(t *testing.T) *fsmtest.Rig {
	r := fsmtest.New(t, modules.Control()...)
	node := cluster.Member{Name: "n1", ClusterAddr: "n1:1", NewestVersion: log.NewestVersion}
	applyAt(r, morning, cluster.InitEntry(cluster.Init{ID: "c", Name: "c", Node: node}), config.AddDomainEntry("example.com"),
		user.CreateEntry(user.User{Name: ann, IM: true}))
	return r
}

func chat(recorded bool) message.Put {
	p := message.Put{From: ann, To: ben, XML: []byte("<message/>"), SenderID: 1, RecipientID: 2, KeepSent: true, KeepReceived: true}
	if recorded {
		p.Record = compliance.Attachment(compliance.Record{Type: compliance.Chat, From: ann, To: ben})
	}
	return p
}

// archiveOf reads an archive from a time on, page by page.
func archiveOf(t *testing.T, r fsm.Reader, owner string, start time.Time) (ids []string) {
	for q := (message.Query{Owner: owner, Start: start, Max: 500}); ; q.After = ids[len(ids)-1] {
		page, err := message.Read(r, q)
		if err != nil {
			t.Fatal(err)
		}
		if len(page.Messages) == 0 {
			return ids
		}
		for _, m := range page.Messages {
			ids = append(ids, m.ID(owner))
		}
	}
}

func recordsOf(r fsm.Reader, q compliance.Query) (numbers []uint64) {
	q.Max = 1 << 20
	for _, record := range compliance.Search(r, q, q.Max).Records {
		numbers = append(numbers, record.Number)
	}
	return numbers
}

func checkOrder(t *testing.T, r fsm.Reader) {
	t.Helper()
	var last time.Time
	message.EachArchival(r, 0, func(m *message.Archival) bool {
		if record, ok := compliance.Get(r, m.Number); m.Time.Before(last) || ok && !record.Time.Equal(m.Time) {
			t.Fatalf("message %d of %v follows one of %v; its record is of %v", m.Number, m.Time, last, record.Time)
		}
		last = m.Time
		return true
	})
}

func TestRepairKeepsTheOrder(t *testing.T) {
	r := messageLog(t)
	applyAt(r, morning, message.PutEntry(chat(true)))
	for i := range 3000 {
		at := ahead.Add(time.Duration(i/7) * time.Second)
		if applyAt(r, at, message.PutEntry(chat(i < 2000 || i%3 == 0))); i%5 == 0 {
			applyAt(r, at, compliance.RecordEntry(compliance.Record{Type: compliance.Join, From: ann}, fmt.Append(nil, i)))
		}
	}
	ids, records := archiveOf(t, r.M, ben, time.Time{}), recordsOf(r.M, compliance.Query{})

	now := noon
	for step, done := 0, false; !done; step++ {
		if step == 10 {
			t.Fatal("the repair does not end")
		}
		if now = now.Add(time.Second); step == 2 { // another node continues
			now = now.Add(-time.Minute)
		}
		number, _ := message.PutResult(applyAt(r, now, message.PutEntry(chat(true))).Value)
		m, _ := message.ByNumber(r.M, number)
		ids, records = append(ids, m.ID(ben)), append(records, number)
		done = cluster.TimeRepaired(applyAt(r, now, cluster.TimeRepairEntry(log.Message)).Value)

		r = fsmtest.OverLog(t, r.Store, log.Message, modules.Message()...) // a crash
		checkOrder(t, r.M)
		if done != r.M.Clock().Now.Equal(now) || done && step < 3 {
			t.Fatalf("step %d: done is %v at %v", step, done, r.M.Clock().Now)
		}
		if !slices.Equal(archiveOf(t, r.M, ben, time.Time{}), ids) || !slices.Equal(recordsOf(r.M, compliance.Query{}), records) {
			t.Fatalf("step %d changed the order", step)
		}
	}
	r.Verify()
	since, ofAnn := morning.Add(time.Hour), []compliance.Party{{JID: ann}}
	if !slices.Equal(archiveOf(t, r.M, ben, since), ids[1:]) || !slices.Equal(recordsOf(r.M, compliance.Query{Participant: ofAnn, Start: since, End: now.Add(time.Second)}), records[1:]) {
		t.Error("a query by time misses re-dated messages or records")
	}
	if future := now.Add(time.Second); len(archiveOf(t, r.M, ben, future))+len(recordsOf(r.M, compliance.Query{Participant: ofAnn, Start: future})) > 0 {
		t.Error("messages or records are still dated in the future")
	}
}

func TestRepairOfOtherMessageRows(t *testing.T) {
	r, keyed := messageLog(t), chat(false)
	keyed.Idempotency = &message.Idempotency{Key: []byte("key"), Digest: []byte("one")}
	past := func(id string, at time.Time) *log.Entry {
		return message.PastEntry(message.Past{Owner: ann, Other: ben, ID: id, Time: at, XML: []byte("<message/>")})
	}
	applyAt(r, ahead, message.PutEntry(keyed), message.FenceEntry(ben, 9), past("old", fsmtest.Start), past("future", ahead),
		message.SessionEntry(message.Session{ID: 1, User: ann, Resource: "r", Key: []byte("k"), Timeout: time.Minute}, nil))
	applyAt(r, noon, cluster.TimeRepairEntry(log.Message))
	r.Verify()

	later := noon.Add(message.KeyRetention + time.Second)
	if lost := message.Lost(r.M, later, 1, func(uint32, uint64) (time.Time, bool) { return noon, true }); len(lost) != 1 {
		t.Error("the session of a failed node does not expire")
	}
	if m, ok := message.ByID(r.M, ann, "future"); !ok || !m.Time.Equal(noon) {
		t.Errorf("the imported message is of %v", m.Time)
	}
	keyed.Idempotency.Digest, keyed.Check.Index = []byte("two"), 8
	applyAt(r, later, message.PutEntry(keyed)) // neither the key nor the fence refuses it
	if applyAt(r, later, message.PurgePastEntry(ann, 1<<62, later)); message.HasPast(r.M, ann) {
		t.Error("the JID's next holder inherits imported messages")
	}
}

func TestRepairOfControlRows(t *testing.T) {
	r, room := controlLog(t), jid.MustParse("lobby@conference.example.com")
	applyAt(r, ahead, cluster.StartEntry(1, "1", log.NewestVersion), rooms.SetEntry(rooms.Change{Room: room, Config: &rooms.Config{}}),
		compliance.LimitsEntry(compliance.Limit{Name: compliance.MaxAge.Name(), Applied: 1, Since: ahead}),
		compliance.RuleEntry(compliance.Rule{Scope: compliance.Group, Name: "g", Period: time.Hour}),
		compliance.WaitingMembersEntry("g", []string{ann}, []string{ben}))
	applyAt(r, noon, cluster.TimeRepairEntry(log.Control))
	r.Verify()
	node, _ := cluster.NodeByID(r.M, 1)
	stored, _ := rooms.Get(r.M, room)
	members := compliance.Members(r.M, "g")
	for name, got := range map[string]time.Time{"clock": r.M.Clock().Now, "node": node.Since, "room": stored.Created,
		"limit": compliance.SettingLimit(r.M, compliance.MaxAge.Name(), noon).Since, "new member": members[0].Since, "former member": members[1].Until} {
		if !got.Equal(noon) {
			t.Errorf("%s: %v", name, got)
		}
	}
	if !members[0].From.After(ahead) {
		t.Error("the new member's grace period has ended")
	}
}

func TestRepairIsRefused(t *testing.T) {
	type entries = []*log.Entry
	for name, c := range map[string]struct {
		log     log.Name
		entries entries
		cause   string
	}{
		"new user":     {log.Control, entries{user.CreateEntry(user.User{Name: ben})}, "creation"},
		"renamed user": {log.Control, entries{user.RenameEntry(ann, ben)}, "rename"},
		"deleted user": {log.Control, entries{user.EraseEntry(ann)}, "deletion"},
		"restore":      {log.Control, entries{restore.RecordEntry(restore.Source{ClusterID: "old"})}, "restore"},
		"hold":         {log.Control, entries{compliance.PlaceEntry("case", "", "", []string{ann}), compliance.ReleaseEntry("case")}, "legal hold"},
		"gap":          {log.Control, entries{compliance.GapEntry(compliance.Gap{Kind: compliance.RecordingOff, Start: ahead})}, "compliance.enabled"},
		"export":       {log.Message, entries{compliance.CursorEntry("db", 0), message.PutEntry(chat(false))}, "PostgreSQL"},
		"journal":      {log.Message, entries{compliance.SwitchJournalEntry(true), message.PutEntry(chat(true)), compliance.OpenBatchEntry(0, 1<<62)}, "journaled"},
		"moved rows":   {log.Message, entries{message.RenameEntry(user.Rename{From: ann, To: ben, Time: ahead}, ann)}, "rename"},
	} {
		t.Run(name, func(t *testing.T) {
			r := map[log.Name]func(*testing.T) *fsmtest.Rig{log.Control: controlLog, log.Message: messageLog}[c.log](t)
			applyAt(r, ahead, c.entries...)
			e := cluster.TimeRepairEntry(c.log)
			e.Time = noon
			if text := fault.Public(r.M.Check(e)); !strings.Contains(text, c.cause) || !strings.Contains(text, ahead.Format(time.RFC3339)) {
				t.Errorf("the dry run reports %q", text)
			}
			if r.Refused(e, fault.Conflict); !r.M.Clock().Now.Equal(ahead) {
				t.Errorf("the time is %v", r.M.Clock().Now)
			}
		})
	}
}
