package search

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"muster/auth/names"
	"muster/fsm"
	"muster/fsm/user"
	"muster/internal/format/namematch"
	"muster/internal/jid"
	"muster/internal/model/person"
	"muster/internal/process/panics"
	"muster/router"
)

// rank is the way in which somebody matches, the strongest first.
type rank uint8

const (
	byName    rank = iota
	byWords        // only by separate words of the name, or by another spelling
	byDetails      // only with the title, the department, a phone number or a group
)

// compare puts all matches by name before the others.
func (r rank) compare(other rank) int { return cmp.Compare(r/byDetails, other/byDetails) }

// found is somebody who was found.
type found struct {
	jid  string
	text map[person.Field]string // what is known of the person
	how  rank
}

func (f found) isLoose() bool { return f.how != byName }

// inOrder is the order of results.
func inOrder(a, b found) int { return cmp.Or(a.how.compare(b.how), strings.Compare(a.jid, b.jid)) }

// truncate keeps the order, and drops loose matches before any other.
func truncate[T interface{ isLoose() bool }](all []T, most int) []T {
	spare := most
	for _, one := range all {
		if !one.isLoose() {
			spare--
		}
	}

	kept := all[:0]
	for _, one := range all {
		if one.isLoose() {
			spare--
		}
		if !one.isLoose() || spare >= 0 {
			kept = append(kept, one)
		}
	}
	return kept[:min(len(kept), most)]
}

// find returns the duties and the users who match all terms and whom the asker may find,
// inOrder: those with an account here or on a peer cluster, and those of the directory.
func (f *Feature) find(ctx context.Context, asker jid.JID, t terms) []found {
	domain, hidden := asker.Domain, func(j jid.JID) bool { return !f.r.May(asker, router.Find, j) }
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	cards := make(chan []person.Card, 1)
	if f.directory != nil && f.r.Live().Bool(withDirectory) {
		go func() {
			var some []person.Card
			defer func() { cards <- some }()
			defer panics.Recover(f.r.Logger(), "directory_search_panicked", nil)
			some, _ = f.directory.Find(ctx, domain, t, maxFound) // why it has none, the directory itself tells administrators
		}()
	} else {
		cards <- nil
	}
	all := slices.Concat(f.local(domain, t, hidden), f.onPeers(ctx, asker, t))
	slices.SortFunc(all, inOrder)
	select {
	case others := <-cards:
		all = merge(f.r.State(), t, all, slices.DeleteFunc(others, func(c person.Card) bool { return hidden(c.Who) }))
	case <-ctx.Done():
	}
	return truncate(all, maxFound)
}

// local looks among the accounts.
func (f *Feature) local(domain string, t terms, hidden func(jid.JID) bool) []found {
	r := f.r.State()
	var conditions []condition
	for field, text := range t { // order: all must match
		c := newCondition(field == "email", text)
		if field == anyFieldName {
			c = anyField(text)
		}
		if !c.email || strings.Contains(text, "@") {
			c.named = names.Resolver{State: r, Index: f.aliases}.Local(names.Query{Name: text, Kind: names.UserID, Domain: domain})
		}
		conditions = append(conditions, c)
	}
	return f.index.find(r, domain, conditions, hidden)
}

func account(address, name, email string) found {
	first, last := split(name)
	return found{jid: address, text: map[person.Field]string{person.Name: name, person.First: first, person.Last: last, person.Email: email}}
}

// merge adds people of the directory. Of who has an account, too, the directory knows best how the name is written, and more.
func merge(r fsm.Reader, t terms, all []found, cards []person.Card) []found {
	at := make(map[string]int, len(all))
	for i := range all {
		at[all[i].jid] = i
	}
	for _, card := range cards {
		address := card.Who.String()
		u, known := user.Get(r, address)
		i, ok := at[address]
		if !ok {
			i, at[address] = len(all), len(all)
			all = append(all, found{jid: address, text: map[person.Field]string{}})
			if known {
				all[i] = account(address, u.DisplayName, u.Email)
			}
		}
		if !t.scatteredIn(card) {
			all[i].how = byName
		} else if !ok || all[i].how == byDetails {
			all[i].how = byWords
		}
		// order: each field once
		maps.Copy(all[i].text, card.Text)
	}
	slices.SortFunc(all, inOrder)
	return all
}

// scatteredIn reports whether the LDAP directory has found a card only by the separate words of a term.
func (t terms) scatteredIn(card person.Card) bool {
	written := namematch.Fold(card.Text[person.Name] + "\n" + card.Text[person.First] + " " + card.Text[person.Last])
	for field, text := range t { // order: any
		if c := newCondition(field == "email", text); len(c.words) > 1 && !strings.Contains(written, c.text) {
			return true
		}
	}
	return false
}

// split guesses the parts of a name; clients show both.
func split(name string) (first, last string) {
	at := strings.LastIndexByte(name, ' ')
	if at < 0 {
		return name, ""
	}
	return name[:at], name[at+1:]
}
