package main

import (
	"io"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// The CLI links most of the server, so every package-level table or template delays each command and each Tab.
func TestPackagesDoLittleAtStart(t *testing.T) {
	const maxPackageBytes, maxAllocations = 2 << 20, 105_000

	cmd := exec.Command(os.Args[0], "-test.list=^$")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatal(err)
	}

	total := 0
	for _, m := range regexp.MustCompile(`init (\S+) .* (\d+) bytes, (\d+) allocs`).FindAllStringSubmatch(string(trace), -1) {
		bytes, _ := strconv.Atoi(m[2])
		if bytes > maxPackageBytes {
			t.Errorf("%s allocates %d bytes at start; defer that work with sync.OnceValue", m[1], bytes)
		}

		allocations, _ := strconv.Atoi(m[3])
		total += allocations
	}
	t.Log(total, "allocations")
	if total == 0 || total > maxAllocations {
		t.Errorf("the packages make %d allocations at start, want at most %d; see GODEBUG=inittrace=1 muster version", total, maxAllocations)
	}
}

func TestCommandsBuildOnlyPartOfTheGrammar(t *testing.T) {
	operations := generatedCommands()
	allocations := func(line string) float64 {
		return testing.AllocsPerRun(1, func() { parse(strings.Fields(line), operations, io.Discard, io.Discard) })
	}

	whole := allocations("help")
	for _, line := range []string{"node list", "status", "status ldap", "complete -- us", "complete -- user li"} {
		if got := allocations(line); got > whole/5 {
			t.Errorf("%s makes %.0f allocations, and the whole grammar %.0f", line, got, whole)
		}
	}
}
