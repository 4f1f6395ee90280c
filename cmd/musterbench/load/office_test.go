package load

import (
	"maps"
	"testing"
	"time"

	"muster/cmd/musterbench/stubserver"
	"muster/internal/fault"
)

// smallOffice has one room in each set, so every room has all users.
var smallOffice = Office{Sessions: 8, Rate: 20, Duration: time.Second}

func TestOfficeCausesTheStanzasOfEachEvent(t *testing.T) {
	t.Parallel()
	timed(t, func(t *testing.T) {
		s := &stubserver.Server{AnswerAll: true}
		e := stub(t, s, smallOffice.Sessions, true)
		friends(s, e, 4)

		r, err := smallOffice.Run(t.Context(), e)
		check(t, r, err)

		// The stub notifies the four contacts of a publish, and does not send a status to rooms.
		line := map[string]float64{"typing": 1, "lines": 1, "receipts": 1, "markers": 1, "answers": 1, "positions": 4}
		if got := r.Office.Phase(PhaseChatLine).Received; !maps.Equal(got, line) {
			t.Errorf("a chat line caused %v, want %v", got, line)
		}
		if got := r.Office.Phase(PhaseRoomLine).Received; got["room_lines"] != 8 || got["receipts"] != 0 {
			t.Errorf("a room line caused %v, want 8 deliveries and no receipt", got)
		}
		if got := r.Office.Phase(PhaseStatusChange).Received; got["statuses"] != 5 {
			t.Errorf("a status change caused %v, want 5 deliveries", got)
		}
		if got := r.Office.Phase(PhaseMix).Events; got != r.Operations {
			t.Errorf("the mix had %d events, the result has %d", got, r.Operations)
		}
	})
}

func TestOfficeCountsWorkThatWasNotDone(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		server *stubserver.Server
		phase  string
		errors func(events uint64) uint64
	}{
		"lost typing notifications and lines": {
			&stubserver.Server{AnswerAll: true, DropEvery: 1}, PhaseChatLine, func(n uint64) uint64 { return 2 * n },
		},
		"one lost delivery of each room line": {
			&stubserver.Server{AnswerAll: true, DropEvery: 1}, PhaseRoomLine, func(n uint64) uint64 { return n },
		},
		"unanswered publishes": {
			&stubserver.Server{AnswerAll: true, NoPublish: true}, PhaseChatLine, func(n uint64) uint64 { return n },
		},
		// One typing notification and one line too many; each of two lines has a receipt and a marker too many.
		"duplicates": {
			&stubserver.Server{AnswerAll: true, Duplicate: true}, PhaseChatLine, func(n uint64) uint64 { return 6 * n },
		},
		// The stub refuses each of 8 users all of the account's requests but the roster.
		"refused login requests": {
			new(stubserver.Server), PhaseStatusChange, func(uint64) uint64 { return 8 * (maxLoginRequests - 1) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			timed(t, func(t *testing.T) {
				o := smallOffice
				o.Only = c.phase

				r, err := o.Run(t.Context(), stub(t, c.server, o.Sessions, true))
				if err != nil {
					t.Fatal(err)
				}
				if want := c.errors(r.Operations); r.Errors != want || len(r.Office.Phases) != 1 {
					t.Errorf("want one phase and %d errors, got %v", want, r)
				}
			})
		})
	}
}

func TestOfficeCountsLostConnections(t *testing.T) {
	t.Parallel()
	timed(t, func(t *testing.T) {
		s := &stubserver.Server{AnswerAll: true}
		o := smallOffice
		o.Only, o.Warmup = PhaseStatusChange, time.Minute
		e := stub(t, s, o.Sessions, true)
		time.AfterFunc(o.Warmup/2, s.Close)

		r, err := o.Run(t.Context(), e)
		if err != nil || r.Errors != 8 {
			t.Errorf("want 8 errors, got %v, %v", r, err)
		}
	})
}

func TestOfficeRejects(t *testing.T) {
	t.Parallel()
	e := stub(t, new(stubserver.Server), 8, true)
	for name, o := range map[string]Office{
		"too few sessions":   {Sessions: 5, Rate: 1, Duration: time.Second},
		"more than accounts": {Sessions: 9, Rate: 1, Duration: time.Second},
		"no rate":            {Sessions: 8, Duration: time.Second},
		"unknown phase":      {Sessions: 8, Rate: 1, Duration: time.Second, Only: "lunch"},
	} {
		if _, err := o.Run(t.Context(), e); !fault.Is(err, fault.BadRequest) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
