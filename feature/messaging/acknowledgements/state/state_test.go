package state_test

import (
	"fmt"
	"testing"

	"muster/feature/messaging/acknowledgements/state"
	message "muster/feature/messaging/message/state"
	compliance "muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/fsmtest"
	"muster/internal/fault"
	"muster/log"
)

const room = "news@conference.example.com"

func post(id, replaces string, readers int) *log.Entry {
	var asked []state.Reader
	for i := range readers {
		asked = append(asked, state.Reader{Occupant: fmt.Sprint("o", i), JID: fmt.Sprintf("u%d@example.com", i)})
	}

	return message.PutEntry(message.Put{
		From: "alice@example.com", To: room, XML: []byte("<message/>"), KeepReceived: true, Origin: message.Origin{ID: id[:1]},
		Acknowledgement: state.Attachment(state.Request{ID: id, Author: "author"}, replaces, asked),
	})
}

func record(occupant string) *log.Entry {
	return compliance.RecordEntry(compliance.Record{Type: compliance.Acknowledgement, From: "u0@example.com", To: room, Room: room}, []byte(occupant))
}

func newRig(tb testing.TB) *fsmtest.Rig {
	r := fsmtest.NewMessage(tb, cluster.MessageModule(), compliance.MessageModule(), message.Module(), state.Module())
	for v := log.ClusterVersion(2); v <= log.Departments; v++ {
		r.Must(cluster.MessageVersionEntry(v))
	}
	return r
}

func TestLifeOfRequest(t *testing.T) {
	r := newRig(t)
	acknowledge := func(id, occupant string, want fault.Code) {
		t.Helper()
		if err := r.Apply(state.AcknowledgeEntry(room, id, occupant, record(occupant)))[0].Err; fault.CodeOf(err) != want {
			t.Errorf("%s by %s: %v, want %v", id, occupant, err, want)
		}
	}
	accepted := fault.CodeOf(nil)

	r.Must(post("a", "", 4500))
	r.Must(post("a-retransmitted", "", 4500))
	acknowledge("a", "o1", accepted)
	acknowledge("a", "o1", accepted)
	acknowledge("a", "stranger", fault.NotFound)

	records := 0
	compliance.Each(r.M, 0, func(*compliance.Record) bool { records++; return true })
	if q, _ := state.Get(r.M, room, "a"); q.Asked != 4500 || q.Acknowledged != 1 || records != 1 || state.Count(r.M, room) != 1 {
		t.Errorf("%+v, %d records, %d requests", q, records, state.Count(r.M, room))
	}

	r.Must(post("b", "a", 2))
	acknowledge("a", "o0", fault.Conflict)
	acknowledge("b", "o0", accepted)

	for range 3 {
		r.Must(state.DeleteEntry(room, "a"))
	}
	state.EachReader(r.M, "a", "", func(left state.Reader) bool {
		t.Errorf("%+v remains", left)
		return false
	})
	if _, remains := state.Get(r.M, room, "a"); remains || state.Count(r.M, room) != 1 {
		t.Errorf("the request remains: %t, %d requests", remains, state.Count(r.M, room))
	}
}

// TestCostOfAcknowledgement counts the work of the handler in a small and in a large room.
func TestCostOfAcknowledgement(t *testing.T) {
	cost := func(readers int) [3]uint64 {
		r := newRig(t)
		r.Must(post("a", "", readers))

		gets, scans, changes := r.Store.Gets(), r.Store.Scans(), 0
		r.M.OnApply(func(_ uint64, all []fsm.Change) { changes += len(all) })
		r.Must(state.AcknowledgeEntry(room, "a", "o1", record("o1")))
		return [3]uint64{r.Store.Gets() - gets, r.Store.Scans() - scans, uint64(changes)}
	}

	if small, large := cost(10), cost(10_000); small != large {
		t.Errorf("reads, scans and changes: %v with 10 readers, %v with 10,000", small, large)
	}
}
