// Package history records each user's recent logins on this node: time, IP address, client and failure reason. Help
// desks use it to diagnose login problems, and lockout uses it to recognize a user's known addresses.
//
// Callers: package auth writes the history; the administrative interfaces read it from all nodes. Invariants: its size
// is bounded per user and in total; only existing users have their own record; it survives a restart, but only
// the activity is replicated (Book.Active); only queries, lockout and the list of a user's logins depend on it.
package history

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"muster/fsm"
	"muster/internal/model/usage"
)

// Limits of what is remembered.
const (
	maxLogins   = 8                   // of a user, by address, client and mechanism
	maxRefusals = 8                   // likewise, by reason too
	maxRecent   = 200                 // refusals of anybody, those included who do not exist
	maxText     = 160                 // bytes of each text
	KnownFor    = 60 * 24 * time.Hour // that an address counts as one where the user logs in
	keyPrefix   = 'l'                 // of the store's keys; the hot store, which has the same database, uses others
	locks       = 64                  // spread the writers of different users
)

// Visit is one login or refusal, or several that differ in nothing but their time.
type Visit struct {
	At        time.Time `json:"at"` // the latest
	User      string    `json:"user,omitempty"`
	Address   string    `json:"address,omitempty"`
	Client    string    `json:"client,omitempty"`    // as it calls itself
	Mechanism string    `json:"mechanism,omitempty"` // of SASL
	Reason    string    `json:"reason,omitempty"`    // of a refusal
	Count     int       `json:"count,omitempty"`

	Device *Device `json:"-"` // of a client that can log in again without a password; nil: none
}

// Record is what is remembered of a user, the latest first.
type Record struct {
	Logins   []Visit  `json:"logins,omitempty"`
	Refusals []Visit  `json:"refusals,omitempty"`
	Devices  []Device `json:"devices,omitempty"`
	Account  string   `json:"account,omitempty"` // see Book.Account; empty in the records of earlier releases

	Activity usage.Activity `json:"activity,omitzero"`
}

// Book keeps the records. It is safe for concurrent use.
type Book struct {
	// Account identifies the present holder of a JID. It hides the previous holder's record on a node that has missed the
	// deletion, as by catching up from a snapshot. Set it before use; it may be nil.
	Account func(user string) string
	// Active receives each addition to a user's activity. Replace it before use.
	Active func(user string, a usage.Activity)

	store fsm.Store
	users [locks]sync.Mutex

	mu     sync.Mutex
	recent []Visit // refusals, oldest first
}

// New returns a book that writes to store, whose keys that begin with 'l' are its own.
func New(store fsm.Store) *Book { return &Book{store: store, Active: func(string, usage.Activity) {}} }

func key(user string) []byte { return append([]byte{keyPrefix}, user...) }

// Entered notes that a user logged in.
func (b *Book) Entered(v Visit) {
	b.change(v.User, func(r *Record) {
		r.Activity = r.activity() // before the list drops a login
		r.Logins = add(r.Logins, v, maxLogins)
		if v.Device != nil {
			r.Devices = addDevice(r.Devices, v)
		}
	})
	if v.Mechanism != OnBehalf {
		b.Active(v.User, usage.LoginAt(v.At))
	}
}

// Refused notes that a login was refused. exists says whether there is such a user.
func (b *Book) Refused(v Visit, exists bool) {
	b.mu.Lock()
	b.recent = append(b.recent, clip(v))
	if len(b.recent) > maxRecent {
		b.recent = append(b.recent[:0], b.recent[1:]...)
	}
	b.mu.Unlock()
	if exists {
		b.change(v.User, func(r *Record) { r.Refusals = add(r.Refusals, v, maxRefusals) })
	}
}

// Of returns what is remembered of a user.
func (b *Book) Of(user string) Record {
	stored, _, _ := b.store.Get(key(user))
	return b.decode(user, stored)
}

func (b *Book) decode(user string, stored []byte) (r Record) {
	_ = json.Unmarshal(stored, &r) // what cannot be read is written anew
	if b.Account != nil {
		holder := b.Account(user)
		if r.Account != "" && r.Account != holder {
			r = Record{}
		}
		r.Account = holder
	}
	return r
}

// Recent returns the last refusals on this node, the latest first.
func (b *Book) Recent() []Visit {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := make([]Visit, 0, len(b.recent))
	for _, v := range slices.Backward(b.recent) {
		out = append(out, v)
	}
	return out
}

// Knows reports whether the user has logged in from that address in the last weeks.
func (b *Book) Knows(user, address string, now time.Time) bool {
	for _, v := range b.Of(user).Logins {
		if v.Address == address && now.Sub(v.At) < KnownFor {
			return true
		}
	}
	return false
}

// Forget drops what is remembered of a user who was deleted.
func (b *Book) Forget(user string) {
	_ = b.store.Apply([]fsm.Op{{Key: key(user), Delete: true}}) // a store that cannot be written says so itself
}

func (b *Book) change(user string, fn func(*Record)) {
	lock := &b.users[sum(user)%locks]
	lock.Lock()
	defer lock.Unlock()
	r := b.Of(user)
	fn(&r)
	if v, err := json.Marshal(r); err == nil {
		_ = b.store.Apply([]fsm.Op{{Key: key(user), Value: v}}) // as in Forget
	}
}

func sum(s string) (n uint32) {
	for i := range len(s) {
		n = n*31 + uint32(s[i])
	}
	return n
}

// add puts v first in a list, in place of an earlier one that differs in its time only.
func add(list []Visit, v Visit, most int) []Visit {
	v = clip(v)
	v.User = "" // the record's
	v.Device = nil
	out := append(make([]Visit, 0, most), v)
	for _, have := range list {
		same := have
		same.At, same.Count = v.At, v.Count
		if same == v {
			out[0].Count = max(have.Count, 1) + 1
		} else if len(out) < most {
			out = append(out, have)
		}
	}
	return out
}

func clip(v Visit) Visit {
	v.At = v.At.UTC().Truncate(time.Second)
	for _, s := range []*string{&v.User, &v.Address, &v.Client, &v.Mechanism, &v.Reason} {
		*s = strings.Map(printable, *s)
		if len(*s) > maxText {
			*s = strings.ToValidUTF8((*s)[:maxText], "") + "…"
		}
	}
	return v
}

// printable replaces what a terminal would obey.
func printable(r rune) rune {
	if unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}
