package scenarios_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"muster/feature/identity/directory"
	"muster/feature/identity/groups/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/operation"
)

// company is a company's directory, for the features that ask one.
type company struct {
	mu    sync.Mutex
	cards map[jid.JID]person.Card
	mute  bool // it never answers

	wanted string // groups, as the settings have them
	groups []person.Group

	entries []person.Entry // nil: accounts are not polled
	partial bool           // listing the users fails
}

// employ notes somebody: a name, a department and a phone number, separated by commas.
func (d *company) employ(local, text string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.cards == nil {
		d.cards = map[jid.JID]person.Card{}
	}
	parts := strings.Split(text+",,", ",")
	who := jid.MustParse(local + "@" + domain)
	d.cards[who] = person.Card{Who: who, Photo: []byte("GIF89a"), Text: map[person.Field]string{
		person.Name: strings.TrimSpace(parts[0]), person.Department: strings.TrimSpace(parts[1]), person.Phone: strings.TrimSpace(parts[2])}}
}

// Find implements search.Directory.
func (d *company) Find(ctx context.Context, domain string, terms map[string]string, _ int) (found []person.Card, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mute {
		d.mu.Unlock() // a goroutine that waits for a mutex stops the virtual clock
		defer d.mu.Lock()
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for _, card := range d.cards {
		if strings.Contains(strings.ToLower(card.Text[person.Name]), terms["nick"]) && card.Who.Domain == domain {
			found = append(found, card)
		}
	}
	return found, nil
}

// Card implements vcard.Directory.
func (d *company) Card(ctx context.Context, who jid.JID) (person.Card, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mute {
		d.mu.Unlock() // a goroutine that waits for a mutex stops the virtual clock
		defer d.mu.Lock()
		<-ctx.Done()
		return person.Card{}, false
	}
	card, ok := d.cards[who]
	return card, ok
}

// Examine implements directory.Client.
func (*company) Examine(context.Context, jid.JID, string) []operation.Step { return nil }

// GroupsWanted implements directory.Client.
func (d *company) GroupsWanted() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.wanted
}

// ReadGroups implements directory.Client.
func (d *company) ReadGroups(context.Context, []string, bool, func(people, groups int)) ([]person.Group, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mute {
		return nil, fault.New(fault.Unavailable, "directory.groups", "", "the directory is away")
	}
	return slices.Clone(d.groups), nil
}

// change says how the directory's groups are from now on, and lets time pass.
func (w *world) change(wanted string, mute bool, groups ...person.Group) {
	w.company.mu.Lock()
	w.company.wanted, w.company.mute, w.company.groups = wanted, mute, groups
	w.company.mu.Unlock()
	w.must(config.SetEntry("ldap.groups_interval", "1m", 0)) // settings changed: that is heard
	time.Sleep(10 * time.Minute)
	w.settle()
}

// TestGroupsFollowTheDirectory: one node reads them, and another when that is gone. What is wrong there changes nothing here.
func TestGroupsFollowTheDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		defer w.close()
		var staff []jid.JID
		for i := range 30 {
			staff = append(staff, jid.MustParse(fmt.Sprintf("p%d@%s", i, domain)))
			if i > 0 {
				w.addUser(staff[i].Local, false)
			}
		}
		all := person.Group{ID: "1", Name: "All", Rostered: true, Members: membersOf(staff...)}
		members := func(want int, problem string) {
			t.Helper()
			g, _ := state.RosterOf(w.nodes[2].machine, "1")
			said, _ := w.do("directory.groups", nil).(*directory.Groups)
			if said == nil || len(g.Members) != want || !strings.Contains(said.Text+said.Problem, problem) {
				t.Errorf("%d people are in the group, want %d and %q: %+v", len(g.Members), want, problem, said)
			}
		}
		w.change("x", false, all)
		members(29, "were synchronized")
		w.addUser("p0", false)
		time.Sleep(15 * time.Second)
		members(30, "were synchronized")
		w.change("x", true)
		members(30, "is away")
		w.change("x", false)
		members(30, "30 of 30 group memberships")
		w.change("x", false, person.Group{ID: "1", Name: "All", Rostered: true, Unread: true})
		members(30, "were synchronized")
		w.change("x", false)
		w.do("directory.sync", []string{"agree=true"})
		time.Sleep(5 * time.Second)
		members(0, "were synchronized")
		w.change("x", false, all)
		w.die(1)
		w.down(1)
		w.change("x", false, person.Group{ID: "1", Name: "All", Rostered: true, Members: membersOf(staff[:29]...)})
		if g, _ := state.RosterOf(w.nodes[2].machine, "1"); len(g.Members) != 29 {
			t.Errorf("without the first node %d people are in the group", len(g.Members))
		}
		w.change("", false)
		if g, _ := state.RosterOf(w.nodes[2].machine, "1"); len(g.Members) != 0 {
			t.Errorf("groups that nobody wants any more have %d people", len(g.Members))
		}
	})
}

// group has the people of a company's group be these.
func (w *world) group(name string, people []string) {
	var joined []string
	g, _ := state.RosterOf(w.machine, name)
	left := slices.Clone(g.Members)
	for _, p := range people {
		who := p + "@" + domain
		if !g.Has(who) {
			joined = append(joined, who)
		}
		left = slices.DeleteFunc(left, func(m string) bool { return m == who })
	}
	w.must(state.RosterEntry(name, name, joined, left))
}
