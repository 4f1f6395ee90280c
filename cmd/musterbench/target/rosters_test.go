package target

import (
	"slices"
	"testing"
)

func TestRostersAreMutualAndDeterministic(t *testing.T) {
	for _, shape := range []string{"ring", "scattered"} {
		for _, size := range [][2]int{{1, 0}, {3, 2}, {10, 8}, {11, 10}, {500, 50}} {
			rosters, err := NewRosters(shape, size[0], size[1])
			if err != nil {
				t.Fatal(err)
			}
			again, _ := NewRosters(shape, size[0], size[1])
			for user := range size[0] {
				roster := rosters(user)
				distinct := slices.Compact(slices.Sorted(slices.Values(roster)))
				if len(distinct) != size[1] || slices.Contains(roster, user) || !slices.Equal(roster, again(user)) {
					t.Fatalf("%s %v: user %d has %v", shape, size, user, roster)
				}
				for _, contact := range roster {
					if !slices.Contains(rosters(contact), user) {
						t.Fatalf("%s %v: %d and %d are not mutual", shape, size, user, contact)
					}
				}
			}
		}
	}
}

func TestScatteredRostersHaveNoLocality(t *testing.T) {
	rosters, reached := scattered(37500, 50), map[int]bool{}
	for _, contact := range rosters(0) {
		for _, user := range rosters(contact) {
			reached[user] = true
		}
	}
	if len(reached) < 1000 {
		t.Errorf("%d contacts of contacts; a ring has 101", len(reached))
	}
}

func TestImpossibleRosters(t *testing.T) {
	for _, contacts := range []int{-2, 3, 10} {
		if _, err := NewRosters("scattered", 10, contacts); err == nil {
			t.Errorf("%d contacts among 10 users accepted", contacts)
		}
	}
}
