package cucm

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	bots "muster/feature/identity/bots/state"
	"muster/feature/identity/cucm/state"
	scheme "muster/feature/identity/scheme/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/log"
)

// Why somebody of the call manager is no user here.
const (
	goneDisabled  = "not enabled for IM and presence"
	goneElsewhere = "another home cluster"
	goneInactive  = "no longer in the LDAP directory"
	goneRemoved   = "deleted in CUCM"
)

// whyGone says why a person is no user here; "" if she is one, or if that is unknown (see omittedOf).
func whyGone(p Person) string {
	switch {
	case p.Active == fact.No:
		return goneInactive
	case p.Home == fact.No:
		return goneElsewhere
	case p.Enabled == fact.No:
		return goneDisabled
	}
	return ""
}

// step is what has to be written for one address.
type step struct {
	address string
	entry   *log.Entry // about the user; nil: only what the call manager says is noted
	said    state.Person
}

// census is all that is known of the people of all call managers.
type census struct {
	people  map[string]Person            // by key
	lines   map[string]map[string][]Line // of each call manager whose lines could be read, by the person's UUID
	read    map[string]bool              // call managers whose people are all here
	awaited map[string]bool              // those that are still to be read: their users stay as they are
}

// key tells people of several call managers apart.
func key(source, uuid string) string {
	if source == "" {
		return uuid
	}
	return source + "/" + uuid
}

// plan is all that a complete knowledge of the call managers' people comes to.
type plan struct {
	steps   []step         // without losses
	losses  []step         // users who are to be disabled
	users   map[string]int // that the synchronisation looks after now, before these steps, by call manager
	gone    map[string]int // users who are none at the call manager, without the losses
	enabled map[string]int // people who are users here
	pairs   []state.Pair
	refused []refusal
	claims  []claim
	omitted map[string]omissions // by CUCM cluster
	chosen  map[string]Person    // who is a user, by address

	renames []rename          // that can be proposed now
	pinned  map[string]string // by key: the present JID of users who are still to be renamed
	waiting bool              // a rename or a new account must wait, so the plan is incomplete
	paused  bool              // the IM address scheme is being changed, so there is no plan
}

// refusal is somebody of a call manager who cannot be a user.
type refusal struct {
	state.Refusal
	source string
}

// decide compares the people of the call managers with the users here.
func decide(r fsm.Reader, domain string, c census) *plan {
	names := naming{user.Scheme.Get(r, 0), domain}
	if scheme.Changing(r) { // after reading the setting, which changes in the same entry
		return &plan{paused: true}
	}
	known := map[string]state.Person{}
	state.Each(r, func(address string, p state.Person) { known[address] = p })
	out := &plan{users: map[string]int{}, gone: map[string]int{}, enabled: map[string]int{}}
	c.people = out.keepUnknown(c.people, known)
	out.planRenames(r, names, c, known)
	out.chosen = out.choose(names, c, known)
	out.holdReused(known)
	for address, p := range out.chosen { // order: sorted below
		if bots.BotID(r, address) != 0 {
			out.refused = append(out.refused, refusal{state.Refusal{UserID: p.UserID, Why: "has the JID of a bot, so no account is created; rename the bot"}, p.Source})
			delete(out.chosen, address)
			continue
		}
		if user.CheckNotDutyJID(r, address) != nil {
			out.refused = append(out.refused, refusal{state.Refusal{UserID: p.UserID, Why: "has the JID of a present or deleted duty, so no account is created; change the user's ID or directory URI"}, p.Source})
			delete(out.chosen, address)
			continue
		}
		out.enabled[p.Source]++
		if _, moving := user.PendingRename(r, address); (moving || user.Moving(r, address)) && !user.Exists(r, address) {
			out.waiting = true
		} else if peer := user.MovedTo(r, address); peer != "" {
			out.refused = append(out.refused, refusal{state.Refusal{UserID: p.UserID, Why: "was moved to the cluster " + peer + ", so no account is created here; clear Home Cluster in CUCM"}, p.Source})
		} else if s, ok := wanted(r, address, p, known); ok {
			out.steps = append(out.steps, s)
		}
	}
	for address, was := range known { // order: sorted below
		if was.Gone == "" {
			out.users[was.Source]++
		}
		if _, ok := out.chosen[address]; ok {
			continue
		}
		if was.Gone != "" {
			out.gone[was.Source]++
		}
		if c.read[was.Source] { // else it is not read yet, or is none of the call managers any more
			out.leave(r, address, was, c.people)
		}
	}
	byAddress := func(a, b step) int { return strings.Compare(a.address, b.address) }
	slices.SortFunc(out.steps, byAddress)
	slices.SortFunc(out.losses, byAddress)
	slices.SortFunc(out.pairs, func(a, b state.Pair) int {
		return cmp.Or(strings.Compare(a.Address, b.Address), strings.Compare(a.Other, b.Other))
	})
	slices.SortFunc(out.refused, func(a, b refusal) int { return strings.Compare(a.UserID, b.UserID) })
	return out
}

// choose gives each person who is a user here an address (XEP-0106). Of two who would have the same one, it is whose it was
// before, else whose user id is written like it, else who is in the first call manager.
func (pl *plan) choose(names naming, c census, known map[string]state.Person) map[string]Person {
	chosen := make(map[string]Person, len(c.people))
	for _, p := range c.people { // order: the better one wins, whoever comes first
		if whyGone(p) != "" || omittedOf(p) != nil {
			continue
		}
		address := pl.pinned[key(p.Source, p.UUID)]
		j, ok := names.jidOf(p)
		if !ok {
			pl.refused = append(pl.refused, refusal{state.Refusal{UserID: p.UserID, Why: names.explain(p)}, p.Source})
			if address == "" {
				continue
			}
		}
		address = cmp.Or(address, j.String())
		if was, ok := known[address]; ok && was.Gone == "" && c.awaited[was.Source] {
			pl.pairs = append(pl.pairs, state.Pair{Address: address, User: was.UserID, Other: p.UserID, UserSource: was.Source, OtherSource: p.Source})
			continue
		}
		other, taken := chosen[address]
		if taken {
			if better(p, other, j.Local, known[address]) {
				p, other = other, p
				chosen[address] = other
			}
			pl.pairs = append(pl.pairs, state.Pair{Address: address, User: other.UserID, Other: p.UserID, OtherSource: p.Source})
			continue
		}
		chosen[address] = p
	}
	for i := range pl.pairs { // of three the last one has it
		if p, ok := chosen[pl.pairs[i].Address]; ok {
			pl.pairs[i].User, pl.pairs[i].UserSource = p.UserID, p.Source
		}
	}
	return chosen
}

func better(p, other Person, local string, was state.Person) bool {
	rank := func(p Person) int {
		switch {
		case p.UUID == was.UUID && p.Source == was.Source:
			return 0
		case jid.Escape(p.UserID) == local:
			return 1
		}
		return 2
	}
	return cmp.Or(cmp.Compare(rank(p), rank(other)), strings.Compare(p.Source, other.Source), strings.Compare(p.UUID, other.UUID)) < 0
}

// wanted returns what it takes for a person to be a user here; false if nothing. What administrators changed here stays,
// until the call manager says something new.
func wanted(r fsm.Reader, address string, p Person, known map[string]state.Person) (step, bool) {
	said := state.Person{UUID: p.UUID, UserID: p.UserID, Name: short(p.Name, user.MaxDisplayName), Email: short(p.Email, user.MaxEmail), Source: p.Source,
		Profile: p.Profile, URI: short(p.URI, user.MaxEmail)}
	was, before := known[address]
	if before && was == said {
		return step{}, false
	}
	s := step{address: address, said: said}
	u, exists := user.Get(r, address)
	if !exists {
		s.entry = user.CreateEntry(user.User{Name: address, IM: true, Presence: true, DisplayName: said.Name, Email: said.Email})
		return s, true
	}
	var up user.Update
	yes, some := true, false
	if before && was.Gone != "" {
		up.IM, up.Presence, some = &yes, &yes, true
	}
	if u.DisplayName != said.Name && (before && was.Name != said.Name || u.DisplayName == "") {
		up.DisplayName, some = &said.Name, true
	}
	if u.Email != said.Email && (before && was.Email != said.Email || u.Email == "") {
		up.Email, some = &said.Email, true
	}
	if some {
		s.entry = user.UpdateEntry(address, up)
	}
	return s, true
}

// leave decides about a user who came from the call manager and is none there now. The account and its data stay.
func (pl *plan) leave(r fsm.Reader, address string, was state.Person, people map[string]Person) {
	now := was
	now.Gone = goneRemoved
	if p, ok := people[key(was.Source, was.UUID)]; ok {
		if omittedOf(p) != nil {
			return
		}
		if now.Gone = whyGone(p); now.Gone == "" { // the user id was changed: there is another address
			now.Gone = "now " + short(p.UserID, 200)
		}
	}
	if now == was {
		return
	}
	s := step{address: address, said: now}
	if was.Gone != "" {
		pl.steps = append(pl.steps, s)
		return
	}
	if u, ok := user.Get(r, address); ok && user.IsLastAdmin(r, u) {
		pl.refused = append(pl.refused, refusal{state.Refusal{UserID: was.UserID, Why: "is the last administrator of the cluster, and stays enabled here: " + now.Gone}, was.Source})
		return
	}
	no := false
	s.entry = user.UpdateEntry(address, user.Update{IM: &no, Presence: &no})
	pl.losses = append(pl.losses, s)
}

// short cuts a text to so many bytes, at the end of a letter.
func short(text string, most int) string {
	text = fsm.Text(text)
	if len(text) <= most {
		return text
	}
	for most > 0 && !utf8.RuneStart(text[most]) {
		most--
	}
	return text[:most]
}
