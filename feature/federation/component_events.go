package federation

import (
	"hash/maphash"
	"slices"
	"sync"
	"time"

	rosterstate "muster/feature/contacts/roster/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
	"muster/router/presencestore"
	"muster/router/stanza"
)

// What programs are told by their rights (XEP-0356): changes of contact lists, and who is present. The node tells to which
// the program is connected: it knows all rows of presence, and every change of the log.

// Contacts says what somebody who may read contact lists is told of a change: whose list it is, and the <query/> of a push; nil: nothing.
type Contacts func(r *router.Router, ch fsm.Change) (owner jid.JID, query []byte)

// Contacts takes how changes of contact lists are told.
func (f *Feature) Contacts(told Contacts) *Feature {
	f.contacts = told
	return f
}

// informed are the programs that a node tells of presence.
type informed struct {
	mu sync.Mutex // held while a program is told of a row, so that what is older is not told later
}

// connectedWith returns the programs that are connected here and have a right.
func (f *Feature) connectedWith(has func(Right) bool) (all []string) {
	if f.components.Since == nil || f.r.Live().String(informs) == "" {
		return nil
	}
	for _, domain := range f.componentNames() {
		if slices.ContainsFunc(f.Rights(domain), has) && !f.components.Since(domain).IsZero() {
			all = append(all, domain)
		}
	}
	return all
}

func seesPresence(r Right) bool { return r.Access == "presence" }

// seesContacts reports whether a program is told of the presence of people's contacts abroad.
func (f *Feature) seesContacts(program string) bool {
	return slices.ContainsFunc(f.Rights(program), func(r Right) bool { return r.Access == "presence" && r.Type == "roster" })
}

// inform sends a program something that it need not answer.
func (f *Feature) inform(program string, p *stanza.Packet, done func(error)) {
	p = p.Clone()
	p.To = jid.JID{Domain: program}
	f.carry(p, done)
}

func ignore(error) {}

// contactsChanged pushes a change of somebody's contact list to the programs that may read it (section 4.4).
func (f *Feature) contactsChanged(ch fsm.Change) {
	if f.contacts == nil {
		return
	}
	to := f.connectedWith(func(r Right) bool { return r.Pushed })
	if len(to) == 0 {
		return
	}
	if owner, query := f.contacts(f.r, ch); query != nil {
		push := stanza.WithInner(stanza.KindIQ, stanza.TypeSet, "push-"+newName(), owner, jid.JID{}, query)
		for _, program := range to {
			f.inform(program, push, ignore)
		}
	}
}

// rowChanged tells programs of the presence of somebody here (section 7.1).
func (f *Feature) rowChanged(ch presencestore.Change) {
	to := f.connectedWith(seesPresence)
	if len(to) == 0 {
		return
	}
	raw := ch.Unavailable
	if ch.After != nil {
		raw = ch.After.Stanza()
	}
	p := present(ch.User.WithResource(ch.Resource), raw, ch.After != nil)
	f.informed.mu.Lock()
	defer f.informed.mu.Unlock()
	for _, program := range to {
		f.inform(program, p, ignore)
	}
}

// present is a presence as it is broadcast; raw may be empty.
func present(from jid.JID, raw []byte, available bool) *stanza.Packet {
	p, err := stanza.ParsePacket(raw)
	if err != nil || p.Kind != stanza.KindPresence {
		p = &stanza.Packet{Kind: stanza.KindPresence}
	}
	if p.From = from; !available {
		p.Type = stanza.TypeUnavailable
	}
	return p
}

// informStep is after how many rows a program has to have taken what it was sent.
const informStep = 500

// informAll tells a program that has connected who is present (section 8).
func (f *Feature) informAll(program string) {
	if !slices.ContainsFunc(f.Rights(program), seesPresence) {
		return
	}
	people := map[jid.JID]bool{}
	for _, n := range cluster.Nodes(f.r.State()) {
		f.r.PresenceStore().Each(n.ID, func(row presencestore.Row) bool {
			people[row.User] = true
			return true
		})
	}
	count := 0
	for who := range people {
		f.informed.mu.Lock()
		rows := f.r.PresenceStore().Rows(who)
		taken := make(chan error, len(rows))
		for _, row := range rows {
			f.inform(program, present(who.WithResource(row.Resource), row.Stanza(), true), func(err error) { taken <- err })
		}
		f.informed.mu.Unlock()
		if count += len(rows); count >= informStep && len(rows) > 0 {
			if count = 0; <-taken != nil {
				return // it is gone
			}
		}
	}
	if f.seesContacts(program) && f.Open() {
		f.askContacts()
	}
}

// askContacts asks the servers of people's contacts who is present: the answers are told like any other presence.
func (f *Feature) askContacts() {
	asked := map[jid.JID]bool{}
	user.Scan(f.r.State(), "", "", func(u user.User) bool {
		who, err := jid.Parse(u.Name)
		if err != nil {
			return true
		}
		for _, item := range rosterstate.OwnItems(f.r.State(), who) {
			if seen(item) && !asked[item.Contact] && f.Talks(item.Contact.Domain) && !f.gatewayOnly(item.Contact.Domain) {
				asked[item.Contact] = true
				f.r.RoutePacket(stanza.WithInner(stanza.KindPresence, stanza.TypeProbe, "", who, item.Contact, nil))
			}
		}
		return true
	})
}

// seen reports whether a contact's presence is shown to the owner of the list.
func seen(item rosterstate.Item) bool { return item.Sub.HasTo() }

// shown is what programs were told last of the presence of somebody abroad.
type shown struct {
	at   time.Time
	what uint64
}

type shownByResource struct{ shown map[string]shown }

type shownKey struct{}

// shownFor is for how long the same is not told again: a server tells each of the people who may know.
const (
	shownFor = 2 * time.Second
	maxShown = 100
)

var shownSeed = maphash.MakeSeed()

// contactShown tells programs of the presence of somebody abroad who is a contact of somebody here (section 7.4).
func (f *Feature) contactShown(c *router.Ctx, p *stanza.Packet) {
	if p.Kind != stanza.KindPresence || p.Type != "" && p.Type != stanza.TypeUnavailable || f.r.Live().String(informs) == "" {
		return
	}
	to := slices.DeleteFunc(f.componentNames(), func(program string) bool { return program == p.From.Domain || !f.seesContacts(program) })
	if len(to) == 0 {
		return
	}
	if item, ok := rosterstate.Get(c.State(), p.To.Bare(), c.User()); !ok || !seen(item) {
		return
	}
	a := router.Value(c.Actor, shownKey{}, func() *shownByResource { return &shownByResource{} })
	now := shown{time.Now(), maphash.String(shownSeed, p.Type+"\x00"+string(p.Inner))}
	if last, ok := a.shown[p.From.Resource]; ok && last.what == now.what && now.at.Sub(last.at) < shownFor {
		return
	}
	if a.shown == nil || len(a.shown) >= maxShown {
		a.shown = map[string]shown{}
	}
	a.shown[p.From.Resource] = now
	for _, program := range to {
		f.inform(program, p, ignore)
	}
}
