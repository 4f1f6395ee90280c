package presencestore

import (
	"github.com/cockroachdb/pebble/v2"

	"muster/internal/fault"
)

// database keeps Pebble's types out of Store. The compiler instantiates all generic code that an imported type can
// reach, also through unexported fields, and would compile Pebble's again for each package that uses the router.
type database interface {
	// get returns a copy of a key's value.
	get(key []byte) ([]byte, bool)
	// scan calls fn for the keys that begin with kind.
	scan(kind byte, fn func(key, value []byte)) error
	newBatch() databaseBatch
}

type databaseBatch interface {
	set(key, value []byte) error
	delete(key []byte) error
	// commit does not wait for the disk.
	commit() error
	Empty() bool
	Close() error
}

type pebbleDatabase struct{ *pebble.DB }

func (d pebbleDatabase) get(key []byte) ([]byte, bool) {
	v, closer, err := d.Get(key)
	if err != nil {
		return nil, false
	}
	defer closer.Close()
	return clone(v), true
}

func (d pebbleDatabase) scan(kind byte, fn func(key, value []byte)) error {
	it, err := d.NewIter(&pebble.IterOptions{LowerBound: []byte{kind}, UpperBound: []byte{kind + 1}})
	if err != nil {
		return fault.Wrap(err, fault.Internal, "hot.load", "")
	}
	defer it.Close()

	for ok := it.First(); ok; ok = it.Next() {
		v, err := it.ValueAndErr()
		if err != nil {
			return fault.Wrap(err, fault.Internal, "hot.load", "")
		}
		fn(it.Key(), v)
	}
	return fault.Wrap(it.Error(), fault.Internal, "hot.load", "")
}

func (d pebbleDatabase) newBatch() databaseBatch { return pebbleBatch{d.NewBatch()} }

type pebbleBatch struct{ *pebble.Batch }

func (b pebbleBatch) set(key, value []byte) error { return b.Set(key, value, nil) }
func (b pebbleBatch) delete(key []byte) error     { return b.Delete(key, nil) }
func (b pebbleBatch) commit() error               { return b.Commit(pebble.NoSync) }
