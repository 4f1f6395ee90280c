package openfiles

import "testing"

func TestReservesGrowWithTheLimit(t *testing.T) {
	for limit, want := range map[uint64][2]uint64{1024: {64, 32}, 20_000: {624, 312}, 1 << 20: {2112, 1056}} {
		if got := [2]uint64{Reserve(limit), StoreReserve(limit)}; got != want {
			t.Errorf("of %d descriptors, %d are reserved, want %d", limit, got, want)
		}
	}
}
