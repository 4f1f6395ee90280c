// Package aliases is the index behind the name resolver (auth/names): it finds accounts by user ID, email address,
// directory URI and directory number, here and on peer clusters.
//
// Invariants: the index is in memory and derived from the control log; each hit
// is checked against the current rows; a peer can name only its own users.
package aliases

import (
	"slices"
	"sync"

	"muster/auth/names"
	cucm "muster/feature/identity/cucm/state"
	"muster/feature/identity/dialplan"
	scheme "muster/feature/identity/scheme/state"
	"muster/fsm"
	"muster/fsm/config"
	"muster/fsm/user"
	"muster/internal/jid"
	"muster/router"
)

// Feature is the index.
type Feature struct {
	router *router.Router
	peers  Peers

	changes sync.Mutex      // separate from mu, so that building the index does not delay the change feed
	dirty   map[string]bool // JIDs to index again; nil: all

	mu      sync.Mutex
	holders map[string][]string // user ID or address → JIDs
	keys    map[string][]string // the reverse
}

var _ names.Index = (*Feature)(nil)

// New returns the feature.
func New(peers Peers) *Feature {
	f := &Feature{peers: peers}
	peerMethod.Handle(peers, f.answerPeer)
	return f
}

// tables have bare JIDs as keys.
var tables = []fsm.AnyTable{user.Table, cucm.UserTable, scheme.UserIDTable}

// Setup implements router.Feature.
func (f *Feature) Setup(reg *router.Registry) error {
	f.router = reg.Router()
	reg.OnReload(func() { f.swapDirty(nil) })
	return nil
}

// Changes marks changed accounts. The node calls it before a write returns, so that the next login sees the write.
func (f *Feature) Changes(changes []fsm.Change) {
	f.changes.Lock()
	defer f.changes.Unlock()
	for _, c := range changes {
		if f.dirty != nil && slices.Contains(tables, c.Table) {
			f.dirty[user.Table.KeyOf(c)] = true
		}
	}
}

func (f *Feature) swapDirty(next map[string]bool) (old map[string]bool) {
	f.changes.Lock()
	defer f.changes.Unlock()
	old, f.dirty = f.dirty, next
	return old
}

// describe returns an account and its index keys. Only addresses contain an @.
func describe(r fsm.Reader, name string) (a names.Account, keys []string) {
	u, ok := user.Get(r, name)
	if !ok {
		return a, nil
	}
	a.JID = jid.MustParse(name)
	a.UserID = scheme.UserID(r, a.JID)
	p, synced := cucm.Get(r, name)
	if p.Gone != "" { // CUCM may have given its names to another user
		a.UserID = a.JID
		return a, []string{a.JID.Local}
	}
	if synced {
		domain, _, _ := config.Effective(r, "cucm.domain", 0)
		if domain == "" {
			domain = a.UserID.Domain
		}
		if id, ok := user.JIDInScheme(user.SchemeUserID, p.UserID, "", domain); ok {
			a.UserID = id
		}
	}
	keys = []string{a.UserID.Local}
	email := u.LoginEmail()
	if synced && p.Email == u.Email { // whoever entered it here
		email = p.Email
	}
	for _, address := range []string{email, p.URI} {
		if j, ok := user.JIDInScheme(user.SchemeDirectoryURI, "", address, ""); ok {
			keys = append(keys, j.String())
		}
	}
	return a, slices.Compact(keys)
}

func (f *Feature) index(r fsm.Reader, name string) {
	for _, key := range f.keys[name] {
		if f.holders[key] = slices.DeleteFunc(f.holders[key], func(h string) bool { return h == name }); len(f.holders[key]) == 0 {
			delete(f.holders, key)
		}
	}
	delete(f.keys, name)
	_, keys := describe(r, name)
	for _, key := range keys {
		f.holders[key], f.keys[name] = append(f.holders[key], name), keys
	}
}

// maxHolders bounds the work for a placeholder email address that many accounts share. A user ID occurs about once per domain.
const maxHolders = config.MaxDomains

func (f *Feature) candidates(r fsm.Reader, key string) []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	dirty := f.swapDirty(map[string]bool{})
	if dirty == nil {
		f.holders, f.keys = map[string][]string{}, map[string][]string{}
		for _, name := range slices.Collect(user.Table.Keys(r)) {
			f.index(r, name)
		}
	}
	for name := range dirty { // order: independent
		f.index(r, name)
	}
	all := f.holders[key]
	return slices.Clone(all[:min(len(all), maxHolders)])
}

func (f *Feature) find(key string) (all []names.Account) {
	r := f.router.State()
	for _, name := range f.candidates(r, key) {
		if a, keys := describe(r, name); slices.Contains(keys, key) {
			all = append(all, a)
		}
	}
	return all
}

// ByUserID implements names.Index.
func (f *Feature) ByUserID(id string) []names.Account { return f.find(id) }

// ByAddress implements names.Index. An account that cannot log in is found only while no live account has the address,
// or if that is its JID: disabling a user must not lead the login to the user's second account.
func (f *Feature) ByAddress(address jid.JID) []jid.JID {
	var live, others []jid.JID
	for _, a := range f.find(address.String()) {
		if u, _ := user.Get(f.router.State(), a.JID.String()); u.Live() || a.JID == address {
			live = append(live, a.JID)
		} else {
			others = append(others, a.JID)
		}
	}
	if len(live) == 0 {
		return others
	}
	return live
}

// ByNumber implements names.Index.
func (f *Feature) ByNumber(number string) []jid.JID {
	return dialplan.Of(f.router.State()).Candidates(number)
}
