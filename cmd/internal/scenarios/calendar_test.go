package scenarios_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/presence/calendar"
	"muster/feature/presence/composed"
	"muster/fsm/cluster"
	"muster/fsm/config"
	"muster/internal/admin/composedapi"
	"muster/internal/fault"
	"muster/internal/model/freebusy"
	"muster/internal/operation"
	"muster/internal/outside"
	"muster/internal/process/pause"
	"muster/monitor/health"
	"muster/router"
)

// calendars is a company's calendar server, for the feature that asks one.
type calendars struct {
	mu      sync.Mutex
	entries map[string][]freebusy.Span
	locked  bool          // it refuses the password
	silent  bool          // no response
	denied  bool          // it refuses every mailbox
	wait    time.Duration // that it wants to be left alone
	dislike string        // a mailbox for whose sake it refuses a whole question
	asked   []int         // how many mailboxes at a time
	tells   int           // of how many mailboxes it tells at once on a connection
	hearing map[*func([]string)][]string
	begun   int // connections
	system  *outside.System

	limits    freebusy.Limits // zero: those of Exchange
	latency   time.Duration
	hanging   string        // a mailbox whose requests time out
	rateLimit time.Duration // the Retry-After with which the next request is rejected immediately
	started   int           // requests
}

func (c *calendars) serve(features []router.Feature) {
	if c.system == nil {
		c.system = outside.NewHub(outside.Options{}).System(outside.Spec{Name: "calendar", Config: func() outside.Config {
			c.mu.Lock()
			defer c.mu.Unlock()
			return outside.Config{Servers: []string{"mail"}, Credentials: fmt.Sprint(c.locked)}
		}})
	}
	for _, f := range features {
		if f, ok := f.(*calendar.Feature); ok {
			f.UseCalendars(c)
		}
	}
}

// meet notes an entry that begins and ends so long from now.
func (c *calendars) meet(mailbox string, from, to time.Duration, status string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		c.entries = map[string][]freebusy.Span{}
	}
	c.entries[mailbox] = append(c.entries[mailbox], freebusy.Span{Start: time.Now().Add(from), End: time.Now().Add(to), Status: freebusy.Status(status)})
}

func (w *world) meeting(args []string) {
	w.t.Helper()
	from, err := time.ParseDuration(args[1])
	to, err2 := time.ParseDuration(args[2])
	if err != nil || err2 != nil {
		w.t.Fatal(err, err2)
	}
	w.calendars.meet(args[0]+"@"+domain, from, to, args[3])
	w.must(config.SetEntry("calendar.spread", "0s", 0)) // the feature looks at the settings, and finds a server
}

func (c *calendars) change(fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fn()
}

// Settings implements freebusy.Server: who has no entry at all has no server.
func (c *calendars) Settings() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil {
		return ""
	}
	return "on"
}

// Limits implements freebusy.Server.
func (c *calendars) Limits() freebusy.Limits {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.limits, freebusy.Limits{Batch: 100, Concurrent: 1})
}

// System implements freebusy.Server.
func (c *calendars) System() *outside.System { return c.system }

// Read implements freebusy.Server.
func (c *calendars) Read(ctx context.Context, mailboxes []string, from, to time.Time) (got []freebusy.Answer, err error) {
	err = c.system.Do(ctx, func(context.Context, string) (err error) {
		var latency, after time.Duration
		c.change(func() { latency, after, c.rateLimit, c.started = c.latency, c.rateLimit, 0, c.started+1 })
		if after > 0 {
			return outside.After(after, fault.New(fault.Unavailable, "test", "", "too many requests"))
		}
		var hangs bool
		if c.change(func() { hangs = slices.Contains(mailboxes, c.hanging) }); hangs {
			_ = pause.For(ctx, time.Minute)
			return fault.New(fault.Unavailable, "test", "", "the request timed out")
		}
		_ = pause.For(ctx, latency)
		got, err = c.read(mailboxes, from, to)
		return err
	})
	return got, err
}

func (c *calendars) read(mailboxes []string, from, to time.Time) ([]freebusy.Answer, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.asked = append(c.asked, len(mailboxes))
	switch {
	case c.wait > 0:
		return nil, outside.After(c.wait, fault.New(fault.Unavailable, "test", "", "the server is busy"))
	case c.locked:
		return nil, outside.Rejected.Mark(fault.New(fault.Unauthorized, "test", "", "the password is wrong"))
	case c.silent:
		return nil, fault.New(fault.Unavailable, "test", "", "the server is gone")
	case slices.Contains(mailboxes, c.dislike):
		return nil, outside.Refused.Mark(fault.New(fault.NotAcceptable, "test", "", "the server does not like a mailbox"))
	}
	out := make([]freebusy.Answer, len(mailboxes))
	for i, m := range mailboxes {
		if strings.HasPrefix(m, "nobody") {
			out[i].Err = freebusy.ErrNobody
		} else if c.denied {
			out[i].Err = freebusy.ErrRefused
		}
		for _, s := range c.entries[m] {
			if s.End.After(from) && s.Start.Before(to) {
				out[i].Spans = append(out[i].Spans, s)
			}
		}
	}
	return out, nil
}

// Told implements freebusy.Teller.
func (c *calendars) Told() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.tells
}

// Tell implements freebusy.Teller.
func (c *calendars) Tell(ctx context.Context, mailboxes []string, changed func([]string)) error {
	c.change(func() {
		if c.hearing == nil {
			c.hearing = map[*func([]string)][]string{}
		}
		c.hearing[&changed] = mailboxes
		c.begun++
	})
	defer c.change(func() { delete(c.hearing, &changed) })
	changed(mailboxes)
	<-ctx.Done()
	return ctx.Err()
}

// tell says that a calendar has changed, and returns how many connections heard it.
func (c *calendars) tell(mailbox string) (heard int) {
	var all []func([]string)
	c.change(func() {
		for fn, mailboxes := range c.hearing { // order: each by itself
			if slices.Contains(mailboxes, mailbox) {
				all = append(all, *fn)
			}
		}
	})
	for _, fn := range all {
		fn([]string{mailbox})
	}
	return len(all)
}

// Examine implements freebusy.Server.
func (*calendars) Examine(context.Context, string) []operation.Step { return nil }

func (w *world) stateOf(name string) composed.State {
	w.t.Helper()
	return w.do("presence.explain", []string{"user=" + name + "@" + domain}).(*composedapi.Explained).State
}

func (w *world) calendarStatus() *calendar.Status {
	w.t.Helper()
	return w.do("calendar.status", nil).(*calendar.Status)
}

// meetTogether makes people who are all in a meeting after an hour, for an hour.
func (w *world) meetTogether(people int) {
	for i := range people {
		name := fmt.Sprintf("user%03d", i)
		w.addUser(name, false)
		w.calendars.meet(name+"@"+domain, time.Hour, 2*time.Hour, "busy")
	}
	w.must(config.SetEntry("presence.meeting_alone", "true", 0))
	w.settle()
}

func TestCalendarTestSaysThatItReadNoCalendar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.meetTogether(1)

		for user, want := range map[string]string{"": "no calendar was read", "user000": "All checks passed"} {
			report := w.do("calendar.test", []string{"user=" + user}).(*operation.TestReport)
			if report.Failed || !strings.Contains(report.Text, want) {
				t.Errorf("the test of %q reports %+v, want %q", user, report, want)
			}
		}
	})
}

// TestCalendarServerGone: meetings that are known begin and end without the server, until what is known is too old.
func TestCalendarServerGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.meetTogether(1)
		w.calendars.meet("user000@"+domain, 3*time.Hour, 9*time.Hour, "busy")
		time.Sleep(10 * time.Minute)
		w.calendars.change(func() { w.calendars.silent = true })
		for _, tt := range []struct {
			after time.Duration
			want  composed.State
		}{{51 * time.Minute, composed.InAMeeting}, {time.Hour, composed.Offline}, {time.Hour, composed.InAMeeting}, {2 * time.Hour, composed.Offline}} {
			time.Sleep(tt.after)
			w.settle()
			if got := w.stateOf("user000"); got != tt.want {
				t.Errorf("after %v more: %s, not %s", tt.after, got, tt.want)
			}
		}
		if s := w.calendarStatus(); !strings.Contains(s.Problem, "the server is gone") || !strings.Contains(s.Text, "The last success was 4h5") {
			t.Errorf("the status is %+v", s)
		}
		w.calendars.change(func() { w.calendars.silent = false })
		time.Sleep(6 * time.Minute)
		w.settle()
		if got := w.stateOf("user000"); got != composed.InAMeeting {
			t.Errorf("when the server is back: %s", got)
		}
	})
}

// TestCalendarQuestions: people are asked for together, each of them once in the interval; a mailbox that the server does not
// like, or does not have, harms nobody; who wants to be left alone is.
func TestCalendarQuestions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.calendars.change(func() { w.calendars.dislike = "user017@" + domain })
		w.addUser("nobody", false)
		w.meetTogether(250)
		time.Sleep(time.Minute)
		w.settle()
		s := w.calendarStatus()
		if s.People != 251 || s.Read != 249 || s.Unknown != 2 || len(s.Mailboxes) != 2 || s.Mailboxes[0].User != "nobody@"+domain {
			t.Errorf("the status is %+v", s)
		}
		w.calendars.change(func() { w.calendars.asked, w.calendars.dislike = nil, "" })
		time.Sleep(30 * time.Minute)
		w.calendars.change(func() {
			total := 0
			for _, n := range w.calendars.asked {
				total += n
			}
			if total < 5*249 || total > 8*251 || len(w.calendars.asked) > 30 {
				t.Errorf("in half an hour so many people were asked for at a time: %v", w.calendars.asked)
			}
			w.calendars.asked, w.calendars.wait = nil, 20*time.Minute
		})
		time.Sleep(19 * time.Minute)
		w.calendars.change(func() {
			if len(w.calendars.asked) > 1 {
				t.Errorf("a server that wants to be left alone was asked %d times", len(w.calendars.asked))
			}
			w.calendars.wait = 0
		})
		time.Sleep(12 * time.Minute)
		w.settle()
		if s := w.calendarStatus(); s.InMeeting != 250 || s.Problem != "" {
			t.Errorf("everybody is in a meeting: %+v", s)
		}
	})
}

// TestCalendarNews: where the server tells of changes, a meeting is seen seconds after it was made. People who come end no
// connection of others, and those for whom there is none are asked for as usual.
func TestCalendarNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.calendars.change(func() { w.calendars.tells = 3 })
		w.must(config.SetEntry("calendar.interval", "30m", 0))
		w.must(config.SetEntry("calendar.spread", "0s", 0))
		w.must(config.SetEntry("calendar.streams", "2", 0))
		w.meetTogether(5)
		time.Sleep(time.Minute)
		w.addUser("late", false)
		w.addUser("later", false)
		time.Sleep(time.Minute)
		w.settle()
		for _, tt := range []struct {
			name  string
			heard int
			want  composed.State
		}{{"user000", 1, composed.InAMeeting}, {"user004", 1, composed.InAMeeting}, {"late", 1, composed.InAMeeting}, {"later", 0, composed.Offline}} {
			w.calendars.meet(tt.name+"@"+domain, 0, 20*time.Minute, "busy")
			if n := w.calendars.tell(tt.name + "@" + domain); n != tt.heard {
				t.Errorf("%d connections tell of %s", n, tt.name)
			}
			time.Sleep(5 * time.Second)
			w.settle()
			if got := w.stateOf(tt.name); got != tt.want {
				t.Errorf("%s: %s, not %s", tt.name, got, tt.want)
			}
		}
		w.calendars.change(func() {
			if w.calendars.begun < 3 || w.calendars.begun > 4 { // two, and one of them again for who came; once more if people were grouped while they were read
				t.Errorf("%d connections were made", w.calendars.begun)
			}
		})
		w.must(config.SetEntry("calendar.streams", "0", 0))
		time.Sleep(time.Minute)
		if w.calendars.tell("user000@"+domain) != 0 {
			t.Error("there are connections that nobody wants")
		}
	})
}

// TestCalendarPassword: a wrong password is not tried again soon, since servers lock accounts, but at once when one is set.
func TestCalendarPassword(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.calendars.change(func() { w.calendars.locked = true })
		w.meetTogether(1)
		time.Sleep(20 * time.Minute)
		w.calendars.change(func() {
			if len(w.calendars.asked) != 1 {
				t.Errorf("a wrong password was tried %d times", len(w.calendars.asked))
			}
			w.calendars.locked = false
		})
		w.must(cluster.SecretEntry(calendar.SecretName, []byte("sealed")))
		time.Sleep(5 * time.Second)
		w.settle()
		if s := w.calendarStatus(); s.Problem != "" || s.Read != 1 {
			t.Errorf("after a password was set: %+v", s)
		}
	})
}

// TestCalendarPermissionMissing: refusals of all mailboxes are a failure, which ends within an interval of its repair.
func TestCalendarPermissionMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.calendars.change(func() { w.calendars.denied = true })
		w.meetTogether(101)
		time.Sleep(time.Minute)
		if s := w.calendarStatus(); !strings.Contains(s.Problem, "every mailbox was refused") {
			t.Errorf("without the permission: %+v", s)
		}
		w.calendars.change(func() { w.calendars.denied = false })
		time.Sleep(5 * time.Minute)
		if s := w.calendarStatus(); s.Problem != "" || s.Read != 101 {
			t.Errorf("with the permission: %+v", s)
		}
	})
}

// TestCalendarEscapedNames: mailbox addresses contain the unescaped user name (XEP-0106).
func TestCalendarEscapedNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		for name, mailbox := range map[string]string{`o\27brien`: "o'brien@" + domain, `ada\40corp.example`: "ada@corp.example"} {
			w.calendars.meet(mailbox, 0, time.Hour, "busy") // first, because a new user's calendar may be read at once
			w.addUser(name, false)
		}
		w.must(config.SetEntry("presence.meeting_alone", "true", 0))
		time.Sleep(time.Minute)
		if s := w.calendarStatus(); s.InMeeting != 2 {
			t.Errorf("the status is %+v", s)
		}
	})
}

// TestCalendarSpread: a company's ten o'clock takes as long as the setting says.
func TestCalendarSpread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.meetTogether(200)
		time.Sleep(time.Hour - time.Second)
		w.settle()
		for _, tt := range []struct {
			after    time.Duration
			from, to int
		}{{0, 0, 0}, {4 * time.Second, 20, 120}, {3 * time.Second, 80, 180}, {6 * time.Second, 200, 200}, {time.Hour + 10*time.Second, 0, 0}} {
			time.Sleep(tt.after)
			w.settle()
			if n := w.calendarStatus().InMeeting; n < tt.from || n > tt.to {
				t.Errorf("after %v more %d people are in the meeting, not %d to %d", tt.after, n, tt.from, tt.to)
			}
		}
	})
}

// TestCalendarNodeDies: another node goes on, and contacts see nothing of it.
func TestCalendarNodeDies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		defer w.close()
		w.settle()
		w.meetTogether(5)
		time.Sleep(61 * time.Minute)
		w.settle()
		reads := w.calendarStatus().Node
		for id := range w.nodes {
			if host(id) == reads {
				w.die(id)
				w.down(id)
			}
		}
		for range 5 {
			time.Sleep(10 * time.Second)
			w.settle()
			if got := w.stateOf("user003"); got != composed.InAMeeting {
				t.Fatalf("after %s died: %s", reads, got)
			}
		}
		if s := w.calendarStatus(); s.Node == reads || s.InMeeting != 5 {
			t.Errorf("the status is %+v", s)
		}
		time.Sleep(time.Hour)
		w.settle()
		if got := w.stateOf("user003"); got != composed.Offline {
			t.Errorf("after the meeting: %s", got)
		}
	})
}

// TestCalendarInterval needs 12.5 requests per second, as 75,000 mailboxes in Microsoft 365 do.
func TestCalendarInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		c := &w.calendars
		c.change(func() { c.limits, c.latency = freebusy.Limits{Batch: 1, Concurrent: 64}, 2*time.Second })
		w.must(config.SetEntry("calendar.interval", "20s", 0))
		w.meetTogether(250)
		f := featureOf[*calendar.Feature](w.node)
		expect := func(when string, behind bool) {
			t.Helper()
			s, alarms := w.calendarStatus(), f.Alarms()
			results, err := f.Checks()[1].Run(t.Context())
			if err != nil || s.Read != 250 || (s.Overdue > 0) != behind || (s.Problem != "") != behind || (len(alarms) > 0) != behind || (results[0].Status != health.OK) != behind {
				t.Errorf("%s: %+v, %v, %+v, %v", when, s, alarms, results, err)
			}
		}
		time.Sleep(time.Minute)
		expect("with a fast server", false)

		c.change(func() { c.rateLimit = time.Minute })
		for pending := true; pending; c.change(func() { pending, c.started = c.rateLimit > 0, 0 }) {
			time.Sleep(time.Second)
			synctest.Wait()
		}
		time.Sleep(58 * time.Second)
		c.change(func() {
			if c.started > 0 {
				t.Errorf("%d requests before the end of Retry-After", c.started)
			}
			c.latency = 55 * time.Second
		})
		time.Sleep(5 * time.Minute)
		expect("with a slow server", true)
		c.change(func() { c.latency = 2 * time.Second })
		time.Sleep(2 * time.Minute)
		expect("after its recovery", false)
	})
}

// TestCalendarHangingMailbox: the other mailboxes keep an interval that is shorter than the request timeout.
func TestCalendarHangingMailbox(t *testing.T) {
	for _, concurrent := range []int{1, 64} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.close()
			c := &w.calendars
			c.change(func() { c.limits, c.hanging = freebusy.Limits{Batch: 8, Concurrent: concurrent}, "user003@"+domain })
			w.must(config.SetEntry("calendar.interval", "20s", 0))
			w.meetTogether(20)
			time.Sleep(10 * time.Minute)
			for range 20 {
				time.Sleep(10 * time.Second)
				if s := w.calendarStatus(); s.Read != 19 || s.Overdue != 0 || s.Problem != "" || len(s.Mailboxes) != 1 {
					t.Fatalf("%d concurrent requests: %+v", concurrent, s)
				}
			}
			c.change(func() { c.hanging = "" })
			time.Sleep(2 * time.Minute)
			if s := w.calendarStatus(); s.Read != 20 {
				t.Errorf("after the mailbox has recovered: %+v", s)
			}
		})
	}
}
