package walls

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"muster/feature/contacts/blocking/reach"
	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm/config"
	"muster/internal/fault"
	"muster/internal/jid"
	"muster/internal/phrase"
	"muster/router"
)

// Pair is the input of wall.check.
type Pair struct {
	From string `json:"from" label:"Sender or watcher" arg:"" account:"any" also:"unknown,federated,domain" help:"JID of the sender or watcher."`
	To   string `json:"to" label:"Recipient" arg:"" account:"any" also:"unknown,federated,domain" help:"JID of the recipient."`
}

// Reachability is the output of wall.check.
type Reachability struct {
	Checks []Finding   `json:"checks"`
	Sides  []Placement `json:"sides,omitempty"`
}

// Placement explains why a JID is on one side of the wall that separates the two.
type Placement struct {
	JID   string `json:"jid"`
	Side  string `json:"side"` // A or B
	Party string `json:"party"`
	Path  string `json:"path"`
}

// Finding is the result for one kind of traffic.
type Finding struct {
	Traffic string `json:"traffic"` // messages, subscription or presence
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason"`
}

var (
	textByWall       = phrase.New("wall.by-wall", "the ethical wall %s separates them")
	textByPeer       = phrase.New("wall.by-peer", "a peer cluster reports this member; run the test there to see through which groups")
	textByBlock      = phrase.New("wall.by-block", "%s blocks %s")
	textByList       = phrase.New("wall.by-list", "a privacy list of %s denies it")
	textUnsubscribed = phrase.New("wall.unsubscribed", "%s has not approved a subscription")
)

// party parses a JID, or the name of a user who exists in exactly one IM domain.
func (f *Feature) party(text string) (jid.JID, error) {
	var users []jid.JID
	for _, domain := range config.Domains(f.r.State()) {
		if j, err := jid.Parse(text + "@" + domain); err == nil && f.r.IsUser(j.Bare()) {
			users = append(users, j)
		}
	}
	j, err := jid.Parse(text)
	switch {
	case len(users) == 1:
		return users[0], nil
	case len(users) > 1:
		return j, fault.New(fault.BadRequest, "wall.check", text, text+" is a user in several domains; enter the JID")
	case err != nil, j.Local != "" && f.r.IsLocal(j) && !f.r.IsUser(j.Bare()), j.Local == "" && !f.r.IsLocal(j) && !strings.Contains(j.Domain, "."):
		return j, fault.New(fault.NotFound, "wall.check", text, "there is no user "+text)
	}
	return j, nil
}

// check explains what the filters would decide now. Federation policy and remote servers are not asked.
func (f *Feature) check(_ context.Context, in *Pair) (*Reachability, error) {
	var ends [2]jid.JID
	for i, text := range []string{in.From, in.To} {
		j, err := f.party(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		ends[i] = j
	}
	from, to := ends[0], ends[1]
	why := func(owner, other jid.JID, t state.Traffic) string {
		rules := reach.Load(f.r.State(), owner)
		switch cause, w := rules.Inbound(f.r, owner.Resource, other, t), f.walls(); {
		case w != nil && w.Separates(owner, other):
			return textByWall.Text(w.between(owner, other).label())
		case cause == router.Blocklist:
			return textByBlock.Text(owner.Bare().String(), other.String())
		case cause == router.PrivacyList:
			return textByList.Text(owner.Bare().String())
		}
		return ""
	}
	presence := cmp.Or(why(to, from, state.PresenceOut), why(from, to, state.PresenceIn))
	if presence == "" && f.r.IsLocal(to) && !reach.Authorized(f.r, to, from) {
		presence = textUnsubscribed.Text(to.Bare().String())
	}
	out := &Reachability{}
	if w := f.walls(); w != nil && w.Separates(from, to) {
		out.Sides = append(f.placements(w.between(from, to), from), f.placements(w.between(from, to), to)...)
	}
	for _, c := range [][2]string{
		{"messages", cmp.Or(why(from, to, state.Other), why(to, from, state.Message))},
		{"subscription", cmp.Or(why(from, to, state.Other), why(to, from, state.Other))},
		{"presence", presence},
	} {
		out.Checks = append(out.Checks, Finding{c[0], c[1] == "", c[1]})
	}
	return out, nil
}

// placements returns the groups that put a JID behind a wall, or else its domains.
func (f *Feature) placements(w *wall, j jid.JID) []Placement {
	r, name := f.r.State(), j.Bare().String()
	reported := reportedMembers(r)
	var byGroup, byDomain []Placement
	for i, parties := range w.Sides {
		for n, label := range names(r, parties) {
			p, at := parties[n], Placement{JID: name, Side: string("AB"[i]), Party: label}
			switch m, member := groups.MemberOf(r, p.GroupID(), name); {
			case p.Kind == state.Domain:
				if j.Domain == p.Name || strings.HasSuffix(j.Domain, "."+p.Name) {
					byDomain = append(byDomain, at)
				}
			case member && isLocalParty(w, p):
				g, _ := groups.Get(r, p.GroupID())
				if at.Path = groups.Path(g, m); m.Restricted {
					at.Path += " (" + groups.Status(r, m) + ")"
				}
				byGroup = append(byGroup, at)
			case slices.Contains(reported[groupOf(w.peerID, p.Key())], name):
				at.Path = textByPeer.Text()
				byGroup = append(byGroup, at)
			}
		}
	}
	if len(byGroup) > 0 {
		return byGroup
	}
	return byDomain
}
