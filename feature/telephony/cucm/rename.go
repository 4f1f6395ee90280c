package cucm

import (
	"context"
	"maps"
	"slices"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/usersync"
	"muster/log"
)

// An account follows its CUCM user's UUID. When the user ID changes, the account is renamed as soon as the new JID
// is free.

const (
	renameTime = 20 * time.Second // that a poll spends on renames before it handles the other changes
	renamePoll = 100 * time.Millisecond
)

type rename = usersync.Rename

// renameTargets returns the new JID of each account whose CUCM user has a new user ID or directory URI.
// It pins the accounts of users who have lost their directory URI.
func (pl *plan) renameTargets(names naming, c census, known map[string]state.Person) map[string]string {
	accounts := map[string]string{} // by key; before version 5, a new user ID left a disabled account behind
	for _, address := range slices.Sorted(maps.Keys(known)) {
		was := known[address]
		if id := key(was.Source, was.UUID); accounts[id] == "" || was.Gone == "" {
			accounts[id] = address
		}
	}
	targets := map[string]string{}
	for id, address := range accounts { // order: each goes to its own place
		p, ok := c.people[id]
		if !ok || whyGone(p) != "" && p.UserID == known[address].UserID {
			continue
		}
		to, ok := names.jidOf(p)
		if !ok && names.byURI() {
			pl.pinned[id] = address
		}
		if !ok || to.String() == address || !names.byURI() && to.Local == jid.MustParse(address).Local {
			continue
		}
		if holder := known[to.String()]; key(holder.Source, holder.UUID) != id {
			targets[address] = to.String()
		}
	}
	return targets
}

// planRenames finds the renames that are possible now. All users who are to be renamed keep their present account in this plan.
func (pl *plan) planRenames(r fsm.Reader, names naming, c census, known map[string]state.Person) {
	pl.pinned = map[string]string{}
	targets := pl.renameTargets(names, c, known)
	pl.waiting = len(targets) > 0
	for from := range targets { // order: each goes to its own place
		pl.pinned[key(known[from].Source, known[from].UUID)] = from
	}
	var blocked []rename
	pl.renames, blocked = usersync.Renames{
		Targets:   targets,
		Exists:    func(name string) bool { return user.Exists(r, name) },
		Settled:   func(name string) bool { return user.MessagesSettled(r, name) },
		Temporary: func(from string) (id, domain string) { return known[from].UUID, names.domain },
	}.Next()
	for _, b := range blocked {
		was := known[b.From]
		pl.refused = append(pl.refused, refusal{state.Refusal{UserID: c.people[key(was.Source, was.UUID)].UserID,
			Why: "is the new user ID of " + b.From + ", who keeps that JID because " + b.To + " exists; rename or delete that account"}, was.Source})
	}
}

// decideAfterRenames renames accounts for up to renameTime, and returns the plan for what remains.
func (f *follower) decideAfterRenames(ctx context.Context, domain string, c census) (*plan, error) {
	for end := time.Now().Add(renameTime); ; {
		pl := decide(f.r.State(), domain, c)
		if len(pl.renames) == 0 || time.Now().After(end) {
			return pl, nil
		}
		f.begins("renaming users", len(pl.renames))
		done, refused, err := f.rename(ctx, pl.renames)
		if err != nil {
			return nil, err
		}
		if len(done) == 0 {
			pl.refused = append(pl.refused, refused...)
			return pl, nil
		}
		unsettled := func(r rename) bool { return !user.MessagesSettled(f.r.State(), r.From) }
		for ctx.Err() == nil && time.Now().Before(end) && slices.ContainsFunc(done, unsettled) {
			time.Sleep(renamePoll)
		}
	}
}

// rename proposes renames and writes an audit entry for each one that succeeds.
func (f *follower) rename(ctx context.Context, all []rename) (done []rename, refused []refusal, err error) {
	refuse := func(r rename, err error) {
		why := "cannot be renamed to " + r.To + ": " + fault.Public(err)
		refused = append(refused, refusal{state.Refusal{UserID: r.From, Why: why}, f.name})
	}

	var allowed []rename
	for _, r := range all {
		if err := f.checkNewJID(r); err != nil {
			refuse(r, err)
			continue
		}
		allowed = append(allowed, r)
	}

	for part := range slices.Chunk(allowed, usersync.RenamesInRecord) {
		var entries []*log.Entry
		var subjects []string
		for _, r := range part {
			entries = append(entries, user.RenameEntry(r.From, r.To))
			subjects = append(subjects, r.From+" "+r.To)
		}

		audited, renamed := f.r.Executor().AttachEach(ctx, "user.rename", subjects)
		try, cancel := context.WithTimeout(audited, writeTime)
		results, err := f.r.Proposer().Propose(try, entries...)
		cancel()
		if err != nil {
			return nil, nil, err
		}
		for i, r := range part {
			if err := results[i].Err; err != nil {
				refuse(r, err)
				continue
			}
			done = append(done, r)
			renamed(i, nil)
		}
		f.step(len(done))
	}
	return done, refused, nil
}

func (f *follower) checkNewJID(r rename) error {
	if f.ldap == nil {
		return nil
	}

	u, _ := user.Get(f.r.State(), r.From)
	return f.ldap.CheckNewJID(u, r.To)
}
