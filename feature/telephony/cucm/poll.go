package cucm

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/process/panics"
	"muster/internal/process/pause"
	"muster/log"
)

// Times of the synchronisation.
const (
	retryFirst = 5 * time.Second  // after a failure; it doubles
	retryMost  = 5 * time.Minute  // wrong passwords that come more often lock accounts
	readAgain  = 24 * time.Hour   // everybody is read again, in case that a change was missed
	writeTime  = 30 * time.Second // for the log to take one record
)

// Sizes.
const (
	inOneRecord = 500 // users that are written at once
	askSingly   = 500 // people who are asked for one by one
	maxSkipped  = 50  // users that CUCM refuses to return; more are a failure of the server
)

// follow synchronises until ctx ends, whatever happens.
func (f *follower) follow(ctx context.Context) {
	for failures := 1; ctx.Err() == nil; failures++ {
		err := f.session(ctx)
		if ctx.Err() != nil {
			return
		}
		since := f.failed(err)
		f.reportJob(ctx)
		if time.Since(since) < retryFirst {
			failures = 1 // the session had succeeded before this failure
		}
		if failures > 1 {
			_ = f.reportUserGroups(ctx, err) // the next failure repeats it
		}
		delay := pause.Backoff{First: retryFirst, Max: retryMost}.Delay(failures)
		f.r.Logger().Warn("sync_failed", "error", err, "retry_in", delay)
		f.wait(ctx, func() time.Duration { return delay })
	}
}

// wait returns after a while, which may change meanwhile, or when somebody asks for a synchronisation; it reports whether
// everything is to be read.
func (f *follower) wait(ctx context.Context, long func() time.Duration) (everything bool) {
	tick := time.NewTicker(lookStep)
	defer tick.Stop()
	defer f.update(func(p *progress) { p.Next = time.Time{} })
	asked := false
	for begun := time.Now(); !asked && ctx.Err() == nil; {
		next := begun.Add(long())
		if f.update(func(p *progress) { p.Next = next }); !time.Now().Before(next) {
			break
		}
		select {
		case <-f.wake:
			asked = true
		case <-tick.C:
		case <-ctx.Done():
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	everything, f.everything = f.everything, false
	return everything
}

// session reads everybody and follows the changes, until something fails. A panic is a failure.
func (f *follower) session(ctx context.Context) (err error) {
	defer panics.Recover(f.r.Logger(), "sync_panicked", func(p error) { err = fault.New(fault.Internal, "sync.run", "", p.Error()) })
	f.begins("connecting", 0)
	src, err := f.cm.Connect(ctx, f.name, f.busy)
	if err != nil {
		return err
	}
	defer src.Close()
	server, _, _ := src.About()
	f.update(func(p *progress) { p.Server = server })
	for {
		if err := f.round(ctx, src); !fault.Is(err, fault.Gone) {
			return err
		}
		f.r.Logger().Info("sync_begins_anew", "server", server)
	}
}

func (f *follower) interval() time.Duration { return Interval(f.r.Live()) }

// Interval returns the time between two polls for changes.
func Interval(live *config.Live) time.Duration { return live.Duration(setInterval) }

// round reads everybody once, then follows the changes for a day or until somebody wants everything read again.
func (f *follower) round(ctx context.Context, src Source) error {
	begun := time.Now()
	at, err := src.Position(ctx) // before the first page: pages are no snapshot
	if err != nil {
		return err
	}
	b := &book{skipped: map[string]string{}}
	defer f.hold(nil) // what is not followed is not known
	if b.people, err = f.read(ctx, src); err != nil {
		return err
	}
	if err := f.readLines(ctx, src, b); err != nil {
		return err
	}
	if err := f.settle(ctx, src, b); err != nil {
		return err
	}
	f.config.due = time.Time{}
	if err := f.syncConfig(ctx, src); err != nil {
		return err
	}
	f.update(func(p *progress) {
		p.Read = time.Now()
		f.everything = false // whoever asked for it meanwhile has it: what changed since is read next
	})
	h := &homes{wrote: map[string]bool{}}
	for ctx.Err() == nil {
		if at, err = f.change(ctx, src, at, b, h); err != nil {
			return err
		}
		if err := f.syncConfig(ctx, src); err != nil {
			return err
		}
		if more, err := f.assign(ctx, src, h); err != nil {
			return err
		} else if more {
			continue
		}
		f.succeeded()
		f.reportJob(ctx)
		if f.wait(ctx, f.interval) || time.Since(begun) > readAgain {
			return fault.New(fault.Gone, "sync.round", "", "starting a full synchronization with CUCM, as requested or scheduled; no action is needed")
		}
	}
	return ctx.Err()
}

// hold makes a book the one that all decide with.
func (f *follower) hold(b *book) {
	f.deciding.Lock()
	defer f.deciding.Unlock()
	f.book = b
}

// know notes what is known of a person; false: there is nobody.
func (f *follower) know(people map[string]Person, id string, p Person, there bool) {
	f.deciding.Lock()
	defer f.deciding.Unlock()
	if p.Source = f.name; there {
		people[id] = p
	} else {
		delete(people, id)
	}
}

// read returns everybody of the call manager by UUID.
func (f *follower) read(ctx context.Context, src Source) (map[string]Person, error) {
	people := map[string]Person{}
	f.begins("reading users", src.Count(ctx))
	err := src.People(ctx, func(page []Person) error {
		for _, p := range page {
			p.Source = f.name
			people[p.UUID] = p
		}
		f.step(len(people))
		return ctx.Err()
	})
	return people, err
}

// settle writes what a complete reading came to. Who is missing is asked for again before anybody is disabled: when somebody
// goes, the people behind move up, and one of them may have slipped from a page that was not read yet to one that was.
func (f *follower) settle(ctx context.Context, src Source, b *book) error {
	var missing []string
	state.Each(f.r.State(), func(_ string, was state.Person) {
		if _, ok := b.people[was.UUID]; !ok && was.Gone == "" && was.Source == f.name {
			missing = append(missing, was.UUID)
		}
	})
	if len(missing) > askSingly {
		again, err := f.read(ctx, src)
		if err != nil {
			return err
		}
		// order: each goes to its own place
		maps.Copy(b.people, again)
	} else if err := f.ask(ctx, src, missing, b); err != nil {
		return err
	}
	return f.write(ctx, src, b)
}

// ask reads single people again. One whom CUCM refuses to return is skipped, and retried at every poll.
func (f *follower) ask(ctx context.Context, src Source, ids []string, b *book) error {
	f.begins("reading changes", len(ids))
	for i, id := range ids {
		p, ok, err := src.Person(ctx, id)
		delete(b.skipped, id)
		switch {
		case err == nil:
			f.know(b.people, id, p, ok)
		case fault.Is(err, fault.NotAcceptable) && len(b.skipped) < maxSkipped:
			b.skipped[id] = "CUCM does not return this user, so the account is left unchanged: " + fault.Public(err)
		default:
			return err
		}
		f.step(i + 1)
	}
	return nil
}

func add(set map[string]bool, ids []string) {
	for _, id := range ids {
		set[id] = true
	}
}

// change takes in what happened since a position, and returns the next one. After very many changes everybody is read again.
func (f *follower) change(ctx context.Context, src Source, at Position, b *book, h *homes) (Position, error) {
	changed, moved, devices, numbers := map[string]bool{}, map[string]bool{}, map[string]bool{}, map[string]bool{}
	for more := true; more; {
		got, err := src.Changes(ctx, at)
		if err != nil {
			return at, err
		}
		add(changed, got.People)
		add(moved, got.Homes)
		add(devices, got.Devices)
		add(numbers, got.Numbers)
		if got.Config {
			f.config.due = time.Time{}
		}
		at, more = got.Next, got.More
	}
	h.stale = map[string]bool{}
	for id := range moved { // order: a set
		p := b.people[id]
		if h.wrote[p.UserID] {
			delete(h.wrote, p.UserID) // it was written here
			continue
		}
		h.stale[p.UserID], changed[id] = true, true
	}
	if len(changed) > askSingly && len(changed)*10 > len(b.people) {
		return at, fault.New(fault.Gone, "sync.change", "", "too many CUCM users changed to read them one by one; starting a full synchronization")
	}
	skipped := maps.Clone(b.skipped)
	add(changed, slices.Collect(maps.Keys(skipped)))
	ids := slices.Collect(maps.Keys(changed))
	if err := f.ask(ctx, src, ids, b); err != nil {
		return at, err
	}
	ids = slices.DeleteFunc(ids, func(id string) bool { return b.skipped[id] != "" })
	if err := f.changeLines(ctx, src, b, ids, slices.Collect(maps.Keys(devices)), slices.Collect(maps.Keys(numbers))); err != nil {
		return at, err
	}
	was, _ := state.GetStatus(f.r.State(), f.name)
	alone := len(f.cm.All()) == 1 // else what changed at another one may concern people of this one
	if alone && maps.Equal(skipped, b.skipped) && !f.unfinished && !f.anyDecided() && len(ids)+len(devices)+len(numbers) == 0 && (was.Losses == 0 || state.Confirmed(f.r.State(), f.name, time.Now()) == 0) {
		return at, nil
	}
	return at, f.write(ctx, src, b)
}

// domain returns where people get their addresses.
func (f *follower) domain() (string, error) { return f.checkDomain(f.r.Live().String(setDomain)) }

// checkDomain resolves a value of cucm.domain.
func (f *Feature) checkDomain(name string) (string, error) {
	all := config.Domains(f.r.State())
	switch {
	case name != "" && config.IsDomain(f.r.State(), name):
		return name, nil
	case name != "":
		return "", fault.New(fault.NotFound, "sync.domain", name, "cucm.domain is "+name+", which is not an IM domain of the cluster: add it with muster domain add")
	case len(all) > 1 && user.Scheme.Get(f.r.State(), 0) == user.SchemeDirectoryURI: // only temporary JIDs need it
	case len(all) != 1:
		return "", fault.New(fault.NotAcceptable, "sync.domain", "", fmt.Sprintf("the cluster has %d IM domains: set cucm.domain to the one for CUCM users", len(all)))
	}
	return all[0], nil
}

// census returns all that is known of all call managers. f.deciding is held.
func (f *follower) census(own *book) census {
	c := census{people: own.people, read: map[string]bool{f.name: true}, awaited: map[string]bool{}, lines: map[string]map[string][]Line{}}
	if own.lines != nil {
		c.lines[f.name] = own.lines
	}
	f.Feature.mu.Lock()
	defer f.Feature.mu.Unlock()
	for name := range f.cm.All() { // order: a set
		if one := f.running[name]; name != f.name && (one == nil || one.book == nil) {
			c.awaited[name] = true
		}
	}
	if len(f.running) == 1 && f.name == "" {
		return c
	}
	c.people = map[string]Person{}
	for name, one := range f.running { // order: each goes to its own place
		b := one.book
		if one == f {
			b = own
		}
		if b == nil {
			continue
		}
		if c.read[name] = true; b.lines != nil {
			c.lines[name] = b.lines
		}
		for id, p := range b.people { // order: each goes to its own place
			c.people[key(name, id)] = p
		}
	}
	return c
}

// write brings the users here to what the call managers say. It disables only users of its own one.
func (f *follower) write(ctx context.Context, src Source, b *book) error {
	domain, err := f.domain()
	if err != nil {
		return err
	}
	ctx = operation.As(ctx, operation.Caller{Name: "call manager", Surface: "system"})
	f.deciding.Lock()
	defer f.deciding.Unlock()
	f.book = b
	known := f.census(b)
	keptCTI := known.keepCTIDenials(f.r.State())
	pl, err := f.decideAfterRenames(ctx, domain, known)
	if err != nil {
		return err
	}
	if f.unfinished = pl.waiting || pl.paused; pl.paused {
		return nil
	}
	f.claims.Store(&pl.claims)
	f.update(func(p *progress) { p.omittedOfUsers = slices.Concat(pl.omitted[f.name], keptCTI[f.name]) })
	s := state.Status{Source: f.name, Read: len(b.people), Enabled: pl.enabled[f.name], Disabled: pl.gone[f.name]}
	s.Server, s.Release, s.Schema = src.About()
	pl.skip(f.r.State(), f.name, b.skipped)
	f.prepareWalls(ctx, src, pl)
	steps := pl.steps
	losses, tooMany := pl.lost(f.r.State(), f.name, time.Now().Add(-f.r.Live().Duration(setLossWindow)))
	if tooMany && len(losses) > state.Confirmed(f.r.State(), f.name, time.Now()) {
		s.Losses = len(losses)
		for _, l := range losses[:min(len(losses), state.MaxListed)] {
			s.Lost = append(s.Lost, l.address)
		}
	} else {
		for _, l := range losses {
			l.said.Confirmed = tooMany
			steps = append(steps, l)
		}
		s.Disabled += len(losses)
	}
	f.begins("writing users", len(steps))
	for done := 0; done < len(steps); {
		part := steps[done:min(done+inOneRecord, len(steps))]
		refused, err := f.put(ctx, part)
		if err != nil {
			return err
		}
		pl.refused = append(pl.refused, refused...)
		done += len(part)
		f.step(done)
	}
	if err := f.writeLines(ctx, domain, known, pl.chosen); err != nil {
		return err
	}
	for _, p := range pl.pairs {
		if p.OtherSource == f.name {
			s.Pairs = append(s.Pairs, p)
		}
	}
	for _, r := range pl.refused {
		if r.source == f.name {
			s.Refusals = append(s.Refusals, r.Refusal)
		}
	}
	s.AllPairs, s.Pairs = len(s.Pairs), s.Pairs[:min(len(s.Pairs), state.MaxListed)]
	s.AllRefusals, s.Refusals = len(s.Refusals), s.Refusals[:min(len(s.Refusals), state.MaxListed)]
	if was, ok := state.GetStatus(f.r.State(), f.name); ok && was.Same(s) {
		return nil
	}
	f.r.Logger().Info("sync_complete", "server", s.Server, "people", s.Read, "users", s.Enabled, "written", len(steps), "waiting", s.Losses)
	return f.propose(ctx, state.StatusEntry(s))
}

func (f *Feature) propose(ctx context.Context, entries ...*log.Entry) error {
	ctx, cancel := context.WithTimeout(ctx, writeTime)
	defer cancel()
	return f.r.Propose(ctx, entries...)
}

// put writes some users, then what the call manager said of them: a crash between the two costs a repetition.
func (f *follower) put(ctx context.Context, steps []step) (refused []refusal, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTime)
	defer cancel()
	var (
		entries   []*log.Entry
		of        []step
		addresses []string
		said      = map[string]state.Person{}
	)
	note := func(s step) {
		addresses = append(addresses, s.address)
		said[s.address] = s.said
	}
	for _, s := range steps {
		if s.entry == nil {
			note(s)
			continue
		}
		entries, of = append(entries, s.entry), append(of, s)
	}
	if len(entries) > 0 {
		results, err := f.proposeSteps(ctx, of, entries)
		if err != nil {
			return nil, err
		}
		for i, res := range results {
			if res.Err == nil || fault.Is(res.Err, fault.Conflict) { // a conflict: somebody made the account meanwhile
				note(of[i])
			} else {
				refused = append(refused, refusal{state.Refusal{UserID: of[i].said.UserID, Why: fault.Public(res.Err)}, of[i].said.Source})
			}
		}
	}
	if len(addresses) == 0 {
		return refused, nil
	}
	return refused, f.r.Propose(ctx, state.PeopleEntry(addresses, said))
}
