package scale

import (
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"muster/cmd/musterbench/wire"
	"muster/internal/fault"
)

func TestAccounting(t *testing.T) {
	l, at := newLedger(false), func(s int64) time.Time { return time.Unix(s, 0) }
	var sent [5][]byte
	for i := range sent {
		sent[i] = l.Send("u1", "u2", at(1))
	}
	for _, stanza := range sent[:4] {
		l.Acknowledge(stanza, at(1))
	}
	l.Receive("u2", sent[0], at(2))
	l.Connect("u2", at(3))
	l.Receive("u2", sent[1], at(4))
	l.Receive("u2", sent[0], at(9))
	l.Receive("u1", []byte("<message type='error' id='scale-2'/>"), at(2))
	l.Receive("u7", sent[3], at(2)) // wrong recipient
	l.Receive("u7", []byte("<message type='error' id='scale-3'/>"), at(2))
	got := summarize(l, 0, 5)
	want := Messages{Sent: 5, Acknowledged: 4, Delivered: 2, Bounced: 1, Missing: 1, Unanswered: 1, Duplicates: 1, Misdelivered: 1,
		Median: 1000, P99: 3000, Slowest: 3000, SlowestConnected: 1000, Examples: got.Examples}
	if !reflect.DeepEqual(got, want) || outstanding(l, 0, 5) != 2 || !strings.HasPrefix(got.Examples[0], "scale-3 from u1 ") {
		t.Errorf("got %+v", got)
	}
	r := Report{Phases: []Phase{{Name: "a"}, {Name: "b", firstMessage: 3}}, Clients: Verification{Stuck: 2, Wrong: 1, Sampled: 9}}
	r.finish(l, 2*time.Second)
	if !slices.Equal(r.Failures, []string{"a: the slowest message took 3000 ms (limit 2s)", "b: 1 acknowledged messages missing",
		"b: 1 messages neither acknowledged nor delivered", "b: 1 messages misdelivered, 0 garbled", "2 clients stuck", "1 of 9 sampled clients have wrong presence"}) {
		t.Errorf("failures: %q", r.Failures)
	}

	l.Receive("u2", sent[3], at(10))
	if early, all := outstanding(l, 0, 4), outstanding(l, 0, 5); early != 0 || all != 1 {
		t.Errorf("after a late delivery, %d of four and %d of five messages are outstanding", early, all)
	}
}

func testPool(t *testing.T) *pool {
	p, err := newPool(poolConfig{Nodes: 3, Users: 5, Contacts: 2, Rosters: "ring", Members: []int{1}})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPollReportsInvalidAck(t *testing.T) {
	p := testPool(t)
	p.ledger.InvalidAck("h=4")
	if got := p.poll(request{}).Violation; got != "h=4" {
		t.Errorf("violation %q", got)
	}
}

func TestVerification(t *testing.T) {
	s := testPool(t).sessions[0]
	s.SetOnline()
	s.pinging = true
	want := &expectation{Status: map[int]string{0: "new", 2: unavailable}}
	for _, step := range []struct {
		frame        string
		stuck, wrong int
	}{
		{"<iq type='error' id='final-ping'/>", 1, 0},
		{"<iq type='result' id='final-ping'/>", 0, 1},
		{"<presence from='u0@load.test/bench'><status>old</status></presence>", 0, 1},
		{"<presence from='u0@load.test/bench'><status>new</status></presence>", 0, 0},
		{"<presence from='u2@load.test/bench'/>", 0, 1},
		{"<presence from='u2@load.test/bench' type='unavailable'/>", 0, 0},
		{"<presence from='u0@load.test/Status'><status>On the phone</status></presence>", 0, 1},
		{"<presence from='u0@load.test/Status' type='unavailable'/>", 0, 0},
	} {
		s.handle([]byte(step.frame))
		if v := s.verify(want); v.Stuck != step.stuck || v.Wrong != step.wrong {
			t.Errorf("after %s: %+v", step.frame, v)
		}
	}
}

func TestRollingRestartKeepsNodesAtTheirShare(t *testing.T) {
	p := testPool(t)
	for range 37500 {
		p.connected(p.reserve(), false, time.Time{})
	}
	for _, down := range []int{0, 1, 2, 0} {
		for range 37500 - p.poll(request{Down: down}).Online {
			p.disconnected(down, true, nil)
			p.connected(p.reserve(), true, time.Time{})
		}
		if p.online[down] != 0 || slices.Max(p.online) != 18750 {
			t.Fatalf("node %d down: %v", down, p.online)
		}
	}
}

func TestHealthChecksAvoidAClosedPort(t *testing.T) {
	for _, checks := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := testPool(t)
			p.config.HealthChecks = checks
			closed := p.reserve()
			p.disconnected(closed, false, fault.Wrap(syscall.ECONNREFUSED, fault.Unavailable, "client.dial", ""))
			if avoided := p.reserve() != closed; avoided != checks {
				t.Errorf("health checks: %t, avoided: %t", checks, avoided)
			}

			time.Sleep(healthInterval)
			if checks && p.reserve() != closed {
				t.Error("the node is not tried again")
			}
		})
	}
}

func TestWebLoginWaitsForEachRound(t *testing.T) {
	p := testPool(t)
	p.config.Login, p.teams = "webchat", Teams{Rooms: 2, RoomSize: 3}.assign(5)
	s, rounds, answered := newSession(p, 1), 0, 0
	for s.NewSession(); !s.advanceLogin(); rounds++ {
		sent := s.Unacknowledged()[answered:]
		answered += len(sent)
		for _, stanza := range sent {
			if s.advanceLogin() || len(s.Unacknowledged()) > answered {
				t.Fatalf("the login continued without an answer to %s", stanza)
			}
			switch id := string(wire.Attr(stanza, "id")); {
			case id == "":
				s.handle([]byte("<presence from='" + string(wire.Attr(stanza, "to")) + "'><status code='110'/></presence>"))
			case wire.Tag(stanza, "names") != nil:
				s.handle([]byte("<iq type='error' id='" + id + "'/>"))
			default:
				s.handle([]byte("<iq type='result' id='" + id + "'/>"))
			}
		}
	}
	if rounds != len(s.tab.page.Login) || len(s.rooms) != 2 || !reflect.DeepEqual(p.status.Refused, map[string]int{"urn:muster:names:0": 2}) {
		t.Errorf("%d rounds, %d rooms, refused: %v", rounds, len(s.rooms), p.status.Refused)
	}
}

func TestAttendance(t *testing.T) {
	const from = " from='" + allHandsRoom + "/u1'"
	const self, refusal = "<presence" + from + "><status code='110'/></presence>", "<presence type='error'" + from + "/>"
	const large = "<presence" + from + "><status code='110'/><large xmlns='urn:muster:rooms'/></presence>"
	const post = "<message type='groupchat' id='post-0'" + from + "/>"
	const repeat, selfAgain = "", "<presence id='join-1'" + from + "><status code='110'/></presence>"
	for name, c := range map[string]struct {
		frames  []string
		failure string
	}{
		"right":                          {[]string{"<presence" + from + "/>", self, post}, ""},
		"threshold crossed":              {[]string{self, large, post}, ""},
		"answered twice":                 {[]string{large, large, post}, "all-hands: 1 extra answers to joins"},
		"repeated":                       {[]string{repeat, selfAgain, self, post}, ""},
		"repeated, first answered twice": {[]string{repeat, self, self, post}, "all-hands: 1 extra answers to joins"},
		"unanswered":                     {[]string{post}, "all-hands: 0 of 1 attendees are in the room"},
		"refused, but in":                {[]string{refusal, self, post}, "all-hands: 1 extra answers to joins"},
		"error after the join":           {[]string{self, refusal, post}, "all-hands: 1 extra answers to joins"},
		"lost":                           {[]string{self}, "all-hands: 1 room messages missing, 0 duplicated"},
		"duplicated":                     {[]string{self, post, post}, "all-hands: 0 room messages missing, 1 duplicated"},
	} {
		p := testPool(t)
		p.poll(request{Join: []int{1}, Attendance: true})
		for _, frame := range c.frames {
			if frame == repeat {
				p.sessions[0].repeatJoins()
				continue
			}
			p.sessions[0].handle([]byte(frame))
		}
		r := run{posts: 1, clients: p.poll(request{Attendance: true})}
		report := Report{Phases: []Phase{{chatPaused: true}}, AllHands: r.attendance()}
		if report.finish(p.ledger, 0); strings.Join(report.Failures, "; ") != c.failure {
			t.Errorf("%s: %q", name, report.Failures)
		}
	}
}

func TestRunWithChatMustDeliver(t *testing.T) {
	for _, paused := range []bool{false, true} {
		r := Report{Phases: []Phase{{chatPaused: true}, {chatPaused: paused}}}
		r.finish(testPool(t).ledger, 0)
		if passed := len(r.Failures) == 0; passed != paused {
			t.Errorf("paused is %v: %q", paused, r.Failures)
		}
	}
}

func TestCostsWithoutChat(t *testing.T) {
	r := Report{Phases: []Phase{{Name: "baseline", CPU: 2, measuredMessages: 1000},
		{CPU: 10, Logins: 100, Resumed: 900, measuredMessages: 2000}, {CPU: 1, Joins: 500}}}
	r.computeCosts()
	for i, want := range [][2]float64{{0, 0}, {10, 6}, {2, 2}} {
		if p := r.Phases[i]; [2]float64{p.Cost, p.CostWithoutChat} != want {
			t.Errorf("phase %d: %v and %v ms", i, p.Cost, p.CostWithoutChat)
		}
	}
}
