package cucm

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/feature/presence/composed"
	"muster/fsm/config"
	"muster/fsm/restore"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/router"
	"muster/router/presencestore"
)

// Do not disturb is written to CUCM when it changes, by the synchronizing node, which sees all presence. What phones
// report never counts, so CUCM's echo of a write cannot cause another. Presence only marks users; a goroutine with
// its own AXL session does the rest.

var setWriteDND = config.Bool("cucm.write_dnd", false, config.Cluster,
	"Turn do not disturb on and off on a user's CUCM phones when the user sets it in a client. Requires AXL write access for cucm.user.")

const (
	dndEvery    = 500 * time.Millisecond // changes within this time are merged
	dndAlarm    = time.Minute            // of temporary failures before the alarm
	dndReadOnly = 5 * time.Minute        // pause after CUCM denied write access
	dndListed   = 20                     // refusals in the status
)

var dndRetries = pause.Backoff{First: time.Second, Max: time.Minute}

// Presence tells what each source reports of a user.
type Presence interface {
	Inputs(u jid.JID) []composed.Input
}

// UsePresence lets the feature write do not disturb back to CUCM. It returns f.
func (f *Feature) UsePresence(p Presence) *Feature {
	f.presence = p
	return f
}

// wantsDND reports whether a user has chosen do not disturb here. An override beats the clients.
func wantsDND(inputs []composed.Input) (on bool) {
	for _, in := range inputs {
		switch in.Kind {
		case composed.Override:
			return in.State == composed.DoNotDisturb
		case composed.Client, composed.Endpoint:
			on = on || in.State == composed.DoNotDisturb
		}
	}
	return on
}

// dndQueue holds the users whose presence has changed.
type dndQueue struct {
	mu    sync.Mutex
	users map[jid.JID]bool
}

func (q *dndQueue) add(u jid.JID) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.users == nil {
		q.users = map[jid.JID]bool{}
	}
	q.users[u] = true
}

func (q *dndQueue) take() map[jid.JID]bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	users := q.users
	q.users = nil
	return users
}

func (f *Feature) watchDND(reg *router.Registry) {
	changed := func(c presencestore.Change) {
		if !f.r.Live().Bool(setWriteDND) {
			return
		}
		f.mu.Lock()
		defer f.mu.Unlock()
		for _, one := range f.running { // order: each by itself
			one.dnd.add(c.User)
		}
	}
	reg.OnRow(changed)
	f.r.Soft().OnChange(changed)
}

// dndWriter is the state of writeDND.
type dndWriter struct {
	*follower
	src     Source
	on      map[jid.JID]string // users who want do not disturb → UUID; nil: everybody is to be checked
	pending map[string]bool    // UUID → state to write
	names   map[string]string  // UUID → user ID, for reports
}

// writeDND keeps do not disturb in CUCM up to date until ctx ends.
func (f *follower) writeDND(ctx context.Context) {
	w := &dndWriter{follower: f, names: map[string]string{}}
	defer w.disconnect()
	var failing, retry time.Time
	tick := time.NewTicker(dndEvery)
	defer tick.Stop()
	for failures := 0; f.presence != nil; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if !f.r.Live().Bool(setWriteDND) || restore.Pending(f.r.State()) {
			w.on, failing, retry = nil, time.Time{}, time.Time{}
			f.update(func(p *progress) { p.DND, p.DNDRefused = "", nil })
			continue
		}
		if p := f.current(); p.Read.IsZero() || p.Error != "" || time.Now().Before(retry) {
			continue
		}
		w.collect()
		err := w.flush(ctx)
		if err == nil {
			failures, failing = 0, time.Time{}
			f.update(func(p *progress) { p.DND = "" })
			continue
		}
		if failures++; failing.IsZero() {
			failing = time.Now()
		}
		denied := fault.Is(err, fault.Forbidden)
		if retry = time.Now().Add(dndRetries.Delay(failures)); denied {
			retry = time.Now().Add(dndReadOnly)
		}
		if denied || time.Since(failing) > dndAlarm {
			f.update(func(p *progress) { p.DND = fault.Public(err) })
		}
	}
}

func (w *dndWriter) disconnect() {
	if w.src != nil {
		w.src.Close()
	}
}

// collect turns presence changes into pending writes. At first it checks all users, and also turns off what an earlier node left on.
func (w *dndWriter) collect() {
	changed := w.dnd.take()
	if w.on == nil {
		w.on, w.pending, changed = map[jid.JID]string{}, map[string]bool{}, map[jid.JID]bool{}
		for _, id := range state.DNDSet(w.r.State(), w.name) {
			w.pending[id] = false
		}
		state.Each(w.r.State(), func(address string, _ state.Person) { changed[jid.MustParse(address)] = true })
	}
	wanted := map[jid.JID]string{}
	for u := range changed { // order: each by itself
		id := ""
		if wantsDND(w.presence.Inputs(u)) {
			if p, ok := state.Get(w.r.State(), u.String()); ok && p.Source == w.name && p.Gone == "" {
				id, w.names[p.UUID] = p.UUID, p.UserID
			}
		}
		if had := w.on[u]; had != id && had != "" {
			w.pending[had] = false
			delete(w.on, u)
		}
		if id != "" && w.on[u] == "" {
			wanted[u] = id
		}
	}
	for u, id := range wanted { // order: each by itself. Last, because a renamed user has two JIDs with one UUID
		w.on[u], w.pending[id] = id, true
	}
}

// flush writes up to writeSome pending states. A user whom CUCM refuses is reported and skipped.
func (w *dndWriter) flush(ctx context.Context) (err error) {
	ids := slices.Collect(maps.Keys(w.pending))
	if ids = ids[:min(len(ids), writeSome)]; len(ids) == 0 {
		return nil
	}
	if w.src == nil {
		if w.src, err = w.cm.Connect(ctx, w.name, func(string) {}); err != nil {
			return err
		}
	}
	on := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !w.pending[id] })
	if len(on) > 0 { // before the writes, so that a crash cannot leave a phone silent for good
		if err := w.propose(ctx, state.DNDEntry(w.name, on, true)); err != nil {
			return err
		}
	}
	var off []string
	for _, id := range ids {
		err = w.src.SetDND(ctx, id, w.pending[id])
		if err != nil && !fault.Is(err, fault.NotAcceptable) {
			break
		}
		w.report(id, err)
		if err = nil; !w.pending[id] {
			off = append(off, id)
		}
		delete(w.pending, id)
	}
	if len(off) > 0 {
		return cmp.Or(err, w.propose(ctx, state.DNDEntry(w.name, off, false)))
	}
	return err
}

// report lists a refusal in the status, in place of the user's previous one. refusal is nil after a success.
func (w *dndWriter) report(id string, refusal error) {
	name := cmp.Or(w.names[id], id)
	w.update(func(p *progress) {
		rest := slices.DeleteFunc(slices.Clone(p.DNDRefused), func(old Problem) bool { return old.User == name })
		if refusal != nil {
			rest = append(rest, Problem{name, "do not disturb was not changed: " + fault.Public(refusal)})
		}
		p.DNDRefused = rest[max(0, len(rest)-dndListed):]
	})
}
