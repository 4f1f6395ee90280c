package activity

import (
	"cmp"
	"context"
	"slices"
	"time"

	bots "muster/feature/identity/bots/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/admin/activityapi"
	"muster/internal/model/usage"
	"muster/internal/operation"
	"muster/internal/phrase"
)

const (
	shownDays = 14
	weekDays  = 7
)

var textSummary = phrase.New("activity.summary", "%d of %d users have logged in. The users report (muster report make users) has each user's last login.")

// Operations implements operation.Declarer.
func (f *Feature) Operations() []operation.Operation {
	return []operation.Operation{activityapi.OpActivity.Handle(f.activity)}
}

// MayLogIn reports whether an account is enabled and not a bot's.
func MayLogIn(r fsm.Reader, u user.User) bool { return u.Active() && !isBot(r, u.Name) }

func isBot(r fsm.Reader, name string) bool { return bots.BotID(r, name) != 0 }

func (f *Feature) activity(ctx context.Context, in *activityapi.Query) (*activityapi.Activity, error) {
	r := f.r.State()
	listed, err := listedGroups(r, in.Group)
	if err != nil {
		return nil, err
	}

	warning, now := f.Gather(ctx), time.Now().UTC()
	users, ahead := make(map[string]usage.Activity, user.Count(r)), fsm.ReadAhead(r)
	user.ScanListings(r, "", func(u user.Listing) bool {
		isSelected := in.Group == "" || groups.Grants(ahead, listed[0].ID, u.Name)
		if isSelected && u.Active() && !isBot(ahead, u.Name) {
			users[u.Name] = f.Of(ahead, u.Name)
		}
		return true
	})

	out := &activityapi.Activity{Warning: warning, Days: countDays(users, now), Groups: []activityapi.Group{}}
	for _, g := range listed {
		if line := countGroup(r, g, users, now); line.Members > 0 {
			out.Groups = append(out.Groups, line)
		}
	}
	slices.SortStableFunc(out.Groups, func(a, b activityapi.Group) int { return cmp.Or(b.NoLogin-a.NoLogin, cmp.Compare(a.Group, b.Group)) })

	loggedIn := 0
	for _, a := range users { // order: counted
		if a != (usage.Activity{}) {
			loggedIn++
		}
	}
	out.Text = textSummary.Text(loggedIn, len(users))
	return out, nil
}

// listedGroups returns the named group, or all. It leaves out the confidential wall groups.
func listedGroups(r fsm.Reader, name string) ([]groups.Group, error) {
	if name == "" {
		return slices.DeleteFunc(groups.All(r), groups.Group.IsWallGroup), nil
	}

	g, err := groups.One(name, slices.DeleteFunc(groups.Named(r, name), groups.Group.IsWallGroup))
	return []groups.Group{g}, err
}

func countDays(users map[string]usage.Activity, now time.Time) (days []activityapi.Day) {
	var active []usage.Activity
	for _, a := range users { // order: counted
		if a != (usage.Activity{}) {
			active = append(active, a)
		}
	}

	for before := shownDays - 1; before >= 0; before-- {
		at := now.AddDate(0, 0, -before)
		day := activityapi.Day{Day: at.Format(time.DateOnly)}
		for _, a := range active {
			if a.On(at) {
				day.Active++
			}
		}
		days = append(days, day)
	}
	return days
}

func countGroup(r fsm.Reader, g groups.Group, users map[string]usage.Activity, now time.Time) activityapi.Group {
	line, weekStart := activityapi.Group{Group: g.Name}, now.AddDate(0, 0, 1-weekDays)
	groups.EachMember(r, g.ID, "", func(m groups.Member) bool {
		a, counted := users[m.JID]
		if !counted || m.Restricted {
			return true
		}

		line.Members++
		if a.On(now) {
			line.ActiveToday++
		}
		if a.Since(weekStart) {
			line.ActiveWeek++
		}
		if a == (usage.Activity{}) {
			line.NoLogin++
		}
		return true
	})
	return line
}
