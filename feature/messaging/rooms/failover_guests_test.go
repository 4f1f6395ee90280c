package rooms

import (
	"slices"
	"testing"
	"time"
)

func TestLatestPerJID(t *testing.T) {
	found := []guest{
		{Session: 1, JID: "a@example.com/desk", Away: true, recorded: time.Unix(9, 0)},
		{Session: 2, JID: "a@example.com/desk"},
		{Session: 3, JID: "a@example.com/phone", Away: true, recorded: time.Unix(2, 0)},
		{Session: 4, JID: "a@example.com/phone", Away: true, recorded: time.Unix(1, 0)},
	}

	for range 2 {
		var got []uint64
		for _, g := range latestPerJID(slices.Clone(found)) {
			got = append(got, g.Session)
		}
		slices.Sort(got)
		if !slices.Equal(got, []uint64{2, 3}) {
			t.Errorf("kept the sessions %v, want the connected one and the newer lost one", got)
		}

		slices.Reverse(found)
	}
}
