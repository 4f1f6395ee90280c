package state_test

import (
	"testing"
	"time"

	"muster/feature/identity/peers/state"
	"muster/fsm"
	"muster/fsm/fsmtest"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	amer, hash := peer("amer"), []byte("hash of the secret")
	moved := peer("amer")
	moved.Nodes[0].Address = "192.0.2.7:7400"
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.InviteEntry(hash, fsmtest.Start.Add(time.Hour), "emea")),
		goldentest.Record(state.AddEntry(amer, "emea", hash)),
		goldentest.Record(state.UpdateEntry(moved)),
		goldentest.Setup(state.DirectoryEntry(state.ID(amer), []string{goldentest.Alice.String(), "gone@example.com"}, nil)),
		goldentest.Record(state.DirectoryEntry(state.ID(amer), []string{"pat@example.com"}, []string{"gone@example.com"})),
		goldentest.Record(state.RemoveEntry(state.ID(amer))),
	)
}
