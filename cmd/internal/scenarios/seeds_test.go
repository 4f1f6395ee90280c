package scenarios_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
)

// eachSeed runs a randomized scenario on the virtual clock, once for each of the first count seeds.
func eachSeed(t *testing.T, count uint64, scenario func(*testing.T, *rand.Rand)) {
	for seed := range count {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { scenario(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}
