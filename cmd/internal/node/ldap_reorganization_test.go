package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"muster/cmd/internal/nodetest"
)

func TestReorganizationAwaitsConfirmation(t *testing.T) {
	nodetest.Run(t, testReorganizationAwaitsConfirmation)
}

func testReorganizationAwaitsConfirmation(t *testing.T) {
	b := newBank(t)
	var staff []string
	for i := range 30 {
		staff = append(staff, fmt.Sprint("u", i))
		b.addUser(staff[i])
	}
	b.addGroup("north", 4, staff...)
	b.addGroup("south", 5, "eve")
	b.check(b.synchronize())

	want := func(when string, after time.Duration, jobFails bool, alarms ...string) {
		t.Helper()
		time.Sleep(after)
		var got []string
		for _, name := range []string{"directory-groups", "directory-removals"} {
			if strings.Contains(b.directoryAlarms(), name+": ") {
				got = append(got, name)
			}
		}
		if !slices.Equal(got, alarms) {
			t.Errorf("%s, the alarms are %q", when, b.directoryAlarms())
		}
		for _, s := range b.router.Jobs().Statuses() {
			if s.Name == "directory" && s.FailingSince.IsZero() == jobFails {
				t.Errorf("%s, the job's error is %v", when, s.LastError)
			}
		}
	}
	want("at first", 3*time.Second, false)

	b.addGroup("north", 4, staff[0])
	b.addGroup("south", 5, staff[1:]...)
	b.check(b.call("directory.sync", nil))
	want("after the reorganization", 3*time.Second, false, "directory-removals")
	want("later", 2*time.Minute, false, "directory-removals")

	b.withhold(secrecy{"north", laterPages})
	b.check(b.call("directory.sync", nil))
	want("while the groups cannot be read", 2*time.Minute, true, "directory-groups", "directory-removals")
	b.withhold()
	want("when they can again", time.Minute, false, "directory-removals")

	b.check(b.call("directory.sync", map[string]any{"agree": true}))
	want("after the confirmation", 3*time.Second, false)
}
