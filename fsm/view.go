package fsm

import (
	"encoding/binary"
	"fmt"
	"time"

	"muster/internal/fault"
	"muster/log"
)

// Get implements Reader on the latest applied state.
func (m *Machine) Get(t *Storage, key []byte) ([]byte, bool) { return load(m.store, t.key(key)) }

// Scan implements Reader on the latest applied state. Each call sees a consistent snapshot.
func (m *Machine) Scan(t *Storage, prefix, from []byte, fn func(key, value []byte) bool) {
	scan(m.store, t, prefix, from, fn)
}

// ScanBack implements Reader on the latest applied state. Each call sees a consistent snapshot.
func (m *Machine) ScanBack(t *Storage, prefix, before []byte, fn func(key, value []byte) bool) {
	scanBack(m.store, t, prefix, before, fn)
}

// Index implements Reader.
func (m *Machine) Index() uint64 { return m.Applied() }

func load(s StoreReader, full []byte) ([]byte, bool) {
	v, ok, err := s.Get(full)
	if err != nil {
		must(err, "fsm.get", string(full))
	}
	return v, ok
}

func scan(s StoreReader, t *Storage, prefix, from []byte, fn func(key, value []byte) bool) {
	lower, upper := bounds(t, prefix, from)
	must(s.Scan(lower, upper, func(k, v []byte) bool { return fn(k[len(t.prefix):], v) }), "fsm.scan", t.name)
}

func scanBack(s StoreReader, t *Storage, prefix, before []byte, fn func(key, value []byte) bool) {
	lower, upper := boundsBack(t, prefix, before)
	must(s.ScanBack(lower, upper, func(k, v []byte) bool { return fn(k[len(t.prefix):], v) }), "fsm.scan", t.name)
}

// View is a Reader on a snapshot, so successive reads are consistent. The caller must close it.
type View struct {
	snap  StoreSnapshot
	index uint64
	now   time.Time

	version log.ClusterVersion
}

// View opens a consistent view of all tables.
func (m *Machine) View() (*View, error) {
	snap, err := m.store.Snapshot()
	if err != nil {
		return nil, fault.Wrap(err, fault.Internal, "fsm.view", "")
	}
	head, err := headOf(snap)
	if err != nil {
		_ = snap.Close()
		return nil, err
	}
	version := max(log.ClusterVersion(binary.BigEndian.Uint64(head[16:])), log.OldestVersion)
	return &View{snap: snap, index: binary.BigEndian.Uint64(head), now: timeAt(head[8:]), version: version}, nil
}

// Get implements Reader.
func (v *View) Get(t *Storage, key []byte) ([]byte, bool) { return load(v.snap, t.key(key)) }

// Scan implements Reader.
func (v *View) Scan(t *Storage, prefix, from []byte, fn func(key, value []byte) bool) {
	scan(v.snap, t, prefix, from, fn)
}

// ScanBack implements Reader.
func (v *View) ScanBack(t *Storage, prefix, before []byte, fn func(key, value []byte) bool) {
	scanBack(v.snap, t, prefix, before, fn)
}

// Index implements Reader.
func (v *View) Index() uint64 { return v.index }

// Version returns the cluster version of the view's rows.
func (v *View) Version() log.ClusterVersion { return v.version }

// Close releases the view.
func (v *View) Close() error { return v.snap.Close() }

// Consistent returns a Reader whose state does not change between calls, and a function that releases it. For a Machine
// it opens a View; any other Reader is returned as is.
func Consistent(r Reader) (Reader, func() error, error) {
	m, ok := r.(*Machine)
	if !ok {
		return r, func() error { return nil }, nil
	}
	v, err := m.View()
	if err != nil {
		return nil, nil, err
	}
	return v, v.Close, nil
}

// TableDigest is the digest of one table at an index: the sum of its rows' hashes modulo 2^64.
type TableDigest struct {
	Table  string `json:"table"`
	Digest uint64 `json:"digest"`
}

// Digests returns the applied log index and each table's checksum at that index, for comparison between nodes. The
// tables are in order of registration. Tables that require a newer cluster version than the active one are omitted.
// Nodes of the previous release lack those tables and would report a mismatch.
func (m *Machine) Digests() (uint64, []TableDigest, error) {
	v, err := m.View()
	if err != nil {
		return 0, nil, err
	}
	defer v.Close()
	out := make([]TableDigest, 0, len(m.tables))
	for _, t := range m.tables {
		if m.since[t] > m.Version() {
			continue
		}
		d := TableDigest{Table: t.name}
		if b, ok := load(v.snap, digestKey(t)); ok {
			d.Digest = binary.BigEndian.Uint64(b)
		}
		out = append(out, d)
	}
	return v.index, out, nil
}

// TableRows says how many rows a table has.
type TableRows struct {
	Table string `json:"table"`
	Rows  uint64 `json:"rows"`
}

// VerifyDigests recomputes every table's digest from its rows. It returns an
// Internal fault that names the first table whose stored digest differs.
func (m *Machine) VerifyDigests() error {
	_, err := m.CountRows()
	return err
}

// CountRows returns the number of rows in each table, in order of registration. It also verifies the tables' digests,
// as VerifyDigests does.
func (m *Machine) CountRows() ([]TableRows, error) {
	v, err := m.View()
	if err != nil {
		return nil, err
	}
	defer v.Close()
	counts := make([]TableRows, 0, len(m.tables))
	for _, t := range m.tables {
		var sum, stored, rows uint64
		v.Scan(t, nil, nil, func(key, value []byte) bool {
			if value == nil {
				value = []byte{} // rowHash treats nil as an absent row, but an empty row must count toward the digest
			}
			sum += rowHash(string(t.key(key)), value)
			rows++
			return true
		})
		if b, ok := load(v.snap, digestKey(t)); ok {
			stored = binary.BigEndian.Uint64(b)
		}
		if sum != stored {
			return nil, fault.New(fault.Internal, "fsm.verify", t.name, fmt.Sprintf("rows sum to %016x, the digest says %016x at index %d", sum, stored, v.index))
		}
		counts = append(counts, TableRows{t.name, rows})
	}
	return counts, nil
}
