package simulation

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// account is one holder of JIDs. What can change about it is in facts.
type account struct {
	number   int
	names    []string // all that it ever had
	origin   *account // the account from whose export it was imported
	imported []*token // the messages in that export
	moved    bool     // to another cluster, at any time
	blocked  []string // the JIDs on its block list at the last audit
}

func (a *account) String() string {
	if a == nil {
		return "nobody"
	}
	return fmt.Sprintf("account %d %v", a.number, a.names)
}

// is reports whether the account is other, or was imported from it.
func (a *account) is(other *account) bool { return a != nil && (a == other || a.origin.is(other)) }

// had reports whether the account ever had the bare part of a JID.
func (a *account) had(jid string) bool {
	return slices.ContainsFunc(a.names, func(name string) bool { return userJID(name) == bare(jid) })
}

// hadName reports whether the account ever had a user name.
func (a *account) hadName(name string) bool { return slices.Contains(a.names, name) }

// partyTo reports whether the account sent a message, or ever had its recipient's name.
func (a *account) partyTo(t *token) bool { return a == t.from || a.hadName(t.to) }

// transferred reports whether the account's data was ever moved or imported.
func (a *account) transferred() bool { return a.moved || a.origin != nil }

// fact is a key of facts. Its kind says which other fields it has.
type fact struct {
	kind   factKind
	of, to int // account numbers
	name   string
}

type factKind int

const (
	nameFact      factKind = iota // of: the local part of its JID
	passwordFact                  // of
	disabledFact                  // of
	atPeerFact                    // of: it is a user of the peer cluster
	roleFact                      // of: it is a compliance officer
	noteFact                      // of: the text in its private XML
	contactFact                   // of, name: the roster item's name
	blockFact                     // of, to
	groupFact                     // of, name: a party of a wall, such as "group:g1"
	memberFact                    // of, name: a room
	dutyFact                      // of: it holds the duty
	holdFact                      // to, so that it outlasts the account
	deletedFact                   // to: the number of the last version in which the account existed, while it can be restored
	wallFact                      // name: the kind of its groups
	roomFact                      // name: an ID that changes when the room is created again
	retentionFact                 // name: a setting
	thresholdFact                 // rooms.presence_threshold
)

func (a *account) fact(kind factKind) fact { return fact{kind: kind, of: a.number} }

func (a *account) named(kind factKind, name string) fact {
	return fact{kind: kind, of: a.number, name: name}
}

// facts is the configuration of the world. A fact without a value of its own is "yes" or absent.
type facts map[fact]string

func (f facts) has(key fact) bool { return f[key] != "" }

func (f facts) put(key fact, value string) {
	if f[key] = value; value == "no" {
		delete(f, key)
	}
}

func (f facts) drop(match func(fact) bool) {
	maps.DeleteFunc(f, func(key fact, _ string) bool { return match(key) })
}

func (f facts) name(a *account) string { return f[a.fact(nameFact)] }

func (f facts) enabled(a *account) bool { return f.name(a) != "" && !f.has(a.fact(disabledFact)) }

func (f facts) blocks(a, b *account) bool {
	return f.has(fact{kind: blockFact, of: a.number, to: b.number})
}

func (f facts) walled(a, b *account) bool {
	for _, kind := range aKind.values {
		in := func(who *account, group string) bool { return f.has(who.named(groupFact, party(kind, group))) }
		if a != b && f.has(fact{kind: wallFact, name: kind}) && (in(a, "g1") && in(b, "g2") || in(a, "g2") && in(b, "g1")) {
			return true
		}
	}
	return false
}

// version is the facts after one change.
type version struct {
	facts
	confirmed     time.Time // zero while the change is in progress
	before, after uint64    // the main cluster's control log has the change between these indexes
}

// window is the versions that may have applied to an event. What any of them allows may happen, and what all of them
// require must happen.
type window []*version

func (w window) any(holds func(facts) bool) bool {
	return slices.ContainsFunc(w, func(v *version) bool { return holds(v.facts) })
}

func (w window) all(holds func(facts) bool) bool {
	return !w.any(func(f facts) bool { return !holds(f) })
}

// model is what the simulation knows without asking the product.
type model struct {
	accounts  []*account
	versions  window
	oldest    int // the oldest version that a node may still apply
	tokens    []*token
	sightings []sighting // not judged yet
}

func newModel() model { return model{versions: window{{facts: facts{}, confirmed: epoch}}} }

func (m *model) facts() facts { return m.versions[len(m.versions)-1].facts }

// inForce returns the versions that nodes may apply now.
func (m *model) inForce() window { return m.versions[m.oldest:] }

func (m *model) newAccount(name string) *account {
	a := &account{number: len(m.accounts) + 1, names: []string{name}}
	m.accounts = append(m.accounts, a)
	return a
}

// holder returns the account that has a name now, or nil.
func (m *model) holder(name string) *account {
	return pick(filter(m.accounts, func(a *account) bool { return m.facts().name(a) == name }))
}

func (m *model) jid(a *account) string { return userJID(m.facts().name(a)) }
