package state_test

import (
	"testing"
	"time"

	"muster/feature/records/state"
	"muster/fsm"
	"muster/fsm/cluster"
	"muster/fsm/goldentest"
)

func TestGolden(t *testing.T) {
	alice, bob := goldentest.Alice.String(), goldentest.Bob.String()
	goldentest.Message(t, []fsm.Module{state.MessageModule()},
		goldentest.Setup(cluster.MessageVersionEntry(5)),
		goldentest.Record(state.RecordEntry(state.Record{Type: state.Chat, From: alice + "/phone", To: bob, XML: []byte("<message><body>hi</body></message>")}, []byte("1"))),
		goldentest.Record(state.CursorEntry("archive", 3<<12)),
		goldentest.Record(state.DropEntry(2<<12)),
		goldentest.Record(state.ExpireEntry([]uint64{2 << 12})),
		goldentest.Setup(cluster.MessageVersionEntry(6)),
		goldentest.Record(state.SwitchJournalEntry(true)),
		goldentest.Record(state.AdoptRecordEntry(state.Record{Number: 1 << 12, Time: time.Unix(1, 0), Type: state.Upload, From: alice, Files: []string{"f1"}})),
	)
	goldentest.Control(t, []fsm.Module{state.Module()},
		goldentest.Record(state.PlaceEntry("case 1", "litigation", bob, []string{alice})),
		goldentest.Record(state.RuleEntry(state.Rule{Scope: state.Group, Name: "g1", Title: "Traders", Period: time.Hour})),
		goldentest.Record(state.MembersEntry("g1", []string{alice}, []string{bob})),
		goldentest.Record(state.GapEntry(state.Gap{Kind: state.AcceptedLoss, Start: time.Unix(1000, 0), End: time.Unix(2000, 0)})),
		goldentest.Record(state.RequestEntry(state.Export{Criteria: []byte("{}"), Format: "csv", Requester: alice, Status: state.Pending})),
		goldentest.Record(state.LimitsEntry(state.Limit{Name: state.RuleName(state.Group, "g1"), Title: "Traders", Wanted: int64(time.Hour), Applied: state.NoRule, Since: time.Unix(1, 0)})),
		goldentest.Record(state.AdoptionEntry(state.Adoption{Next: 1 << 12, End: 2 << 12})),
		goldentest.Record(state.AdoptHoldEntry(state.Hold{Name: "case 2", Reason: "litigation", By: bob, JIDs: []string{alice}, Time: time.Unix(1, 0)})),
	)
}
