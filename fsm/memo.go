package fsm

import (
	"slices"
	"sync/atomic"
)

// Memo is a function of the state whose result a Machine keeps until one of the tables that it has read changes. Use it
// for small tables that are read often. Declare it once, as a package variable.
type Memo[T any] struct{ read func(Reader) T }

// NewMemo returns the Memo of read, whose result must depend only on its Reader.
func NewMemo[T any](read func(Reader) T) *Memo[T] { return &Memo[T]{read} }

// Get returns the function's result for r. Callers share it and must not modify it. Only a Machine keeps results, so a
// log handler always reads its own transaction.
func (m *Memo[T]) Get(r Reader) T {
	machine, ok := r.(*Machine)
	if !ok {
		return m.read(r)
	}

	if stored, ok := machine.memos.Load(m); ok {
		if kept := stored.(*memoResult[T]); kept.reads.current() {
			return kept.value
		}
	}

	reads := &readSet{m: machine}
	value := m.read(reads)
	machine.memos.Store(m, &memoResult[T]{value, reads})
	return value
}

type memoResult[T any] struct {
	value T
	reads *readSet
}

// readSet is a Reader that records what was read from a Machine.
type readSet struct {
	m    *Machine
	seen []revision
}

// revision is the value of a write counter before a read. It is odd during a write.
type revision struct {
	counter *atomic.Uint64
	value   uint64
}

// current reports whether no write has overlapped or followed the reads.
func (s *readSet) current() bool {
	for _, r := range s.seen {
		if r.value%2 != 0 || r.counter.Load() != r.value {
			return false
		}
	}
	return true
}

// record adds a read of t, or of the machine's index or time if t is nil.
func (s *readSet) record(t *Storage) {
	counter := s.m.revisions[t]
	if counter == nil {
		s.seen = append(s.seen, revision{value: 1}) // never current
		return
	}
	if !slices.ContainsFunc(s.seen, func(r revision) bool { return r.counter == counter }) { // the first read decides
		s.seen = append(s.seen, revision{counter, counter.Load()})
	}
}

func (s *readSet) Get(t *Storage, key []byte) ([]byte, bool) {
	s.record(t)
	return s.m.Get(t, key)
}

func (s *readSet) Scan(t *Storage, prefix, from []byte, fn func(key, value []byte) bool) {
	s.record(t)
	s.m.Scan(t, prefix, from, fn)
}

func (s *readSet) ScanBack(t *Storage, prefix, before []byte, fn func(key, value []byte) bool) {
	s.record(t)
	s.m.ScanBack(t, prefix, before, fn)
}

func (s *readSet) Index() uint64 {
	s.record(nil)
	return s.m.Index()
}

func (s *readSet) Clock() Clock {
	s.record(nil)
	return s.m.Clock()
}

// countWrite increments the write counters of the store and of the given tables. Call it before and after a write.
func (m *Machine) countWrite(tables []*Storage) {
	m.writes.Add(1)
	for _, t := range tables {
		if counter := m.revisions[t]; counter != nil {
			counter.Add(1)
		}
	}
}
