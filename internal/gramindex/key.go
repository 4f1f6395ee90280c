package gramindex

import (
	"cmp"
	"fmt"
	"math"
	"math/bits"
	"strconv"
)

// Key is a row's position in its table: a number of 128 bits.
type Key struct{ High, Low uint64 }

// End is above the key of every row.
var End = Key{math.MaxUint64, math.MaxUint64}

// Compare orders keys.
func (k Key) Compare(other Key) int {
	if k.High != other.High {
		return cmp.Compare(k.High, other.High)
	}
	return cmp.Compare(k.Low, other.Low)
}

func (k Key) less(other Key) bool { return k.Compare(other) < 0 }

func (k Key) next() Key {
	low, carry := bits.Add64(k.Low, 1, 0)
	return Key{k.High + carry, low}
}

// fileName names the segment that begins at a key. Names sort like keys.
func (k Key) fileName() string { return fmt.Sprintf("%016x%016x", k.High, k.Low) }

func parseFileName(name string) (Key, bool) {
	if len(name) != 32 {
		return Key{}, false
	}

	high, highErr := strconv.ParseUint(name[:16], 16, 64)
	low, lowErr := strconv.ParseUint(name[16:], 16, 64)
	return Key{high, low}, highErr == nil && lowErr == nil
}

// Range is the keys from From on and below To.
type Range struct{ From, To Key }

func (r Range) contains(k Key) bool { return !k.less(r.From) && k.less(r.To) }
