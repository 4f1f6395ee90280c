package compliance

import (
	"context"
	"slices"
	"strings"

	groups "muster/feature/identity/groups/state"
	roles "muster/feature/identity/roles/state"
	"muster/feature/records/state"
	"muster/internal/admin/complianceapi"
	"muster/internal/fault"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var (
	textHeld        = phrase.New("compliance.held", "Legal hold %s is in effect. Earlier messages are being copied from the message archive; nothing is deleted meanwhile.")
	textHeldUnknown = phrase.New("compliance.held-unknown", "%s These JIDs are no current users or rooms: %s.")
	textExtended    = phrase.New("compliance.extended", "The existing legal hold %s was extended, and retains its earlier JIDs and reason.")
	textHeldDomain  = phrase.New("compliance.held-domain", "%s It does not cover the users of a domain, only the messages of the server or component itself: %s.")
	textLongReason  = phrase.New("compliance.long-reason", "a legal hold's reasons are limited to %d bytes together; shorten this one or leave it out")

	textNoDomainHold = phrase.New("compliance.no-domain-hold", "there is no user or room %s, and a legal hold cannot cover the users of a domain. "+
		"Hold a user group, or set a retention rule for the domain. For the messages of a server or component itself, use --allow-unknown")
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
	var domains []string
	for i, text := range in.JIDs {
		name, err := parseJID(f.r.State(), "jids", text)
		if err != nil {
			return nil, err
		}
		if !strings.Contains(name, "@") {
			domains = append(domains, name)
		}
		in.JIDs[i] = name
	}
	if len(domains) > 0 && !in.AllowUnknown {
		return nil, fault.New(fault.NotFound, "compliance.hold", "jids", textNoDomainHold.Text(domains[0]))
	}
	in.Name = strings.TrimSpace(in.Name)

	var ids, members []string
	if in.Group != "" {
		g, err := groups.One(in.Group, groups.Named(f.r.State(), in.Group))
		if err != nil {
			return nil, err
		}
		ids, members = []string{g.ID}, groups.Custodians(f.r.State(), g.ID)
		if len(members) == 0 {
			return nil, invalid("group", "the user group "+g.Name+" has no members on this cluster")
		}
	}

	former, unknown := f.withoutAccount(in.JIDs)
	earlier, extends := f.holdNamed(in.Name)
	reason := joinReasons(earlier, in.Reason, len(unknown) > 0)
	if len(reason) > state.MaxReason {
		return nil, fault.New(fault.TooLarge, "compliance.hold", "reason", textLongReason.Text(state.MaxReason-len(unknownAllowed)))
	}
	by, _ := f.actor(ctx)

	defer f.unmatched.expire()
	place := state.PlaceEntry(in.Name, reason, by, slices.Concat(in.JIDs, members), ids...)
	if err := f.r.Propose(ctx, state.ForgetReleaseEntry(in.Name), place); err != nil {
		return nil, err
	}
	if len(ids) > 0 { // later members are added by their own entries
		if now := groups.Custodians(f.r.State(), ids[0]); !slices.Equal(now, members) && len(now) > 0 {
			if err := f.r.Propose(ctx, state.PlaceEntry(in.Name, reason, by, now)); err != nil {
				return nil, err
			}
		}
	}

	text := textHeld.Text(in.Name)
	if extends {
		text = textExtended.Text(in.Name)
	}
	if others := slices.Concat(former, unknown); len(others) > 0 {
		text = textHeldUnknown.Text(text, strings.Join(others[:min(len(others), 20)], ", "))
	}
	if len(domains) > 0 {
		text = textHeldDomain.Text(text, strings.Join(domains, ", "))
	}
	return &complianceapi.Done{Text: text}, nil
}

func (f *Feature) holdNamed(name string) (state.Hold, bool) {
	for _, h := range state.Holds(f.r.State()) {
		if h.Name == name {
			return h, true
		}
	}
	return state.Hold{}, false
}

// joinReasons returns the reason to store for a hold that is placed or extended.
func joinReasons(earlier state.Hold, added string, allowUnknown bool) string {
	reason, allowed := reasonOf(earlier)
	switch {
	case reason == "":
		reason = added
	case added != "" && !strings.Contains("; "+reason+"; ", "; "+added+"; "):
		reason += "; " + added
	}

	if allowed || allowUnknown {
		reason += unknownAllowed
	}
	return reason
}

func (f *Feature) listHolds(context.Context, *complianceapi.None) (*complianceapi.HoldList, error) {
	out := &complianceapi.HoldList{Holds: []complianceapi.HoldLine{}}
	ends := f.releaseTimes()
	for _, h := range state.Holds(f.r.State()) {
		line := complianceapi.HoldLine{Name: h.Name, JIDs: h.JIDs, Secured: h.Secured, Created: h.Time, By: h.By, Groups: groups.Names(f.r.State(), h.Groups), Ends: ends[h.Name]}
		line.Reason, line.AllowUnknown = reasonOf(h)
		line.Former, line.Unknown = f.withoutAccount(h.JIDs)
		out.Holds = append(out.Holds, line)
	}
	return out, nil
}
