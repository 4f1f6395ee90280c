package scenarios_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	callmanager "muster/feature/identity/cucm/state"
	"muster/feature/presence/composed"
	"muster/internal/admin/composedapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/sip/pidf"
)

// living is the first node that lives.
func (w *world) living() *node {
	for id := uint32(1); ; id++ {
		if n := w.nodes[id]; !n.dead {
			return n
		}
	}
}

// do runs an operation with fields such as user=alice@example.com.
func (w *world) do(name string, fields []string) (answer any) {
	w.t.Helper()
	n := w.living()
	for _, o := range n.router.Executor().All() {
		if o.Name != name {
			continue
		}
		values := map[string][]string{}
		for _, f := range fields {
			k, v, _ := strings.Cut(f, "=")
			values[k] = append(values[k], strings.ReplaceAll(v, "_", " "))
		}
		in, err := o.Fill(values)
		if err == nil {
			answer, err = n.router.Do(context.Background(), o, in)
		}
		if err != nil {
			w.t.Errorf("%s: %v", name, err)
		}
		return answer
	}
	w.t.Errorf("there is no operation %s", name)
	return nil
}

// phone publishes what a phone says of its user, by the node that lives.
func (w *world) phone(name, line, activity string) {
	w.t.Helper()
	if w.tags == nil {
		w.tags = map[string]string{}
	}
	d, expires := &pidf.Document{Entity: "sip:" + line, Activities: []string{activity}, Tuples: []pidf.Tuple{{ID: line, Open: true}}}, time.Hour
	if activity == "hangs-up" {
		d, expires = nil, 0
	}
	for _, f := range w.living().features {
		if c, ok := f.(*composed.Feature); ok {
			tag, err := c.Publish(context.Background(), jid.MustParse(name+"@"+domain), w.tags[name+line], d, expires)
			if err != nil {
				w.t.Errorf("publish: %v", err)
			}
			if w.tags[name+line] = tag; expires == 0 {
				delete(w.tags, name+line)
			}
		}
	}
}

// TestPhoneDuringIsolation: what a phone said while its user's home heard no leader is shown when it hears one again.
func TestPhoneDuringIsolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.addUser("alice", false)
		w.addUser("bob", false)
		w.befriend("alice", "bob")
		bob := w.login("bob/pad")
		bob.send("<presence/>")
		w.phone("alice", "8001", "on-the-phone")
		w.settle()
		w.router.LeaderContact(time.Minute)
		w.settle()
		w.phone("alice", "8001", "hangs-up")
		time.Sleep(3 * time.Second)
		bob.take()
		w.router.LeaderContact(0)
		time.Sleep(3 * time.Second)
		w.settle()
		if got := bob.take(); len(got) != 1 || got[0].Type != "unavailable" || got[0].From.Resource != composed.Resource {
			t.Errorf("bob got %v", got)
		}
	})
}

// TestSharedLine: what a line of the call manager says counts for all who have it there, also when others have it later.
func TestSharedLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		desk := []callmanager.Line{{Device: "SEP01", Number: "2001", Presence: true}}
		for _, name := range []string{"alice", "bob", "carol"} {
			w.addUser(name, false)
		}
		w.must(callmanager.LinesEntry([]callmanager.Holder{{Address: "alice@" + domain, Lines: desk}, {Address: "bob@" + domain, Lines: desk}}))
		want := func(states string) {
			t.Helper()
			w.settle()
			var got []string
			for _, name := range []string{"alice", "bob", "carol"} {
				got = append(got, string(w.do("presence.explain", []string{"user=" + name + "@" + domain}).(*composedapi.Explained).State))
			}
			if strings.Join(got, " ") != states {
				t.Errorf("they are %v, want %s", got, states)
			}
		}
		w.phone("2001", "2001", "on-the-phone")
		want("on-the-phone on-the-phone offline")
		w.phone("2001", "2001", "away")
		want("away away offline")
		w.must(callmanager.LinesEntry([]callmanager.Holder{{Address: "carol@" + domain, Lines: desk}}))
		for _, f := range w.living().features {
			if c, ok := f.(*composed.Feature); ok {
				if _, err := c.Publish(t.Context(), jid.MustParse("2001@"+domain), w.tags["20012001"], nil, time.Hour); !fault.Is(err, fault.Stale) {
					t.Errorf("carol has the line now, too, and a renewal gives %v", err)
				}
				if _, err := c.Publish(t.Context(), jid.MustParse("2002@"+domain), "", &pidf.Document{}, time.Hour); !fault.Is(err, fault.NotFound) {
					t.Errorf("a line that nobody has gives %v", err)
				}
			}
		}
		want("offline offline offline")
		delete(w.tags, "20012001")
		w.phone("sep01", "2001", "on-the-phone")
		want("on-the-phone on-the-phone on-the-phone")
		w.phone("sep01", "2001", "hangs-up")
		want("offline offline offline")
	})
}
