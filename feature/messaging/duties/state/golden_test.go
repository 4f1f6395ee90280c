package state_test

import (
	"testing"
	"time"

	groups "muster/feature/identity/groups/state"
	"muster/feature/messaging/duties/state"
	"muster/fsm"
	"muster/fsm/goldentest"
	"muster/internal/jid"
)

func TestGolden(t *testing.T) {
	desk, alice := jid.MustParse("desk@example.com"), goldentest.Alice.String()
	goldentest.ControlWith(t, []fsm.Module{groups.Module()}, []fsm.Module{state.Module()},
		goldentest.Version(state.Since),
		goldentest.Setup(groups.Update{ID: "local:team", Name: "Team", Put: groups.Plain(alice)}.Entry()),
		goldentest.Record(state.CreateEntry(state.Duty{JID: desk, Name: "Desk", Group: "local:team", AnswerTime: time.Minute})),
		goldentest.Record(state.Shift{Duty: desk, Begin: []string{alice}, Until: time.Unix(2e9, 0), Replace: true}.Entry()),
		goldentest.Record(state.DeleteEntry(desk)),
	)
}
