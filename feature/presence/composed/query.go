package composed

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"muster/feature/contacts/blocking/reach"
	"muster/fsm/user"
	"muster/internal/admin/composedapi"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// Limits of answers about many people.
const (
	defaultPeople = 1000
	maxPeople     = 10_000
	maxReaders    = 500 // who follow presence at this node
)

// lookAlike reports whether two entries differ at most in when they began.
func lookAlike(p, other composedapi.Person) bool {
	p.Since = other.Since
	return p == other
}

// seesInvisible reports whether a caller is shown the real presence. Other roles see what a stranger sees.
func seesInvisible(ctx context.Context) bool { return operation.CallerOf(ctx).May(operation.HelpDesk) }

// inputsShown returns a local user's inputs: all, or those that invisibility leaves.
func (f *Feature) inputsShown(u jid.JID, all bool) []Input {
	if all {
		return f.Inputs(u)
	}

	rows, account := reach.Visible(f.router, u, jid.JID{})
	return f.inputsOf(u, rows, account)
}

func (f *Feature) person(u jid.JID, invisible bool) composedapi.Person {
	if f.OnPeer(u) {
		v := f.PeerView(u, jid.JID{})
		now := presenceIn(v.Document)
		out := composedapi.Person{User: u.String(), State: now.State, Shown: cmp.Or(now.Note, labels[now.State])}
		out.Until, out.Absence, out.Deputy = timing(now, v.Absence)
		return out
	}
	now := f.Compose(f.inputsShown(u, invisible))
	out := composedapi.Person{User: u.String(), State: now.State, Shown: cmp.Or(now.Note, labels[now.State])}
	out.Until, out.Absence, out.Deputy = timing(now, f.noticeWith(u, now))
	if now.By != nil && !now.By.Since.IsZero() {
		out.Since = now.By.Since.UTC().Format(time.RFC3339)
	}
	return out
}

// named returns the users that are named, without doubles; nil for none.
func (f *Feature) named(addresses []string) (all []jid.JID, err error) {
	for _, address := range addresses {
		u, err := f.user(address)
		if f.OnPeer(u.Bare()) {
			u, err = u.Bare(), nil
		}
		if err != nil {
			return nil, err
		}
		if !slices.Contains(all, u) {
			all = append(all, u)
		}
	}
	return all, nil
}

func (f *Feature) list(ctx context.Context, in *composedapi.People) (*composedapi.Roll, error) {
	if in.Limit < 0 || in.Limit > maxPeople || len(in.Users) > maxPeople {
		return nil, fault.New(fault.NotAcceptable, "presence.list", "", "a response is limited to 10000 users; request fewer users at a time")
	}
	out := &composedapi.Roll{People: []composedapi.Person{}}
	if len(in.Users) > 0 {
		all, err := f.named(in.Users)
		f.Await(ctx, jid.JID{}, all...)
		for _, u := range all {
			out.People = append(out.People, f.person(u, seesInvisible(ctx)))
		}
		return out, err
	}
	limit := cmp.Or(in.Limit, defaultPeople)
	f.present(in.After, seesInvisible(ctx), func(p composedapi.Person) bool {
		if out.More = len(out.People) == limit; out.More {
			return false
		}
		out.People = append(out.People, p)
		return true
	})
	return out, nil
}

// present calls fn for all who are not offline, in order of address behind one, until it returns false.
func (f *Feature) present(after string, invisible bool, fn func(composedapi.Person) bool) {
	user.ScanListingsWithDuties(f.router.State(), after, func(one user.Listing) bool {
		u, err := jid.Parse(one.Name)
		if err != nil || one.Name == after || !f.router.PresenceStore().Online(u) && !f.router.Soft().Online(u) {
			return true
		}
		p := f.person(u, invisible)
		return p.State == Offline || fn(p)
	})
}

// reader is a program that follows presence (operation.Follower).
type reader struct {
	f    *Feature
	only map[jid.JID]bool // nil: everybody
	wake chan struct{}    // there is something new

	seesInvisible bool

	mu    sync.Mutex
	due   map[jid.JID]bool
	told  map[jid.JID]composedapi.Person // what it knows; who is offline is not in it, unless named
	begun bool                           // it has been told what there was at first
}

func (f *Feature) followPeople(ctx context.Context, in *composedapi.People) (operation.Follower, error) {
	all, err := f.named(in.Users)
	if err != nil {
		return nil, err
	}
	r := &reader{f: f, seesInvisible: seesInvisible(ctx), wake: make(chan struct{}, 1), due: map[jid.JID]bool{}, told: map[jid.JID]composedapi.Person{}}
	for _, u := range all {
		if r.only == nil {
			r.only = map[jid.JID]bool{}
		}
		r.only[u], r.due[u] = true, true
	}
	if !f.readers.add(r) {
		return nil, fault.New(fault.Overloaded, "presence.list", "", "this node has too many presence event streams: use another node")
	}
	if r.only == nil { // who changes from now on is told of, whether it is seen here or not
		f.present("", r.seesInvisible, func(p composedapi.Person) bool {
			if u, err := jid.Parse(p.User); err == nil {
				r.changed(u)
			}
			return true
		})
	}
	r.tell()
	return r, nil
}

// Close implements operation.Follower.
func (r *reader) Close() { r.f.readers.remove(r) }

func (r *reader) tell() {
	select {
	case r.wake <- struct{}{}:
	default: // it will look
	}
}

// changed notes that the presence of a user whom the reader follows may have changed.
func (r *reader) changed(u jid.JID) {
	if r.only == nil && r.f.OnPeer(u) {
		return
	}
	r.mu.Lock()
	r.due[u] = true
	r.mu.Unlock()
	r.tell()
}

// again has all looked at whom the reader knows.
func (r *reader) again() {
	r.mu.Lock()
	for u := range r.told { // order: they are told by address
		r.due[u] = true
	}
	r.mu.Unlock()
	r.tell()
}

// Next implements operation.Follower.
func (r *reader) Next(ctx context.Context, most time.Duration) ([]any, error) {
	quiet := time.NewTimer(most)
	defer quiet.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-quiet.C:
			return nil, nil
		case <-r.wake:
		}
		r.mu.Lock()
		due := r.due
		r.due = map[jid.JID]bool{}
		r.mu.Unlock()
		var news []any
		for _, u := range sorted(due) {
			now := r.f.person(u, r.seesInvisible)
			r.mu.Lock()
			had, known := r.told[u]
			same := known && lookAlike(had, now) || !known && r.only == nil && now.State == Offline
			if r.told[u] = now; now.State == Offline && r.only == nil {
				delete(r.told, u)
			}
			r.mu.Unlock()
			if !same {
				news = append(news, now)
			}
		}
		if len(news) > 0 || !r.begun {
			r.begun = true
			return news, nil
		}
	}
}

func sorted(users map[jid.JID]bool) []jid.JID {
	all := make([]jid.JID, 0, len(users))
	for u := range users { // order: sorted below
		all = append(all, u)
	}
	slices.SortFunc(all, func(a, b jid.JID) int { return strings.Compare(a.String(), b.String()) })
	return all
}
