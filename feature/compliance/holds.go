package compliance

import (
	"context"
	"slices"
	"strings"
	"time"

	groups "muster/feature/identity/groups/state"
	roles "muster/feature/identity/roles/state"
	rooms "muster/feature/messaging/rooms/state"
	"muster/feature/records/state"
	"muster/fsm/user"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/operation"
	"muster/internal/phrase"
)

var (
	textHeld        = phrase.New("compliance.held", "Legal hold %s is in effect. Earlier messages are being copied from the message archive; nothing is deleted meanwhile.")
	textHeldUnknown = phrase.New("compliance.held-unknown", "Legal hold %s is in effect, but these are not current users or rooms: %s. Check the spelling unless they are deleted or federated.")
	textReleased    = phrase.New("compliance.released", "Legal hold %s is released. Its records and files expire normally unless another hold covers them.")
)

// None is the input of a list.
type None struct{}

// Done is the result of a change.
type Done struct {
	operation.Sentence
}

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

// NewHold is the input of compliance.hold.
type NewHold struct {
	Name   string   `json:"name" label:"Name" arg:"" help:"Name of the hold, such as a case number."`
	JIDs   []string `json:"jids" label:"Users and rooms" arg:"" optional:"" help:"JIDs of the users and MUC rooms."`
	Group  string   `json:"group" label:"User group" help:"Name or ID of a user group whose present and future members the hold covers."`
	Reason string   `json:"reason" label:"Reason" help:"Reason for the hold."`
}

// AuditSubject implements operation.Described.
func (h *NewHold) AuditSubject() string {
	return strings.TrimSpace(h.Name + " " + strings.Join(h.JIDs, " ") + " " + strings.TrimSpace(h.Group+" "+h.Reason))
}

// ListsTargets implements operation.Bulk.
func (*NewHold) ListsTargets() bool { return true }

func (f *Feature) placeHold(ctx context.Context, in *NewHold) (*Done, error) {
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
	if err := f.r.Propose(ctx, state.PlaceEntry(in.Name, in.Reason, by, all, ids...)); err != nil {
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
		return &Done{operation.Sentence{Text: textHeldUnknown.Text(in.Name, strings.Join(unknown[:min(len(unknown), 20)], ", "))}}, nil
	}
	return &Done{operation.Sentence{Text: textHeld.Text(in.Name)}}, nil
}

func (f *Feature) heldGroup(name string) (groups.Group, error) {
	r := f.r.State()
	g, err := groups.One(name, groups.Named(r, name))
	switch {
	case !groups.Unified(r):
		return g, invalid("group", "a hold on a group requires cluster version 7; run muster cluster version raise")
	case err == nil && len(groups.Custodians(r, g.ID)) == 0:
		return g, invalid("group", "the user group "+g.Name+" has no members on this cluster")
	}
	return g, err
}

// Release is the input of compliance.release.
type Release struct {
	Name   string `json:"name" label:"Name" arg:"" help:"Name of the hold."`
	Reason string `json:"reason" label:"Reason" required:"" help:"Reason for the release, for the audit log."`
}

func (f *Feature) releaseHold(ctx context.Context, in *Release) (*Done, error) {
	by, _ := f.actor(ctx)
	if slices.ContainsFunc(state.Holds(f.r.State()), func(h state.Hold) bool { return h.Name == in.Name && slices.Contains(h.JIDs, by) }) {
		return nil, fault.New(fault.Forbidden, "compliance.release", in.Name, "this hold covers your own account; another compliance officer must release it")
	}
	return &Done{operation.Sentence{Text: textReleased.Text(in.Name)}}, f.r.Propose(ctx, state.ReleaseEntry(in.Name))
}

// HoldList is the result of compliance.holds.
type HoldList struct {
	Holds []HoldLine `json:"holds"`
}

// HoldLine is a legal hold.
type HoldLine struct {
	Name    string    `json:"name"`
	JIDs    []string  `json:"jids"`
	Secured bool      `json:"secured"` // earlier messages have been copied
	Created time.Time `json:"created"`
	By      string    `json:"by"`
	Reason  string    `json:"reason"`
	Groups  []string  `json:"groups,omitempty"`
}

func (f *Feature) listHolds(context.Context, *None) (*HoldList, error) {
	out := &HoldList{Holds: []HoldLine{}}
	for _, h := range state.Holds(f.r.State()) {
		out.Holds = append(out.Holds, HoldLine{h.Name, h.JIDs, h.Secured, h.Time, h.By, h.Reason, groups.Names(f.r.State(), h.Groups)})
	}
	return out, nil
}
