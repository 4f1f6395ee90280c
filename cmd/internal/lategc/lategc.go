// Package lategc postpones a program's first garbage collection. The CLI imports it for that effect.
//
// The collector starts at a heap of 4 MB, so it would run several times while the packages are initialized, which is a
// third of a short command's CPU time. Packages are initialized in the order of their paths once their imports are, so
// this one precedes the others of this module.
package lategc

import (
	"runtime"
	"runtime/debug"
)

// firstPercent starts the first collection at 40 MB.
const firstPercent = 1000

func init() {
	configured := debug.SetGCPercent(firstPercent)

	garbage := new([64]byte) // too large to share its allocation
	runtime.AddCleanup(garbage, func(percent int) { debug.SetGCPercent(percent) }, configured)
}
