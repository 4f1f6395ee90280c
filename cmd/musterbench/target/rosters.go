package target

import (
	"math/rand/v2"

	"muster/internal/fault"
)

// Rosters returns the indexes of a user's contacts.
type Rosters func(user int) []int

// NewRosters returns rosters of the shape "ring" or "scattered" for n users.
func NewRosters(shape string, n, contacts int) (Rosters, error) {
	switch {
	case shape == "ring":
		return Ring(n, contacts), nil
	case shape != "scattered":
		return nil, fault.New(fault.BadRequest, "target.rosters", shape, "the roster shape must be ring or scattered")
	case contacts < 0 || contacts%2 != 0 || contacts >= n:
		return nil, fault.New(fault.BadRequest, "target.rosters", shape, "the number of contacts must be even and less than the number of users")
	}
	return scattered(n, contacts), nil
}

// Ring gives each of n users its nearest neighbors, so that contacts share most of their contacts.
func Ring(n, contacts int) Rosters {
	return func(user int) []int { return Contacts(user, n, contacts) }
}

// scattered shuffles the users on a circle and connects those at pseudo-random distances. Rosters are mutual, equal
// in size and have no locality. The seed is fixed: prepared data and every process of a run must agree.
func scattered(n, contacts int) Rosters {
	random := rand.New(rand.NewPCG(1, 2))
	userAt, position := random.Perm(n), make([]int, n)
	for p, user := range userAt {
		position[user] = p
	}
	gaps := random.Perm((n - 1) / 2)[:contacts/2]
	return func(user int) []int {
		roster := make([]int, 0, contacts)
		for _, gap := range gaps {
			roster = append(roster, userAt[(position[user]+gap+1)%n], userAt[(position[user]+n-gap-1)%n])
		}
		return roster
	}
}
