package cucm

import (
	"context"
	"slices"
	"strings"
	"time"

	"muster/feature/identity/cucm/state"
	"muster/feature/identity/groups"
	groupstate "muster/feature/identity/groups/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/log"
)

var setUserGroups = config.String("cucm.user_groups", "", nil, config.Cluster,
	"Names of the CUCM access control groups to synchronize as user groups, separated by commas. Empty: none.").Items(",")

// syncUserGroups makes the stored groups of this CUCM cluster follow its access control groups, and returns what an
// administrator should know.
func (f *follower) syncUserGroups(ctx context.Context, src Source) (problems []string, err error) {
	names := config.SplitItems(f.config.userGroups)
	reported, err := f.readUserGroups(ctx, src, names, nil)
	if fault.Is(err, fault.NotAcceptable) || fault.Is(err, fault.TooLarge) {
		return []string{"access control groups cannot be read, so their last known members are kept: " + fault.Public(err)}, f.reportUserGroups(ctx, err)
	}
	if err == nil {
		err = f.storeUserGroups(ctx, groupstate.CUCMSource(f.name), reported)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if !slices.ContainsFunc(reported, func(g person.Group) bool { return strings.EqualFold(g.Name, name) }) {
			problems = append(problems, "CUCM has no access control group "+name+" (cucm.user_groups)")
		}
	}
	return problems, nil
}

func (f *Feature) storeUserGroups(ctx context.Context, source groupstate.Source, reported []person.Group) error {
	if err := f.userGroups.Compare(f.r.State(), source, reported, false).Write(ctx, f.r, "", func(int) {}); err != nil {
		return err
	}
	return groups.ReportSource(ctx, f.r, source, nil)
}

// reportUserGroups records that the groups cannot be synchronized, if there are any to synchronize.
func (f *follower) reportUserGroups(ctx context.Context, failure error) error {
	if setUserGroups.Get(f.r.State(), 0) == "" {
		return nil
	}
	return groups.ReportSource(ctx, f.r, groupstate.CUCMSource(f.name), failure)
}

// retireUserGroups ends the groups of the CUCM clusters that are no longer configured.
func (f *Feature) retireUserGroups(ctx context.Context) (bool, error) {
	done := map[groupstate.Source]bool{groupstate.Local: true, groupstate.LDAP: true}
	for name := range f.cm.All() { // order: a set
		done[groupstate.CUCMSource(name)] = true
	}
	for _, g := range groupstate.All(f.r.State()) {
		if !done[g.Source()] {
			done[g.Source()] = true
			if err := f.storeUserGroups(ctx, g.Source(), nil); err != nil {
				return false, err
			}
		}
	}
	return false, nil
}

// prepareWalls puts new users behind their walls before their accounts are created, or else postpones the creation.
func (f *follower) prepareWalls(ctx context.Context, src Source, pl *plan) {
	walled := map[string]bool{}
	for name := range f.cm.All() { // order: a set
		walled[name] = len(f.userGroups.InWalls(f.r.State(), groupstate.CUCMSource(name))) > 0
	}

	creates := func(s step) bool { return s.entry != nil && s.entry.Kind == log.UserCreate }
	pl.steps = slices.DeleteFunc(pl.steps, func(s step) bool { // the followers of other CUCM clusters create their own
		return creates(s) && walled[s.said.Source] && s.said.Source != f.name
	})

	var own []step
	var all []string
	for _, s := range pl.steps {
		if creates(s) {
			all = append(all, s.address)
		}
		if creates(s) && s.said.Source == f.name {
			own = append(own, s)
		}
	}

	var err error
	if f.ldap != nil {
		err = f.ldap.PrepareSynchronized(ctx, all...)
	}
	if err == nil && walled[f.name] && len(own) > 0 {
		err = f.restrictNewcomers(ctx, src, own)
	}
	if err == nil {
		return
	}

	f.unfinished = true
	pl.steps = slices.DeleteFunc(pl.steps, creates)
	for _, s := range own {
		why := "gets no account until the groups of ethical walls are synchronized: " + fault.Public(err)
		pl.refused = append(pl.refused, refusal{state.Refusal{UserID: s.said.UserID, Why: why}, f.name})
	}
}

func (f *follower) restrictNewcomers(ctx context.Context, src Source, newcomers []step) error {
	source := groupstate.CUCMSource(f.name)
	f.config.due = time.Time{} // that reading settles the memberships, or reports why it cannot

	var complete groups.Complete
	if reported, err := f.readUserGroups(ctx, src, config.SplitItems(setUserGroups.Get(f.r.State(), 0)), newcomers); err == nil {
		complete, err = f.userGroups.RestrictListed(ctx, source, reported)
		if err != nil {
			return err
		}
	}

	var names []string
	for _, s := range newcomers {
		names = append(names, s.address)
	}
	return f.userGroups.Presume(ctx, source, complete, names)
}

func (f *follower) readUserGroups(ctx context.Context, src Source, names []string, newcomers []step) (all []person.Group, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	f.begins("reading access control groups", 0)
	found, err := src.UserGroups(ctx, names)
	if err != nil {
		return nil, err
	}
	jids := map[string]jid.JID{} // by UUID
	state.Each(f.r.State(), func(address string, p state.Person) {
		if p.Source == f.name {
			jids[p.UUID] = jid.MustParse(address)
		}
	})
	for _, s := range newcomers {
		jids[s.said.UUID] = jid.MustParse(s.address)
	}
	for _, g := range found {
		out := person.Group{ID: groupstate.CUCMID(f.name, g.UUID), Name: g.Name}
		for _, uuid := range g.Members {
			if who, ok := jids[uuid]; ok {
				out.Members = append(out.Members, person.Member{JID: who, Disabled: fact.No, Entry: person.EntryOf(uuid)})
			} else { // for example a user who has moved to a peer cluster
				out.Others = append(out.Others, person.EntryOf(uuid))
			}
		}
		all = append(all, out)
	}
	return all, nil
}
