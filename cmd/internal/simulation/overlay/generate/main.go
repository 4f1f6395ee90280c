// Command generate writes edited copies of Go's runtime files, and overlay.json for go test -overlay, to a directory.
// A patch adds a deliberate fault to the module in the working directory.
// Usage: generate GOROOT DIRECTORY [PATCH...]
package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// maps is the directory of the map implementation, relative to the runtime's.
const maps = "../internal/runtime/maps/"

// An edit replaces text that occurs once; "@" in the replacement stands for that text.
var edits = []struct{ file, text, replacement string }{
	// Hash keys are fixed. Map order, math/rand, select and timer ties use one stream.
	{"rand.go", "func bootstrapRand() uint64 {", "@ return simStep;"},
	{"rand.go", "func rand() uint64 {", "@ return simRand();"},
	{"select.go", "j := cheaprandn(", "j := randn("},
	{"time.go", "t.rand = cheaprand()", "t.rand = rand32()"},

	// A pointer's hash does not depend on its address, which varies with the number of threads that the runtime starts.
	{maps + "runtime_alg.go", "// Install AES hash algorithms", "return; @"},
	{maps + "runtime_hash64.go", "func memHash64Fallback(k uint64, seed uintptr) uintptr {",
		"//go:linkname simNumber\nfunc simNumber(p uintptr) uintptr\n\n@ k = uint64(simNumber(uintptr(k)));"},
	{"mheap.go", "list *mSpanList // For debugging.", "simNumbers *[pageSize / 8]uint32; @"},
	{"mgcsweep.go", "s.allocBits = s.gcmarkBits", "simForgetFreed(s); @"},

	// Neither real time nor the runtime's own goroutines change the order in which the bubble's goroutines run.
	{"proc.go", "func retake(now int64) uint32 {", "@ return 0;"},
	{"proc.go", "pp.schedtick%61 == 0", "false"},
	{"proc.go", "func runqput(pp *p, gp *g, next bool) {", "@ next = next && gp.bubble != nil;"},
	{"sema.go", "func internal_sync_nanotime() int64 {", "@ return 1;"},

	// Time passes while goroutines wait for a mutex whose holder waits for a stalled disk.
	{"runtime2.go", "var isIdleInSynctest = [len(waitReasonStrings)]bool{",
		"@ waitReasonSyncMutexLock: true, waitReasonSyncRWMutexLock: true, waitReasonSyncRWMutexRLock: true,"},

	// A goroutine's clock number is in racectx, which only the race detector uses. A timer's is in the top bits of seq.
	{"proc.go", "newg.bubble = callergp.bubble", "@; newg.racectx = callergp.racectx"},
	{"time.go", "t.modify(when, period, f, arg, 0)", "t.modify(simLate(when), period, f, arg, getg().racectx<<48)"},
	{"time.go", "return t.reset(when, period)", "when = simLate(when); @"},
	{"time.go", "\tf(arg, seq, delay)", "clock := simSwap(seq >> 48); @; simSwap(clock)"},
	{"time.go", "return sec, nsec, 0", "wall := bubble.now + simOffsets[getg().racectx]; return wall / 1e9, int32(wall % 1e9), bubble.now"},
}

// additions is appended to rand.go.
const additions = `
const simStep = 0xa0761d6478bd642f

var (
	simState   uint64
	simObjects uint32
)

//go:nosplit
func simRand() uint64 {
	if getg().bubble == nil {
		return simStep
	}
	simState += simStep
	hi, lo := bits.Mul64(simState, simState^0xe7037ed1a0b428db)
	return hi ^ lo
}

// simNumber numbers the heap's objects in the order in which they are first hashed. Other values are unchanged.
//
//go:linkname simNumber internal/runtime/maps.simNumber
func simNumber(p uintptr) uintptr {
	s := spanOfHeap(p)
	if s == nil || gomaxprocs > 1 {
		return p
	}
	if s.simNumbers == nil {
		s.simNumbers = (*[pageSize / 8]uint32)(persistentalloc(pageSize/2, 4, &memstats.other_sys))
	}
	i := s.objIndex(p)
	if s.simNumbers[i] == 0 {
		simObjects++
		s.simNumbers[i] = simObjects
	}
	return uintptr(s.simNumbers[i])<<32 + p - s.base() - i*s.elemsize
}

func simForgetFreed(s *mspan) {
	for i := uintptr(0); s.simNumbers != nil && i < uintptr(s.nelems); i++ {
		if b, mask := s.gcmarkBits.bitp(i); *b&mask == 0 {
			s.simNumbers[i] = 0
		}
	}
}

// simLate postpones a timer of a busy machine.
func simLate(when int64) int64 {
	if most := simDelays[getg().racectx]; most > 0 && when < maxWhen-most {
		when += int64(simRand() % uint64(most))
	}
	return when
}

func simSwap(clock uintptr) (previous uintptr) {
	previous, getg().racectx = getg().racectx, clock
	return previous
}

//go:linkname simSwapClock muster/cmd/internal/simulation/overlay.swapClock
var simSwapClock = simSwap

//go:linkname simOffsets muster/cmd/internal/simulation/overlay.offsets
var simOffsets = &[1 << 10]int64{}

//go:linkname simDelays muster/cmd/internal/simulation/overlay.delays
var simDelays = &[1 << 10]int64{}
`

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "usage: generate GOROOT DIRECTORY [PATCH...]")
		os.Exit(2)
	}
	if err := generate(filepath.Join(os.Args[1], "src", "runtime"), os.Args[2], os.Args[3:]); err != nil {
		fmt.Fprintln(os.Stderr, "runtime overlay:", err)
		os.Exit(1)
	}
}

func generate(runtime, dir string, patches []string) error {
	texts := map[string]string{}
	for _, e := range edits {
		if texts[e.file] == "" {
			original, err := os.ReadFile(filepath.Join(runtime, e.file))
			if err != nil {
				return err
			}
			texts[e.file] = string(original)
		}
		if n := strings.Count(texts[e.file], e.text); n != 1 {
			return fmt.Errorf("runtime/%s has %q %d times instead of once; adapt cmd/internal/simulation/overlay/generate to this Go release", e.file, e.text, n)
		}
		texts[e.file] = strings.Replace(texts[e.file], e.text, strings.Replace(e.replacement, "@", e.text, 1), 1)
	}
	texts["rand.go"] += additions
	replace := map[string]string{}
	for name, text := range texts {
		edited := filepath.Join(dir, filepath.Base(name)+".overlay")
		replace[filepath.Join(runtime, name)] = edited
		if err := os.WriteFile(edited, []byte(text), 0o644); err != nil {
			return err
		}
	}

	patched := map[string]string{}
	for _, patch := range patches {
		if err := applyPatch(patched, patch); err != nil {
			return err
		}
	}
	for file, text := range patched {
		replace[file] = filepath.Join(dir, strings.ReplaceAll(file, "/", "-")+".overlay")
		if err := os.WriteFile(replace[file], []byte(text), 0o644); err != nil {
			return err
		}
	}

	index, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "overlay.json"), index, 0o644)
}
