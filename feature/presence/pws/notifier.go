package pws

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	blocking "muster/feature/contacts/blocking/state"
	"muster/feature/presence/pws/state"
	"muster/fsm"
	"muster/fsm/restore"
	"muster/internal/jid"
	"muster/internal/process/pause"
	"muster/internal/rpc"
	"muster/router"
)

// homeInterval is how often the notifier looks for users whose home node changed without a node failing, as in a fallback.
const homeInterval = 2 * time.Second

// askRead takes the stored key of a subscription.
const askRead rpc.Actor[[]byte, fingerprints] = "pws.read"

// fingerprints maps the contactHash of each changed contact to its fingerprint. It is sent as big-endian pairs.
type fingerprints map[uint64]uint64

func (f *fingerprints) EncodeRPC() (body []byte) {
	for contact, fingerprint := range *f {
		body = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(body, contact), fingerprint)
	}
	return body
}

func (f *fingerprints) DecodeRPC(body []byte) error {
	*f = fingerprints{}
	for ; len(body) >= 16; body = body[16:] {
		(*f)[binary.BigEndian.Uint64(body)] = binary.BigEndian.Uint64(body[8:])
	}
	return nil
}

// notifier decides when to call back. The home node of a subscription's user serves it, from memory: a node that takes it over
// treats all its contacts as changed, so a failover repeats a notification but never loses one.
type notifier struct {
	f    *Feature
	wake chan struct{}

	mu            sync.Mutex
	users         map[state.SubscriptionKey]jid.JID // of all subscriptions of the cluster, by key
	watches       map[state.SubscriptionKey]*watch  // those that this node serves
	byContact     map[jid.JID]map[*watch]bool
	dirtyKeys     map[state.SubscriptionKey]bool // true: it was deleted, so a row with that key is a new subscription
	dirtyContacts map[jid.JID]bool
	dirtyUsers    map[jid.JID]bool // whose own blocklist or privacy lists changed
	dirtyAll      bool
	running       bool
}

// watch is a subscription that this node serves. Its fields are guarded by notifier.mu.
type watch struct {
	key     state.SubscriptionKey
	user    jid.JID
	row     *state.Subscription
	seen    map[jid.JID]uint64 // fingerprints by contact; 0: not yet evaluated
	changed map[jid.JID]bool   // since the last read
	cancel  context.CancelFunc // ends the callback; not nil from a change until the next read
}

func newNotifier(f *Feature) *notifier {
	return &notifier{f: f, wake: make(chan struct{}, 1), users: map[state.SubscriptionKey]jid.JID{}, watches: map[state.SubscriptionKey]*watch{},
		byContact: map[jid.JID]map[*watch]bool{}, dirtyKeys: map[state.SubscriptionKey]bool{}, dirtyContacts: map[jid.JID]bool{}, dirtyUsers: map[jid.JID]bool{}}
}

// note records work for run. It never waits for more than the lock.
func (n *notifier) note(mark func() bool) {
	n.mu.Lock()
	due := n.running && mark()
	n.mu.Unlock()
	if due {
		select {
		case n.wake <- struct{}{}:
		default:
		}
	}
}

func (n *notifier) watched(contact jid.JID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.byContact[contact] != nil
}

func (n *notifier) contactChanged(contact jid.JID) {
	n.note(func() bool {
		if n.byContact[contact] != nil {
			n.dirtyContacts[contact] = true
		}
		return n.dirtyContacts[contact]
	})
}

func (n *notifier) rulesChanged(c fsm.Change) {
	if u, err := blocking.Owner(c); err == nil {
		n.note(func() bool { n.dirtyUsers[u] = true; return true })
	}
}

func (n *notifier) subscriptionChanged(key state.SubscriptionKey, deleted bool) {
	n.note(func() bool { n.dirtyKeys[key] = n.dirtyKeys[key] || deleted; return true })
}

func (n *notifier) reload() { n.note(func() bool { n.dirtyAll = true; return true }) }

func (n *notifier) run(ctx context.Context, enabled func() bool) {
	n.mu.Lock()
	n.running, n.dirtyAll = true, true
	n.mu.Unlock()
	tick := pause.Tick(homeInterval)
	var trial bool // an unconfirmed restore: the original cluster may still call the same endpoints
	serves := func(u jid.JID) bool {
		home, ok := n.f.router.HomeOf(u)
		isolated, _ := n.f.router.Isolated()
		return ok && home.Node == n.f.router.Node() && !isolated && !trial && enabled()
	}
	for ctx.Err() == nil {
		trial = restore.Pending(n.f.router.State())
		n.f.router.Guard("pws notifier", func() { n.step(ctx, serves) })
		select {
		case <-ctx.Done():
		case <-n.wake:
		case <-tick:
			tick = pause.Tick(homeInterval)
			n.checkHomes(serves)
		}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.running = false
	for key := range n.watches {
		n.setContacts(key, jid.JID{}, nil)
	}
}

func (n *notifier) checkHomes(serves func(jid.JID) bool) {
	for key, u := range n.users { // only this goroutine writes users and watches
		if serves(u) != (n.watches[key] != nil) {
			n.subscriptionChanged(key, false)
		}
	}
}

func (n *notifier) step(ctx context.Context, serves func(jid.JID) bool) {
	n.mu.Lock()
	keys, contacts, users, all := n.dirtyKeys, n.dirtyContacts, n.dirtyUsers, n.dirtyAll
	n.dirtyKeys, n.dirtyContacts, n.dirtyUsers, n.dirtyAll = map[state.SubscriptionKey]bool{}, map[jid.JID]bool{}, map[jid.JID]bool{}, false
	for key, deleted := range keys {
		if deleted {
			n.setContacts(key, jid.JID{}, nil)
		}
	}
	n.mu.Unlock()
	if all {
		for key := range n.users {
			keys[key] = true
		}
		for key := range state.Subscriptions.Keys(n.f.router.State()) {
			keys[key] = true
		}
	}
	if len(users) > 0 {
		for key, w := range n.watches {
			if users[w.user] {
				keys[key] = true
			}
		}
	}
	for key := range keys {
		n.load(ctx, key, serves)
	}
	for contact := range contacts {
		for _, w := range slices.Collect(maps.Keys(n.byContact[contact])) {
			n.evaluate(ctx, w, contact)
		}
	}
}

// load starts, updates or stops serving a subscription.
func (n *notifier) load(ctx context.Context, key state.SubscriptionKey, serves func(jid.JID) bool) {
	row := state.GetSubscription(n.f.router.State(), key)
	u, err := jid.Parse(row.GetUser())
	var contacts []jid.JID
	if err != nil {
		delete(n.users, key)
	} else if n.users[key] = u; serves(u) {
		contacts = contactsOf(row)
	}
	n.mu.Lock()
	w := n.setContacts(key, u, contacts)
	w.row = row
	n.mu.Unlock()
	n.evaluate(ctx, w, contacts...)
}

// setContacts keeps watches and byContact in step. Without contacts it deletes the watch. The caller holds mu.
func (n *notifier) setContacts(key state.SubscriptionKey, u jid.JID, contacts []jid.JID) *watch {
	w := n.watches[key]
	if w == nil {
		w = &watch{key: key, user: u, changed: map[jid.JID]bool{}}
	}
	seen := make(map[jid.JID]uint64, len(contacts))
	for _, c := range contacts {
		if seen[c] = w.seen[c]; n.byContact[c] == nil {
			n.byContact[c] = map[*watch]bool{}
		}
		n.byContact[c][w] = true
	}
	for c := range w.seen {
		if _, stays := seen[c]; !stays {
			delete(w.changed, c)
			if delete(n.byContact[c], w); len(n.byContact[c]) == 0 {
				delete(n.byContact, c)
			}
		}
	}
	if w.seen, n.watches[key] = seen, w; len(contacts) == 0 {
		delete(n.watches, key)
		w.stopCallback()
	}
	return w
}

func (w *watch) stopCallback() {
	if w.cancel != nil {
		w.cancel()
		w.cancel = nil
	}
}

// evaluate calls back if what the user may see of the contacts has changed and no notification is waiting to be read.
func (n *notifier) evaluate(ctx context.Context, w *watch, contacts ...jid.JID) {
	n.mu.Lock()
	row := w.row
	n.mu.Unlock()
	prints := make([]uint64, len(contacts))
	for i, contact := range contacts {
		prints[i] = fingerprint(n.f.subscribedPresence(row, w.user, contact))
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, contact := range contacts {
		if w.seen[contact] != prints[i] {
			w.seen[contact], w.changed[contact] = prints[i], true
		}
	}
	if len(w.changed) > 0 && w.cancel == nil {
		ctx, w.cancel = context.WithCancel(ctx)
		go n.f.router.Guard("pws callback", func() { n.f.callbacks.deliver(ctx, w.key) })
	}
}

// read answers askRead, and allows the next callback.
func (n *notifier) read(_ *router.Ctx, key []byte) (fingerprints, error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	changed := fingerprints{}
	if w := n.watches[state.Subscriptions.DecodeKey(key)]; w != nil {
		for contact := range w.changed {
			changed[contactHash(contact)] = w.seen[contact]
		}
		clear(w.changed)
		w.stopCallback()
	}
	return changed, nil
}
