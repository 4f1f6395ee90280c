package monitor

import (
	"strings"
	"testing"
	"time"
)

func serving() ReadyFacts {
	return ReadyFacts{Node: "n1", Now: haNow, ClientService: "clients", Delay: 5 * time.Second, Logs: logs(three(), three()), ReadyElsewhere: true, Services: []ServiceStatus{
		{Name: "router", State: Started, Since: ago(60)}, {Name: "clients", State: Started, Since: ago(60)}, {Name: "extra", State: Started}}}
}

func TestReady(t *testing.T) {
	stop := func(i int, s State, reason string) func(*ReadyFacts) {
		return func(f *ReadyFacts) { f.Services[i].State, f.Services[i].Reason = s, reason }
	}
	for _, tt := range []struct {
		name   string
		change func(*ReadyFacts)
		want   string // part of the reason; "": ready
	}{
		{"all is well", func(*ReadyFacts) {}, ""},
		{"stopping", func(f *ReadyFacts) { f.Stopping = true }, "being stopped"},
		{"removed", func(f *ReadyFacts) { f.Removed = true }, "removed from the cluster: empty its data directory, except for files/"},
		{"full disk", func(f *ReadyFacts) { f.Disk = "the disk is full" }, "the disk is full"},
		{"wrong clock", func(f *ReadyFacts) { f.Clock = "the clock is 9h ahead" }, "the clock is 9h ahead"},
		{"a probe is late", func(f *ReadyFacts) { f.Logs[1].SinceCommit = ProbeInterval + f.Delay }, ""},
		{"a leader but no commit", func(f *ReadyFacts) { f.Logs[1].SinceCommit = 8 * time.Second }, "2026-05-01 11:59:52 UTC"},
		{"waits for its log", stop(1, Starting, "waits for the control log: at index 4 of 9"), "clients is STARTING since 2026-05-01 11:59:00 UTC: waits for the control log: at index 4 of 9"},
		{"client service stopped on purpose", stop(1, Stopped, ReasonCommanded), "by order of an administrator: muster services start clients --node n1"},
		{"another one stopped on purpose", stop(2, Stopped, ReasonCommanded), ""},
		{"another one failed", stop(2, Starting, "failed: port in use"), "extra is STARTING: failed: port in use"},
		{"cut off", func(f *ReadyFacts) { f.Logs[0].SinceLeaderContact = 6 * time.Second }, "no quorum since 2026-05-01 11:59:54 UTC: changes and messages are rejected"},
		{"an election", func(f *ReadyFacts) {
			f.Logs[0].SinceLeaderContact, f.Logs[1].SinceLeaderContact = 4*time.Second, 4*time.Second
		}, ""},
		{"messages go elsewhere", func(f *ReadyFacts) { f.Logs[1].SinceLeaderContact = time.Minute }, "messages are rejected"},
		{"no quorum for messages anywhere", func(f *ReadyFacts) { f.Logs[1].SinceLeaderContact, f.ReadyElsewhere = time.Minute, false }, "messages are rejected"},
		{"withdrawn", func(f *ReadyFacts) { f.Unfit = "the link is down" }, "the link is down"},
		{"healthy witness", stop(1, Stopped, ReasonWitness), ReasonWitness},
		{"witness without quorum", func(f *ReadyFacts) { stop(1, Stopped, ReasonWitness)(f); f.Logs[0].SinceLeaderContact = time.Minute }, "no quorum"},
		{"certificate refused here", func(f *ReadyFacts) { f.Certificate, f.BetterElsewhere = "certificate x expired", true }, "certificate x expired"},
		{"certificate refused everywhere", func(f *ReadyFacts) { f.Certificate = "certificate x expired" }, ""},
		{"one more node down would stop it", func(f *ReadyFacts) { f.Logs[0] = three("n3") }, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var r Readiness
			f := serving()
			tt.change(&f)
			if ok, why := r.Ready(f); ok != (tt.want == "") || !strings.Contains(why, tt.want) {
				t.Errorf("got %v %q, want %q", ok, why, tt.want)
			}
		})
	}
}

// TestReadyDoesNotFlap checks that intermittent leader contact is reported as one outage, which ends once contact is
// stable.
func TestReadyDoesNotFlap(t *testing.T) {
	var r Readiness
	said := ""
	for second := range 60 {
		f := serving()
		f.Now = haNow.Add(time.Duration(second) * time.Second)
		switch {
		case second >= 10 && second < 20: // partitioned
			f.Logs[0].SinceLeaderContact = time.Duration(second-9) * time.Second
		case second >= 20 && second < 40 && second%4 == 0: // intermittent contact
			f.Logs[0].SinceLeaderContact = 3 * time.Second
		}
		if ok, _ := r.Ready(f); ok {
			said += "+"
		} else {
			said += "-"
		}
	}
	if want := strings.Repeat("+", 15) + strings.Repeat("-", 26) + strings.Repeat("+", 19); said != want {
		t.Errorf("got  %s\nwant %s", said, want)
	}
}

// TestReadyAfterCatchingUp checks that a node whose services have just started is ready without the debounce delay.
func TestReadyAfterCatchingUp(t *testing.T) {
	var r Readiness
	f := serving()
	f.Logs[0].SinceLeaderContact = time.Minute
	if ok, _ := r.Ready(f); ok {
		t.Fatal("ready without contact")
	}
	f = serving()
	f.Services[1].State = Starting
	r.Ready(f)
	if ok, why := r.Ready(serving()); !ok {
		t.Errorf("not ready: %s", why)
	}
}
