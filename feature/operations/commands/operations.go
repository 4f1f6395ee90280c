package commands

import (
	"context"
	"fmt"
	"time"

	rosterstate "muster/feature/contacts/roster/state"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
)

// The operations that only XEP-0133 presents.
const (
	opSelect   = "user.select"
	opSummary  = "user.summary"
	opStats    = "cluster.statistics"
	opAnnounce = "message.announce" // of feature/messaging/announcements
)

func (f *Feature) operations() []operation.Operation {
	return []operation.Operation{
		operation.New(opSelect, operation.HelpDesk, "Count and list registered, disabled, online, active or idle users.", f.selectUsers, operation.Custom),
		operation.New(opSummary, operation.HelpDesk, "Show a user's roster, online resources and last activity.", f.summarize, operation.Custom),
		operation.New(opStats, operation.Reader, "Count users, sessions and nodes.", f.count, operation.Custom),
	}
}

type selection struct {
	Set   string // a key of userSets
	Limit int
}

type selected struct {
	Count int
	Users []string
}

func (f *Feature) selectUsers(_ context.Context, in *selection) (*selected, error) {
	all := userSets[in.Set](f.router)
	return &selected{len(all), all[:min(in.Limit, len(all))]}, nil
}

type oneUser struct {
	User string `account:""`
}

type userSummary struct {
	User      string
	Roster    []rosterItem
	Resources []string
	LastSeen  time.Time
}

type rosterItem struct {
	JID, Name, Subscription string
	Groups                  []string
}

func (f *Feature) summarize(_ context.Context, in *oneUser) (*userSummary, error) {
	if !user.Exists(f.router.State(), in.User) {
		return nil, fault.New(fault.NotFound, opSummary, in.User, "no such account")
	}
	account, out := jid.MustParse(in.User), &userSummary{User: in.User}
	for _, item := range rosterstate.Items(f.router.State(), account) {
		out.Roster = append(out.Roster, rosterItem{item.Contact.String(), item.Name, item.Sub.String(), item.Groups})
	}
	if at, _, ok := f.router.PresenceStore().LastSeen(account); ok {
		out.LastSeen = at
	}
	for _, row := range f.router.PresenceStore().Rows(account) {
		out.Resources, out.LastSeen = append(out.Resources, fmt.Sprintf("%s (node %d)", row.Resource, row.Node)), row.Since
	}
	return out, nil
}

type statistics struct{ Users, Sessions, Nodes int }

func (f *Feature) count(context.Context, *struct{}) (*statistics, error) {
	return &statistics{user.Count(f.router.State()), f.router.PresenceStore().Count(), len(cluster.Nodes(f.router.State()))}, nil
}
