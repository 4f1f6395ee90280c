package peering

import (
	"context"
	"strings"

	"muster/feature/identity/peers/state"
	"muster/fsm/user"
	"muster/internal/operation"
)

// maxListed is the number of duplicates on one page.
const maxListed = 500

// DuplicateQuery is the input of peer.duplicates.
type DuplicateQuery struct {
	After string `json:"after" label:"After JID" optional:"" help:"List only the JIDs after this one, to get the next 500."`
}

// Duplicates is the result of peer.duplicates.
type Duplicates struct {
	Duplicates int         `json:"duplicates"`
	Users      []Duplicate `json:"users"`
	operation.Cutoff
}

// Duplicate is a JID that has an account on several clusters.
type Duplicate struct {
	JID      string   `json:"jid"`
	Clusters []string `json:"clusters"`
	RoutedTo string   `json:"routed_to"` // by this cluster
}

func (f *Feature) duplicates(_ context.Context, in *DuplicateQuery) (*Duplicates, error) {
	f.refresh()
	r := f.router.State()
	out := &Duplicates{Duplicates: state.CountDuplicates(r), Users: []Duplicate{}}
	state.Duplicates(r, strings.ToLower(in.After)+"\x00", func(name string) bool {
		if out.More = len(out.Users) == maxListed; out.More {
			return false
		}
		var clusters []string // in order of precedence
		if user.Exists(r, name) {
			clusters = append(clusters, state.LocalName(r))
		}
		for _, id := range state.Homes(r, name) {
			if p, ok := f.PeerByID(id); ok {
				clusters = append(clusters, p.Name)
			}
		}
		if len(clusters) > 1 { // else a removed peer's users are still being deleted
			out.Users = append(out.Users, Duplicate{name, clusters, clusters[0]})
		}
		return true
	})
	return out, nil
}
