package session

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"muster/internal/fault"
	"muster/internal/process/pause"
	"muster/router/frame"
	"muster/router/wire"
)

// copyUpdate changes the copy of one session's view.
type copyUpdate struct {
	session, claims uint64
	replaces        bool // it begins a new copy
	partial         bool // the rest of that copy follows
	entries         viewEntries
	copies          Copies      // the carbon copies that the client has acknowledged
	positions       string      // the presence positions in MUC rooms; empty: unchanged
	report          *viewReport // nil if the client's count is not settled
}

// The bits of an encoded copyUpdate's flags.
const (
	flagReplaces = 1 << iota
	flagPartial
	flagReport
)

func (u *copyUpdate) appendTo(b []byte) []byte {
	var flags byte
	if u.replaces {
		flags |= flagReplaces
	}
	if u.partial {
		flags |= flagPartial
	}
	if u.report != nil {
		flags |= flagReport
	}

	b = wire.AppendUint64(append(b, flags), u.session)
	b = binary.AppendUvarint(b, u.claims)
	b = u.entries.appendTo(b)
	b = u.copies.appendTo(b)
	b = wire.AppendText(b, u.positions)
	if u.report != nil {
		b = binary.AppendUvarint(b, uint64(u.report.Count))
		b = u.report.Digest.AppendTo(b)
	}
	return b
}

func readCopyUpdate(r *wire.Reader) copyUpdate {
	flags := r.Byte()
	u := copyUpdate{session: r.Uint64(), claims: r.Uvarint(), entries: readViewEntries(r), copies: readCopies(r),
		positions: r.Text(), replaces: flags&flagReplaces != 0, partial: flags&flagPartial != 0}
	if flags&flagReport != 0 {
		u.report = &viewReport{uint32(r.Uvarint()), frame.ReadDigest(r)}
	}
	return u
}

// keptViews holds the copies of other nodes' sessions' views.
type keptViews struct {
	mu   sync.Mutex
	byID map[uint64]*keptView
}

type keptView struct {
	claims      uint64
	incarnation uint64    // this node's, when the copy began
	checked     time.Time // when the copy began or was last found current; used only by expireCopies
	checks      int       // how often it was found current
	partial     bool
	entries     viewEntries // a slice, because a map takes twice the memory
	copies      Copies
	positions   string
	report      *viewReport
}

// storeCopies answers callCopy with the sessions whose updates it could not apply.
func (t *Table) storeCopies(body []byte) (unknown []byte, err error) {
	r := &wire.Reader{B: body}
	incarnation := r.Uint64()

	t.kept.mu.Lock()
	defer t.kept.mu.Unlock()
	for len(r.B) > 0 {
		u := readCopyUpdate(r)
		if r.Bad {
			return nil, errMalformed
		}

		v := t.kept.byID[u.session]
		switch {
		case v != nil && v.claims > u.claims: // the sender is about to learn that the session has moved
			continue
		case u.replaces:
			v = &keptView{claims: u.claims, incarnation: incarnation, checked: time.Now()}
			t.kept.byID[u.session] = v
		case v == nil || v.claims != u.claims || v.incarnation != incarnation:
			unknown = wire.AppendUint64(unknown, u.session)
			continue
		}
		v.apply(&u)
	}
	return unknown, nil
}

func (v *keptView) apply(u *copyUpdate) {
	v.partial = u.partial
	v.copies = u.copies
	v.positions = cmp.Or(u.positions, v.positions)
	if u.report != nil {
		v.report = u.report
	}

	for _, e := range u.entries {
		e.version = 0 // the copy does not follow changes of status
		switch {
		case e.origin == withdrawn:
			v.entries = slices.DeleteFunc(v.entries, func(have viewEntry) bool { return have.key == e.key })
		case e.origin == fromSnapshot || !slices.Contains(v.entries, e): // the session adds a contact only once
			v.entries = append(v.entries, e)
		}
	}
}

// viewCopy returns this node's copy of a session's view under a claim; nil if it has none.
func (t *Table) viewCopy(session, claims uint64) (*Transfer, error) {
	t.kept.mu.Lock()
	defer t.kept.mu.Unlock()
	v := t.kept.byID[session]
	if v == nil || v.claims != claims || v.partial || !t.isUp(keeper{t.self, v.incarnation}) {
		return nil, nil
	}
	if t.node.IsIsolated() { // it may have been declared down, and replaced as the keeper
		return nil, fault.New(fault.NoQuorum, "session.resume", "", "this node is isolated")
	}
	return &Transfer{Session: session, Claims: claims, View: slices.Clone(v.entries), CopiesAcked: v.copies, Report: v.report,
		Positions: v.positions}, nil
}

// recordLag is how long this node's replica may lack a session's record or claim.
const recordLag = time.Minute

// copyChecks is the growing interval between two checks of a copy. Most sessions last for hours, and each
// check reads a record that nothing else keeps in the caches.
var copyChecks = pause.Backoff{First: recordLag, Max: 16 * recordLag}

// expireCopies deletes the copies of sessions that have ended or moved.
func (t *Table) expireCopies() {
	t.kept.mu.Lock()
	all := maps.Clone(t.kept.byID)
	t.kept.mu.Unlock()

	for id, v := range all { // without the lock, because first presences wait for it
		if time.Since(v.checked) < copyChecks.Delay(v.checks+1) {
			continue
		}
		if t.isCurrent(id, v.claims) {
			v.checked = time.Now()
			v.checks++
			continue
		}

		t.kept.mu.Lock()
		if t.kept.byID[id] == v {
			delete(t.kept.byID, id)
		}
		t.kept.mu.Unlock()
	}
}

// isCurrent reports whether a session is recorded, and has no later claim.
func (t *Table) isCurrent(session, claims uint64) bool {
	return t.Recorder.Has(session) && t.Claims(session) <= claims
}
