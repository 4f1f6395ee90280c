package monitor

import (
	"strings"
	"testing"
	"time"
)

func logs(control, message Quorum) []Quorum {
	message.Messages = true
	return []Quorum{control, message}
}

// three returns a Quorum of three voters, of which the given ones are unreachable.
func three(missing ...string) Quorum {
	q := Quorum{Missing: missing, Reached: []string{"n1", "n2", "n3"}[:3-len(missing)]}
	if len(missing) > 0 {
		q.MissingSince = ago(60)
	}
	return q
}

func withoutLeader(q Quorum, d time.Duration) Quorum { q.SinceLeaderContact = d; return q }

func TestQuorumAlarms(t *testing.T) {
	five := Quorum{Reached: []string{"n1", "n2", "n3", "n4"}, Missing: []string{"n5"}, MissingSince: ago(60)}
	late := three("n3")
	late.MissingSince = ago(2)
	for _, tt := range []struct {
		name           string
		logs           []Quorum
		oneMore, alarm string // expected substrings of QuorumRisk, and of the alarm's name, severity and reason
	}{
		{"nothing is known", nil, "", ""},
		{"three of three", logs(three(), three()), "", ""},
		{"two of three", logs(three("n3"), three("n3")), "one more node failure stops changes and messages: the quorum needs n1 and n2", "majority-at-risk warning one more node failure stops changes and messages: the quorum needs n1 and n2; unreachable: n3. Start musterd there"},
		{"two of three for a moment", logs(late, late), "one more node failure stops changes and messages", ""},
		{"a pair by design", logs(Quorum{Reached: []string{"n1", "n2"}}, Quorum{Reached: []string{"n1", "n2"}}), "one more node failure stops changes and messages: the quorum needs n1 and n2", ""},
		{"alone by design", logs(Quorum{Reached: []string{"n1"}}, Quorum{Reached: []string{"n1"}}), "only one voter: changes and messages stop if n1 fails", ""},
		{"four of five, the message log has three", logs(five, three("n3")), "one more node failure stops messages: the quorum needs n1 and n2", "majority-at-risk warning one more node failure stops messages"},
		{"an election", logs(withoutLeader(three(), 4*time.Second), withoutLeader(three(), 4*time.Second)), "", ""},
		{"one of three", logs(withoutLeader(three("n2", "n3"), 9*time.Second), withoutLeader(three("n2", "n3"), 9*time.Second)), "no quorum: changes and messages are rejected",
			"majority-lost critical n1 reaches 1 of 3 voters, and the quorum is 2; changes and messages are rejected here. Unreachable: n2, n3. If they are down, start musterd there; if they are running, repair the network of n1."},
		{"the message log only", logs(five, withoutLeader(three("n2", "n3"), time.Minute)), "no quorum: messages are rejected", "message-majority-lost critical n1 reaches 1 of 3 voters, and the quorum is 2; messages are rejected here."},
		{"all are there, and nobody leads", logs(withoutLeader(three(), time.Minute), three()), "no quorum", "majority-lost critical n1 reaches all voters (n1, n2, n3) but no leader"},
		{"enough are there, and nobody leads", logs(withoutLeader(three("n3"), time.Minute), three()), "no quorum", "The others have no leader yet"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := QuorumRisk(tt.logs); !strings.Contains(got, tt.oneMore) || tt.oneMore == "" && got != "" {
				t.Errorf("one more: got %q, want %q", got, tt.oneMore)
			}
			got := ""
			for _, a := range QuorumAlarms("n1", haNow, tt.logs) {
				got += a.Name + " " + string(a.Severity) + " " + a.Reason
				if a.Since.IsZero() || !a.Since.Before(haNow) {
					t.Errorf("%s stands since %v", a.Name, a.Since)
				}
			}
			if !strings.Contains(got, tt.alarm) || tt.alarm == "" && got != "" || strings.Count(got, "majority-") > 1 {
				t.Errorf("alarms: got %q, want %q", got, tt.alarm)
			}
		})
	}
}

// TestProtectedNeedsAQuorum checks that a group is not protected if one more failure would lose the quorum.
func TestProtectedNeedsAQuorum(t *testing.T) {
	for _, tt := range []struct {
		logs      []Quorum
		protected bool
		text      string
	}{
		{logs(three(), three()), true, ""},
		{logs(three("n3"), three()), false, "one more node failure stops changes and messages"},
		{logs(Quorum{Reached: []string{"n1", "n2"}}, three()), false, "the quorum needs n1 and n2"},
	} {
		f := pair()
		f.Logs = tt.logs
		_, groups := Availability(f)
		if g := groups[0]; g.Protected != tt.protected || !strings.Contains(g.Text, tt.text) {
			t.Errorf("%+v gives %+v", tt.logs, g)
		}
	}
}
