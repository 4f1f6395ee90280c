package main

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
	"muster/cmd/musterbench/client"
	"muster/cmd/musterbench/load"
	"muster/cmd/musterbench/target"
	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/internal/testutil/slow"
)

var (
	shortChat     = load.Chat{Pairs: 3, Size: 300, Window: 2, Warmup: 10 * time.Millisecond, Duration: 150 * time.Millisecond}
	shortPresence = load.Presence{Users: 8, Contacts: 4, Warmup: 10 * time.Millisecond, Duration: 150 * time.Millisecond}
	smallOffice   = load.Office{Sessions: 8, Rate: 10, Duration: time.Second} // every room has all users
)

// clean runs a scenario, and fails the test unless it measured something without errors.
func clean(t *testing.T, s scenario, e *load.Env) load.Result {
	t.Helper()
	r, err := s.Run(t.Context(), e)
	if err != nil {
		t.Fatalf("%+v: %v", s, err)
	}
	if r.Errors != 0 || r.Operations == 0 || r.Seconds <= 0 || r.Rate <= 0 {
		t.Errorf("%+v: got %v", s, r)
	}
	return r
}

// noticed runs a scenario, and fails the test unless it counts errors.
func noticed(t *testing.T, what string, s scenario, e *load.Env) {
	t.Helper()
	e.Drain = time.Second
	if r, err := s.Run(t.Context(), e); err != nil || r.Errors == 0 {
		t.Errorf("%s went unnoticed: %v, %v", what, r, err)
	}
}

func TestLogin(t *testing.T) {
	onVirtualTime(t, 5, func(t *testing.T, s *server) {
		e, twenty := s.env(), load.Login{Count: 20, Roster: true, Presence: true}
		if r := clean(t, twenty, e); r.Operations != 20 || s.logins() != 20 || r.Latency.P50 <= 0 || r.Memory != nil {
			t.Errorf("got %+v after %d logins", r, s.logins())
		}

		// The passwords are used once for each user, and that is not measured.
		s.inject(nil, nil)
		e.Options.Flow, e.Options.Wallet = client.Token, new(client.Wallet)
		if r := clean(t, twenty, e); r.Operations != 20 || s.logins() != 25 || s.tokenLogins() != 20 {
			t.Errorf("got %+v after %d logins, %d by token", r, s.logins(), s.tokenLogins())
		}

		s.inject(nil, replacing(`<token [^>]*/>`, ""))
		e.Options.Wallet = new(client.Wallet)
		if _, err := (load.Login{Count: 2}).Run(t.Context(), e); !fault.Is(err, fault.NotSupported) {
			t.Errorf("a server without tokens: %v", err)
		}
	})
}

func TestLoginCountsFailures(t *testing.T) {
	onVirtualTime(t, 4, func(t *testing.T, s *server) {
		e := s.env()
		e.Target.Users[1].Password = "wrong"
		r, err := load.Login{Count: 4}.Run(t.Context(), e)
		if err != nil || r.Operations != 3 || r.Errors != 1 {
			t.Errorf("one wrong password of four: %+v, %v", r, err)
		}

		for i := range e.Target.Users {
			e.Target.Users[i].Password = "wrong"
		}
		if _, err := (load.Login{Count: 4}).Run(t.Context(), e); !fault.Is(err, fault.Forbidden) {
			t.Errorf("all passwords wrong: %v", err)
		}
	})
}

func TestIdle(t *testing.T) {
	onVirtualTime(t, 10, func(t *testing.T, s *server) {
		r := clean(t, load.Login{Count: 10, Hold: true, Roster: true, Presence: true, Settle: time.Millisecond}, s.metered())
		if r.Scenario != "idle" || r.Memory == nil || r.Memory.After == 0 || r.CPUSeconds < 0 {
			t.Errorf("got %+v", r)
		}
		if _, err := (load.Login{Count: 11, Hold: true}).Run(t.Context(), s.env()); !fault.Is(err, fault.BadRequest) {
			t.Errorf("more sessions than accounts: %v", err)
		}
	})
}

func TestChat(t *testing.T) {
	onVirtualTime(t, 6, func(t *testing.T, s *server) {
		full, open, live := shortChat, shortChat, shortChat
		full.ToFull, open.Rate, live.Live = true, 400, true
		for _, c := range []load.Chat{shortChat, full, open, live} {
			r := clean(t, c, s.env())
			if r.Latency.P50 <= 0 || r.Sessions != 6 || c.Live && r.Scenario != "chat-live" {
				t.Errorf("%+v: %+v", c, r)
			}
			if most := c.Rate*(c.Warmup+c.Duration).Seconds() + 1; c.Rate > 0 && (float64(r.Operations) > most || r.Scenario != "chat-open") {
				t.Errorf("400 a second made %+v, want at most %.0f", r, most)
			}
		}

		s.inject(nil, losing(7, chatMessage))
		noticed(t, "loss", shortChat, s.env())
		s.inject(nil, duplicating)
		noticed(t, "duplication", open, s.env())
	})
}

func TestPresence(t *testing.T) {
	onVirtualTime(t, 8, func(t *testing.T, s *server) {
		if _, err := shortPresence.Run(t.Context(), s.env()); !fault.Is(err, fault.NotFound) {
			t.Errorf("nobody is anybody's contact: %v", err)
		}
		s.befriend(2)
		noticed(t, "half of the contacts missing", shortPresence, s.env())

		s.befriend(4)
		open, few, counted, published := shortPresence, shortPresence, shortPresence, shortPresence
		open.Rate, few.Active, published.Publish = 100, 2, true
		counted.Active, counted.Changes, counted.Duration = 3, 6, 10*time.Second
		clean(t, shortPresence, s.env())
		clean(t, few, s.env())
		if r := clean(t, counted, s.env()); r.Operations != 5*8*4 {
			t.Errorf("the second to sixth change of eight users with four contacts: %+v", r)
		}
		if r, most := clean(t, open, s.env()), 4*(open.Rate*(open.Warmup+open.Duration).Seconds()+1); float64(r.Operations) > most {
			t.Errorf("100 changes a second, each for four contacts, delivered %d, want at most %.0f", r.Operations, most)
		}
		if r := clean(t, published, s.env()); r.Scenario != "pep" {
			t.Errorf("the scenario is %q", r.Scenario)
		}

		part := shortPresence
		part.Users, part.Ring = 5, 8
		clean(t, part, s.env())
	})
}

func TestPrepare(t *testing.T) {
	onVirtualTime(t, 1, func(t *testing.T, s *server) {
		e, p := s.env(), load.Prepare{Users: 7, Contacts: 4, Register: true}
		e.Target.Users, _ = target.Expand(pattern, 2, 7)
		if _, err := p.Run(t.Context(), e); !fault.Is(err, fault.NotSupported) {
			t.Errorf("without registration: got %v, want not-supported", err)
		}
		if _, err := (load.Prepare{Users: 9}).Run(t.Context(), e); !fault.Is(err, fault.BadRequest) {
			t.Errorf("more users than accounts: %v", err)
		}

		s.openRegistration()
		if r := clean(t, p, e); r.Operations != 28 {
			t.Errorf("seven users with four contacts each: %d subscriptions, want 28", r.Operations)
		}
		s.inject(nil, nil)
		if again, err := p.Run(t.Context(), e); err != nil || again.Operations != 0 {
			t.Errorf("the second time: %d subscriptions, %v; want nothing left to do", again.Operations, err)
		}
		if got := s.count(`subscription="both"`) + s.count(`subscription='both'`); got != 28 {
			t.Errorf("the rosters have %d contacts, want 28", got)
		}
		clean(t, load.Presence{Users: 7, Contacts: 4, Duration: 50 * time.Millisecond}, e)
	})
}

func TestServerThatDies(t *testing.T) {
	onVirtualTime(t, 2, func(t *testing.T, s *server) {
		time.AfterFunc(time.Second, s.disconnect)
		noticed(t, "the end of the server", load.Chat{Pairs: 1, Size: 300, Rate: 10, Duration: time.Second}, s.env())
	})
}

func TestRunsEndWithTheirContext(t *testing.T) {
	onVirtualTime(t, 8, func(t *testing.T, s *server) {
		for name, endless := range map[string]scenario{
			"chat":     load.Chat{Pairs: 1, Size: 300, Window: 1, Duration: time.Hour},
			"presence": load.Presence{Users: 8, Contacts: 4, Duration: time.Hour},
			"idle":     load.Login{Count: 2, Hold: true, Settle: time.Hour},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			if _, err := endless.Run(ctx, s.env()); err == nil {
				t.Errorf("%s: an hour passed in a second", name)
			}
			cancel()
		}
	})
}

func TestRooms(t *testing.T) {
	onVirtualTime(t, 22, func(t *testing.T, s *server) {
		for name, r := range map[string]load.Rooms{
			"everybody in one": {Rooms: 11, Occupants: 2},
			"in several":       {Rooms: 5, Occupants: 3, People: 4, Active: 2, Persistent: 1},
		} {
			r.Size, r.Duration = 300, 100*time.Millisecond
			if got := clean(t, r, s.metered()); got.Entry == nil || got.Memory == nil {
				t.Errorf("%s: what entering cost is missing: %+v", name, got)
			}
		}

		s.inject(nil, losing(9, "<body>"))
		noticed(t, "a message that did not reach everybody", load.Rooms{Rooms: 1, Occupants: 4, Size: 300, Duration: time.Second}, s.env())
	})
}

func TestCrowdResumes(t *testing.T) {
	onVirtualTime(t, 12, func(t *testing.T, s *server) {
		restart := func(ctx context.Context) error {
			s.disconnect()
			return pause.For(ctx, time.Second/10)
		}
		var got []string
		crowd := load.Crowd{Sizes: []int{6}, Samples: 2, Limit: time.Minute, Restart: restart}
		s.must(crowd.Run(t.Context(), s.env(), func(p load.CrowdPhase) {
			got = append(got, fmt.Sprint(p.Phase, " ", p.Confirmed, p.Resumed, p.Refused+p.Lost+int64(p.Misanswered)))
		}))

		if want := []string{"idle 1 0 0", "fill 5 0 0", "join 2 0 0", "restart 0 8 0"}; !slices.Equal(got, want) {
			t.Errorf("joins, resumptions and errors are %q, want %q", got, want)
		}
	})
}

// busy ends the streams of so many requests to resume.
func busy(count int) filter {
	return func(frame string) string {
		if count == 0 || !strings.Contains(frame, "<resume ") {
			return frame
		}
		count--
		return "</stream:stream>"
	}
}

func TestHerdResumes(t *testing.T) {
	onVirtualTime(t, 12, func(t *testing.T, s *server) {
		for _, flow := range []client.Flow{client.Classic, client.Token} {
			s.inject(busy(1), nil)
			e := s.env()
			e.Options.Flow, e.Options.Wallet = flow, new(client.Wallet)
			r := clean(t, load.Herd{Sessions: 10, Break: load.Drop, Probes: 2, Patience: 30 * time.Second}, e)

			h, resumed := r.Herd, s.count("<resumed ")
			if h.Resumed != 10 || h.Anew+h.Gone+h.Stuck != 0 || h.Retries != 1 || resumed != 10 || h.Last < h.First || h.First <= 0 || h.Best < 1 {
				t.Errorf("%s: got %+v; the server resumed %d", flow, h, resumed)
			}
			if h.Before.Max <= 0 || !strings.Contains(r.String(), "10 resumed, 0 anew") {
				t.Errorf("%s: got %s", flow, r)
			}
		}
	})
}

func TestHerdWithoutResumption(t *testing.T) {
	onVirtualTime(t, 4, func(t *testing.T, s *server) {
		r := clean(t, load.Herd{Sessions: 4, Break: load.Drop, Anew: true, Patience: 30 * time.Second}, s.env())
		if r.Herd.Anew != 4 || s.logins() != 8 || s.count("<resumed ") != 0 {
			t.Errorf("new logins: got %+v after %d logins", r.Herd, s.logins())
		}

		// Sessions that the server has forgotten are errors, though their clients come back.
		s.inject(replacing(`previd='`, "${0}unknown"), nil)
		r, err := load.Herd{Sessions: 4, Break: load.Drop, Patience: 30 * time.Second}.Run(t.Context(), s.env())
		if err != nil || r.Errors != 4 || r.Herd.Gone != 4 || r.Herd.Anew != 4 || r.Herd.Resumed != 0 {
			t.Errorf("forgotten sessions: got %v, %v", r, err)
		}

		s.inject(busy(math.MaxInt), nil)
		r, err = load.Herd{Sessions: 2, Break: load.Drop, Patience: 300 * time.Millisecond}.Run(t.Context(), s.env())
		if err != nil || r.Errors != 2 || r.Herd.Stuck != 2 || r.Operations != 0 {
			t.Errorf("clients that are not back in time: got %v, %v", r, err)
		}

		if _, err := (load.Herd{Sessions: 1, Break: load.Wait, Patience: 10 * time.Millisecond}).Run(t.Context(), s.env()); !fault.Is(err, fault.Timeout) {
			t.Errorf("connections that nobody breaks: got %v", err)
		}
	})
}

func TestOfficeCausesTheStanzasOfEachEvent(t *testing.T) {
	onVirtualTime(t, smallOffice.Sessions, func(t *testing.T, s *server) {
		s.befriend(4)
		r := clean(t, smallOffice, s.env())

		line := map[string]float64{"typing": 1, "lines": 1, "receipts": 1, "markers": 1, "answers": 1, "positions": 1}
		if got := r.Office.Phase(load.PhaseChatLine).Received; !maps.Equal(got, line) {
			t.Errorf("a chat line caused %v, want %v", got, line)
		}
		if got := r.Office.Phase(load.PhaseRoomLine).Received; got["room_lines"] != 8 || got["receipts"] != 0 {
			t.Errorf("a room line caused %v, want 8 deliveries and no receipt", got)
		}
		if got := r.Office.Phase(load.PhaseStatusChange).Received; got["statuses"] != 1+4+3*8 {
			t.Errorf("a status change caused %v, want deliveries to the user, 4 contacts and 3 rooms of 8", got)
		}
		if got := r.Office.Phase(load.PhaseMix).Events; got != r.Operations {
			t.Errorf("the mix had %d events, the result has %d", got, r.Operations)
		}
	})
}

func TestOfficeCountsWorkThatWasNotDone(t *testing.T) {
	slow.Test(t)
	const refusal = `<iq type='error' $1><error type='cancel'><forbidden xmlns='urn:ietf:params:xml:ns:xmpp-stanzas'/></error></iq>`
	cases := []struct {
		name            string
		up, down        filter
		phase           string
		perEvent, fixed uint64 // errors
		disconnect      bool
	}{
		{name: "lost typing notifications and lines", down: losing(1, chatMessage), phase: load.PhaseChatLine, perEvent: 2},
		{name: "one lost delivery of each room line", down: losing(8, "<body>"), phase: load.PhaseRoomLine, perEvent: 1},
		{name: "unanswered publishes", up: losing(1, "<publish "), phase: load.PhaseChatLine, perEvent: 1},
		{name: "lost connections", disconnect: true, phase: load.PhaseStatusChange, fixed: 8},

		// One typing notification and one line too many; each of two lines has a receipt and a marker too many.
		// The node must not learn that the clients have handled more than it sent.
		{name: "duplicates", up: replacing(` h='\d+'`, ` h='0'`), down: duplicating, phase: load.PhaseChatLine, perEvent: 6},

		// Each user's first eight requests are refused.
		{name: "refused login requests", down: replacing(`^<iq [^>]*(id=.q[1-8]['"]).*`, refusal), phase: load.PhaseStatusChange, fixed: 8 * 8},
	}

	for _, c := range cases {
		nodetest.Subtest(t, c.name, func(t *testing.T) {
			s := newServer(t, smallOffice.Sessions)
			o, e := smallOffice, s.env()
			o.Only, e.Drain = c.phase, time.Second
			s.inject(c.up, c.down)
			if c.disconnect {
				time.AfterFunc(9*time.Second, s.disconnect) // during the rest that follows the logins
			}

			r, err := o.Run(t.Context(), e)
			s.must(err)
			if want := c.perEvent*r.Operations + c.fixed; r.Errors != want || len(r.Office.Phases) != 1 {
				t.Errorf("want one phase and %d errors, got %v", want, r)
			}
		})
	}
}
