package cucm

import (
	"cmp"
	"context"
	"slices"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/fact"
)

// What lines are asked for by: those of some people, or on some devices, or with some numbers.
const (
	byPerson = "person"
	byDevice = "device"
	byNumber = "number"
)

// book is what is known of a call manager.
type book struct {
	people map[string]Person // by UUID
	lines  map[string][]Line // by the person's UUID; nil: they could not be read, and stay as they are

	skipped map[string]string // why CUCM refused to return a person, by UUID; only the follower's goroutine uses it
}

// readLines reads everybody's lines. A call manager that does not answer such queries is asked for people one by one, if they are few.
func (f *follower) readLines(ctx context.Context, src Source, b *book) error {
	all, n := map[string][]Line{}, 0
	f.begins("reading lines", len(b.people))
	err := src.Lines(ctx, "", nil, func(page []Line) error {
		for _, l := range page {
			all[l.Person] = append(all[l.Person], l)
		}
		n += len(page)
		f.step(n)
		return ctx.Err()
	})
	f.update(func(p *progress) { p.Missing = src.Missing() })
	if fault.Is(err, fault.NotAcceptable) {
		var users []string
		for id, p := range b.people { // order: each is asked for by itself
			if whyGone(p) == "" {
				users = append(users, id)
			}
		}
		if len(users) > askSingly {
			f.r.Logger().Warn("sync_lines_unread", "error", err)
			f.update(func(p *progress) { p.Unread = fault.Public(err) })
			f.setLines(b, nil)
			return nil
		}
		err = f.askLines(ctx, src, users, all)
	}
	if err != nil {
		return err
	}
	f.update(func(p *progress) { p.Unread = "" })
	f.setLines(b, all)
	return nil
}

func (f *follower) setLines(b *book, all map[string][]Line) {
	f.deciding.Lock()
	defer f.deciding.Unlock()
	b.lines = all
}

// askLines reads the lines of single people by the standard operation.
func (f *follower) askLines(ctx context.Context, src Source, ids []string, into map[string][]Line) error {
	f.begins("reading lines", len(ids))
	for i, id := range ids {
		got, err := src.LinesOf(ctx, id)
		if err != nil {
			return err
		}
		into[id] = got
		f.step(i + 1)
	}
	return nil
}

// changeLines reads the lines again of those who changed, and of those who have or had something that changed.
func (f *follower) changeLines(ctx context.Context, src Source, b *book, people, devices, numbers []string) error {
	if b.lines == nil || len(people)+len(devices)+len(numbers) == 0 {
		return nil
	}
	if len(devices)+len(numbers) > askSingly {
		return f.readLines(ctx, src, b)
	}
	concerned := map[string]bool{}
	for _, id := range people {
		concerned[id] = true
	}
	for id, all := range b.lines { // order: a set
		for _, l := range all {
			if l.DeviceID != "" && slices.Contains(devices, l.DeviceID) || l.NumberID != "" && slices.Contains(numbers, l.NumberID) {
				concerned[id] = true
			}
		}
	}
	holders := func(page []Line) error {
		for _, l := range page {
			concerned[l.Person] = true
		}
		return nil
	}
	err := src.Lines(ctx, byDevice, devices, holders)
	if err == nil {
		err = src.Lines(ctx, byNumber, numbers, holders)
	}
	if err != nil && !fault.Is(err, fault.NotAcceptable) {
		return err
	}
	if len(concerned) > askSingly {
		return f.readLines(ctx, src, b)
	}
	ids := make([]string, 0, len(concerned))
	for id := range concerned { // order: each is asked for by itself
		ids = append(ids, id)
	}
	fresh := map[string][]Line{}
	err = src.Lines(ctx, byPerson, ids, func(page []Line) error {
		for _, l := range page {
			fresh[l.Person] = append(fresh[l.Person], l)
		}
		return nil
	})
	if missing := src.Missing(); len(missing) > 0 {
		f.update(func(p *progress) { p.Missing = missing })
	}
	if fault.Is(err, fault.NotAcceptable) {
		err = f.askLines(ctx, src, ids, fresh)
	}
	if err != nil {
		return err
	}
	f.deciding.Lock()
	defer f.deciding.Unlock()
	for _, id := range ids {
		if b.lines[id] = fresh[id]; len(fresh[id]) == 0 {
			delete(b.lines, id)
		}
	}
	return nil
}

// kept is what the cluster keeps of a person's lines: each number once on each device, and nothing by itself that stands there with the other.
func kept(source string, all []Line) (out []state.Line) {
	devices, numbers := map[string]bool{}, map[[2]string]bool{}
	var primary Line
	for _, l := range all {
		if l.Primary {
			primary = l
		}
		if l.Presence {
			devices[l.Device], numbers[[2]string{l.Number, l.Partition}] = true, true
		}
	}
	for _, l := range all {
		if l.Presence || l.Number == "" && !devices[l.Device] || l.Device == "" && !numbers[[2]string{l.Number, l.Partition}] {
			isPrimary := l.Number != "" && l.Number == primary.Number && l.Partition == primary.Partition
			out = append(out, state.Line{Device: fsm.Text(l.Device), Description: fsm.Text(l.Description), Number: fsm.Text(l.Number), Presence: l.Presence, Source: source,
				Primary: isPrimary, NoCTI: isPrimary && primary.CTI == fact.No, Partition: fsm.Text(l.Partition)})
			if isPrimary {
				out[len(out)-1].VoicemailPilot = fsm.Text(primary.VoicemailPilot)
			}
		}
	}
	return out
}

// sorted puts lines in order, without repetitions.
func sorted(out []state.Line) []state.Line {
	slices.SortFunc(out, func(a, b state.Line) int {
		return cmp.Or(cmp.Compare(a.Device, b.Device), cmp.Compare(a.Number, b.Number), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Source, b.Source), cmp.Compare(a.Description, b.Description))
	})
	out = slices.CompactFunc(out, func(a, b state.Line) bool {
		return a.Device == b.Device && a.Number == b.Number && a.Partition == b.Partition
	})
	return out[:min(len(out), state.MaxLines)]
}

// linesByUser returns the lines of those who are users. People often have their phones at another call manager than that which enables them.
func (c census) linesByUser(names naming, chosen map[string]Person) map[string][]state.Line {
	out := make(map[string][]state.Line, len(chosen))
	for address, p := range chosen { // order: each goes to its own place
		if mine := kept(p.Source, c.lines[p.Source][p.UUID]); len(mine) > 0 {
			out[address] = mine
		}
	}
	if len(c.lines) < 2 {
		return out
	}
	for _, p := range c.people { // order: sorted later
		all := c.lines[p.Source][p.UUID]
		if len(all) == 0 || p.Active == fact.No {
			continue
		}
		if j, ok := names.jidOf(p); ok {
			if user, ok := chosen[j.String()]; ok && user.Source != p.Source {
				out[j.String()] = append(out[j.String()], kept(p.Source, all)...)
			}
		}
	}
	return out
}

// changedLines returns the users whose lines are others than the cluster knows. Those of a call manager that was not read stay.
func changedLines(r fsm.Reader, domain string, c census, chosen map[string]Person) (out []state.Holder) {
	want := c.linesByUser(naming{user.Scheme.Get(r, 0), domain}, chosen)
	have := map[string][]state.Line{}
	state.EachHolder(r, func(h state.Holder) {
		have[h.Address] = h.Lines
		for _, l := range h.Lines {
			if c.lines[l.Source] == nil && (c.read[l.Source] || c.awaited[l.Source]) {
				want[h.Address] = append(want[h.Address], l)
			}
		}
	})
	for address, lines := range want { // order: sorted below
		if lines = sorted(lines); !slices.Equal(lines, have[address]) && user.Exists(r, address) {
			out = append(out, state.Holder{Address: address, Lines: lines})
		}
		delete(have, address)
	}
	for address := range have { // order: sorted below
		out = append(out, state.Holder{Address: address})
	}
	slices.SortFunc(out, func(a, b state.Holder) int { return cmp.Compare(a.Address, b.Address) })
	return out
}

// writeLines brings the users' lines here to what the call managers say.
func (f *follower) writeLines(ctx context.Context, domain string, c census, chosen map[string]Person) error {
	changed := changedLines(f.r.State(), domain, c, chosen)
	if len(changed) == 0 {
		return nil
	}
	f.begins("writing lines", len(changed))
	for done := 0; done < len(changed); {
		part := changed[done:min(done+inOneRecord, len(changed))]
		if err := f.propose(ctx, state.LinesEntry(part)); err != nil {
			return err
		}
		done += len(part)
		f.step(done)
	}
	return nil
}
