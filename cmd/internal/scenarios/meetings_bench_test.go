package scenarios_test

import (
	"bytes"
	"flag"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"muster/feature/presence/composed"
	"muster/internal/jid"
	"muster/router"
	"muster/router/stanza"
)

var meetingUsers = flag.Int("meeting-users", 750, "number of users whose meetings end together in BenchmarkMeetingsEnd")

// meetingWatcher is a client that counts the beginnings and ends of meetings, and reports messages.
type meetingWatcher struct {
	began, ended atomic.Int64
	messages     chan struct{}
}

func (m *meetingWatcher) Deliver(p *stanza.Packet) error {
	switch {
	case p.Kind == stanza.KindMessage:
		m.messages <- struct{}{}
	case p.From.Resource != composed.Resource:
	case p.Type == stanza.TypeUnavailable:
		m.ended.Add(1)
	case bytes.Contains(p.Inner, []byte("<until")):
		m.began.Add(1)
	}
	return nil
}

func (*meetingWatcher) End(stanza.StreamCondition, string) {}

// BenchmarkMeetingsEnd ends the meetings of all users of one node at the same time, while two other users chat.
// Each user is online and has 20 contacts. The ends are shown over calendar.spread, plus up to a second.
// There is no XML, TLS or disk.
func BenchmarkMeetingsEnd(b *testing.B) {
	const contacts = 20
	w := newCluster(b, 1, onPebble(b))
	defer w.close()
	w.real = true
	w.noProbes.Store(true)

	users, watcher := *meetingUsers, &meetingWatcher{messages: make(chan struct{}, 1)}
	name := func(i int) string { return fmt.Sprint("user", i%users) }
	send := func(s *router.Session, xml string) {
		p, err := stanza.ParsePacket([]byte(xml))
		if err == nil {
			p.From = s.JID()
			err = s.Receive(b.Context(), p)
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	online := func(name string) *router.Session {
		s, err := w.router.Bind(b.Context(), router.BindRequest{User: jid.MustParse(name + "@" + domain), Resource: "r", Sink: watcher, Transport: "bench"})
		if err != nil {
			b.Fatal(err)
		}
		send(s, "<presence/>")
		return s
	}

	for i := range users {
		w.addUser(name(i), false)
	}
	for i := range users * contacts / 2 {
		w.befriend(name(i), name(i+1+i/users))
	}
	for i := range users {
		online(name(i))
	}
	w.steps("users alice bob", "set presence.end_times true")
	alice := online("alice")
	online("bob")

	const readTime = 3 * time.Millisecond // per calendar: the poller asks for 100 every 200 ms, and needs a reserve
	lead := 15*time.Second + time.Duration(users)*readTime
	end, deliveries := time.Now().Add(lead), int64(users*(contacts+1))
	for i := range users {
		w.calendars.meet(name(i)+"@"+domain, -time.Hour, time.Until(end), "busy")
	}
	w.step("set calendar.interval 1h") // the feature looks at the settings, and finds a server
	time.Sleep(time.Until(end.Add(-time.Second)))
	if got := watcher.began.Load(); got != deliveries {
		b.Fatalf("%d of %d beginnings were delivered in time", got, deliveries)
	}

	entries := func() int {
		return len(w.logs.Control.Records())
	}
	before, cpu := entries(), processCPU()
	var slowest time.Duration
	for watcher.ended.Load() < deliveries && time.Since(end) < 5*time.Minute {
		sent := time.Now()
		send(alice, "<message type='chat' to='bob@example.com'><body>hello</body></message>")
		<-watcher.messages
		slowest = max(slowest, time.Since(sent))
		time.Sleep(20 * time.Millisecond)
	}
	if got := watcher.ended.Load(); got != deliveries {
		b.Fatalf("%d of %d ends were delivered", got, deliveries)
	}

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64((processCPU()-cpu).Microseconds())/float64(users), "µs-CPU/meeting")
	b.ReportMetric(float64(slowest.Microseconds())/1000, "ms-slowest-message")
	b.ReportMetric(time.Since(end).Seconds(), "s-until-all-shown")
	b.ReportMetric(float64(entries()-before), "control-log-entries")
}
