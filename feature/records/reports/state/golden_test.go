package state_test

import (
	"testing"

	"muster/feature/records/reports/state"
	"muster/fsm"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	alice, bob := goldentest.Alice, goldentest.Bob
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.PutEntry(state.Report{Reporter: alice, Reported: bob, Reason: "urn:xmpp:reporting:spam", Text: "every day", Messages: []string{"a1"}})),
		goldentest.Record(state.KeepEntry("settings-20260501-120000", "settings", alice.String(), 2, []byte("packed"))),
		goldentest.Record(state.DropEntry("settings-20260501-120000")),
	)
}
