package directory

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode"

	cucm "muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/internal/model/fact"
	"muster/internal/model/person"
	"muster/internal/model/usersync"
)

// userPlan is the difference between the LDAP entries and the accounts. An account belongs to the entry whose ID it
// has recorded, or, without an ID, to the entry with its name.
type userPlan struct {
	creations []user.User
	updates   []user.User       // with the new display name and email address
	targets   map[string]string // JID → new JID
	skipped   []UserChange
	accounts  map[string]user.User
	byID      map[string]*person.Entry
	byJID     map[string]*person.Entry // nil value: several entries have the name
	entryOf   map[string]*person.Entry // of the accounts, by JID

	lostIDs bool // LDAP withholds the IDs that accounts have recorded, so a new name may be a rename
}

// planUsers compares LDAP with the accounts in the given domains.
func planUsers(r fsm.Reader, entries []person.Entry, domains []string) *userPlan {
	pl := &userPlan{
		targets:  map[string]string{},
		accounts: make(map[string]user.User, user.Count(r)),
		byID:     make(map[string]*person.Entry, 2*len(entries)),
		byJID:    make(map[string]*person.Entry, len(entries)),
		entryOf:  make(map[string]*person.Entry, len(entries)),
	}
	byName, domain := setMatchByName.Get(r, 0), strings.ToLower(setUsersDomain.Get(r, 0))
	for i := range entries {
		e := &entries[i]
		if !byName {
			pl.byID[e.ID] = e
			pl.byID[cmp.Or(e.DNID, e.ID)] = e
		}
		for _, who := range e.JIDs {
			if other, taken := pl.byJID[who.String()]; taken && other != e {
				pl.byJID[who.String()] = nil
			} else {
				pl.byJID[who.String()] = e
			}
		}
	}
	var names []string
	user.Scan(r, "", "", func(u user.User) bool {
		if slices.Contains(domains, domainOf(u.Name)) {
			names, pl.accounts[u.Name] = append(names, u.Name), u
		}
		return true
	})
	inCUCM := map[string]bool{}
	cucm.Each(r, func(name string, p cucm.Person) { inCUCM[name] = p.Gone == "" })
	hasAccount := make(map[*person.Entry]bool, len(entries))
	for _, name := range names {
		u := pl.accounts[name]
		e := pl.byID[u.Directory.ID]
		if u.Directory.ID == "" || byName {
			e = pl.byJID[name]
		}
		if e == nil || !u.FollowsDirectory() {
			continue
		}
		hasAccount[e], pl.entryOf[name] = true, e
		if !u.Locked && !inCUCM[name] {
			pl.follow(u, e, domain)
		}
	}
	pl.dropBlockedRenames(r)
	pl.lostIDs = pl.mostlyUnidentified(byName)
	for i := range entries {
		if e := &entries[i]; !hasAccount[e] && getsAccount(e) {
			pl.create(r, e, domain)
		}
	}
	return pl
}

func domainOf(name string) string {
	_, domain, _ := strings.Cut(name, "@")
	return domain
}

func (pl *userPlan) skip(name, reason string) {
	pl.skipped = append(pl.skipped, UserChange{actionSkip, name, reason})
}

// chooseJID returns an entry's JID in the first preferred domain that has one, or else in its only domain.
func (pl *userPlan) chooseJID(e *person.Entry, preferred ...string) (name string, ok bool) {
	if e.UnreadName != "" {
		pl.skip(e.DN, textUnknownID.Text(e.UnreadName))
		return "", false
	}
	if len(e.JIDs) == 0 {
		pl.skip(e.DN, textUsersNoJID.Text())
		return "", false
	}
	if !slices.ContainsFunc(e.JIDs, func(j jid.JID) bool { return j.Domain != e.JIDs[0].Domain }) {
		preferred = []string{e.JIDs[0].Domain}
	}
	for _, domain := range preferred {
		if i := slices.IndexFunc(e.JIDs, func(j jid.JID) bool { return j.Domain == domain }); i >= 0 {
			if name = e.JIDs[i].String(); pl.byJID[name] == nil {
				pl.skip(e.DN, textUsersAmbiguous.Text(name))
				return "", false
			}
			return name, true
		}
	}
	pl.skip(e.DN, textUsersNoDomain.Text())
	return "", false
}

// follow plans the changes of an existing account. An attribute without a value leaves the account's, but an email address
// that the entry no longer lists stops being a login name.
func (pl *userPlan) follow(u user.User, e *person.Entry, domain string) {
	if !slices.ContainsFunc(e.JIDs, func(j jid.JID) bool { return j.String() == u.Name }) {
		if to, ok := pl.chooseJID(e, domainOf(u.Name), domain); ok {
			pl.targets[u.Name] = to
		}
	}
	name, email, origin := cmp.Or(fit(e.Name, user.MaxDisplayName), u.DisplayName), u.Email, u.EmailOrigin
	if listed := fit(e.Email, user.MaxEmail); listed != "" {
		email, origin = listed, user.EmailListed
	} else if origin == user.EmailListed && email != "" {
		origin = user.EmailUnverified
	}
	if name != u.DisplayName || email != u.Email || origin != u.EmailOrigin {
		u.DisplayName, u.Email, u.EmailOrigin = name, email, origin
		pl.updates = append(pl.updates, u)
	}
}

// fit returns an attribute as one line, or "" if it has more bytes than an account can hold.
func fit(value string, limit int) string {
	if len(value) > limit {
		return ""
	}
	return strings.Join(strings.FieldsFunc(value, unicode.IsControl), " ")
}

// dropBlockedRenames skips each rename to a JID that stays taken, and the renames that wait for it.
func (pl *userPlan) dropBlockedRenames(r fsm.Reader) {
	for dropped := true; dropped; {
		dropped = false
		for _, from := range slices.Sorted(maps.Keys(pl.targets)) {
			to := pl.targets[from]
			staysTaken := user.Exists(r, to) && pl.targets[to] == ""
			switch {
			case user.CheckNotDutyJID(r, to) != nil:
				pl.skip(from, textUsersDutyJID.Text(to))
			case staysTaken || user.RemoteTransport(r, jid.MustParse(to)) != "":
				pl.skip(from, textUsersRenameBlocked.Text(to))
			default:
				continue
			}

			delete(pl.targets, from)
			dropped = true
		}
	}
}

func (pl *userPlan) create(r fsm.Reader, e *person.Entry, domain string) {
	elsewhere := func(j jid.JID) bool { return user.RemoteTransport(r, j) != "" || user.MovedTo(r, j.String()) != "" }
	if slices.ContainsFunc(e.JIDs, elsewhere) {
		return // peers often share one LDAP directory
	}
	name, ok := pl.chooseJID(e, domain)
	switch holder, taken := pl.accounts[name]; {
	case !ok:
	case user.CheckNotDutyJID(r, name) != nil:
		pl.skip(name, textUsersDutyJID.Text(name))
	case taken && !holder.FollowsDirectory():
		pl.skip(name, textUsersLocalPassword.Text())
	case e.UnreadID != "" && (pl.lostIDs || taken && pl.targets[name] == ""):
		pl.skip(name, textUnknownID.Text(e.UnreadID))
	case taken && pl.targets[name] == "":
		pl.skip(name, textUsersOtherEntry.Text())
	default:
		pl.creations = append(pl.creations, user.User{Name: name, IM: true, Presence: true, DisplayName: fit(e.Name, user.MaxDisplayName),
			Email: fit(e.Email, user.MaxEmail), EmailOrigin: user.EmailListed, Directory: user.Directory{ID: e.ID, PasswordSet: e.PasswordSet}})
	}
}

// getsAccount reports whether an entry is given an account. An unknown state does not prevent it: a new account has no
// credentials, so LDAP or the identity provider decides on its first login.
func getsAccount(e *person.Entry) bool {
	return e.Blocked() != fact.Yes && (!e.Builtin || e.Disabled == fact.No)
}

// mostlyUnidentified tells a site that has lost access to the entry IDs from one whose accounts were always matched by DN.
func (pl *userPlan) mostlyUnidentified(byName bool) bool {
	balance := 0
	for name, u := range pl.accounts { // order: counted
		switch e := pl.byJID[name]; {
		case e == nil || e.UnreadID == "":
		case unidentified(u.Directory, e.Account, byName):
			balance++
		case u.Directory.ID != "":
			balance--
		}
	}
	return balance > 0
}

// nextRenames returns the renames that are possible now.
func (pl *userPlan) nextRenames(r fsm.Reader) []usersync.Rename {
	next, _ := usersync.Renames{
		Targets:   pl.targets,
		Exists:    func(name string) bool { return user.Exists(r, name) },
		Settled:   func(name string) bool { return user.MessagesSettled(r, name) },
		Temporary: func(from string) (id, domain string) { return pl.accounts[from].Directory.ID, domainOf(from) },
	}.Next()
	return next
}
