package modules_test

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"muster/cmd/internal/modules"
	message "muster/feature/messaging/message/state"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/log"
)

// genMessage draws an entry of the message log, sensible or not.
func genMessage(rt *rapid.T) *log.Entry {
	e := rapid.SampledFrom(messageGenerators).Draw(rt, "generator")(rt)
	if rapid.IntRange(0, 3).Draw(rt, "keyed") == 0 {
		e.Key = fmt.Sprint("key", rapid.IntRange(0, 5).Draw(rt, "key"))
	}
	e.Time = fsmtest.Start.Add(time.Duration(rapid.IntRange(-100, 100).Draw(rt, "seconds")) * time.Second)
	return e
}

func number(rt *rapid.T) uint64 {
	return uint64(rapid.IntRange(0, 40).Draw(rt, "index"))<<12 | uint64(rapid.IntRange(0, 3).Draw(rt, "place"))
}

func session(rt *rapid.T) uint64 { return uint64(rapid.IntRange(1, 4).Draw(rt, "session")) }

var messageGenerators = []func(*rapid.T) *log.Entry{
	drawPut, drawPut, drawPut, drawPut,
	func(rt *rapid.T) *log.Entry {
		a, b := who(rt).String(), who(rt).String()
		return message.TakenEntry([]message.Taken{{Owner: a, Numbers: []uint64{number(rt), number(rt)}}, {Owner: b, Session: session(rt), Claims: number(rt) % 3, Numbers: []uint64{number(rt)}}},
			[]message.Step{{Session: session(rt), Confirmed: number(rt), Claims: number(rt) % 3, Told: true, Refusals: [][]byte{[]byte("<message type='error'/>")}}})
	},
	func(rt *rapid.T) *log.Entry {
		return message.ForgetEntry(message.Ended{Session: session(rt)})
	},
	func(rt *rapid.T) *log.Entry {
		return message.SessionEntry(message.Session{ID: session(rt), User: who(rt).String(), Resource: "r", Key: []byte{1}, Claims: uint64(node(rt) % 3),
			Node: node(rt), Presence: []byte("<presence/>"), Marks: map[string]string{"b": "2", "a": "1"}}, []string{"b", "a"})
	},
	func(rt *rapid.T) *log.Entry {
		return message.ClaimEntry(&message.Claim{Session: session(rt), User: who(rt).String(), Key: []byte{byte(node(rt) % 2)}, Node: node(rt), Incarnation: number(rt),
			Requested: int64(node(rt)), After: int64(node(rt)) - 2, Local: node(rt) == 1})
	},
	func(rt *rapid.T) *log.Entry { return message.TrimEntry(number(rt)) },
	func(rt *rapid.T) *log.Entry { return message.PurgeEntry(who(rt).String(), number(rt), false) },
	func(rt *rapid.T) *log.Entry {
		return message.PastEntry(message.Past{Owner: who(rt).String(), Other: who(rt).String(), Sent: yes(rt), ID: fmt.Sprint(rapid.IntRange(0, 5).Draw(rt, "id")),
			Time: fsmtest.Start.Add(time.Duration(rapid.IntRange(-100, 100).Draw(rt, "past")) * time.Second), XML: []byte("<message/>")})
	},
	func(rt *rapid.T) *log.Entry {
		return message.PurgePastEntry(who(rt).String(), number(rt), fsmtest.Start.Add(time.Duration(number(rt)%50)*time.Second))
	},
	func(rt *rapid.T) *log.Entry {
		return message.TrimPastEntry(fsmtest.Start.Add(time.Duration(number(rt)%50) * time.Second))
	},
	func(rt *rapid.T) *log.Entry { return cluster.MessageVersionEntry(log.ClusterVersion(node(rt))) },
}

func drawPut(rt *rapid.T) *log.Entry {
	p := message.Put{From: who(rt).String(), To: who(rt).String(), XML: []byte("<message/>")[:rapid.IntRange(0, 10).Draw(rt, "size")],
		SenderID: number(rt), RecipientID: number(rt), KeepSent: yes(rt), KeepReceived: yes(rt), Limit: rapid.IntRange(0, 3).Draw(rt, "limit")}
	if yes(rt) {
		p.Session, p.Input = session(rt), uint64(rapid.IntRange(0, 9).Draw(rt, "input"))
	}
	if yes(rt) {
		p.Origin.ID = fmt.Sprint("o", rapid.IntRange(1, 4).Draw(rt, "origin"))
	}
	return message.PutEntry(p)
}

// TestSameMessageLogSameState is TestSameLogSameState for the message log.
func TestSameMessageLogSameState(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		a, b := fsmtest.NewMessage(t, modules.Message()...), fsmtest.NewMessage(t, modules.Message()...)
		steps := rapid.IntRange(1, 40).Draw(rt, "records")
		restart := rapid.IntRange(1, steps).Draw(rt, "restart")
		for i := 1; i <= steps; i++ {
			record := fsmtest.Record(t, uint64(i), []*log.Entry{genMessage(rt), genMessage(rt), genMessage(rt)}[:rapid.IntRange(1, 3).Draw(rt, "batch")]...)
			ra, rb := a.M.Apply(uint64(i), record), b.M.Apply(uint64(i), record)
			if show(ra) != show(rb) {
				rt.Fatalf("results differ:\n%s\n%s", show(ra), show(rb))
			}
			if again := b.M.Apply(uint64(i), record); again != nil {
				rt.Fatalf("record %d was applied twice", i)
			}
			if i == restart {
				b = fsmtest.OverLog(t, b.Store.Copy(), log.Message, modules.Message()...)
			}
			checkMessages(rt, a)
		}
		if !reflect.DeepEqual(a.Store.Rows(), b.Store.Rows()) {
			rt.Fatal("the stores differ")
		}
		a.Verify()
		b.Verify()
	})
}

// checkMessages holds the invariants of the message log: what an archive or an
// offline queue refers to is there, what nobody refers to is not, and times follow numbers.
func checkMessages(rt *rapid.T, r *fsmtest.Rig) {
	held := map[uint64]bool{}
	for owner, ok := message.NextOwner(r.M, ""); ok; owner, ok = message.NextOwner(r.M, owner) {
		page, err := message.Read(r.M, message.Query{Owner: owner, Max: 1000})
		if err != nil || !page.Complete || page.Count != len(page.Messages) {
			rt.Fatalf("%s has %d messages, the index says %d (%v)", owner, len(page.Messages), page.Count, err)
		}
		for i, m := range page.Messages {
			if i > 0 && m.Time.Before(page.Messages[i-1].Time) {
				rt.Fatalf("the archive of %s is not in the order of its times", owner)
			}
			if m.Number != 0 { // else it came from elsewhere
				held[m.Number] = true
			}
			if found, ok := message.ByID(r.M, owner, m.ID(owner)); !ok || found.Number != m.Number || m.From != owner && m.To != owner {
				rt.Fatalf("%s has message %+v", owner, m)
			}
		}
		queue := message.Queue(r.M, owner)
		if !slices.IsSorted(queue) || len(queue) > 3 {
			rt.Fatalf("the queue of %s is %v", owner, queue)
		}
		for _, n := range queue {
			held[n] = true
			if m, ok := message.ByNumber(r.M, n); !ok || m.To != owner {
				rt.Fatalf("%d waits for %s: %+v, %v", n, owner, m, ok)
			}
		}
	}
	count := message.Messages.Range(r.M).Count()
	if count != len(held) {
		rt.Fatalf("%d messages, of which somebody has %d", count, len(held))
	}
	var before time.Time
	for _, n := range slices.Sorted(maps.Keys(held)) {
		m, ok := message.ByNumber(r.M, n)
		if !ok || m.Time.Before(before) {
			rt.Fatalf("message %d: there %v, of %v, an earlier one of %v", n, ok, m.Time, before)
		}
		before = m.Time
	}
}
