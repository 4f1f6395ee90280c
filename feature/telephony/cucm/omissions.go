package cucm

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"muster/feature/identity/cucm/state"
	"muster/fsm"
	"muster/internal/model/fact"
)

// omissions are the sorted names of the elements that CUCM's responses lack.
type omissions []string

func (o omissions) with(elements ...string) omissions {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(o, elements))))
}

// keep returns a flag's new value, and notes its element if the flag is set only because CUCM did not answer.
func (o *omissions) keep(f fact.Fact, stored bool, element string) bool {
	if f == fact.Unknown && stored {
		*o = o.with(element)
	}
	return f.Or(stored)
}

// omittedOf returns the elements without which it is unknown whether a person is a user.
func omittedOf(p Person) (elements []string) {
	if whyGone(p) != "" {
		return nil
	}

	note := func(element string, omitted bool) {
		if omitted {
			elements = append(elements, element)
		}
	}
	note("homeCluster", p.Home == fact.Unknown)
	note("imAndPresenceEnable", p.Enabled == fact.Unknown)
	note("status", p.Active == fact.Unknown)
	note("userid", p.UserID == "")
	return elements
}

// keepUnknown reports the people whose state is unknown, and replaces those who are users with their stored records.
func (pl *plan) keepUnknown(people map[string]Person, known map[string]state.Person) map[string]Person {
	pl.omitted = map[string]omissions{}
	for _, p := range people { // order: sorted by decide
		if elements := omittedOf(p); elements != nil {
			why := "lacks " + strings.Join(elements, ", ") + " in CUCM's response, so no account is created or changed"
			pl.refused = append(pl.refused, refusal{state.Refusal{UserID: cmp.Or(p.UserID, p.UUID), Why: why}, p.Source})
			pl.omitted[p.Source] = pl.omitted[p.Source].with(elements...)
		}
	}
	if len(pl.omitted) == 0 {
		return people
	}

	people = maps.Clone(people)
	for _, was := range known { // order: each goes to its own place
		id := key(was.Source, was.UUID)
		if p, ok := people[id]; ok && was.Gone == "" && omittedOf(p) != nil {
			people[id] = Person{Source: was.Source, UUID: was.UUID, UserID: was.UserID, Name: was.Name, Email: was.Email,
				URI: was.URI, Profile: was.Profile, Enabled: fact.Yes, Home: fact.Yes, Active: fact.Yes}
		}
	}
	return people
}

// keepCTIDenials keeps CTI control denied for the numbers whose permission CUCM no longer reports. It returns that
// omission by CUCM cluster.
func (c census) keepCTIDenials(r fsm.Reader) map[string]omissions {
	denied := sync.OnceValue(func() map[[2]string]bool { return ctiDenials(r) })
	omitted := map[string]omissions{}
	for source, byPerson := range c.lines { // order: each goes to its own place
		inDoubt := func(l Line) bool { return l.Primary && l.CTI == fact.Unknown && denied()[[2]string{source, l.Number}] }
		for id, lines := range byPerson { // order: each goes to its own place
			if !slices.ContainsFunc(lines, inDoubt) {
				continue
			}
			if omitted[source] == nil {
				omitted[source] = omissions{"numplan.allowcticontrolflag"}
				c.lines[source] = maps.Clone(byPerson) // the book retains what CUCM reported
			}

			lines = slices.Clone(lines)
			for i := range lines {
				if inDoubt(lines[i]) {
					lines[i].CTI = fact.No
				}
			}
			c.lines[source][id] = lines
		}
	}
	return omitted
}

// ctiDenials returns the stored denials by CUCM cluster and number, because the partition may be unknown too.
func ctiDenials(r fsm.Reader) map[[2]string]bool {
	denied := map[[2]string]bool{}
	state.EachHolder(r, func(h state.Holder) {
		for _, l := range h.Lines {
			if l.NoCTI {
				denied[[2]string{l.Source, l.Number}] = true
			}
		}
	})
	return denied
}
