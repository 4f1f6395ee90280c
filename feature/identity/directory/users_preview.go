package directory

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/operation"
)

// maxListed is how many changes of each kind a status or preview lists by default.
const maxListed = 20

// The actions of a UserChange.
const (
	actionCreate     = "create"
	actionUpdate     = "update"
	actionRename     = "rename"
	actionSuspend    = "suspend"
	actionReactivate = "reactivate"
	actionSkip       = "skip"
)

// UserChange is what user synchronization does to an account or LDAP entry.
type UserChange struct {
	Action string `json:"action"`
	User   string `json:"user"` // JID or DN
	Detail string `json:"detail,omitempty"`
}

// PreviewRequest is the input of directory.preview.
type PreviewRequest struct {
	All bool `json:"all" label:"List all changes" help:"List every change instead of the first 20 of each kind."`
}

// Preview is the output of directory.preview.
type Preview struct {
	operation.Sentence
	Problem string       `json:"problem,omitempty"`
	Changes []UserChange `json:"changes"`
	operation.Overflow
}

func (f *Feature) preview(ctx context.Context, in *PreviewRequest) (*Preview, error) {
	run, err := f.readUsers(ctx)
	if err != nil {
		return nil, err
	}
	pl, out, n := run.plan(), &Preview{Changes: []UserChange{}}, map[string]int{}
	if err := f.dropPeerUsers(ctx, pl); err != nil {
		out.Problem = fault.Public(err)
	}
	add := func(action, name, detail string) {
		if n[action]++; in.All || n[action] <= maxListed {
			out.Changes = append(out.Changes, UserChange{action, name, strings.TrimSpace(detail)})
		} else {
			out.More = true
		}
	}
	for _, u := range pl.creations {
		add(actionCreate, u.Name, u.DisplayName+" "+u.Email)
	}
	for _, u := range pl.updates {
		add(actionUpdate, u.Name, u.DisplayName+" "+u.Email)
	}
	for _, from := range slices.Sorted(maps.Keys(pl.targets)) {
		add(actionRename, from, pl.targets[from])
	}
	missing, active := pl.statusChanges(f.router.Live().Bool(setMatchByName), add)
	for _, s := range pl.skipped {
		add(s.Action, s.User, s.Detail)
	}
	out.Text = textUsersPreview.Text(len(run.entries), n[actionCreate], n[actionUpdate], n[actionRename], n[actionSuspend], n[actionReactivate], n[actionSkip])
	if f.holdsLosses(missing, active) {
		out.Problem = strings.TrimSpace(textUsersHeld.Text(missing) + "\n" + out.Problem)
	}
	return out, nil
}

// statusChanges predicts the poll that follows a synchronization. It returns how many of the active users are missing.
func (pl *userPlan) statusChanges(byName bool, add func(action, name, detail string)) (missing, active int) {
	for _, name := range slices.Sorted(maps.Keys(pl.accounts)) {
		u := pl.accounts[name]
		e, listed := pl.byJID[cmp.Or(pl.targets[name], name)]
		if !u.FollowsDirectory() || listed && e == nil {
			continue
		}
		seen := person.Account{Exists: fact.No}
		if listed {
			seen = e.Account
		}
		was, next := u.Directory.Status, nextState(u.Directory, seen, byName).Status
		if countsAsActive(u) {
			if active++; next == user.DirectoryMissing {
				missing++
			}
		}
		switch {
		case was == next:
		case was == user.DirectoryActive:
			add(actionSuspend, name, next.String())
		case next == user.DirectoryActive:
			add(actionReactivate, name, "")
		}
	}
	return missing, active
}
