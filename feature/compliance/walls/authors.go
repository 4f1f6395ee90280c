package walls

import (
	"slices"
	"time"

	"muster/feature/contacts/blocking/state"
	groups "muster/feature/identity/groups/state"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// A message stays on the side on which it was written.

// SeparatesAuthor implements router.Walls. Users always read what they wrote themselves.
func (w *walls) SeparatesAuthor(reader jid.JID, a router.Author) bool {
	author, err := jid.Parse(a.Account)
	own := w.sidesOf(reader)
	if err != nil || len(own) == 0 || author == reader.Bare() {
		return false
	}

	deleted := author.Local != "" && !user.Exists(w.state, a.Account)
	present, name := w.memberships[author], a.Account
	if deleted {
		ids, known := groups.OfDeleted(w.state, a.Account)
		if !known && user.IsLocal(w.state, author) || known && slices.ContainsFunc(own, w.hasReportedParty) {
			return true // the author may have been on either side
		}
		if known {
			present, name = ids, user.OwnerName(w.state, a.Account)
		}
	}

	periods := groups.Periods(w.state, name)
	if len(periods) == 0 && !deleted && a.JID.Domain == author.Domain {
		return w.Separates(reader, author)
	}

	for _, id := range present {
		if !slices.ContainsFunc(periods, func(p groups.Period) bool { return p.Group == id && p.Until.IsZero() }) {
			periods = append(periods, groups.Period{Group: id})
		}
	}
	return slices.ContainsFunc(own, func(at side) bool {
		which := w.sideAt(at.wall, a, author, periods)
		return which != 0 && which|at.which == bothSides
	})
}

// hasReportedParty reports whether a wall has a group of a peer, which does not report its deleted members.
func (w *walls) hasReportedParty(at side) bool {
	of := &w.all[at.wall]
	reported := func(p state.Party) bool { return p.Kind != state.Domain && !isLocalParty(of, p) }
	return slices.ContainsFunc(slices.Concat(of.Sides[0], of.Sides[1]), reported)
}

// sideAt returns the side.which of a message at one wall; 0 for neither side. The author's groups of that time decide.
// An author who had none counts for the first side taken later, because walls and their groups are set up after the
// conversations that they protect. Only a wall that already stood has placed such an author by the domain.
func (w *walls) sideAt(wall int, a router.Author, account jid.JID, periods []groups.Period) uint8 {
	var then, later uint8
	var first time.Time
	for _, p := range periods {
		which := whichAt(w.parties[p.Group], wall)
		ended := !p.Until.IsZero() && a.Written.After(p.Until.Add(groups.ClockSkew))
		switch {
		case which == 0 || ended:
		case !p.From.After(a.Written.Add(groups.ClockSkew)):
			then |= which
		case later == 0 || p.From.Before(first):
			later, first = which, p.From
		case p.From.Equal(first):
			later |= which
		}
	}

	byDomain := whichAt(w.withDomains(w.withDomains(nil, a.JID), account), wall)
	presumed := slices.ContainsFunc(w.users[account], func(s side) bool { return s.wall == wall && s.presumed })
	switch {
	case then != 0 && presumed:
		return then | byDomain
	case then != 0:
		return then
	case later == 0 || byDomain != 0 && a.Written.After(w.all[wall].created):
		return byDomain
	}
	return later
}

func whichAt(sides []side, wall int) (which uint8) {
	for _, s := range sides {
		if s.wall == wall {
			which |= s.which
		}
	}
	return which
}
