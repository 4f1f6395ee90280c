package compliance

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/admin/complianceapi"
	"muster/internal/phrase"
)

// A user who joins a group comes under its rule with all existing records. If that deletes some, it waits like a changed rule.

const (
	namedMembers    = 5  // in a summary
	searchedMembers = 50 // up to which an estimate reads only their records
)

var (
	textNewMembers      = phrase.New("retention.new-members", "the retention of the new members of group %s (%s)")
	textPreviousPeriod  = phrase.New("retention.previous-period", "their previous period")
	textMembersCanceled = phrase.New("retention.members-canceled", "The deletion is canceled. For the new members of group %s, its shorter retention period applies only to future records.")
)

// followGroups notes who joined and left the groups that have a retention rule, and ends the grace periods that are due.
func (f *Feature) followGroups(ctx context.Context) error {
	for _, rule := range state.Rules(f.r.State()) {
		if rule.Scope != state.Group {
			continue
		}
		var left, due []string
		users, dueSince := groups.Users(f.r.State(), rule.Name), state.DeletionTime(f.r.State(), time.Now()).Add(-f.grace())
		noted := map[string]bool{}
		for _, m := range state.Members(f.r.State(), rule.Name) {
			switch _, is := slices.BinarySearch(users, m.JID); {
			case !m.Until.IsZero():
			case !is:
				left = append(left, m.JID)
			default:
				if noted[m.JID] = true; !m.Since.IsZero() && !m.Since.After(dueSince) {
					due = append(due, m.JID)
				}
			}
		}
		left = f.withoutUnconfirmed(rule, left)
		joined := slices.DeleteFunc(users, func(name string) bool { return noted[name] })
		if err := f.changeMembers(ctx, rule, joined, left); err != nil {
			return err
		}
		if len(due) > 0 {
			f.r.Logger().Info("retention_change_applied", "limit", newMembers{rule: rule}.name(), "users", len(due))
			if err := f.r.Propose(ctx, state.DueMembersEntry(rule.Name, due)); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutUnconfirmed keeps the last members of a vanished group under its rule, unless their records last longer
// without it. The group may only be hidden from the search account.
func (f *Feature) withoutUnconfirmed(rule state.Rule, left []string) []string {
	control, now := f.r.State(), time.Now()
	if g, _ := groups.Get(control, rule.Name); !g.Gone || len(left) == 0 {
		return left
	}

	others := slices.DeleteFunc(state.Limits(control, now), func(l state.Limit) bool { return l.Name == state.RuleName(rule.Scope, rule.Name) })
	for i := range others {
		others[i].Applied = others[i].Wanted
	}
	without := state.Suppose(control, f.r.Messages(), now, others, nil).Policies()[0]
	without.Held.Listed = nil // a hold can end

	return slices.DeleteFunc(left, func(name string) bool {
		_, member := groups.MemberOf(control, rule.Name, name)
		return member && user.Exists(control, name) && without.Period([]string{name}, now) <= cmp.Or(rule.Period, state.Forever)
	})
}

func (f *Feature) changeMembers(ctx context.Context, rule state.Rule, joined, left []string) error {
	if len(joined)+len(left) == 0 {
		return nil
	}
	n := newMembers{rule, joined, state.LatestTime(f.r.State(), time.Now())}
	due := n.since.Add(f.grace())
	if len(joined) == 0 || f.grace() == 0 || !f.estimateMembers(ctx, n, due).Deletes() {
		return f.r.Propose(ctx, state.MembersEntry(rule.Name, joined, left))
	}
	f.r.Logger().Warn("retention_change_pending", "limit", n.name(), "users", len(joined), "due", due)
	return f.r.Propose(ctx, state.WaitingMembersEntry(rule.Name, joined, left))
}

// newMembers are users who have joined a group.
type newMembers struct {
	rule  state.Rule
	jids  []string
	since time.Time // of the first
}

func (n newMembers) title() string { return cmp.Or(n.rule.Title, n.rule.Name) }

// name is the name of their pending deletion.
func (n newMembers) name() string { return "members:" + n.title() }

// waitingMembers returns those whose grace period runs, by group.
func (f *Feature) waitingMembers() (all []newMembers) {
	for _, rule := range state.Rules(f.r.State()) {
		if rule.Scope != state.Group {
			continue
		}
		n := newMembers{rule: rule}
		for _, m := range state.WaitingMembers(f.r.State(), rule.Name) {
			if n.jids = append(n.jids, m.JID); n.since.IsZero() || m.Since.Before(n.since) {
				n.since = m.Since
			}
		}
		if len(n.jids) > 0 {
			all = append(all, n)
		}
	}
	return all
}

// estimateMembers counts the records that are deleted at a time only because of the new memberships.
func (f *Feature) estimateMembers(ctx context.Context, n newMembers, at time.Time) complianceapi.Deletion {
	ctx, cancel := context.WithTimeout(ctx, estimateTime)
	defer cancel()
	control := f.r.State()
	limits := state.Limits(control, time.Now())
	for i := range limits {
		if waits(limits[i]) { // it is due before they are, and was counted without them
			limits[i].Applied = limits[i].Wanted
		}
	}
	var theirs []state.Party
	if len(n.jids) <= searchedMembers {
		for _, j := range n.jids {
			theirs = append(theirs, slices.Concat(state.Names(control, j), state.ConversationsOfHolders(control, j))...)
		}
	}
	before := state.Suppose(control, f.r.Messages(), at, limits, nil)
	after := state.Suppose(control, f.r.Messages(), at, limits, map[string][]string{n.rule.Name: n.jids})
	d := complianceapi.Deletion{Name: n.name(), Complete: true, Starts: at.UTC().Truncate(time.Second)}
	d.Complete = f.expiringRecords(ctx, before, after, theirs, counterOf(ctx, &d)) && d.Complete

	users := strings.Join(n.jids[:min(len(n.jids), namedMembers)], ", ")
	if len(n.jids) > namedMembers {
		users += ", …"
	}
	summarize(&d, textNewMembers.Text(n.title(), users), textPreviousPeriod.Text(), valueOf(state.Limit{}, int64(n.rule.Period)), textRecords.Text())
	return d
}
