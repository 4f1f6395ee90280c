package session

import (
	"maps"
	"sync"
	"time"
)

// deposits holds the Transfers of sessions that no node serves: their node has stopped, or a resumption here has failed
// although its claim may have committed.
type deposits struct {
	mu  sync.Mutex
	all map[depositKey]deposit
}

// depositKey names the state of the session record for which a Transfer is valid.
type depositKey struct {
	session   uint64
	claims    uint64 // of a stopped node's session
	requested int64  // of a failed resumption, whose claim number is unknown; otherwise 0
}

type deposit struct {
	*Transfer
	made time.Time
}

func (d *deposits) put(key depositKey, tr *Transfer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.all[key] = deposit{tr, time.Now()}
}

func (d *deposits) remove(key depositKey) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.all, key)
}

func (d *deposits) find(q fetchRequest) *Transfer {
	d.mu.Lock()
	defer d.mu.Unlock()
	found, ok := d.all[depositKey{session: q.Session, claims: q.Claims}]
	if !ok && q.Requested != 0 {
		found = d.all[depositKey{session: q.Session, requested: q.Requested}]
	}
	return found.Transfer
}

func (d *deposits) list() map[depositKey]deposit {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.all)
}

// Deposit keeps the Transfer of a stopped node's session until the session resumes or expires.
func (t *Table) Deposit(tr *Transfer) {
	t.deposits.put(depositKey{session: tr.Session, claims: tr.Claims}, tr)
}

// Deposited returns the Transfers that sessions may still need.
func (t *Table) Deposited() (all []*Transfer) {
	for key, d := range t.deposits.list() {
		if tr := t.stillNeeded(key, d.Transfer); tr != nil {
			all = append(all, tr)
		}
	}
	return all
}

// stillNeeded returns a deposited Transfer under the claim for which it is valid; nil if the session has ended or moved.
func (t *Table) stillNeeded(key depositKey, tr *Transfer) *Transfer {
	if key.requested == 0 {
		if !t.isCurrent(key.session, key.claims) {
			return nil
		}
		return tr
	}

	rec, ok := t.Recorder.Lookup(key.session)
	if !ok || rec.Requested != key.requested || rec.Node != t.self {
		return nil
	}
	claimed := *tr
	claimed.Claims = rec.Claims
	return &claimed
}

func (t *Table) expireDeposits() {
	for key, d := range t.deposits.list() {
		age := time.Since(d.made)
		if age <= recordLag {
			continue
		}

		switch tr := t.stillNeeded(key, d.Transfer); {
		case tr == nil:
			t.deposits.remove(key)
		case key.requested != 0:
			t.expireClaim(tr, age)
		}
	}
}

// expireClaim ends a session that this node has claimed but never served. No other node does, while this one is up.
func (t *Table) expireClaim(tr *Transfer, age time.Duration) {
	rec, ok := t.Recorder.Lookup(tr.Session)
	if ok && age > rec.Timeout+t.node.ResumeExtension() && t.Get(tr.Session) == nil {
		t.Recorder.Forget(tr.Session, tr.Claims)
	}
}
