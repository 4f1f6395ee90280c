package directory

import (
	"context"
	"fmt"
	"time"

	"muster/feature/identity/groups/state"
	"muster/fsm/cluster"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/operation"
	"muster/internal/process/metric"
)

// askTime is how long nodes have to say which of them reads the groups.
const askTime = 3 * time.Second

// Groups are the company's, as contact lists have them.
type Groups struct {
	operation.Sentence
	Problem string    `json:"problem,omitempty"`
	Node    string    `json:"node,omitempty"`    // that reads them
	Running bool      `json:"running,omitempty"` // a synchronization is requested or in progress
	Groups  []InLists `json:"groups"`
}

// InLists is a group that contact lists have.
type InLists struct {
	Group  string `json:"group"`
	People int    `json:"people"` // as in usergroup.list: only an ethical wall's group has members without an account
}

func (f *Feature) groups(ctx context.Context, _ *operation.None) (*Groups, error) {
	out := &Groups{Groups: []InLists{}}
	for _, g := range state.All(f.router.State()) {
		if g.Source() == state.LDAP && g.Members > 0 && !g.Gone {
			out.Groups = append(out.Groups, InLists{g.Name, g.Members})
		}
	}
	p := f.reader(ctx, nil)
	if p == nil {
		out.Text = textDirectoryGroupsNoNode.Text()
		return out, nil
	}
	out.Problem, out.Node = p.Problem, p.Node
	out.Running = p.Requested || p.State == reads || p.State == writes
	switch {
	case p.State == reads:
		out.Text = fmt.Sprintf("Reading LDAP: %s and %s so far.", plural.Count(p.Groups, "group", "groups"), plural.Count(p.People, "user", "users"))
	case p.State == writes:
		out.Text = textDirectoryGroupsWriting.Text(p.Written, p.Changed)
	case p.Problem != "":
		out.Text = textDirectoryGroupsStale.Text()
	case p.State == off:
		out.Text = textDirectoryGroupsOff.Text()
	default:
		out.Text = textDirectoryGroupsSynchronized.Text(p.Last.UTC().Format(time.DateTime))
	}
	return out, nil
}

// reader asks the node that reads the groups how it fares; with an order it reads them at once. nil: nobody answers.
func (f *Feature) reader(ctx context.Context, o *order) *Progress {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, p := range f.router.CallNodes(ctx, askReading, o) {
		if p != nil {
			return p
		}
	}
	return nil
}

func (f *Feature) nodeName() string {
	n, _ := cluster.NodeByID(f.router.State(), f.router.Node())
	return n.Name
}

// Order is what is wanted of a reading.
type Order struct {
	Agree bool `json:"agree" label:"Confirm an unusually large change" help:"Apply the changes even if the number of removed group members exceeds the safety limit (more than 20, and a fifth of all memberships), and also remove ethical wall members who were retained because their absence might be an LDAP error."`
}

func (f *Feature) sync(ctx context.Context, in *Order) (*Done, error) {
	if f.client == nil || f.client.GroupsWanted() == "" {
		return nil, fault.New(fault.NotAcceptable, "directory.sync", "", "no LDAP groups are configured: set ldap.groups or ldap.policy_groups to a filter such as (cn=team-*). To synchronize users, run muster ldap sync-users")
	}
	if f.reader(ctx, &order{in.Agree}) == nil {
		return nil, fault.New(fault.Unavailable, "directory.sync", "", "no node is synchronizing LDAP groups: try again in a moment")
	}
	return &Done{operation.Sentence{Text: textDirectoryGroupsStarted.Text()}}, nil
}

// groupMetrics returns the metrics of groups. Only the node that reads the groups knows how old they are.
func (f *Feature) groupMetrics() []metric.Sample {
	f.reading.mu.Lock()
	defer f.reading.mu.Unlock()
	if !f.reading.here || f.reading.State == off || f.reading.Last.IsZero() {
		return nil
	}
	return []metric.Sample{
		metric.Gauge("muster_directory_groups", "LDAP groups at the last synchronization.", float64(f.reading.Groups)),
		metric.Gauge("muster_directory_groups_age_seconds", "Time since the last successful LDAP group synchronization.", time.Since(f.reading.Last).Seconds()),
	}
}
