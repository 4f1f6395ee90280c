package state_test

import (
	"testing"

	"muster/feature/identity/bots/state"
	"muster/fsm"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	goldentest.Control(t, []fsm.Module{module},
		goldentest.Record(state.CreateEntry(bot, "CI", make([]byte, 32))),
		goldentest.Record(grant("a", alice, room)),
		goldentest.Setup(grant("b", bot, alice)),
		goldentest.Record(state.UsageEntry(&state.Usage{Id: "a", Used: 1, Failed: 2, Error: "refused", Refusals: 3})),
		goldentest.Record(state.RevokeEntry("a")),
	)
}
