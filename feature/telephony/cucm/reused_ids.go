package cucm

import (
	"context"
	"slices"
	"strings"

	"muster/feature/identity/cucm/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/format/plural"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/rpc"
	"muster/log"
)

// An account belongs to the CUCM user whose UUID is recorded for it. Another UUID with the same user ID may be
// a different person, so it gets no account until an administrator decides.

// askReused asks the synchronizing node for pending claims: for a JID, or for any if it is "". Other nodes respond with nil.
const askReused rpc.Node[string, *[]claim] = "sync.reused"

// claim is a CUCM user whose JID is that of another CUCM user's account.
type claim struct{ Address, UUID, Source string }

// samePerson reports whether p is the recorded owner. UUIDs differ between CUCM clusters,
// so a user who moves to another one is recognized by the email address.
func samePerson(was state.Person, p Person) bool {
	moved := was.Source != p.Source && was.Gone != goneRemoved && was.Email != "" && strings.EqualFold(was.Email, p.Email)
	return moved || strings.EqualFold(was.UUID, p.UUID)
}

// holdReused moves claimants from pl.chosen to pl.claims.
func (pl *plan) holdReused(known map[string]state.Person) {
	for address, p := range pl.chosen { // order: sorted below
		if was, ok := known[address]; ok && !samePerson(was, p) {
			delete(pl.chosen, address)
			pl.claims = append(pl.claims, claim{address, p.UUID, p.Source})
			pl.refused = append(pl.refused, refusal{state.Refusal{UserID: p.UserID, Why: "has a new UUID in CUCM and may not be the owner of " + address +
				"; decide with muster cucm resolve keep (same person) or muster cucm resolve replace (deletes the old account)"}, p.Source})
		}
	}
	slices.SortFunc(pl.claims, func(a, b claim) int { return strings.Compare(a.Address, b.Address) })
}

// pendingClaims answers askReused with up to forgetStep claims that are still undecided.
func (f *Feature) pendingClaims(address string) *[]claim {
	all := f.claims.Load()
	if all == nil || len(f.all()) == 0 {
		return nil
	}
	pending := []claim{}
	for _, c := range *all {
		if address != "" && c.Address != address {
			continue
		}
		if _, open := f.undecided(c); open {
			pending = append(pending, c)
			if len(pending) == forgetStep {
				break
			}
		}
	}
	return &pending
}

// undecided returns the recorded owner of the claimed account, and whether that is still another CUCM user.
func (f *Feature) undecided(c claim) (state.Person, bool) {
	was, ok := state.Get(f.r.State(), c.Address)
	return was, ok && was.UUID != c.UUID
}

// anyDecided reports whether a claim of the last plan has been decided since.
func (f *Feature) anyDecided() bool {
	all := f.claims.Load()
	return all != nil && slices.ContainsFunc(*all, func(c claim) bool {
		_, open := f.undecided(c)
		return !open
	})
}

func (f *Feature) fetchClaims(ctx context.Context, address string) ([]claim, error) {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	for _, claims := range f.r.CallNodes(ctx, askReused, address) { // order: one node answers
		if claims != nil {
			return *claims, nil
		}
	}
	return nil, fault.New(fault.Unavailable, "sync.resolve", address, "no node has read the CUCM users yet; see muster status cucm")
}

// Resolution is the input of sync.resolve.
type Resolution struct {
	Decision string `json:"decision" label:"Keep or replace the account" arg:"" enum:"keep,replace" help:"keep: it is the same person, so retain the account with its password, data and role. replace: delete the account and create an empty one."`
	User     string `json:"user" label:"User" arg:"" optional:"" account:"any" also:"unknown" help:"JID of the user."`
	All      bool   `json:"all" label:"All re-created users" help:"Keep the old accounts of all re-created CUCM users, for example after CUCM was reinstalled."`
}

func resolutionLoss(_ context.Context, in *Resolution, loss string) string {
	if in.Decision != "replace" {
		return ""
	}
	return loss
}

func (f *Feature) resolve(ctx context.Context, in *Resolution) (*Done, error) {
	keep, address := in.Decision == "keep", ""
	if in.All == (in.User != "") || !keep && (in.All || in.Decision != "replace") {
		return nil, fault.New(fault.BadRequest, "sync.resolve", in.User, "specify keep JID, keep --all or replace JID, to decide what happens to the old account of a re-created CUCM user")
	}
	if !in.All {
		j, err := jid.Parse(in.User)
		if err != nil {
			return nil, err
		}
		address = j.Bare().String()
	}
	resolved := 0
	for {
		claims, err := f.fetchClaims(ctx, address)
		if err != nil {
			return nil, err
		}
		var entries []*log.Entry
		for _, c := range claims {
			if was, open := f.undecided(c); open && keep {
				was.UUID, was.Source = c.UUID, c.Source
				entries = append(entries, state.PeopleEntry([]string{c.Address}, map[string]state.Person{c.Address: was}))
			} else if open {
				entries = append(entries, user.DeleteEntry(f.r.State(), c.Address))
			}
		}
		if len(entries) > 0 {
			if err := f.propose(ctx, entries...); err != nil {
				return nil, err
			}
		}
		if resolved += len(entries); len(claims) < forgetStep {
			break
		}
	}
	if resolved == 0 {
		return nil, fault.New(fault.Conflict, "sync.resolve", address, "this user was not re-created in CUCM, so no such decision is pending; see muster status cucm")
	}
	f.wakeWorker(ctx, false) // otherwise it notices at its next interval
	return &Done{operation.Sentence{Text: "Resolved " + plural.Count(resolved, "account", "accounts") + ". The synchronization applies the decision now."}}, nil
}
