package compliance

import (
	"context"
	"slices"
	"strings"

	groups "muster/feature/identity/groups/state"
	roles "muster/feature/identity/roles/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/admin/complianceapi"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var (
	textHeld        = phrase.New("compliance.held", "Legal hold %s is in effect. Earlier messages are being copied from the message archive; nothing is deleted meanwhile.")
	textHeldUnknown = phrase.New("compliance.held-unknown", "Legal hold %s is in effect, but these are not current users or rooms: %s. Check the spelling unless they are deleted or federated.")
)

// actor returns who is responsible for a call: the caller, or the owner of the caller's API token.
func (f *Feature) actor(ctx context.Context) (name string, byToken bool) {
	name = operation.CallerOf(ctx).Name
	token, byToken := strings.CutPrefix(name, "token:")
	if byToken {
		roles.Tokens(f.r.State(), func(t roles.Token) bool {
			if t.Name == token {
				name = t.Owner
			}
			return t.Name != token
		})
	}
	return name, byToken
}

func (f *Feature) placeHold(ctx context.Context, in *complianceapi.NewHold) (*complianceapi.Done, error) {
	var all, unknown []string
	for _, text := range strings.FieldsFunc(strings.Join(in.JIDs, " "), func(r rune) bool { return strings.ContainsRune(" ,;，；、\t\r\n", r) }) {
		name, err := parseJID(f.r.State(), "jids", text)
		if err != nil {
			return nil, err
		}
		j, _ := jid.Parse(name)
		if _, room := rooms.Get(f.r.State(), j); !room && !user.Exists(f.r.State(), name) && !f.r.IsPeer(j) {
			unknown = append(unknown, name)
		}
		all = append(all, name)
	}
	by, _ := f.actor(ctx)
	in.Name, in.JIDs = strings.TrimSpace(in.Name), all
	var ids []string
	if in.Group != "" {
		g, err := f.heldGroup(in.Group)
		if err != nil {
			return nil, err
		}
		ids, all = []string{g.ID}, append(slices.Clip(all), groups.Custodians(f.r.State(), g.ID)...)
	}
	if err := f.r.Propose(ctx, state.ForgetReleaseEntry(in.Name), state.PlaceEntry(in.Name, in.Reason, by, all, ids...)); err != nil {
		return nil, err
	}
	if len(ids) > 0 { // later members are added by their own entries
		if now := groups.Custodians(f.r.State(), ids[0]); !slices.Equal(now, all[len(in.JIDs):]) && len(now) > 0 {
			if err := f.r.Propose(ctx, state.PlaceEntry(in.Name, in.Reason, by, now)); err != nil {
				return nil, err
			}
		}
	}
	if len(unknown) > 0 {
		return &complianceapi.Done{Sentence: operation.Sentence{Text: textHeldUnknown.Text(in.Name, strings.Join(unknown[:min(len(unknown), 20)], ", "))}}, nil
	}
	return &complianceapi.Done{Sentence: operation.Sentence{Text: textHeld.Text(in.Name)}}, nil
}

func (f *Feature) heldGroup(name string) (groups.Group, error) {
	r := f.r.State()
	g, err := groups.One(name, groups.Named(r, name))
	switch {
	case err == nil && len(groups.Custodians(r, g.ID)) == 0:
		return g, invalid("group", "the user group "+g.Name+" has no members on this cluster")
	}
	return g, err
}

func (f *Feature) listHolds(context.Context, *complianceapi.None) (*complianceapi.HoldList, error) {
	out := &complianceapi.HoldList{Holds: []complianceapi.HoldLine{}}
	ends := f.releaseTimes()
	for _, h := range state.Holds(f.r.State()) {
		out.Holds = append(out.Holds, complianceapi.HoldLine{Name: h.Name, JIDs: h.JIDs, Secured: h.Secured, Created: h.Time, By: h.By, Reason: h.Reason, Groups: groups.Names(f.r.State(), h.Groups), Ends: ends[h.Name]})
	}
	return out, nil
}
