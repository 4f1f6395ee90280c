package scenarios_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/presence/composed"
	"muster/fsm/audit"
	"muster/internal/admin/composedapi"
	"muster/internal/fault"
	"muster/internal/operation"
)

// operation returns one of the first node that lives, and its input.
func (w *world) operation(name string, fields map[string][]string) (operation.Operation, any) {
	w.t.Helper()
	for _, o := range w.living().router.Executor().All() {
		if o.Name == name {
			in, err := o.Fill(fields)
			if err != nil {
				w.t.Fatal(err)
			}
			return o, in
		}
	}
	w.t.Fatalf("there is no operation %s", name)
	return operation.Operation{}, nil
}

// TestPresenceIsFollowed: a program is told of whom it names, or of all, when something has changed and not else.
func TestPresenceIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		for _, name := range []string{"alice", "bob", "carol"} {
			w.addUser(name, false)
		}
		follow := func(users ...string) operation.Follower {
			o, in := w.operation("presence.list", map[string][]string{"users": users})
			f, err := o.Follow(t.Context(), in)
			if err != nil {
				t.Fatal(err)
			}
			return f
		}
		bob := w.login("bob/pad")
		bob.send("<presence/>")
		w.settle()
		one, all := follow("alice@"+domain), follow()
		defer all.Close()
		want := func(f operation.Follower, what string) {
			t.Helper()
			w.settle()
			news, err := f.Next(t.Context(), time.Second)
			var got []string
			for _, n := range news {
				p := n.(composedapi.Person)
				got = append(got, fmt.Sprint(strings.TrimSuffix(p.User, "@"+domain), " ", p.State, " ", p.Shown))
			}
			if s := strings.Join(got, ", "); err != nil || s != what {
				t.Errorf("told of %q (%v), want %q", s, err, what)
			}
		}
		want(one, "alice offline Offline")
		want(all, "bob available Available")
		w.do("endpoint.set", []string{"user=alice@" + domain, "endpoint=door", "state=busy", "note=Moving_house"})
		want(one, "alice busy Moving house")
		want(all, "alice busy Moving house")
		bob.send("<presence><show>away</show></presence>")
		want(one, "")
		want(all, "bob away Away")
		w.do("endpoint.set", []string{"user=alice@" + domain, "endpoint=door", "state=busy", "note=Moving_house"})
		want(one, "") // she does the same as before
		one.Close()
		w.do("endpoint.end", []string{"user=alice@" + domain, "endpoint=door"})
		bob.send("<presence type='unavailable'/>")
		w.settle()
		want(all, "alice offline Offline, bob offline Offline")
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := all.Next(ctx, time.Hour); err == nil {
			t.Error("who has gone is told on")
		}
	})
}

// TestEndpointIsRefused: what makes no sense is answered with what would, and the audit log has beginnings and ends only.
func TestEndpointIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.close()
		w.addUser("alice", false)
		alice := "alice@" + domain
		for _, tt := range []struct {
			name, fields string
			code         fault.Code
		}{
			{"endpoint.set", "user=" + alice + " endpoint=door", fault.BadRequest}, // no state
			{"endpoint.set", "user=" + alice + " endpoint=door state=asleep", fault.BadRequest},
			{"endpoint.set", "user=eve@" + domain + " endpoint=door state=busy", fault.NotFound},
			{"endpoint.set", "user=" + alice + " endpoint=door state=busy seconds=9", fault.NotAcceptable},
			{"endpoint.set", "user=" + alice + " endpoint=door state=busy seconds=86401", fault.NotAcceptable},
			{"endpoint.set", "user=" + alice + " endpoint=door state=busy note=" + strings.Repeat("x", 201), fault.TooLarge},
			{"endpoint.set", "user=" + alice + " endpoint=" + strings.Repeat("x", 65) + " state=busy", fault.BadRequest},
			{"endpoint.set", "user=" + alice + " endpoint=a\x00b state=busy", fault.BadRequest},
			{"endpoint.renew", "user=" + alice + " endpoint=door", fault.NotFound},
			{"presence.list", "users=eve@" + domain, fault.NotFound},
			{"presence.list", "limit=10001", fault.NotAcceptable},
		} {
			fields := map[string][]string{}
			for f := range strings.FieldsSeq(tt.fields) {
				k, v, _ := strings.Cut(f, "=")
				fields[k] = []string{v}
			}
			o, in := w.operation(tt.name, fields)
			if _, err := w.living().router.Do(t.Context(), o, in); fault.CodeOf(err) != tt.code {
				t.Errorf("%s %s: %v", tt.name, tt.fields, err)
			}
		}
		for _, do := range []string{"set state=busy", "set state=away", "renew", "end", "end"} {
			name, more, _ := strings.Cut(do, " ")
			w.do("endpoint."+name, append([]string{"user=" + alice, "endpoint=door"}, strings.Fields(more)...))
		}
		var notes []string
		audit.ScanBack(w.living().router.State(), 0, func(n audit.Event) bool {
			notes = append(notes, n.Operation+" "+n.Subject)
			return true
		})
		if got := strings.Join(notes, ", "); got != "endpoint.end "+alice+" door, endpoint.set "+alice+" door" {
			t.Errorf("the audit log has %s", got)
		}
		w.do("endpoint.set", []string{"user=" + alice, "endpoint=door", "state=busy"})
		if why := w.do("presence.explain", []string{"user=" + alice}).(*composedapi.Explained); why.Why != `reported by the endpoint door; "busy" is the highest-priority state that applies (position 5 in the setting presence.order)` {
			t.Error(why.Why)
		}
		w.do("presence.override", []string{"user=" + alice, "state=away"})
		if got := w.do("presence.list", nil).(*composedapi.Roll); len(got.People) != 1 || got.People[0].State != composed.Away || got.More {
			t.Errorf("%+v", got)
		}
	})
}
